import { abbreviate } from '../base/format.ts';
import { describePredicate, parsePredicate } from '../checker/elle/predicates/predicate.ts';
import { isPredicateRead, rowsOf } from '../history/micro-ops.ts';
import { previewValue } from './format.ts';

const maxElements = 8;
const maxRows = 12;
const maxMicroOperations = 24;

/**
 * Describes a transaction, which as in Elle is a list of micro-operations `[f, key, value]`. An
 * example is `r k1 [1 2] · append k4 14`. Malformed values are shown as they are.
 */
export function formatTransaction(value: unknown): string {
  if (!Array.isArray(value)) {
    return previewValue(value);
  }
  return abbreviate(value, maxMicroOperations, formatMicroOperation).join(' · ');
}

function formatMicroOperation(micro: unknown): string {
  if (!Array.isArray(micro)) {
    return previewValue(micro);
  }
  const predicate = isPredicateRead(micro) ? parsePredicate(micro[1]) : null;
  if (predicate !== null) {
    const rows = rowsOf(micro).map(([key, value]) => `${previewValue(key, 40)}=${previewValue(value, 40)}`);
    const result =
      typeof micro[2] === 'object' && micro[2] !== null
        ? `[${abbreviate(rows, maxRows, String).join(' ')}]`
        : previewValue(micro[2] ?? null);
    return `${micro[0] === 'rp' ? 'r' : 'count'} rows${describePredicate(predicate)} ${result}`;
  }
  return micro.map((part: unknown) => (Array.isArray(part) ? formatListTail(part) : previewValue(part, 40))).join(' ');
}

/** Formats only the last elements of a list, which are the most recently appended. */
function formatListTail(list: readonly unknown[]): string {
  const last = list.slice(-maxElements).map((element) => previewValue(element, 40));
  return `[${list.length > maxElements ? '… ' : ''}${last.join(' ')}]`;
}
