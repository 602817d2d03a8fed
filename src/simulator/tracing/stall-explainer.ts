// Says why a simulated service hangs, does not recover, or does not resume its work. The evidence
// is its traffic, and the last line of each program's trace, which says what the program was still
// waiting for.
//
// A *request* comes into a node from a client. A *call* goes out from a node, such as a SQL
// statement. A *loop* is a call that the node repeats outside any request, as when it polls for
// jobs. Requests and calls are both `Transmission`s, and a call's `parent` is the request that the
// node was handling when it made the call.

import { formatElapsed, formatList, plural } from '../../base/format.ts';
import type { AnomalyFocus, StallCause } from '../../system/explanation.ts';
import { hasStatusClass } from './content.ts';
import type { Transmission } from './traffic-cause.ts';

/**
 * The last line of a program's trace. Its times are trace timestamps, like a transmission's
 * `message.time`. In contrast, `sentNs` counts from the start of the run.
 */
export interface TracedWaits {
  readonly time: number;
  readonly what: 'waits';
  readonly node: string;
  /** One entry for each unanswered request, oldest first, and then one for all other code. */
  readonly waits: readonly TracedWait[];
  readonly loans: readonly TracedLoan[];
}

export interface TracedWait {
  /** The endpoint from which the request came. */
  readonly client: string | undefined;
  /** The line of the user's code that is suspended. */
  readonly source: string | undefined;
  /** The place that made the awaited promise, such as `pg-pool/index.js:35`. */
  readonly promise: string | undefined;
  /** When the wait began. Undefined if the code awaits no promise. */
  readonly sinceNs: number | undefined;
}

/** A connection that was taken from a pool and not returned. */
export interface TracedLoan {
  readonly sinceNs: number;
  readonly source: string | undefined;
}

/**
 * How old a wait or a loan must be to count as stuck. A younger one may be ordinary work in
 * progress.
 */
const minAgeNs = 3e9;
/** A call that is made this often outside any request counts as a worker's loop. */
const minRepeats = 3;

export class StallExplainer {
  /** The anomaly to explain, and the period without progress (`stall`). */
  readonly #focus: AnomalyFocus;
  readonly #findRequest: (node: string, client: string) => Transmission | undefined;
  readonly #programs: TracedWaits[] = [];
  /** The last call that was made for each request, and for each node outside its requests. */
  readonly #lastCalls = new Map<Transmission | string, Transmission>();
  /** The last call from each node to each other machine. */
  readonly #callsByReceiver = new Map<string, Transmission>();
  /** The last request that each node has answered. */
  readonly #lastAnswered = new Map<string, Transmission>();
  /**
   * The calls outside any request, grouped by their sender and the start of their text, ignoring
   * quoted strings and words with digits.
   */
  readonly #loops = new Map<string, { readonly count: number; readonly last: Transmission }>();

  constructor(focus: AnomalyFocus, findRequest: (node: string, client: string) => Transmission | undefined) {
    this.#focus = focus;
    this.#findRequest = findRequest;
  }

  addWaits(program: TracedWaits): void {
    this.#programs.push(program);
  }

  addCall(call: Transmission): void {
    const { parent, sender, receiver, message } = call;
    this.#callsByReceiver.set(`${sender} ${receiver}`, call);
    this.#lastCalls.set(parent ?? sender, call);
    if (parent === undefined) {
      const shape = `${sender} ${message.text.replaceAll(/'[^']*'?|\S*\d\S*/g, '#').slice(0, 60)}`;
      this.#loops.set(shape, { count: (this.#loops.get(shape)?.count ?? 0) + 1, last: call });
    }
  }

  addResponse(request: Transmission): void {
    this.#lastAnswered.set(request.receiver, request);
  }

  describe(): StallCause | null {
    const { kind, nodes = [] } = this.#focus.anomaly;
    for (const program of this.#programs.filter(({ node }) => nodes.length === 0 || nodes.includes(node))) {
      const stuck = kind === 'not-resumed' ? this.#describeStoppedLoop(program) : this.#describeWait(program);
      const failing = kind === 'no-recovery' && stuck.length === 0 ? this.#describeFailures(program) : [];
      const clauses = [...describeLoans(program), ...stuck, ...failing];
      if (clauses.length > 0) {
        return { nodes: [program.node], text: clauses.join('; '), isConclusive: kind === 'hang' };
      }
    }
    return null;
  }

  #describeWait({ node, time, waits: [wait] }: TracedWaits): string[] {
    const request = wait?.client === undefined ? undefined : this.#findRequest(node, wait.client);
    const isOldRequest = request !== undefined && time - request.message.time >= minAgeNs;
    if (wait === undefined || !(isOldRequest || this.#focus.anomaly.kind === 'hang')) {
      return [];
    }

    const subject = request === undefined ? node : `${node}'s handler of ${request.message.text}`;
    const call = this.#lastCalls.get(request ?? node);
    const lastCall = call === undefined ? [] : [`its last call, ${quoteCall(call)}, ${describeOutcome(call)}`];
    if (wait.sinceNs === undefined) {
      const state = request === undefined ? 'a timer or a socket keeps it alive' : 'has not responded';
      return [`${subject} awaits no promise, but ${state}`, ...lastCall];
    }
    return [`${subject} ${describeAwait(wait, time)}`, ...lastCall];
  }

  /**
   * Explains why a node still fails requests after the faults were healed. Either a dependency
   * still answers with errors, or the node has stopped calling its dependencies.
   */
  #describeFailures({ node }: TracedWaits): string[] {
    const request = this.#lastAnswered.get(node);
    const healedNs = this.#focus.stall?.fromNs ?? 0;
    if (request === undefined || request.sentNs < healedNs || !isAnsweredWithError(request)) {
      return [];
    }

    const subject = `${node}'s handler of ${request.message.text} fails`;
    const calls = [...this.#callsByReceiver.values()].filter(({ sender }) => sender === node);
    // Database drivers often lose the asynchronous context that links a call to its request, so a
    // call may have no `parent`. Such a call is attributed to the request if it was sent while the
    // request was being handled.
    const isForRequest = ({ parent = request, sentNs }: Transmission): boolean =>
      parent === request && request.sentNs <= sentNs && sentNs <= request.response!.sentNs;
    const error = calls.filter(isForRequest).find(isAnsweredWithError);
    if (error !== undefined) {
      return [`${subject} after ${quoteCall(error)} ${describeOutcome(error)}`];
    }
    const silences = calls
      .filter(({ sentNs }) => request.sentNs - sentNs >= minAgeNs)
      .map(({ receiver, sentNs }) => `${receiver} no request since ${formatElapsed(sentNs)}`);
    const guess = 'it may have stopped reconnecting, or may be repeating an old error';
    // Make this guess only if the node has stopped calling every machine that it used to call.
    return silences.length < Math.max(1, calls.length)
      ? []
      : [`${subject}, and ${node} has sent ${formatList(silences)}: ${guess}`];
  }

  /**
   * Describes a loop that has stopped. If there are several, prefers one whose last call failed,
   * and then the one with the most calls.
   */
  #describeStoppedLoop({ node, time, waits }: TracedWaits): string[] {
    const healedNs = this.#focus.stall?.fromNs ?? 0;
    const [loop] = [...this.#loops.values()]
      .filter(({ count, last }) => last.sender === node && (count >= minRepeats || hasFailed(last)))
      // A loop counts as stopped if it has been silent for `minAgeNs`, and for more than half of
      // the time since the faults were healed.
      .filter(({ last }) => time - last.message.time > Math.max(minAgeNs, last.sentNs - healedNs))
      .sort((a, b) => Number(hasFailed(b.last)) - Number(hasFailed(a.last)) || b.count - a.count);
    if (loop === undefined) {
      return [];
    }

    const { count, last } = loop;
    const ending = `the last of ${plural(count, 'such call')}, at ${formatElapsed(last.sentNs)}, ${describeOutcome(last)}`;
    const wait = waits.at(-1);
    // Mention the wait only if it is on the line that made the last call, because a lot of code
    // legitimately waits forever.
    const isStuck = wait?.source !== undefined && wait.source === last.message.source;
    return [
      `${node} stops sending ${quoteCall(last)}: ${ending}`,
      ...(isStuck ? [`it ${describeAwait(wait, time)}`] : []),
    ];
  }
}

function describeAwait({ source, promise, sinceNs = 0 }: TracedWait, nowNs: number): string {
  const place = source === undefined ? '' : ` at ${source}`;
  if (nowNs - sinceNs < minAgeNs) {
    return `keeps running${place}`;
  }
  const caller = `, called from ${source}`;
  const origin = promise?.endsWith(caller) ? promise.slice(0, -caller.length) : promise;
  return `waits${place} for a promise that never settles${origin === undefined ? '' : `, from ${origin}`}`;
}

function describeLoans({ node, time, loans }: TracedWaits): string[] {
  const old = loans.filter(({ sinceNs }) => time - sinceNs >= minAgeNs);
  const byPlace = Map.groupBy(old, ({ source }) => (source === undefined ? '' : ` at ${source}`));
  return [...byPlace].map(
    ([place, { length }]) =>
      `${node} took ${plural(length, 'connection')} from a pool${place}, and never returned ${length === 1 ? 'it' : 'them'}`,
  );
}

function quoteCall({ receiver, message: { text, source } }: Transmission): string {
  return `\`${text}\` to ${receiver}${source === undefined ? '' : ` (${source})`}`;
}

function hasFailed(call: Transmission): boolean {
  return call.response?.arrivedNs == null || isAnsweredWithError(call);
}

function isAnsweredWithError({ response }: Transmission): boolean {
  const content = response?.message.content;
  return content?.kind === 'database-error' || hasStatusClass(content, 5);
}

function describeOutcome({ arrivedNs, response }: Transmission): string {
  if (response === null) {
    return arrivedNs === null ? 'was not delivered' : 'got no response';
  }
  return response.arrivedNs === null ? 'was answered, but the response was lost' : `got ${response.message.text}`;
}
