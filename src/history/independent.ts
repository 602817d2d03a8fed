import { clientPairs, type Operation, orphansOf, type Pair } from './operation.ts';

/**
 * Moves keys out of the values into the `key` field. Jepsen's `independent` workloads record the
 * value `v` for key `k` as `[k v]`.
 *
 * The history is changed only if every client invocation has such a pair, and every `ok` completion
 * with a value repeats its invocation's key. A history without keys is not mistaken for one with
 * keys: its reads are invoked with `nil` rather than `[k nil]`, and its cas operations with
 * `[old new]` rather than `[k [old new]]`.
 *
 * `hasCallRecords` means that the history was read from a file that describes each invocation and
 * its completion in a single record. In that format, results need not repeat the key, provided that
 * some read is invoked with `[k nil]`, which proves that the history has keys.
 */
export function splitIndependentKeys(
  operations: readonly Operation[],
  { hasCallRecords }: { readonly hasCallRecords: boolean },
): readonly Operation[] {
  const pairs = clientPairs(operations);
  const hasKeyedReads = hasCallRecords && pairs.some(({ invocation }) => isKeyedRead(invocation));
  if (!pairs.every((pair) => isPairIndependent(pair, hasKeyedReads))) {
    return operations;
  }

  const split = [...operations];
  for (const { invocation, completion } of pairs) {
    const [key, value] = invocation.value as Tuple;
    split[invocation.index] = { ...invocation, key, value };
    if (completion !== null) {
      split[completion.index] = withKey(completion, key);
    }
  }
  for (const orphan of orphansOf(operations).filter(mayHaveKeys)) {
    split[orphan.index] = withKey(orphan, (orphan.value as Tuple)[0]);
  }
  return split;
}

/** Whether an invocation is a read of `[k nil]`, which only makes sense if `k` is its key. */
export function isKeyedRead({ f, value }: Operation): boolean {
  return (f === 'read' || f === 'get') && isTuple(value) && value[1] === null;
}

type Tuple = readonly [key: string | number, value: unknown];

/**
 * Whether an invocation's value might be a `[key, value]` pair. A single invocation that fails this
 * test shows that the history does not use such pairs.
 */
export function mayHaveKeys({ f, key, value }: Operation): boolean {
  // Kafka's `assign` and `subscribe` have a list of keys, and a list of two would look like a pair.
  if (key !== undefined || !isTuple(value) || f === 'assign' || f === 'subscribe') {
    return false;
  }
  return f !== 'cas' || (Array.isArray(value[1]) && value[1].length === 2);
}

function isPairIndependent({ invocation, completion }: Pair, hasKeyedReads: boolean): boolean {
  if (!mayHaveKeys(invocation)) {
    return false;
  }
  if (completion?.type !== 'ok' || completion.value === undefined || completion.value === null) {
    return true;
  }
  return hasKeyedReads || (isTuple(completion.value) && completion.value[0] === (invocation.value as Tuple)[0]);
}

function isTuple(value: unknown): value is Tuple {
  return Array.isArray(value) && value.length === 2 && (typeof value[0] === 'string' || typeof value[0] === 'number');
}

function withKey(completion: Operation, key: string | number): Operation {
  const { value } = completion;
  const repeatsKey = isTuple(value) && value[0] === key;
  return repeatsKey ? { ...completion, key, value: value[1] } : { ...completion, key };
}
