// Transactions are stored in parallel arrays, indexed by micro-operation (`mop`): a single read or
// append. For an append, `writes[mop]` is 1, and `operands[mop]` is the ID of the appended element,
// which is called a version.

import { operationIndices, type ReportAnomaly, txnName } from '../analysis.ts';
import { outcomes } from '../transactions.ts';
import { none } from '../versions.ts';
import { findLongerRead, formatRead, hasUnknownPosition, isAmbiguous, type ListOrder } from './list-order.ts';

/**
 * Finds the anomaly `cyclic-versions`, in which a transaction appended two elements to a key but a
 * read shows them in reverse order or shows only the second. It is reported once per transaction.
 * If another transaction's element lies between the two, the anomaly is also a G0 (a write cycle).
 */
export function reportReversedAppends(order: ListOrder, report: ReportAnomaly): void {
  const { transactions, positions } = order;
  const { starts, writes, keys, operands, versions } = transactions;

  /**
   * Returns a version's position in the longest list that was read from its key. Elements that no
   * read shows come after all others.
   */
  const positionOf = (version: number): number => {
    const position = positions[version]!;
    return position === none ? Number.POSITIVE_INFINITY : position;
  };

  /**
   * For each key, the current transaction's previous append, if its position in the list is known.
   */
  const latestAppends = new Int32Array(versions.keyCount).fill(none);

  for (let transaction = 0; transaction < transactions.count; transaction++) {
    if (transactions.outcomes[transaction] === outcomes.fail) {
      continue;
    }

    const start = starts[transaction]!;
    const end = starts[transaction + 1]!;
    let isReported = false;
    for (let mop = start; mop < end; mop++) {
      const key = keys[mop]!;
      const version = operands[mop]!;
      // Skip reads, keys to which the same value may have been appended twice, and elements that
      // appear only in reads that contradict the longest list.
      if (writes[mop] !== 1 || isAmbiguous(versions, key) || hasUnknownPosition(order, version)) {
        continue;
      }

      const before = latestAppends[key]!;
      latestAppends[key] = mop;
      if (isReported || before === none || positionOf(version) >= positionOf(operands[before]!)) {
        continue;
      }
      isReported = true;
      report('cyclic-versions', transaction, () => describeReversal(order, transaction, before, mop));
    }

    // Reset `latestAppends` for the next transaction.
    for (let mop = start; mop < end; mop++) {
      latestAppends[keys[mop]!] = none;
    }
  }
}

/**
 * Describes how a read contradicts the order in which `writer` made the appends `first` and
 * `second`.
 */
function describeReversal(order: ListOrder, writer: number, first: number, second: number) {
  const { transactions, positions } = order;
  const { owners, keys, operands, versions } = transactions;
  const earlier = operands[first]!;
  const later = operands[second]!;
  const last = Math.max(positions[earlier]!, positions[later]!);
  // Find a read that is long enough to include the position `last`.
  const read = findLongerRead(order, keys[first]!, last);
  const reader = owners[read]!;

  const key = versions.formatKey(keys[first]!);
  const element = versions.format(earlier);
  const next = versions.format(later);
  const relation = positions[earlier] === none ? 'but without' : 'before';
  const readerName = txnName(transactions, reader);
  const observed = `${readerName} read ${formatRead(order, read)}, with ${next} ${relation} ${element}`;
  return {
    sentence: `${observed}, though ${txnName(transactions, writer)} appended ${element} first and then ${next}.`,
    operations: operationIndices(transactions, [writer, reader]),
    details: { key },
  };
}
