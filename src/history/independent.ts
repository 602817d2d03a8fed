import { type Operation, type Pair, pairOperations } from './operation.ts';

/**
 * Splits keys from values. Jepsen's `independent` workloads record the value `v` for key `k` as `[k v]`.
 *
 * A history is keyed if all client values are pairs. Reads and cas operations make this unambiguous: in an unkeyed history, a read is invoked with no
 * value, and a cas has a pair of values rather than a key and a pair. A successful completion must repeat its key.
 *
 * `isWhole` indicates that the file has one object per call. In such a file, results may omit the key if reads are invoked with `[k nil]`.
 */
export function splitIndependentKeys(operations: readonly Operation[], isWhole: boolean): readonly Operation[] {
  const pairs = pairOperations(operations).filter(({ invocation }) => invocation.process !== 'nemesis');
  const isRead = ({ invocation: { f, value } }: Pair): boolean =>
    /^(read|get)$/.test(f) && isTuple(value) && value[1] === null;
  const saysKeys = isWhole && pairs.some(isRead);
  if (!pairs.every((pair) => isPairIndependent(pair, saysKeys))) return operations;
  const split = [...operations];
  for (const { invocation, completion } of pairs) {
    const [key, value] = invocation.value as Tuple;
    split[invocation.index] = { ...invocation, key, value };
    if (completion !== null) split[completion.index] = completed(completion, key);
  }
  return split;
}

type Tuple = readonly [key: string | number, value: unknown];

/** Whether an invocation's value might be a `[key, value]` pair. In most histories, the first invocation is enough to rule out keys. */
export function mayHaveKeys({ f, key, value }: Operation): boolean {
  if (key !== undefined || !isTuple(value)) return false;
  return f !== 'cas' || (Array.isArray(value[1]) && value[1].length === 2);
}

function isPairIndependent({ invocation, completion }: Pair, saysKeys: boolean): boolean {
  if (!mayHaveKeys(invocation)) return false;
  if (completion?.type !== 'ok' || completion.value === undefined || completion.value === null) return true;
  return saysKeys || (isTuple(completion.value) && completion.value[0] === (invocation.value as Tuple)[0]);
}

function isTuple(value: unknown): value is Tuple {
  return Array.isArray(value) && value.length === 2 && (typeof value[0] === 'string' || typeof value[0] === 'number');
}

function completed(completion: Operation, key: string | number): Operation {
  const { value } = completion;
  return { ...completion, key, ...(isTuple(value) && value[0] === key ? { value: value[1] } : {}) };
}
