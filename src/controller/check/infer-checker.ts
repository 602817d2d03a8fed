// Chooses a checker and a model from a history's operations, if the user has named none.

import { UsageError } from '../../base/errors.ts';
import { invariants } from '../../checker/invariants/registry.ts';
import { acceptsHistory, models } from '../../checker/linearizability/check.ts';
import type { SequentialModel } from '../../checker/linearizability/model.ts';
import { formatList } from '../../checker/verdict.ts';
import { renamingHint } from '../../checker/vocabulary.ts';
import { type Operation, RejectedOperationError } from '../../history/operation.ts';
import { flagsSupporting, namedCheckers } from './named-checkers.ts';

/** Returns the name of a checker. Linearizability takes every history that no other recognizes. */
export function inferChecker(history: readonly Operation[]): string {
  const functions = functionsOf(history);
  if (functions.has('txn')) {
    return inferTransactionChecker(history);
  }
  // Maelstrom's `broadcast`, which comes with `read`, is a set and guarantees no order.
  if (functions.has('deliveries') || (functions.has('broadcast') && !functions.has('read'))) {
    return 'total-order';
  }
  const invariant = invariants.find((candidate) => candidate.recognizes?.(history, functions));
  return invariant?.name ?? 'linearizability';
}

/**
 * Infers the checker for a transactional history from its writes: `append` selects `list-append`,
 * and `w` selects `rw-register`. Transactions that use `read` and `write` instead of `r` and `w` go
 * to the linearizability checker.
 */
function inferTransactionChecker(history: readonly Operation[]): string {
  const usesLongNames = history.some(({ value }) =>
    microOperations(value).some(({ 0: f }) => f === 'read' || f === 'write'),
  );
  return inferFromWrites(history) ?? (usesLongNames ? 'linearizability' : 'list-append');
}

/**
 * Picks the checker for these transactions based on their first write. Undefined if there are no
 * writes.
 */
export function inferFromWrites(transactions: Iterable<Operation>): 'list-append' | 'rw-register' | undefined {
  for (const { process, value } of transactions) {
    if (process === 'nemesis') {
      continue;
    }
    for (const { 0: f } of microOperations(value)) {
      if (f === 'append') {
        return 'list-append';
      }
      if (f === 'w') {
        return 'rw-register';
      }
    }
  }
  return undefined;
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
