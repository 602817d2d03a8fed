// Helpers for the checkers of ordered logs, such as the log of broadcast messages. They read a
// history in one pass, and validate its operations.

import { isEvent, isEventEnd } from '../../history/events.ts';
import { type Operation, RejectedOperationError } from '../../history/operation.ts';
import { inconclusiveWaits } from '../invariants/convergence.ts';
import { PendingInvocations } from '../pending-invocations.ts';
import { checkCall, rejectVersion, type Vocabulary } from '../vocabulary.ts';

/** Handles the completion of one call. It is not invoked for a call that never completes. */
export type OnCompletion = (completion: Operation) => void;

/**
 * Calls `onInvocation` for each client invocation. That callback returns a handler, which later
 * receives the call's completion. Only pending calls are kept in memory. Throws if an operation is
 * not in `vocabulary`, which lists what the checker supports.
 *
 * At the end of a run, the harness waits for the replicas to converge. If the last such wait was
 * cut short, data that seems lost may only be late. This function then returns why the wait was cut
 * short. Otherwise it returns undefined.
 */
export function streamCalls(
  history: Iterable<Operation>,
  vocabulary: Vocabulary,
  onInvocation: (invocation: Operation) => OnCompletion,
  onNemesis?: (operation: Operation) => void,
): string | undefined {
  const pending = new PendingInvocations<OnCompletion>();
  let cutShort: string | undefined;

  for (const operation of history) {
    const { process, type } = operation;
    if (process === 'nemesis') {
      onNemesis?.(operation);
      if (isEvent(operation, 'convergence')) {
        cutShort = inconclusiveWaits[isEventEnd(operation, 'convergence') ? operation.value : 'interrupted'];
      }
      continue;
    }

    const onCompletion = type === 'invoke' ? undefined : pending.complete(operation);
    if (onCompletion !== undefined) {
      // These checkers cannot verify a `version` field, so throw rather than ignore it.
      rejectVersion(operation, vocabulary.name);
      onCompletion(operation);
    } else if (type !== 'info') {
      // The operation should be an invocation. `checkCall` throws if it is a stray completion.
      checkCall({ invocation: operation, completion: null }, vocabulary);
      pending.begin(operation, onInvocation(operation));
    }
  }
  return cutShort;
}

/** Ignores completions other than `ok`. */
export function ifOk(onCompletion: OnCompletion): OnCompletion {
  return (completion) => {
    if (completion.type === 'ok') {
      onCompletion(completion);
    }
  };
}

export function isIntegerFrom(min: number, value: unknown): value is number {
  return typeof value === 'number' && Number.isSafeInteger(value) && value >= min;
}

export function malformed(operation: Operation, problem: string): RejectedOperationError {
  return new RejectedOperationError(operation, problem, 'See "Ordered logs" in docs/concepts/checkers.md.');
}
