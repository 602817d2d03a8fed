import { operationIndices, type ReportAnomaly, txnName } from '../analysis.ts';
import { none } from '../registers/versions.ts';
import { outcomes } from '../transactions.ts';
import { findLongerRead, formatRead, isAmbiguous, type ListOrder } from './list-order.ts';

/**
 * Finds cyclic-versions, in which a transaction appended two elements to a key but a read shows them in reverse order or shows only the second. It is
 * reported once per transaction. If another transaction's element lies between the two, the anomaly is also a G0.
 */
export function reportReversedAppends(order: ListOrder, report: ReportAnomaly): void {
  const { transactions, positions, lists } = order;
  const { starts, writes, keys, operands, versions } = transactions;
  /** Returns a version's position in its key's longest list. Unobserved appends come after all others. */
  const positionOf = (version: number): number => {
    const position = positions[version] as number;
    return position === none ? Number.POSITIVE_INFINITY : position;
  };
  /** For each key, the current transaction's previous append, if its position in the list is known. */
  const latest = new Int32Array(versions.keyCount).fill(none);
  for (let transaction = 0; transaction < transactions.count; transaction++) {
    if (transactions.outcomes[transaction] === outcomes.fail) continue;
    const [start, end] = [starts[transaction] as number, starts[transaction + 1] as number];
    let isReported = false;
    for (let mop = start; mop < end; mop++) {
      const key = keys[mop] as number;
      if (writes[mop] !== 1 || isAmbiguous(versions, key)) continue;
      const version = operands[mop] as number;
      if (positions[version] === none && lists.isSeen(version)) continue;
      const before = latest[key] as number;
      latest[key] = mop;
      if (isReported || before === none || positionOf(version) >= positionOf(operands[before] as number)) continue;
      isReported = true;
      report('cyclic-versions', transaction, () => describe(order, transaction, before, mop));
    }
    for (let mop = start; mop < end; mop++) latest[keys[mop] as number] = none;
  }
}

function describe(order: ListOrder, writer: number, first: number, second: number) {
  const { transactions, positions } = order;
  const { owners, keys, operands, versions } = transactions;
  const [earlier, later] = [first, second].map((mop) => operands[mop] as number) as [number, number];
  const last = Math.max(positions[earlier] as number, positions[later] as number);
  const read = findLongerRead(order, keys[first] as number, last);
  const reader = owners[read] as number;
  const key = versions.formatKey(keys[first] as number);
  const [element, next] = [earlier, later].map((version) => versions.format(version));
  const name = txnName(transactions, writer);
  return {
    sentence: `${txnName(transactions, reader)} read ${formatRead(order, read)}, with ${next} ${positions[earlier] === none ? 'but without' : 'before'} ${element}, though ${name} appended ${element} first and then ${next}.`,
    operations: operationIndices(transactions, [writer, reader]),
    details: { key },
  };
}
