import { independently } from '../../checker/compose.ts';
import { checkSetFull } from '../../checker/invariants/set-full.ts';
import type { SetClient } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { mix } from '../generators.ts';
import { type KeyRun, keyOptions, perKey } from '../per-key.ts';
import { expectResult, resultTypes } from '../results.ts';
import type { Workload } from '../workload.ts';

export const set: Workload<SetClient> = {
  name: 'set',
  summary: 'adds unique elements to sets and reads them; checks that no element is lost',
  // Sets are kept small, because every read returns the whole set.
  options: { keys: 2, operations: 250 },
  start: (context) => perKey(context, { ...keyOptions(context), readsAllNodes: true }, setWorkload),
  operations: {
    add: async (client, element: number, { key }) => void (await client.add(key, element)),
    read: async (client, _value, { key }) =>
      expectResult('read', await client.read(key), resultTypes.numbersOrNull) ?? [],
  },
  traits: { read: { access: 'read' } },
  guarantees: ['linearizable', 'eventual', 'acknowledged-only'],
  // While elements are missing, the final reads are repeated so that replicas can catch up.
  converges: true,
  checkers: {
    'set-full': (history, { guarantee }) =>
      independently((keyHistory) =>
        checkSetFull(keyHistory, {
          linearizable: guarantee === 'linearizable',
          eventual: guarantee !== 'linearizable',
          dirtyReads: guarantee === 'acknowledged-only',
        }),
      )(history),
  },
};

/** Generates the operations on one set. `probe` is sent to test whether a node has recovered. */
function setWorkload(): KeyRun {
  let last = 0;
  const add = () => ({ f: 'add', value: ++last });
  const read = () => ({ f: 'read' });
  return { next: mix([3, add], [1, read]), nextRead: read, probe: add, finalReads: (nodes) => readAt(nodes, read()) };
}
