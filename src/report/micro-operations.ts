import { previewValue } from './format.ts';

const mostElements = 8;
const mostParts = 24;

/** Describes a transaction, such as `r k1 [1,2] · append k4 14`. Malformed values are shown as is. */
export function transactionWords(value: unknown): string {
  if (!Array.isArray(value)) return previewValue(value);
  const rest = value.length > mostParts ? [`${value.length - mostParts} more`] : [];
  return [...value.slice(0, mostParts).map(microOperation), ...rest].join(' · ');
}

function microOperation(micro: unknown): string {
  if (!Array.isArray(micro)) return previewValue(micro);
  return micro.map((part: unknown) => (Array.isArray(part) ? ending(part) : previewValue(part, 40))).join(' ');
}

/** Formats only the last elements of a list, since they are the most relevant. */
function ending(list: readonly unknown[]): string {
  const last = list.slice(-mostElements).map((element) => previewValue(element, 40));
  return `[${list.length > mostElements ? '… ' : ''}${last.join(' ')}]`;
}
