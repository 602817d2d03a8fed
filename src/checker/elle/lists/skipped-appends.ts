import { beganAfter, isCommitted, type SkippedWrite, writerOf } from '../analysis.ts';
import { none } from '../versions.ts';
import { isAmbiguous, type ListOrder } from './list-order.ts';

/**
 * Finds acknowledged appends that were lost although later appends survived, and maps the number of
 * each such micro-operation (`mop`) to its evidence.
 *
 * For example, the append of 2 is acknowledged, and another transaction then begins and appends 3.
 * No read shows 2, and the key's longest read is [1 3]. A lagging replica cannot explain that,
 * because it would lack 3 too.
 */
export function findSkippedAppends(order: ListOrder): Map<number, SkippedWrite> {
  const { transactions, lists } = order;
  const { owners, writes, keys, operands, versions } = transactions;
  const evidenceByKey = longestReadsWithWriters(order);

  const skipped = new Map<number, SkippedWrite>();
  owners.forEach((writer, mop) => {
    const isUnread = writes[mop] === 1 && isCommitted(transactions, writer) && !lists.isSeen(operands[mop]!);
    const evidence = isUnread && !isAmbiguous(versions, keys[mop]!) ? evidenceByKey.get(keys[mop]!) : undefined;
    if (evidence !== undefined && beganAfter(transactions, evidence.laterWriter, writer)) {
      skipped.set(mop, evidence);
    }
  });
  return skipped;
}

/**
 * Returns each key's longest read. `laterWriter` is the transaction that began last among those
 * whose elements the read contains.
 */
function longestReadsWithWriters({ transactions, lists }: ListOrder): Map<number, SkippedWrite> {
  const { writes, keys, operands, invocations } = transactions;
  const lengthOf = (read: number | undefined): number => (read === undefined ? 0 : lists.length(operands[read]!));
  const longestReads = new Map<number, number>();
  keys.forEach((key, mop) => {
    if (writes[mop] === 0 && lengthOf(mop) > 0 && lengthOf(mop) >= lengthOf(longestReads.get(key))) {
      longestReads.set(key, mop);
    }
  });

  const evidenceByKey = new Map<number, SkippedWrite>();
  for (const [key, read] of longestReads) {
    const elements = lists.versionsOf(lists.chain(operands[read]!)).slice(0, lengthOf(read));
    const writers = elements.map((element) => writerOf(transactions, element)).filter((writer) => writer !== none);
    const [laterWriter] = writers.sort((a, b) => invocations[b]! - invocations[a]!);
    if (laterWriter !== undefined) {
      evidenceByKey.set(key, { read, laterWriter });
    }
  }
  return evidenceByKey;
}
