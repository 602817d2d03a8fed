import { stringify } from '../base/stringify.ts';
import { quoteValue } from './formats/values.ts';
import { hasResult, isTransaction } from './micro-ops.ts';
import type { Operation } from './operation.ts';

/**
 * A mutable operation. A completion's `key` may be missing and its `f` may be empty until they are
 * copied from the invocation.
 */
export type DraftOperation = { -readonly [Field in keyof Operation]: Operation[Field] };

/**
 * Copies missing fields from an invocation to its completion. Returns null if the two match, or a
 * description of the mismatch otherwise.
 */
export function matchCompletion(invocation: DraftOperation, completion: DraftOperation): string | null {
  if (completion.f === '') {
    completion.f = invocation.f;
  } else if (completion.f !== invocation.f) {
    return `expected "${invocation.f}", found "${completion.f}"`;
  }

  if (invocation.key !== undefined) {
    if (completion.key === undefined) {
      completion.key = invocation.key;
    } else if (completion.key !== invocation.key) {
      return `expected key ${quoteValue(invocation.key)}, found ${quoteValue(completion.key)}`;
    }
  } else if (completion.key !== undefined) {
    // Checkers take the key from the invocation, because a call may never complete.
    return `the invocation lacks the key ${quoteValue(completion.key)}`;
  }

  const mismatch = transactionMismatch(invocation.value, completion.value);
  if (mismatch === null || completion.type === 'ok') {
    return mismatch;
  }
  // A failed or indeterminate transaction may report only some of its reads and writes. Accept the
  // mismatch, and use the full list from the invocation.
  completion.value = invocation.value;
  return null;
}

/**
 * Describes how a completed transaction differs from the requested one. Returns null if they differ
 * only in their read results.
 */
function transactionMismatch(invoked: unknown, completed: unknown): string | null {
  if (!isTransaction(invoked) || !isTransaction(completed)) {
    return null;
  }
  if (invoked.length !== completed.length) {
    return `expected ${invoked.length} micro-operations, found ${completed.length}`;
  }
  for (let index = 0; index < invoked.length; index++) {
    const before = invoked[index]!;
    const after = completed[index]!;
    if (!isSameMicroOp(before, after)) {
      return `expected ${quoteValue(before)}, found ${quoteValue(after)}`;
    }
  }
  return null;
}

/**
 * A micro-operation is `[name, key, value]`. The two values may differ only if it is a read, or if
 * the invocation omitted the value.
 */
function isSameMicroOp(invoked: readonly unknown[], completed: readonly unknown[]): boolean {
  const hasSameNameAndKey = invoked[0] === completed[0] && isEqual(invoked[1], completed[1]);
  const mayValueDiffer = hasResult(invoked) || invoked[2] === undefined;
  return hasSameNameAndKey && (mayValueDiffer || isEqual(invoked[2], completed[2]));
}

function isEqual(a: unknown, b: unknown): boolean {
  if (a === b) {
    return true;
  }
  if (typeof a !== 'object' || typeof b !== 'object') {
    return false;
  }
  return stringify(a) === stringify(b);
}
