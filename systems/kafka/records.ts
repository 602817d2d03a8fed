import type { fetchV12 } from '@platformatic/kafka/apis';

const controlFlag = 0b100000;

/**
 * Returns the records of a fetch that a consumer may see, and the offset after all of its batches.
 * Under `read_committed`, a broker still sends aborted records, and lists their transactions. Each
 * lasts from its first offset to its producer's next marker.
 */
export function visibleRecords({ records: batches, abortedTransactions }: fetchV12.FetchResponsePartition) {
  const records: (readonly [offset: number, value: number])[] = [];
  let next: number | undefined;
  let aborted = abortedTransactions ?? [];
  for (const batch of batches ?? []) {
    const others = aborted.filter(
      ({ producerId, firstOffset }) => producerId !== batch.producerId || firstOffset > batch.firstOffset,
    );
    const base = Number(batch.firstOffset);
    if (batch.attributes & controlFlag) {
      aborted = others;
    } else if (others.length === aborted.length) {
      records.push(
        ...batch.records.map(({ offsetDelta, value }) => [base + offsetDelta, Number(String(value))] as const),
      );
    }
    next = base + batch.lastOffsetDelta + 1;
  }
  return { records, next };
}
