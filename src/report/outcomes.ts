import { assert } from '../base/assert.ts';
import { clientPairs, type Operation, type Pair } from '../history/operation.ts';

/** How an operation ended. `open` means that the history contains no completion for it. */
export type OperationOutcome = 'ok' | 'fail' | 'info' | 'open';

export interface ClientOperation extends Pair {
  readonly outcome: OperationOutcome;
  /**
   * The time from invocation to completion, in nanoseconds. Null if either timestamp is missing.
   */
  readonly latencyNs: number | null;
}

/** Returns the client operations in invocation order. Nemesis operations are excluded. */
export function clientOperations(history: readonly Operation[]): ClientOperation[] {
  return clientPairs(history).map(({ invocation, completion }) => {
    const latencyNs = completion === null ? null : elapsed(invocation, completion);
    return { invocation, completion, outcome: outcomeOf(completion), latencyNs };
  });
}

/**
 * Counts the distinct clients in a history. If a client's calls overlap, the history parser splits
 * it into several processes, such as `client-0` and `client-0#2` (`history/time-order.ts`). These
 * count as one client.
 */
export function clientCount(operations: readonly ClientOperation[]): number {
  const names = new Set(operations.map(({ invocation }) => String(invocation.process)));
  const suffix = /#\d+$/;
  const splitOff = [...names].filter((name) => suffix.test(name) && names.has(name.replace(suffix, '')));
  return names.size - splitOff.length;
}

function outcomeOf(completion: Operation | null): OperationOutcome {
  if (completion === null) {
    return 'open';
  }
  assert(completion.type !== 'invoke', 'a completion never has the type invoke');
  return completion.type;
}

function elapsed(invocation: Operation, completion: Operation): number | null {
  if (invocation.time === undefined || completion.time === undefined) {
    return null;
  }
  return Math.max(0, completion.time - invocation.time);
}
