import { plural } from '../../base/format.ts';
import { isEvent } from '../../history/events.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import { booleanResult } from '../boolean-results.ts';
import { splitByKey } from '../compose.ts';
import { AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { validatedCalls } from '../vocabulary.ts';
import { filterCalls, isOk } from './values.ts';

/**
 * Checks that a shop sells no more units than it has. Each key is an item: `create` sets its
 * quantity, and a `take` returns true if it got a unit. The item is `oversold` if more takes return
 * true than its quantity. Takes with an unknown outcome are not counted.
 *
 * Without an anomaly, the verdict is unknown in two cases:
 * - No item sold out and refused a further take, so no limit was tested.
 * - All takes of some item failed after the faults were healed. The item's lock may be stuck, or
 *   the failures may hide that a sale was undone.
 */
export function checkStock(history: readonly Operation[]): CheckerResult {
  const findings = new AnomalyCollector();
  const recovery = history.find((operation) => isEvent(operation, 'recovery'));
  const isAfterHealing = ({ invocation }: Pair): boolean => recovery !== undefined && invocation.index > recovery.index;

  let soldOut = 0;
  let stuck = 0;
  for (const [item, operations] of splitByKey(history.filter(({ process }) => process !== 'nemesis'))) {
    const calls = validatedCalls(operations, { name: 'stock', functions: ['create', 'take'], needsInvocations: true });
    const [create] = filterCalls(calls, 'create');
    if (create === undefined) {
      continue;
    }

    const quantity = Number(create.invocation.value);
    const takes = filterCalls(calls, 'take').filter(isOk);
    const sales = takes.filter(booleanResult);
    if (sales.length === quantity && takes.length > quantity) {
      soldOut++;
    }
    if (filterCalls(calls, 'take').some(isAfterHealing) && !takes.some(isAfterHealing)) {
      stuck++;
    }

    if (sales.length <= quantity) {
      continue;
    }
    const indices = sortedIndices(sales.map(({ completion }) => completion.index));
    findings.add('oversold', indices[quantity], () => ({
      sentence: `Item ${item} has ${plural(quantity, 'unit')} (operation #${create.invocation.index}), but ${sales.length} takes succeeded.`,
      operations: [create.invocation.index, ...indices.slice(0, quantity + 1)],
      details: { item, quantity, taken: sales.length },
      premises: {},
    }));
  }

  return findings.verdict({ soldOut, ...findings.counts() }, () => {
    if (soldOut === 0) {
      return ['unknown', 'no item was seen to sell out, so its limit was not tested'];
    }
    if (stuck > 0) {
      return ['unknown', `every take of ${plural(stuck, 'item')} failed after the faults were healed`];
    }
    return [true, `${plural(soldOut, 'item')} sold out, and none was oversold`];
  });
}
