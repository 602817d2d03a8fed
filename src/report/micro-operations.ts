import { abbreviate } from '../checker/verdict.ts';
import { previewValue } from './format.ts';

const maxElements = 8;
const maxMicroOperations = 24;

/**
 * Describes a transaction, such as `r k1 [1,2] · append k4 14`. Malformed values are shown as is.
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
  return micro.map((part: unknown) => (Array.isArray(part) ? formatListTail(part) : previewValue(part, 40))).join(' ');
}

/** Formats only the last elements of a list, since they are the most relevant. */
function formatListTail(list: readonly unknown[]): string {
  const last = list.slice(-maxElements).map((element) => previewValue(element, 40));
  return `[${list.length > maxElements ? '… ' : ''}${last.join(' ')}]`;
}
