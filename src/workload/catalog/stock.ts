import { present } from '../../base/assert.ts';
import { checkStock } from '../../checker/invariants/stock.ts';
import type { StockClient } from '../../system/typed-clients.ts';
import { expectResult, resultTypes } from '../results.ts';
import type { Workload } from '../workload.ts';
import { abortCodes } from './transactions.ts';

/**
 * If an item is never reported as sold out, the workload moves on after this many `take` operations
 * beyond the item's quantity.
 */
const maxExtraTakes = 10;
/**
 * The number of most recent items that are checked at the end of a run, by trying to take one more
 * unit of each. If a sold-out item yields a unit, a fault has undone a sale.
 */
const maxFinalItems = 100;

/**
 * Buyers compete for the last units of an item, as in a shop or a ticket sale. This finds services
 * that check the stock and reduce it in two separate steps.
 */
export const stock: Workload<StockClient> = {
  name: 'stock',
  summary: 'creates items with a few units and takes them; checks that no item is oversold',
  options: { quantity: 3 },
  start: ({ keyPrefix, random, options }) => {
    let items = 0;
    let buyers = 0;
    /**
     * For each item on sale, how many more `take` operations to try. All clients compete for the
     * oldest item.
     */
    const onSale = new Map<string, number>();
    const created: string[] = [];

    const quantity = () => random.integer(1, present(options['quantity'], 'the option quantity'));
    const create = () => ({ f: 'create', key: `${keyPrefix}k${++items}`, value: quantity() });
    const take = (key: string) => ({ f: 'take', key, value: `${keyPrefix}b${++buyers}` });

    return {
      next: () => {
        const [oldest] = onSale;
        if (oldest === undefined) {
          return create();
        }
        const [item, takesLeft] = oldest;
        if (takesLeft === 1) {
          onSale.delete(item);
        } else {
          onSale.set(item, takesLeft - 1);
        }
        return take(item);
      },
      // The harness sends this operation to test whether a node has recovered.
      probe: create,
      completed: ({ f, key, value }, completion) => {
        if (f === 'take' && completion.value === false) {
          onSale.delete(String(key));
        }
        if (f !== 'create' || completion.type !== 'ok') {
          return;
        }
        onSale.set(String(key), Number(value) + maxExtraTakes);
        created.push(String(key));
      },
      finalReads: (nodes) =>
        created
          .slice(-maxFinalItems)
          .map((item, index) => ({ node: present(nodes[index % nodes.length], 'a node'), invocation: take(item) })),
    };
  },
  operations: {
    create: async (client, quantity: number, { key }) => void (await client.create(key, quantity)),
    take: async (client, buyer: string, { key }) =>
      expectResult('take', await client.take(key, buyer), resultTypes.boolean),
  },
  // An aborted transaction is a normal result, not an error.
  traits: { create: { declines: abortCodes }, take: { declines: abortCodes } },
  checkers: { stock: checkStock },
};
