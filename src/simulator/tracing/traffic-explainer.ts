// Turns the traces of simulated programs into an anomaly's explanation.
//
// Events arrive in the order of time. Each `sent` is paired with its `received`, and each request
// with its response, into a `Transmission`. A message is relevant if it mentions the anomaly's
// subject. The subject is an element, such as one that a set has lost, or else the keys of the
// operations. At the end, traffic-cause.ts and races.ts look for the request to blame, and
// stall-explainer.ts for the cause of a stall (a period without progress). subscriptions.ts finds a
// lost subscription, and shutdown-cause.ts explains a failed shutdown.

import { unescape as decodeUrl } from 'node:querystring';
import { isRecord, recordOf, tryParseJson } from '../../base/value-checks.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import type { AnomalyFocus, DiagramRow, StallCause } from '../../system/explanation.ts';
import type { TracedEvent, TraceExplainer, TraceObserver } from '../../system/observer.ts';
import { hasStatusClass, isResponse } from './content.ts';
import { DependencyCalls } from './dependency-calls.ts';
import { FileCallExplainer, type TracedFileCall } from './file-explainer.ts';
import { findRace, isStatement } from './races.ts';
import { describeShutdown, type TracedShutdown } from './shutdown-cause.ts';
import { StallExplainer, type TracedWaits } from './stall-explainer.ts';
import { Subscriptions } from './subscriptions.ts';
import type { TracedClose, TracedMessage } from './traffic.ts';
import {
  type Cause,
  findDuplicateCause,
  findLossCause,
  findUnconfirmedCommit,
  isWrite,
  type Transmission,
} from './traffic-cause.ts';

/**
 * Shows the messages that simulated programs exchanged before an anomaly, and what they did to
 * their files.
 */
export const trafficObserver: TraceObserver = {
  parse: (line) => {
    const event = tryParseJson(line);
    const { time, what, content } = recordOf(event);
    const lacksContent = (what === 'sent' || what === 'received') && !isRecord(content);
    return typeof time === 'number' && !lacksContent ? (event as TracedEvent) : null;
  },
  explain: (focus, nodes, _isExact, onRow) => new TrafficExplainer(focus, nodes, onRow),
};

/** Finds the request that caused an anomaly about one element, by the anomaly's kind. */
const causeFinders = new Map([
  ['duplicated', findDuplicateCause],
  ['lost', findLossCause],
]);

const shutdownKinds = ['dropped-request', 'shutdown-timeout'];

/** The anomalies that a missed pub/sub notification can cause. */
const missingDataKinds = ['lost', 'stale', 'stale-read', 'not-converged'];

/** How many of the last database statements before an anomaly are searched for a race. */
const maxStatements = 1000;

/** The importance of each kind of row, from 1 (essential) to 6 (routine). */
const priorities = { cause: 1, relevant: 2, request: 4, response: 6 } as const;

class TrafficExplainer implements TraceExplainer {
  readonly #focus: AnomalyFocus;
  readonly #nodes: readonly string[];
  readonly #onRow: (row: DiagramRow) => void;
  readonly #isRelevant: (text: string) => boolean;
  readonly #findCause: typeof findLossCause | undefined;
  readonly #files: FileCallExplainer;
  readonly #stalls: StallExplainer | undefined;
  readonly #dependencyCalls: DependencyCalls;
  readonly #subscriptions = new Subscriptions();
  /** The first shutdown of a process on the anomaly's node since the anomaly began. */
  #shutdown: TracedShutdown | null = null;
  /** The latest request that each node has received from each endpoint (`host:port`). */
  readonly #latestRequests = new Map<string, Transmission>();
  /**
   * The messages that have not arrived, and the requests that have no response, by the two
   * endpoints of their connection.
   */
  readonly #inFlight = new Map<string, Transmission[]>();
  readonly #unanswered = new Map<string, Transmission[]>();
  /**
   * The requests that may have caused the anomaly. They become rows at the end, when it is known
   * which one did.
   */
  readonly #suspects: Transmission[] = [];
  /** The last SQL statements and Redis commands before the end of the anomaly. */
  readonly #statements: Transmission[] = [];
  /** The clients' requests that arrived during an operation of the anomaly. */
  readonly #clientRequests: Transmission[] = [];
  /** Whether a node may have passed the anomaly's subject on to another node or to a file. */
  #isPassedOn = false;

  constructor(focus: AnomalyFocus, nodes: readonly string[], onRow: (row: DiagramRow) => void) {
    const { anomaly, operations } = focus;
    // If the anomaly is about one element of a collection, look for messages that mention that
    // element. The operations' keys would match every message about the whole collection.
    const element = wordsOf(anomaly.details?.['element']);
    this.#isRelevant = matchesAny(
      element.length > 0 ? element : operations.flatMap(({ invocation }) => subjectOf(invocation)),
    );
    this.#findCause = element.length === 1 ? causeFinders.get(anomaly.kind) : undefined;
    this.#focus = focus;
    this.#nodes = nodes;
    this.#onRow = onRow;
    this.#dependencyCalls = new DependencyCalls(focus);
    this.#stalls =
      focus.stall && new StallExplainer(focus, (node, client) => this.#latestRequests.get(`${node} ${client}`));
    // A node that crashes, especially at startup, has often read a corrupt file.
    const crashedNodes = anomaly.kind === 'node-crash' ? anomaly.nodes : undefined;
    this.#files = new FileCallExplainer(this.#isRelevant, crashedNodes ?? []);
  }

  addEvent(timeNs: number, event: TracedEvent): void {
    const message = event as TracedMessage | TracedFileCall | TracedWaits | TracedShutdown | TracedClose;
    const { anomaly, fromNs, untilNs } = this.#focus;
    switch (message.what) {
      case 'sent':
        this.#send(timeNs, message);
        break;
      case 'received':
        this.#receive(timeNs, message);
        break;
      case 'file':
        this.#addFileCall(timeNs, message);
        break;
      case 'waits':
        this.#stalls?.addWaits(message);
        break;
      case 'closed':
        if (timeNs <= untilNs) {
          this.#subscriptions.addClose(message.from, timeNs);
        }
        break;
      case 'shutdown':
        if (timeNs <= untilNs) {
          this.#subscriptions.addExit(message.node);
        }
        if (timeNs >= fromNs && anomaly.nodes?.includes(message.node)) {
          this.#shutdown ??= message;
        }
        break;
    }
  }

  /**
   * Returns the node that responded to an operation. Clients write no traces, so responses are
   * matched by time, and a node is returned only if all matching responses came from it.
   */
  findResponder(pair: Pair): string | undefined {
    const { invocation } = pair;
    const answered = this.#clientRequests.filter((request) => succeededDuring(pair, request));

    // Prefer the requests that mention the value that was written.
    const hasValue = matchesAny(this.#focus.traits.isRead(invocation) ? [] : wordsOf(invocation.value));
    const withValue = answered.filter(({ message }) => hasValue(message.text));
    const candidates = withValue.length > 0 ? withValue : answered;
    const nodes = new Set(candidates.map(({ receiver }) => receiver));
    const [node] = nodes;

    // If some client traffic could not be decoded, as with TLS, the true response may be in it.
    const isDoubtful = this.#clientRequests.some(({ message }) => message.content.kind === 'opaque');
    return nodes.size === 1 && !isDoubtful ? node : undefined;
  }

  /**
   * If a lost or stale write was acknowledged before it was replicated or stored, returns a clause
   * that says so, to append to the description of the response. Otherwise returns an empty string.
   */
  describeConflict({ invocation }: Pair): string {
    const isMissed = ['lost', 'stale'].includes(this.#focus.anomaly.kind) && !this.#focus.traits.isRead(invocation);
    if (!isMissed || this.#isPassedOn || !this.#isRelevant(wordsOf(invocation.value).join(' '))) {
      return '';
    }
    // Otherwise the node would still have had the value in its memory.
    const { operations, stoppedNodes = [], traits } = this.#focus;
    const isReadElsewhere = ({ invocation: read }: Pair) => traits.isRead(read) && read.node !== invocation.node;
    if (!stoppedNodes.includes(invocation.node ?? '') && !operations.some(isReadElsewhere)) {
      return '';
    }
    return ', before the trace shows it sending that value to another node or writing a file';
  }

  describeCall(dependencies: readonly string[]) {
    return this.#dependencyCalls.describe(this.#clientRequests, dependencies);
  }

  describeStall(): StallCause | null {
    return this.#stalls?.describe() ?? null;
  }

  addPowerLoss(node: string): void {
    this.#files.addPowerLoss(node);
  }

  finish(): void {
    const cause = this.#findCause?.(this.#suspects);
    const lost = [...this.#inFlight.values()].flat();
    for (const transmission of new Set([...this.#suspects, ...lost])) {
      this.#addRow(transmission, transmission === cause?.request ? cause.clause : undefined);
    }

    // An empty kind means that the diagram shows the whole run, so there is no cause to find.
    const other = cause || this.#focus.anomaly.kind === '' ? null : this.#findOtherCause();
    if (other === null) {
      return;
    }
    const { node, timeNs, text } = other;
    const row = { kind: 'event', priority: priorities.cause, isCited: true, isViolation: true } as const;
    this.#onRow({ ...row, timeNs, nodes: [node], text });
  }

  #findOtherCause(): Cause | null {
    const { anomaly, stall, untilNs } = this.#focus;
    if (shutdownKinds.includes(anomaly.kind)) {
      const text = this.#shutdown && describeShutdown(anomaly.kind, this.#shutdown);
      return text === null ? null : { node: this.#shutdown!.node, timeNs: untilNs, text };
    }
    const inStatements = stall === undefined ? this.#findCauseInStatements() : null;
    return inStatements ?? (missingDataKinds.includes(anomaly.kind) ? this.#findLostSubscription() : null);
  }

  #findCauseInStatements(): Cause | null {
    const { anomaly, operations } = this.#focus;
    const cited = this.#clientRequests.filter((request) =>
      operations.some((pair) => pair.invocation.node === request.receiver && succeededDuring(pair, request)),
    );
    const lostWrites = anomaly.kind === 'lost' ? cited.filter(({ isRelevant }) => isRelevant) : [];
    const unconfirmed = findUnconfirmedCommit(this.#statements, lostWrites);
    if (unconfirmed !== null) {
      return unconfirmed;
    }
    const race = findRace(this.#statements, cited);
    return race && { node: race.request.receiver, timeNs: race.request.sentNs, text: race.text };
  }

  /**
   * Finds a reading node that had lost its pub/sub subscription by the time of the last write, and
   * so missed the notification.
   */
  #findLostSubscription(): Cause | null {
    const { operations, untilNs } = this.#focus;
    const readers = operations.flatMap(({ invocation }) =>
      this.#focus.traits.isRead(invocation) ? (invocation.node ?? []) : [],
    );
    const lastWrite = operations.findLast(({ invocation }) => !this.#focus.traits.isRead(invocation));
    return this.#subscriptions.findLost(readers, lastWrite?.completion?.time ?? untilNs, untilNs);
  }

  #addFileCall(timeNs: number, call: TracedFileCall): void {
    // The trace keeps only the last bytes of each file write, so any file write during the anomaly
    // may have contained the subject.
    if (call.call.startsWith('write') && timeNs >= this.#focus.fromNs) {
      this.#isPassedOn = true;
    }
    const row = this.#files.explain(timeNs, call);
    // A data loss before the anomaly's operations began cannot have affected their data.
    const isEarlier = timeNs < this.#focus.fromNs && this.#focus.anomaly.kind !== 'node-crash';
    // If a client's write was lost, blame no file call here. report/explanation/missing-sync.ts has
    // better evidence: the disk's own record of what it has lost.
    const isBlameless = isEarlier || this.#focus.anomaly.kind === 'lost';
    if (row !== null) {
      this.#onRow(isBlameless ? { ...row, isViolation: false } : row);
    }
  }

  #send(timeNs: number, message: TracedMessage): void {
    const { from, to, text, content } = message;
    // A response belongs to the oldest unanswered request in the opposite direction.
    const request = isResponse(content) ? takeFrom(this.#unanswered, `${to} ${from}`, () => true) : undefined;
    const sent = this.#createTransmission(timeNs, message, request);
    if (request !== undefined) {
      request.response = sent;
      this.#stalls?.addResponse(request);
    }

    // Omit messages to and from clients, because the explanation already shows the clients'
    // operations.
    if (!this.#nodes.includes(sent.receiver)) {
      return;
    }
    this.#inFlight.getOrInsertComputed(`${from} ${to}`, () => []).push(sent);
    if (content.kind === 'request') {
      this.#stalls?.addCall(sent);
      this.#dependencyCalls.add(sent);
    }
    if (timeNs > this.#focus.untilNs) {
      return;
    }

    this.#subscriptions.addRequest(sent);
    if (isStatement(text)) {
      this.#statements.push(sent);
      if (this.#statements.length > maxStatements) {
        this.#statements.shift();
      }
    }
    if (timeNs >= this.#focus.fromNs && !isResponse(content)) {
      this.#noteRequestDuringAnomaly(sent);
    }
  }

  #noteRequestDuringAnomaly(sent: Transmission): void {
    // Data that cannot be decoded, or that the trace has shortened, may contain the subject.
    const { content } = sent.message;
    if (content.kind !== 'request' || content.isShortened) {
      this.#isPassedOn = true;
    }
    if (!sent.isRelevant || !isWrite(sent)) {
      return;
    }
    this.#isPassedOn = true;
    if (this.#findCause !== undefined) {
      this.#suspects.push(sent);
    }
  }

  #receive(timeNs: number, message: TracedMessage): void {
    const connection = `${message.from} ${message.to}`;
    const received =
      takeFrom(this.#inFlight, connection, (sent) => sent.message.text === message.text) ??
      this.#createTransmission(timeNs, message);
    received.arrivedNs = timeNs;
    if (message.content.kind === 'request') {
      this.#unanswered.getOrInsertComputed(connection, () => []).push(received);
      this.#latestRequests.set(`${received.receiver} ${message.from}`, received);
    }

    if (this.#nodes.includes(received.sender)) {
      if (!this.#suspects.includes(received)) {
        this.#addRow(received);
      }
    } else if (this.#focus.operations.some((pair) => isDuring(pair, timeNs))) {
      this.#clientRequests.push(received);
    }
  }

  #createTransmission(sentNs: number, message: TracedMessage, request?: Transmission): Transmission {
    const sender = hostOf(message.from);
    const receiver = hostOf(message.to);
    const isRelevant = request?.isRelevant === true || this.#isRelevant(dataOf(message));
    const parent = this.#latestRequests.get(`${sender} ${message.client}`);
    return { message, sender, receiver, sentNs, arrivedNs: null, response: null, isRelevant, parent };
  }

  /** `causeClause` is given if the message caused the anomaly. */
  #addRow({ message, sender, receiver, sentNs, arrivedNs, isRelevant }: Transmission, causeClause?: string): void {
    const { text, content, source, headers } = message;
    const verb = isResponse(content) ? 'responds to' : 'sends';
    const usualPriority = isResponse(content) ? priorities.response : priorities.request;
    const lossClause = arrivedNs === null ? ' (not delivered)' : '';
    const row: DiagramRow = {
      timeNs: arrivedNs ?? sentNs,
      sentNs,
      from: sender,
      nodes: [receiver],
      isCited: isRelevant,
      kind: arrivedNs === null ? 'lost' : 'message',
      text: `${sender} ${verb} ${receiver} ${text}${lossClause}${causeClause ?? ''}`,
      priority: isRelevant ? priorities.relevant : usualPriority,
      source,
      headers,
    };
    this.#onRow(causeClause === undefined ? row : { ...row, isViolation: true, priority: priorities.cause });
  }
}

function hostOf(endpoint: string): string {
  return endpoint.replace(/:\d+$/, '');
}

/** A summary without its size, status or row count, which could be mistaken for a numeric key. */
function dataOf({ text, content }: TracedMessage): string {
  switch (content.kind) {
    case 'opaque':
      return '';
    case 'http-response':
      return text.slice(String(content.status).length);
    case 'database-result':
      return text.slice(content.dataOffset);
    default:
      return text;
  }
}

/**
 * Returns the period of an operation. If it never completed, `untilNs` is 0, so that no message is
 * attributed to it.
 */
function intervalOf({ invocation, completion }: Pair): { readonly fromNs: number; readonly untilNs: number } {
  return { fromNs: invocation.time ?? 0, untilNs: completion?.time ?? 0 };
}

function isDuring(pair: Pair, timeNs: number): boolean {
  const { fromNs, untilNs } = intervalOf(pair);
  return timeNs >= fromNs && timeNs <= untilNs;
}

/** Whether a request was both sent and answered with success during an operation. */
function succeededDuring(pair: Pair, { sentNs, response }: Transmission): boolean {
  const content = response?.message.content;
  if (response === null || !(content?.kind === 'database-result' || hasStatusClass(content, 2))) {
    return false;
  }
  const { fromNs, untilNs } = intervalOf(pair);
  return sentNs >= fromNs && response.sentNs <= untilNs;
}

/**
 * Removes and returns a connection's first message that matches, or else its oldest message. There
 * may be no match, because the receiver can read the data in different chunks than the sender
 * wrote.
 */
function takeFrom(
  queues: Map<string, Transmission[]>,
  connection: string,
  matches: (transmission: Transmission) => boolean,
): Transmission | undefined {
  const queue = queues.get(connection) ?? [];
  const index = queue.findIndex(matches);
  const taken = index < 0 ? queue.shift() : queue.splice(index, 1)[0];
  if (queue.length === 0) {
    queues.delete(connection);
  }
  return taken;
}

/**
 * The words by which the messages for an operation are recognized: its keys, or its value if it has
 * none.
 */
function subjectOf({ f, key, value }: Operation): readonly string[] {
  if (f === 'txn' && Array.isArray(value)) {
    // Each part of a transaction is `[function, key, value]`.
    return value.flatMap((part) => (Array.isArray(part) ? wordsOf(part[1]) : []));
  }
  return wordsOf(key ?? value);
}

/** The strings and numbers in a value. */
function wordsOf(value: unknown): readonly string[] {
  if (typeof value === 'object' && value !== null) {
    return Object.values(value).flatMap(wordsOf);
  }
  return typeof value === 'number' || (typeof value === 'string' && value !== '') ? [String(value)] : [];
}

/**
 * Returns a test for whether a text has one of `words` as a whole word, rather than as part of a
 * longer key.
 */
function matchesAny(words: readonly string[]): (text: string) => boolean {
  if (words.length === 0) {
    return () => false;
  }
  // Shorten each word, to keep the pattern small.
  const alternatives = [...new Set(words)].map((word) => RegExp.escape(word.slice(0, 200)));
  const pattern = new RegExp(`(?<!\\w)(?:${alternatives.join('|')})(?!\\w)`);
  return (text) => pattern.test(text.includes('%') ? decodeUrl(text) : text);
}
