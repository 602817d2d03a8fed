// The micro-operations of a transaction, such as `["w", key, value]`, as far as code outside of the
// checkers must tell them apart.

import { isRecord } from '../base/value-checks.ts';
import type { Operation } from './operation.ts';

type MicroOp = readonly unknown[];

const rowNames: ReadonlySet<unknown> = new Set(['insert', 'delete', 'rp', 'count']);
const itemNames: ReadonlySet<unknown> = new Set(['r', 'read', 'w', 'write', 'append']);

/** Whether a name belongs to the transactions that treat registers as the rows of a table. */
export function isRowOp(name: unknown): boolean {
  return rowNames.has(name);
}

/** Such a read has a predicate in place of a key. */
export function isPredicateRead([name]: MicroOp): boolean {
  return name === 'rp' || name === 'count';
}

export function isRead(microOp: MicroOp): boolean {
  return microOp[0] === 'r' || microOp[0] === 'read' || isPredicateRead(microOp);
}

/** Whether the third element is a result, which only the completion has. */
export function hasResult(microOp: MicroOp): boolean {
  return isRead(microOp) || microOp[0] === 'delete';
}

export function isTransaction(value: unknown): value is readonly MicroOp[] {
  const isMicroOp = (op: unknown): boolean => Array.isArray(op) && (itemNames.has(op[0]) || isRowOp(op[0]));
  return Array.isArray(value) && value.length > 0 && value.every(isMicroOp);
}

/** Whether an operation gives the rows at the start, as in Elle's histories with predicates. */
export function isInit({ f, value }: Operation): boolean {
  return f === 'init' && isRecord(value);
}

/** The rows that a predicate read returned, as `[key, value]`. Empty for all else. */
export function rowsOf([name, , result]: MicroOp): readonly MicroOp[] {
  if (name !== 'rp') {
    return [];
  }
  if (Array.isArray(result)) {
    return result.filter(Array.isArray);
  }
  return isRecord(result) ? Object.entries(result) : [];
}
