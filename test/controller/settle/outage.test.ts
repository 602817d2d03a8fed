import { expect, it } from 'vitest';
import { describeOutage, type Outage, type SilentNode } from '../../../src/controller/settle/outage.ts';

function silent(node: string, error = 'timeout', output = ''): SilentNode {
  return { node, code: undefined, error, output, hasExited: false, isMostlyUnsent: false };
}

const leader = { node: 'n1', isLeader: true, term: 3, lastIndex: 20, commitIndex: 18 };
const membersWith = (role: string) => [
  { id: 'n1', role: 'voter' },
  { id: 'n2', role },
];

it.each<[string, Partial<Outage>]>([
  [
    'the statuses, and the last output of a silent node',
    {
      silent: [silent('n2', 'ECONNREFUSED', 'starting\nno cookie\n\n')],
      askedNodes: ['n1', 'n2'],
      statuses: [{ ...leader, members: membersWith('learner') }],
    },
  ],
  [
    'an error once for all nodes that have it',
    { silent: [silent('n1', 'closed'), silent('n2'), silent('n3', 'closed')] },
  ],
  ['an error of all silent nodes as the cause', { silent: [silent('n1', 'no leader'), silent('n2', 'no leader')] }],
  [
    'an unfinished membership change',
    { lacksVoters: true, statuses: [{ ...leader, members: membersWith('incoming') }] },
  ],
  ['both a silent node and missing voters', { lacksVoters: true, silent: [silent('n2')] }],
  [
    'the entries that a silent node lacks',
    {
      silent: [silent('n2')],
      statuses: [
        { ...leader, matchIndexes: { n2: 13 } },
        { node: 'n2', isLeader: false, term: 3, lastIndex: 14 },
      ],
    },
  ],
])('names %s', (_, changes) => {
  const healthy = {
    silent: [],
    crashLooping: [],
    lacksVoters: false,
    exitedMajority: [],
    askedNodes: [],
    statuses: [],
  };
  const { gaps } = describeOutage({ since: 'all faults were healed', timeoutMs: 30_000, ...healthy, ...changes });
  expect(gaps.map(({ sentence, nodes }) => ({ sentence, nodes }))).toMatchSnapshot();
});
