import { type Fields, isRecord } from '../../../base/value-checks.ts';

/**
 * Applies `change` to a field's object, or to each object in its array. Anything else stays as it
 * is, for the schema to refuse.
 */
export function mapField(document: Fields, name: string, change: (value: Fields) => Fields): Fields {
  const apply = (value: unknown): unknown => (isRecord(value) ? change(value) : value);
  const value = document[name];
  return name in document ? { ...document, [name]: Array.isArray(value) ? value.map(apply) : apply(value) } : document;
}
