import { plural } from '../../base/format.ts';
import { isEvent } from '../../history/events.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import { splitByKey } from '../compose.ts';
import { AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { validatedCalls } from '../vocabulary.ts';
import { filterCalls, isOk } from './values.ts';

/**
 * Checks that no item, which is a key, is `oversold`: at most as many `take`s return true as the
 * quantity of its `create`. A take with an unknown outcome may have had no effect, so it does not
 * count. The verdict is unknown unless some item ran out and then turned a buyer away, and also if
 * no take of some item got a response after the faults: its lock may be stuck, or a sale may have
 * been undone.
 */
export function checkStock(history: readonly Operation[]): CheckerResult {
  const findings = new AnomalyCollector();
  const recovery = history.find((operation) => isEvent(operation, 'recovery'));
  const isFinal = ({ invocation }: Pair): boolean => recovery !== undefined && invocation.index > recovery.index;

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
    const sales = takes.filter(({ completion }) => completion.value === true);
    if (sales.length === quantity && takes.length > quantity) {
      soldOut++;
    }
    if (filterCalls(calls, 'take').some(isFinal) && !takes.some(isFinal)) {
      stuck++;
    }

    if (sales.length <= quantity) {
      continue;
    }
    const indices = sortedIndices(...sales.map(({ completion }) => completion.index));
    findings.add('oversold', indices[quantity], () => ({
      sentence: `Item ${item} has ${plural(quantity, 'unit')} (operation #${create.invocation.index}), but ${sales.length} takes succeeded.`,
      operations: [create.invocation.index, ...indices.slice(0, quantity + 1)],
      details: { item, quantity, taken: sales.length },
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
