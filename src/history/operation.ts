// A *history* is the list of operations of a test, in the order in which they happened. As in
// Jepsen, a *call* is two operations of one process: its invocation and, later, its completion.
// Checkers take real-time order from the indices: call A precedes call B if A completes before B is
// invoked.

import { UsageError } from '../base/errors.ts';
import { recordOf } from '../base/value-checks.ts';

/**
 * An operation's type, using Jepsen's names. `invoke` starts a call, and `ok` or `fail` ends it.
 * `fail` means that the call definitely had no effect. `info` means that it may have taken effect,
 * or may still do so later.
 */
export type OperationType = 'invoke' | 'ok' | 'fail' | 'info';

export interface OperationError {
  /** A stable, machine-readable code, such as `timeout`. */
  readonly code: string;
  readonly message: string;
  /** The status of the 5xx response that failed the operation. */
  readonly status?: number | undefined;
  /** The request that got this status, such as `POST /orders`. */
  readonly request?: string | undefined;
  /**
   * Set if the client threw `Refused`, to say that a request had no effect, but an earlier request
   * of the same operation may have taken effect. The outcome is then `info` instead of `fail`.
   */
  readonly refused?: true | undefined;
  /**
   * Set if the request failed on a keep-alive connection that had been idle. A correct server may
   * close such a connection just as a request is on its way.
   */
  readonly idleConnection?: true | undefined;
}

export interface Operation {
  /** The operation's zero-based position in the history. Indexes have no gaps. */
  readonly index: number;
  /** Nanoseconds since the start of the run. Some files from other tools have no timestamps. */
  readonly time?: number;
  /**
   * The timestamp as written in an imported history file. Descriptions of anomalies quote it, so
   * that the user can search the file for it.
   */
  readonly fileTime?: number | string;
  readonly type: OperationType;
  /** The client's number or name, or `nemesis`. */
  readonly process: number | string;
  /** The operation name, as defined by the workload: `broadcast`, `read`, `start-partition`, ... */
  readonly f: string;
  readonly key?: string | number;
  readonly value?: unknown;
  readonly error?: OperationError;
  /** The node that received the request. */
  readonly node?: string;
  /**
   * The version that a call wrote or read, or the fencing token of an `acquire`. Higher is newer.
   */
  readonly version?: number | bigint | string;
  readonly recorded?: RecordedPosition;
  /**
   * Marks a final read, made after the system has had time to converge, so no replica may still be
   * behind. This field comes from Maelstrom.
   */
  readonly final?: true;
}

/**
 * An operation's original position in an imported file. It is kept when operations are reordered to
 * allow for clock skew (`--clock-error`). Skew does not affect two operations of the same process
 * or the same node, so their original order can still be trusted.
 */
export interface RecordedPosition {
  readonly position: number;
  readonly process: Operation['process'];
  readonly node?: string | undefined;
}

/**
 * An operation's original position in the file. This equals its index unless operations were
 * reordered to allow for clock skew.
 */
export function recordedPosition({ index, recorded }: Operation): number {
  return recorded?.position ?? index;
}

/**
 * The client that made a call, as recorded in the file. This can differ from `process`: reordering
 * for clock skew may make one client's calls overlap, and overlapping calls need separate
 * processes.
 */
export function sessionOf({ process, recorded }: Operation): Operation['process'] {
  return recorded?.process ?? process;
}

/** An operation that has not yet been assigned an index and a time. */
export type NewOperation = Omit<Operation, 'index' | 'time'>;

/** Appends an operation to the history of a run in progress. */
export type RecordOperation = (operation: NewOperation) => void;

/**
 * Thrown for an operation that a checker cannot handle. `streamHistory` adds the line number to the
 * message.
 */
export class RejectedOperationError extends UsageError {
  readonly index: number;

  constructor({ index, f }: Operation, problem: string, remedy: string) {
    super('bad-history', `operation ${index} (${f}): ${problem}`, { remedy });
    this.index = index;
  }
}

/** The messages that a node has delivered, in order, starting at position `from`. */
export interface DeliveriesValue {
  readonly node: string;
  /** The node's boot count, starting at 1. */
  readonly boot: number;
  readonly from: number;
  readonly messages: readonly string[];
  /**
   * The position of the last message in the node's snapshot. The checker still expects the node to
   * deliver the messages up to there.
   */
  readonly snapshot?: number;
}

/** The value of a successful broadcast. */
export interface BroadcastValue {
  readonly message: string;
  /**
   * The message's position in the delivery order. Positions are one-based, have no gaps and are the
   * same on all nodes.
   */
  readonly position: number;
}

/**
 * An invocation and its completion. If the history has no completion for the call, `completion` is
 * null and the call may or may not have taken effect. In a history that contains only completions,
 * each completion doubles as its own invocation.
 */
export interface Pair {
  readonly invocation: Operation;
  readonly completion: Operation | null;
}

/**
 * Pairs invocations with completions, in invocation order. A client has at most one pending call.
 * The nemesis may have several, distinguished by `f` or by the `fault` field in their values. An
 * `info` with no invocation only records that something happened, and is left out.
 */
export function pairOperations(history: Iterable<Operation>): Pair[] {
  const pairs: { readonly invocation: Operation; completion: Operation | null }[] = [];
  /** Each process's most recent pair. A pair is pending until it has a completion. */
  const last = new Map<number | string, (typeof pairs)[number]>();
  for (const operation of history) {
    const { process } = operation;
    const caller = process === 'nemesis' ? faultKey(operation) : process;
    if (operation.type === 'invoke') {
      const pair = { invocation: operation, completion: null };
      pairs.push(pair);
      last.set(caller, pair);
      continue;
    }

    const pair = last.get(caller);
    if (pair !== undefined && pair.completion === null) {
      pair.completion = operation;
    } else if (operation.type !== 'info') {
      pairs.push({ invocation: operation, completion: operation });
    }
  }
  return pairs;
}

/** The client calls, in invocation order. */
export function clientPairs(history: Iterable<Operation>): Pair[] {
  return pairOperations(history).filter(({ invocation }) => invocation.process !== 'nemesis');
}

/**
 * The *orphans* of an excerpt: the completions of calls that began before it. The reader of a file
 * has given them the type `info`, so they belong to no pair.
 */
export function orphansOf(history: readonly Operation[]): Operation[] {
  const invoked = new Set<Operation['process']>(['nemesis']);
  return history.filter(({ type, process }) => {
    if (type === 'invoke') {
      invoked.add(process);
    }
    return type === 'info' && !invoked.has(process);
  });
}

/** The history indices of a call's invocation and, if it has one, its completion. */
export function indicesOf({ invocation, completion }: Pair): number[] {
  return completion === null ? [invocation.index] : [invocation.index, completion.index];
}

export function nodeOf({ invocation, completion }: Pair): string | undefined {
  return completion?.node ?? invocation.node;
}

/**
 * The value that an operation writes. For a compare-and-set, this is the second element of
 * `[from, to]`.
 */
export function writtenValue({ f, value }: Operation): unknown {
  return f === 'cas' && Array.isArray(value) ? value[1] : value;
}

function faultKey({ f, value }: Operation): string {
  const { fault } = recordOf(value);
  return `${f} ${typeof fault === 'string' ? fault : ''}`;
}
