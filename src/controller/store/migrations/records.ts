import { type Fields, isRecord } from '../../../base/value-checks.ts';

/** Converts the objects in a list. Anything else is passed on, for the schema to refuse. */
export function mapRecords(list: unknown, convert: (record: Fields) => Fields): unknown {
  return Array.isArray(list) ? list.map((item) => (isRecord(item) ? convert(item) : item)) : list;
}
