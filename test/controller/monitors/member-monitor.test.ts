import { expect, it } from 'vitest';
import { MemberMonitor } from '../../../src/controller/monitors/member-monitor.ts';
import type { NodeStatus } from '../../../src/system/node-status.ts';

const voters = (...ids: string[]) => ids.map((id) => ({ id, role: 'voter' }));
const all = voters('n1', 'n2', 'n3');
const fewer = voters('n1', 'n3');
type StatusAt = (second: number) => Partial<NodeStatus> | null;

/** Polls for a minute, in which n1 and n2 commit an entry a second and report all members. */
function violationsWith(statusOfN3: StatusAt, { isFaulted = false, isAtRest = false } = {}) {
  const sentences: string[] = [];
  let second = 0;
  const monitor = new MemberMonitor({
    createDeadline: (timeoutMs) => {
      const end = second + timeoutMs / 1000;
      return { isExpired: () => second > end };
    },
    isFaulted: (node) => isFaulted && node === 'n3',
    onViolation: ({ sentence }) => sentences.push(sentence),
  });
  for (; second < 60; second++) {
    for (const node of ['n1', 'n2', 'n3']) {
      const status = node === 'n3' ? statusOfN3(second) : { commitIndex: second, members: all };
      monitor.observe(node, status && { node, isLeader: false, term: 1, ...status }, isAtRest);
    }
  }
  return sentences;
}

it('reports a node that commits with other members, although it is cured later', () => {
  expect(violationsWith((second) => ({ commitIndex: second, members: second < 20 ? fewer : all }))).toEqual([
    expect.stringMatching(/n3 reports n1 and n3 at commit index 12, but n1 reports n1, n2 and n3/),
  ]);
});

it('reports a node that stays in a joint configuration of the same nodes', () => {
  const members = [...fewer, { id: 'n2', role: 'outgoing' }];
  expect(violationsWith((second) => ({ commitIndex: second, members }))).toEqual([
    expect.stringContaining('n3 reports n1, n2 (voter in the old configuration only) and n3'),
  ]);
});

it.each<[string, StatusAt]>([
  ['is behind', () => ({ commitIndex: 0, members: fewer })],
  ['has uncommitted members', (second) => ({ commitIndex: second, lastIndex: 100, members: fewer })],
  ['applies changes late', (second) => ({ commitIndex: second, members: second % 9 === 0 ? all : fewer })],
  ['has stopped responding', (second) => (second < 5 ? { commitIndex: second, members: fewer } : null)],
  ['lists them in another order', (second) => ({ commitIndex: second, members: all.toReversed() })],
  ['reports none', (second) => ({ commitIndex: second })],
  ['reports an empty list', (second) => ({ commitIndex: second, members: [] })],
])('does not blame a node that %s', (_, statusAt) => {
  expect(violationsWith(statusAt)).toEqual([]);
});

it('does not blame a node that has a fault', () => {
  expect(violationsWith((second) => ({ commitIndex: second, members: fewer }), { isFaulted: true })).toEqual([]);
});

it('compares a node without a commit index only at rest', () => {
  expect(violationsWith(() => ({ members: fewer }))).toEqual([]);
  expect(violationsWith(() => ({ members: fewer }), { isAtRest: true })).toHaveLength(1);
});
