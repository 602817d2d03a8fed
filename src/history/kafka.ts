import type { Fields } from '../base/value-checks.ts';

const seekField = 'seek-to-beginning?';

/**
 * Jepsen's and Maelstrom's Kafka workloads rewind a consumer with an `assign` that has
 * `:seek-to-beginning? true`. This function translates such an operation into a `seek` of its keys
 * to offset 0, and drops the field if it is false. If the field is malformed or on another kind of
 * operation, it is left in place, so that the history parser rejects it as an unknown field.
 */
export function translateSeek(fields: Fields): Fields {
  if (fields['f'] !== 'assign') {
    return fields;
  }
  const { [seekField]: seeks, ...assign } = fields;
  if (seeks === false) {
    return assign;
  }

  // The value may be nil, because that is what Clojure's `keys` returns for an empty map.
  const keys = fields['value'] ?? [];
  if (seeks !== true || !Array.isArray(keys)) {
    return fields;
  }
  return { ...assign, f: 'seek', value: Object.fromEntries(keys.map((key) => [key, 0])) };
}
