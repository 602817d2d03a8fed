import { nameOf, operationsOf, type Report } from '../analysis.ts';
import { none, shownList } from '../registers/versions.ts';
import { outcomes } from '../transactions.ts';
import { isAmbiguous, type ListOrder } from './list-order.ts';

/**
 * Finds cyclic-versions, in which a transaction appended two elements to a key but a read shows them in reverse order or shows only the second. It is
 * reported once per transaction. If another transaction's element lies between the two, the anomaly is also a G0.
 */
export function reportReversedAppends(order: ListOrder, report: Report): void {
  const { transactions, places, lists } = order;
  const { begins, writes, keys, operands, versions } = transactions;
  /** Returns a version's position in its key's longest list. Unobserved appends come after all others. */
  const placeOf = (version: number): number => {
    const place = places[version] as number;
    return place === none ? Number.POSITIVE_INFINITY : place;
  };
  /** For each key, the current transaction's previous append, if its position in the list is known. */
  const latest = new Int32Array(versions.keyCount).fill(none);
  for (let transaction = 0; transaction < transactions.count; transaction++) {
    if (transactions.outcomes[transaction] === outcomes.fail) continue;
    const [begin, end] = [begins[transaction] as number, begins[transaction + 1] as number];
    let isReported = false;
    for (let micro = begin; micro < end; micro++) {
      const key = keys[micro] as number;
      if (writes[micro] !== 1 || isAmbiguous(versions, key)) continue;
      const version = operands[micro] as number;
      if (places[version] === none && lists.isSeen(version)) continue;
      const before = latest[key] as number;
      latest[key] = micro;
      if (isReported || before === none || placeOf(version) >= placeOf(operands[before] as number)) continue;
      isReported = true;
      report('cyclic-versions', () => describe(order, transaction, before, micro));
    }
    for (let micro = begin; micro < end; micro++) latest[keys[micro] as number] = none;
  }
}

function describe(
  { transactions, lists, longestChains, places }: ListOrder,
  writer: number,
  first: number,
  second: number,
) {
  const { owners, writes, keys, operands, versions } = transactions;
  const [earlier, later] = [first, second].map((micro) => operands[micro] as number) as [number, number];
  const longest = longestChains[keys[first] as number];
  const read = owners.findIndex((_, micro) => {
    const list = operands[micro] as number;
    const isOfKey = writes[micro] === 0 && keys[micro] === keys[first];
    return (
      isOfKey &&
      lists.chain(list) === longest &&
      lists.length(list) > Math.max(places[earlier] as number, places[later] as number)
    );
  });
  const reader = owners[read] as number;
  const key = versions.keyText(keys[first] as number);
  const [element, next] = [earlier, later].map((version) => versions.text(version));
  const name = nameOf(transactions, writer);
  return {
    sentence: `${nameOf(transactions, reader)} read ${key} = ${shownList(lists.elements(operands[read] as number))}, with ${next} ${places[earlier] === none ? 'but without' : 'before'} ${element}, though ${name} appended ${element} first and then ${next}.`,
    operations: operationsOf(transactions, [writer, reader]),
    details: { key },
  };
}
