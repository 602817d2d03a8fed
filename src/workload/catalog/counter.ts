import { independently } from '../../checker/compose.ts';
import { checkCounter } from '../../checker/invariants/counter.ts';
import type { CounterClient } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { mix } from '../generators.ts';
import { type KeyRun, keyOptions, perKey } from '../per-key.ts';
import { expectResult, resultTypes } from '../results.ts';
import type { Workload } from '../workload.ts';

export const counter: Workload<CounterClient> = {
  name: 'counter',
  summary: 'adds to counters and reads them; checks that each read is within the possible bounds',
  // Each key gets only a few operations, because an addition with an unknown outcome makes all
  // later reads of that key less conclusive.
  options: { keys: 4, operations: 100 },
  start: (context) => perKey(context, { ...keyOptions(context), readsAllNodes: true }, counterWorkload),
  operations: {
    add: async (client, amount: number, { key }) => void (await client.add(key, amount)),
    read: async (client, _value, { key }) => expectResult('read', await client.read(key), resultTypes.number),
  },
  traits: { read: { access: 'read' } },
  guarantees: ['linearizable', 'eventual'],
  converges: true,
  checkers: {
    counter: (history, { guarantee }) =>
      independently((keyHistory) => checkCounter(keyHistory, { eventual: guarantee === 'eventual' }))(history),
  },
};

/**
 * Generates the operations on one counter: three additions for every two reads. `probe` is the
 * operation with which the harness tests whether a node has recovered.
 */
function counterWorkload(): KeyRun {
  const add = () => ({ f: 'add', value: 1 });
  const read = () => ({ f: 'read' });
  return { next: mix([3, add], [2, read]), nextRead: read, probe: add, finalReads: (nodes) => readAt(nodes, read()) };
}
