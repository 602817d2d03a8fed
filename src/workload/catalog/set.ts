import { independently } from '../../checker/compose.ts';
import { checkSetFull } from '../../checker/invariants/set-full.ts';
import type { SetClient } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { mix } from '../generators.ts';
import { keyOptionsOf, type ObjectRun, perKey } from '../per-key.ts';
import { kinds, resultOf } from '../results.ts';
import type { Workload } from '../workload.ts';

export const set: Workload<SetClient> = {
  name: 'set',
  summary: 'adds unique elements to sets and reads them; each must stay in its set',
  // Sets are kept small, because every read returns the whole set.
  options: { keys: 2, operations: 250 },
  start: (context) => perKey(context, { ...keyOptionsOf(context), readsAllNodes: true }, oneSet),
  operations: {
    add: async (client, element: number, { key }) => void (await client.add(key, element)),
    read: async (client, _value, { key }) => resultOf('read', await client.read(key), kinds.numbersOrNull) ?? [],
  },
  promises: ['linearizable', 'eventual', 'acknowledged-only'],
  converges: true,
  checkers: {
    'set-full': (history, { promise }) =>
      independently((part) =>
        checkSetFull(part, {
          linearizable: promise === 'linearizable',
          eventual: promise !== 'linearizable',
          dirtyReads: promise === 'acknowledged-only',
        }),
      )(history),
  },
};

function oneSet(): ObjectRun {
  let last = 0;
  const add = () => ({ f: 'add', value: ++last });
  const read = () => ({ f: 'read' });
  return { next: mix([3, add], [1, read]), nextRead: read, probe: add, finalReads: (nodes) => readAt(nodes, read()) };
}
