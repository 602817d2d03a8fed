// Checks total order broadcast, using the shared model of a log in `log.ts`. Every position of the
// log holds a message. Clients call `deliveries` to read a range of the messages that a node has
// delivered. Each *boot* of a node, which lasts from one start to the next, counts as a separate
// reader of the log.
//
// `broadcast` submits a message once, whereas `send` may be retried with the same message.
// `read-end` returns the log's last position.

import { formatCount, formatList, plural } from '../../base/format.ts';
import { sumOf } from '../../base/numbers.ts';
import { isTexts, recordOf } from '../../base/value-checks.ts';
import type { DeliveriesValue, Operation } from '../../history/operation.ts';
import { isMarkedFinal } from '../invariants/values.ts';
import { AnomalyCollector, type CheckerResult } from '../verdict.ts';
import type { Vocabulary } from '../vocabulary.ts';
import { type Cursor, Readers } from './agreement.ts';
import { ifOk, isIntegerFrom, malformed, type OnCompletion, streamCalls } from './calls.ts';
import { HighWaterMark, type Mark } from './high-water-mark.ts';
import { type Entry, isUnplaced, Log, none, quote, responseTo, type Witness } from './log.ts';
import { reportMismatchedAck } from './order.ts';

export const totalOrderVocabulary: Vocabulary = {
  name: 'total-order',
  functions: ['broadcast', 'deliveries', 'read-end', 'send', 'open-session'],
  needsInvocations: true,
};

/**
 * Checks uniform total order broadcast, with real-time order and linearizable reads of the log's
 * end. "Ordered logs" in docs/concepts/checkers.md has the operations and the guarantees.
 *
 * Reads the history once, and keeps about 200 bytes for each message. Throws a `bad-history`
 * UsageError for a malformed operation.
 */
export function checkTotalOrder(history: Iterable<Operation>): CheckerResult {
  const findings = new AnomalyCollector();
  const stats: Stats = { acknowledged: 0, reads: 0, deliveries: 0, endReads: 0 };
  const logs = new Map<Operation['key'], BroadcastLog>();
  const cutShort = streamCalls(history, totalOrderVocabulary, (invocation) => {
    const { key } = invocation;
    return logs.getOrInsertComputed(key, () => new BroadcastLog(key, findings, stats)).begin(invocation);
  });

  // The number of messages that the nodes had not delivered by their final reads.
  const late = sumOf(logs.values(), (log) => log.check(cutShort));
  const coverage = [...logs.values()].flatMap((log) => log.coverage());
  const incomplete = coverage.filter(({ unread }) => unread > 0);
  const unread = incomplete.reduce((sum, member) => sum + member.unread, 0);
  const nodes = new Set(coverage.map(({ node }) => node)).size;

  findings.acknowledgedWrites = stats.acknowledged;
  return findings.verdict({ ...stats, nodes, missing: Math.max(late, unread) }, () => {
    if (stats.acknowledged === 0) {
      return ['unknown', 'no broadcast was acknowledged, so there is nothing to check'];
    }
    if (stats.reads === 0) {
      return ['unknown', 'no read of deliveries succeeded, so the delivered messages are unknown'];
    }
    if (cutShort !== undefined) {
      return ['unknown', `the final reads are incomplete: ${cutShort}`];
    }
    return unread > 0 ? ['unknown', describeUnread(incomplete)] : [true, describeValid(stats, nodes)];
  });
}

interface Stats {
  acknowledged: number;
  /** Successful `deliveries` calls, and the messages in them. */
  reads: number;
  deliveries: number;
  /** Successful `read-end` calls. */
  endReads: number;
}

/** `unread` counts the log positions that were never read from the node's last boot. */
interface Coverage {
  readonly node: string;
  readonly unread: number;
}

function describeUnread(incomplete: readonly Coverage[]): string {
  const parts = incomplete.slice(0, 5).map(({ node, unread }) => `${node} has at ${plural(unread, 'position')}`);
  return `the logs were not read completely: no read shows what ${formatList(parts)}`;
}

function describeValid({ acknowledged, endReads }: Stats, nodes: number): string {
  const subject =
    acknowledged === 1
      ? 'the one acknowledged message was'
      : `all ${formatCount(acknowledged)} acknowledged messages were`;
  const reads = endReads === 0 ? '' : `; ${plural(endReads, 'read was', 'reads were')} linearizable`;
  return `${subject} delivered everywhere, in one order over ${plural(nodes, 'node')}${reads}`;
}

/** The results of the reads from one boot of a node. */
class Boot {
  readonly highWaterMark = new HighWaterMark();
  readonly #ranges: { readonly first: number; last: number }[] = [];

  /** Records that the read at history index `index` returned the positions `first` to `last`. */
  add(first: number, last: number, index: number): void {
    this.highWaterMark.raise(last, index);
    const previous = this.#ranges.at(-1);
    if (previous !== undefined && previous.first <= first && first <= previous.last + 1) {
      previous.last = Math.max(previous.last, last);
    } else {
      this.#ranges.push({ first, last });
    }
  }

  /** The number of different positions that were returned. */
  count(): number {
    let count = 0;
    let end = 0;
    for (const { first, last } of this.#ranges.toSorted((a, b) => a.first - b.first)) {
      count += Math.max(0, last - Math.max(end, first - 1));
      end = Math.max(end, last);
    }
    return count;
  }
}

/** One `send` of a message that may be retried. */
interface Attempt {
  readonly invoked: number;
  completed: number;
  hasFailed: boolean;
}

/**
 * Processes the calls on one key, and records in its log which messages were acknowledged or
 * delivered at which positions.
 */
class BroadcastLog {
  readonly #log: Log;
  readonly #readers: Readers;
  readonly #findings: AnomalyCollector;
  readonly #stats: Stats;
  readonly #byMessage = new Map<string, Entry>();
  readonly #attempts = new Map<Entry, Attempt[]>();
  /** Each node's boots, by boot number. */
  readonly #boots = new Map<string, Map<number, Boot>>();

  constructor(key: Operation['key'], findings: AnomalyCollector, stats: Stats) {
    this.#log = new Log({ entry: 'message', position: 'position', hasHoles: false }, key, findings);
    this.#readers = new Readers(this.#log);
    this.#findings = findings;
    this.#stats = stats;
  }

  begin(invocation: Operation): OnCompletion {
    if (invocation.node !== undefined) {
      this.#bootsOf(invocation.node);
    }
    switch (invocation.f) {
      case 'broadcast':
        return this.#broadcast(invocation);
      case 'send':
        return this.#send(invocation);
      case 'deliveries':
        return ifOk((completion) => this.#read(invocation, completion));
      case 'read-end':
        return ifOk((completion) => this.#readEnd(invocation, completion));
      default:
        return () => {};
    }
  }

  /**
   * Reports the log's anomalies, and returns how many messages the final reads lack. `cutShort` is
   * the reason why the run did not wait long enough for the nodes to catch up, if any.
   */
  check(cutShort: string | undefined): number {
    // A message can only have been committed by an attempt that did not fail.
    for (const [entry, attempts] of this.#attempts) {
      const possible = attempts.find(({ hasFailed }) => !hasFailed);
      entry.invoked = (possible ?? attempts[0]!).invoked;
      entry.failed = possible === undefined ? attempts.at(-1)!.completed : none;
      this.#log.attempts.set(
        entry,
        attempts.flatMap(({ invoked, completed }) => [invoked, completed]),
      );
    }

    const missing = this.#readers.check(cutShort);
    // Look for positions without a message only if nothing else was found. Other anomalies usually
    // cause such holes too, and explain them better.
    if (this.#findings.total === 0) {
      checkNoHoles(this.#log);
    }
    return missing;
  }

  coverage(): Coverage[] {
    const length = Math.max(0, this.#log.highWaterMark.position);
    if (this.#boots.size === 0) {
      return length === 0 ? [] : [{ node: 'any node', unread: length }];
    }
    return [...this.#boots].map(([node, boots]) => {
      const last = boots.get([...boots.keys()].reduce((a, b) => Math.max(a, b), 0));
      return { node, unread: length - (last?.count() ?? 0) };
    });
  }

  #bootsOf(node: string): Map<number, Boot> {
    return this.#boots.getOrInsertComputed(node, () => new Map());
  }

  #entry(message: string): Entry {
    return this.#byMessage.getOrInsertComputed(message, () => this.#log.add(message));
  }

  #broadcast(invocation: Operation): OnCompletion {
    if (typeof invocation.value !== 'string') {
      throw malformed(invocation, 'the value of a broadcast must be a string');
    }
    const entry = this.#entry(invocation.value);
    requireUnsent(entry, invocation);
    entry.invoked = invocation.index;

    return (completion) => {
      if (completion.type === 'fail') {
        entry.failed = completion.index;
      } else if (completion.type === 'ok') {
        this.#acknowledge(entry, invocation, completion);
      }
    };
  }

  #send(invocation: Operation): OnCompletion {
    const { message } = recordOf(invocation.value);
    if (typeof message !== 'string') {
      throw malformed(invocation, 'the message is missing: the value must be {"message":"..."}');
    }
    const entry = this.#entry(message);
    if (!this.#attempts.has(entry)) {
      requireUnsent(entry, invocation);
      entry.invoked = invocation.index;
    }
    const attempt: Attempt = { invoked: invocation.index, completed: none, hasFailed: false };
    this.#attempts.getOrInsert(entry, []).push(attempt);

    return (completion) => {
      attempt.completed = completion.index;
      attempt.hasFailed = completion.type === 'fail';
      if (completion.type === 'ok') {
        this.#acknowledge(entry, invocation, completion);
      }
    };
  }

  #acknowledge(entry: Entry, invocation: Operation, completion: Operation): void {
    const { message, position } = recordOf(completion.value);
    if (typeof message !== 'string' || !isIntegerFrom(1, position)) {
      throw malformed(completion, 'an acknowledgement must be {"message","position"}, with positions starting at 1');
    }

    const witness = responseTo(invocation, completion);
    if (message !== entry.value) {
      reportMismatchedAck(this.#log, entry, { ...witness, value: message, position });
      return;
    }
    if (entry.acknowledged === none) {
      this.#stats.acknowledged++;
    }
    this.#log.claim(entry, position, witness);
  }

  #readEnd(invocation: Operation, completion: Operation): void {
    if (!isIntegerFrom(0, completion.value)) {
      throw malformed(completion, "the value must be the log's last position, or 0");
    }
    this.#stats.endReads++;
    this.#log.readEnd(completion.value, invocation.index, responseTo(invocation, completion));
  }

  #read(invocation: Operation, completion: Operation): void {
    const log = this.#log;
    const { index } = completion;
    const { node, boot: bootNumber, from, messages, snapshot = 0 } = parseDeliveries(completion);
    const { requested = from, isFinal } = parseRequest(invocation, completion);
    const witness: Witness = { index, node, reader: bootNumber === 1 ? node : `${node} (boot ${bootNumber})` };
    const boot = this.#bootsOf(node).getOrInsertComputed(bootNumber, () => new Boot());
    // Tracks how far the node has come, over all of its boots.
    const member = this.#readers.member(node);
    this.#stats.reads++;
    this.#stats.deliveries += messages.length;

    const isEmpty = messages.length === 0;
    const end = isEmpty ? requested - 1 : from + messages.length - 1;
    // `snapshot` is the last position in the node's snapshot, so the log is at least that long.
    log.highWaterMark.raise(Math.max(snapshot, isEmpty ? 0 : end), index);
    messages.forEach((message, offset) => {
      // Try the entry that is already known at this position first. Nodes usually agree, and a
      // comparison is much faster than a map lookup.
      const expected = log.at(from + offset);
      log.claim(expected?.value === message ? expected : this.#entry(message), from + offset, witness);
    });

    if (!isEmpty) {
      this.#checkStart(from, { next: requested, since: invocation.index }, witness);
      boot.add(from, end, index);
      member.advance(end);
    }
    if (isEmpty || isFinal) {
      this.#checkEnd(end, boot.highWaterMark.before(invocation.index), witness);
    }
    if (isFinal) {
      member.finish(end, invocation.index, witness);
    }
  }

  /** Reports a response that starts at `from`, if that is not the requested position. */
  #checkStart(from: number, request: Cursor, witness: Witness): void {
    if (from < request.next) {
      this.#readers.reportWentBack(from, request, witness);
    } else if (from > request.next) {
      this.#log.report('gap', witness.index, () => ({
        sentence: `${witness.reader} was asked for its deliveries from position ${request.next}, but its response starts at ${from} (operation #${witness.index})`,
        operations: [request.since, witness.index],
        nodes: [witness.node],
        details: { position: request.next, last: from - 1 },
      }));
    }
  }

  /** Reports a reader whose log ends at `end` or earlier, although it had `delivered` more. */
  #checkEnd(end: number, delivered: Mark, witness: Witness): void {
    if (end >= delivered.position) {
      return;
    }
    this.#log.report('went-back', witness.index, () => ({
      sentence: `${witness.reader} had delivered position ${delivered.position} (operation #${delivered.index}), but later had nothing from position ${end + 1} on, without a restart (operation #${witness.index})`,
      operations: [delivered.index, witness.index],
      nodes: [witness.node],
      details: { position: end + 1, last: delivered.position },
    }));
  }
}

/**
 * Checks that every position can hold a message. If no response shows the message at a position, it
 * must be a message with an unknown outcome that was sent before the log reached that position.
 * Each such message can fill only one position. Lower positions are reached earlier, so the
 * messages are assigned in the order in which they were sent.
 */
function checkNoHoles(log: Log): void {
  const spare = log.entries.filter(isUnplaced).sort((a, b) => b.invoked - a.invoked);
  for (let position = 1; position <= log.highWaterMark.position; position++) {
    if (log.at(position) !== undefined) {
      continue;
    }
    const reached = log.highWaterMark.firstReaching(position);
    const entry = spare.pop();
    if (entry === undefined || entry.invoked > reached.index) {
      log.report('gap', reached.index, () => ({
        sentence: `The log had reached position ${reached.position} (operation #${reached.index}), but no message that had been sent by then is left for position ${position}`,
        operations: [reached.index],
        details: { position, reached: reached.position },
      }));
      return;
    }
  }
}

function requireUnsent({ value, invoked }: Entry, invocation: Operation): void {
  if (invoked !== none) {
    throw malformed(invocation, `message ${quote(value)} is broadcast twice`);
  }
}

export function parseRequest(invocation: Operation, completion: Operation) {
  const { from, final = false } = recordOf(invocation.value);
  if ((from !== undefined && !isIntegerFrom(1, from)) || typeof final !== 'boolean') {
    throw malformed(invocation, '"from" must be a position, starting at 1, and "final" must be a boolean');
  }
  return { requested: from, isFinal: final || isMarkedFinal({ invocation, completion }) };
}

export function parseDeliveries(completion: Operation): DeliveriesValue {
  const { node, boot, from, messages, snapshot = 0 } = recordOf(completion.value);
  const hasNumbers = isIntegerFrom(1, boot) && isIntegerFrom(1, from) && isIntegerFrom(0, snapshot);
  if (hasNumbers && typeof node === 'string' && isTexts(messages)) {
    return { node, boot, from, messages, snapshot };
  }
  throw malformed(completion, 'the value must be {"node","boot","from","messages"}, with numbers starting at 1');
}
