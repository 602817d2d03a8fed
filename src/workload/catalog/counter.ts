import { independently } from '../../checker/compose.ts';
import { checkCounter } from '../../checker/invariants/counter.ts';
import type { CounterClient } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { mix } from '../generators.ts';
import { keyOptionsOf, type ObjectRun, perKey } from '../per-key.ts';
import { kinds, resultOf } from '../results.ts';
import type { Workload } from '../workload.ts';

export const counter: Workload<CounterClient> = {
  name: 'counter',
  summary: 'adds to counters and reads them; judged by whether each read lies within what may have been added',
  // Each key gets only a few operations, because an addition with an unknown outcome makes all later reads of that key less conclusive.
  options: { keys: 4, operations: 100 },
  start: (context) => perKey(context, { ...keyOptionsOf(context), readsAllNodes: true }, oneCounter),
  operations: {
    add: async (client, amount: number, { key }) => void (await client.add(key, amount)),
    read: async (client, _value, { key }) => resultOf('read', await client.read(key), kinds.number),
  },
  promises: ['linearizable', 'eventual'],
  converges: true,
  checkers: {
    counter: (history, { promise }) =>
      independently((part) => checkCounter(part, { eventual: promise === 'eventual' }))(history),
  },
};

function oneCounter(): ObjectRun {
  const add = () => ({ f: 'add', value: 1 });
  const read = () => ({ f: 'read' });
  return { next: mix([3, add], [2, read]), nextRead: read, probe: add, finalReads: (nodes) => readAt(nodes, read()) };
}
