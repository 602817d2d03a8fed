import { foreignText } from './formats/foreign-values.ts';
import { withoutBigints } from './formats/json.ts';
import type { Operation } from './operation.ts';

/** A mutable operation. A completion's `key` may be missing and its `f` may be empty until they are copied from the invocation. */
export type Draft = { -readonly [Field in keyof Operation]: Operation[Field] };

/** Copies missing fields from an invocation to its completion. Returns null if the two match, or a description of the mismatch otherwise. */
export function completeBy(invocation: Draft, completion: Draft): string | null {
  if (completion.f === '') completion.f = invocation.f;
  else if (completion.f !== invocation.f) return `"${completion.f}" completes "${invocation.f}"`;
  if (invocation.key !== undefined) {
    if (completion.key === undefined) completion.key = invocation.key;
    else if (completion.key !== invocation.key) {
      return `the key ${foreignText(completion.key)} completes the key ${foreignText(invocation.key)}`;
    }
  }
  const mismatch = transactionMismatch(invocation.value, completion.value);
  if (mismatch === null || completion.type === 'ok') return mismatch;
  // A failed or indeterminate transaction may report only some of its reads and writes. Accept the mismatch, and use the full list from the
  // invocation.
  completion.value = invocation.value;
  return null;
}

/** Describes how a completed transaction differs from the requested one. Returns null if they differ only in their read results. */
function transactionMismatch(asked: unknown, done: unknown): string | null {
  if (!isTransaction(asked) || !isTransaction(done)) return null;
  if (asked.length !== done.length) {
    return `a transaction of ${done.length} operations completes one of ${asked.length}`;
  }
  for (let at = 0; at < asked.length; at++) {
    const [before, after] = [asked[at] as readonly unknown[], done[at] as readonly unknown[]];
    const isSame =
      before[0] === after[0] &&
      isEqual(before[1], after[1]) &&
      (readNames.includes(before[0]) || before[2] === undefined || isEqual(before[2], after[2]));
    if (!isSame) return `${foreignText(after)} completes ${foreignText(before)}`;
  }
  return null;
}

const readNames: readonly unknown[] = ['r', 'read'];
const accessNames: ReadonlySet<unknown> = new Set([...readNames, 'w', 'write', 'append']);

function isTransaction(value: unknown): value is readonly (readonly unknown[])[] {
  if (!Array.isArray(value) || value.length === 0) return false;
  for (const access of value) if (!Array.isArray(access) || !accessNames.has(access[0])) return false;
  return true;
}

function isEqual(a: unknown, b: unknown): boolean {
  if (a === b) return true;
  if (typeof a !== 'object' || typeof b !== 'object') return false;
  return JSON.stringify(a, withoutBigints) === JSON.stringify(b, withoutBigints);
}
