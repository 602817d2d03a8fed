// Chooses a checker and a model from a history's operations, if the user has named none.

import { UsageError } from '../../base/errors.ts';
import { formatList } from '../../base/format.ts';
import { recordOf } from '../../base/value-checks.ts';
import { invariants } from '../../checker/invariants/registry.ts';
import { acceptsHistory, models } from '../../checker/linearizability/check.ts';
import type { SequentialModel } from '../../checker/linearizability/model.ts';
import { renamingHint } from '../../checker/vocabulary.ts';
import { type Operation, RejectedOperationError } from '../../history/operation.ts';
import { flagsSupporting, namedCheckers } from './named-checkers.ts';

/**
 * Returns the name of a checker if this one operation is enough to choose it, and otherwise
 * undefined. It recognizes only checkers that process a history as a stream, so that they can start
 * before the whole history has been read.
 */
export function checkerShownBy({ process, f, value }: Operation): string | undefined {
  if (process === 'nemesis') {
    return undefined;
  }
  switch (f) {
    case 'deliveries':
    case 'read-end':
    case 'open-session':
      return 'total-order';
    case 'broadcast':
      // A totally ordered broadcast returns its position in the log. In histories from Jepsen's
      // Maelstrom, broadcasts have no position and guarantee no order.
      return 'position' in recordOf(value) ? 'total-order' : undefined;
    case 'send':
      return 'message' in recordOf(value) ? 'total-order' : checkerOfMicroOps(value);
    case 'poll':
    case 'txn':
      return checkerOfMicroOps(value);
    case 'subscribe':
      return 'log';
    case 'update':
      return 'revision' in recordOf(value) ? 'watch' : undefined;
    case 'watch':
      return 'watch';
    default:
      return undefined;
  }
}

const checkersByMicroOp = new Map<unknown, string>([
  ['append', 'list-append'],
  ['w', 'rw-register'],
  ['insert', 'rw-register'],
  ['delete', 'rw-register'],
  ['rp', 'rw-register'],
  ['count', 'rw-register'],
  ['send', 'log'],
  ['poll', 'log'],
]);

function checkerOfMicroOps(value: unknown): string | undefined {
  const microOp = microOperations(value).find(([f]) => checkersByMicroOp.has(f));
  return microOp && checkersByMicroOp.get(microOp[0]);
}

/**
 * Chooses a checker from the whole history, when `checkerShownBy` recognized none of its
 * operations. The default is linearizability.
 */
export function inferChecker(history: readonly Operation[]): string {
  const functions = functionsOf(history);
  if (functions.has('txn')) {
    // Elle's micro-operations are called `r` and `w`. The names `read` and `write` belong to the
    // multi-register model of the linearizability checker.
    const usesLongNames = history.some(({ value }) =>
      microOperations(value).some(([f]) => f === 'read' || f === 'write'),
    );
    return usesLongNames ? 'linearizability' : 'list-append';
  }
  if (functions.has('broadcast') && !functions.has('read')) {
    return 'total-order';
  }
  const invariant = invariants.find((candidate) => candidate.recognizes?.(history, functions));
  return invariant?.name ?? 'linearizability';
}

function microOperations(value: unknown): readonly (readonly unknown[])[] {
  return Array.isArray(value) ? value.filter((microOp) => Array.isArray(microOp)) : [];
}

/** Returns the first model that accepts every operation. Throws a UsageError if none does. */
export function inferModel(history: readonly Operation[]): SequentialModel {
  const model = models.find((candidate) => acceptsHistory(candidate, history));
  if (model !== undefined) {
    return model;
  }
  throw unsupportedHistoryError(history);
}

/**
 * Creates the error for a history that no checker supports. The message either names the unknown
 * operation, or says that no single checker supports this combination of operations.
 */
function unsupportedHistoryError(history: readonly Operation[]): UsageError {
  const functions = [...functionsOf(history)];
  const checkers = [...namedCheckers, ...models];
  const known = checkers.flatMap((checker) => checker.functions);

  const unsupported = history.find(({ process, f }) => process !== 'nemesis' && !known.includes(f));
  if (unsupported !== undefined) {
    const remedy = `The known operations are ${[...new Set(known)].join(', ')}. ${renamingHint(unsupported.f, known)}`;
    return new RejectedOperationError(unsupported, 'no checker supports this operation', remedy);
  }

  const checkersByFunction = functions.map((f) => `${f}: ${flagsSupporting(f).join(', ')}`).join('; ');
  const isSupportedTogether = checkers.some((checker) => functions.every((f) => checker.functions.includes(f)));
  const message = `no checker supports ${formatList(functions)} ${isSupportedTogether ? 'with these values' : 'together'}`;
  return new UsageError('unknown-history', message, {
    remedy: `Select a checker, translate operations with --rename, or use one file per data type. Checkers by operation: ${checkersByFunction}.`,
  });
}

function functionsOf(history: readonly Operation[]): Set<string> {
  return new Set(history.filter(({ process }) => process !== 'nemesis').map(({ f }) => f));
}
