// The readers of roles keep groups apart. Here n1 leads `a` and n2 leads `b`, both in term 1.

import { expect, it } from 'vitest';
import { coverageWarnings, describeRole, notTried } from '../../../src/checker/health/fault-coverage.ts';
import { groupFinder } from '../../../src/checker/health/roles.ts';
import { twoLeaderWarnings } from '../../../src/checker/health/two-leaders.ts';
import type { NodeRole } from '../../../src/history/event-values.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { milestonesOf } from '../../../src/runner/many/milestones.ts';

function event(second: number, f: string, value: unknown): Operation {
  return { index: 0, time: second * 1e9, type: 'info', process: 'nemesis', f, value };
}

const role = (second: number, group: string, node: string, role: NodeRole['role'], term = 1) =>
  event(second, 'node-role', { node, group, role, term });

const calm = [
  role(0, 'a', 'n1', 'leader'),
  role(0, 'a', 'n2', 'follower'),
  role(0, 'b', 'n2', 'leader'),
  role(0, 'b', 'n3', 'follower'),
  role(0, 'leaderless', 'n1', 'follower'),
  role(0, 'leaderless', 'n3', 'follower'),
];
const end: Operation = { index: 0, time: 20e9, type: 'ok', process: 0, f: 'read' };

it('names the group of a role, but not of a silence', () => {
  const described = (role: NodeRole['role']) => describeRole({ node: 'n1', group: 'a', role, term: null });
  expect([described('leader'), described('silent')]).toEqual(['leader of a', 'silent']);
});

it('warns of two leaders only within a group', () => {
  expect(twoLeaderWarnings([...calm, end])).toEqual([]);
  expect(twoLeaderWarnings([...calm, role(5, 'b', 'n3', 'leader'), end])).toEqual([
    expect.stringMatching(/^n2 and n3 both reported being the leader of term 1 in b from 5\.0 s/),
  ]);
});

it('names the groups whose leader never changed', () => {
  const subjects = (history: Operation[]) =>
    notTried(history).flatMap(({ subject }) => subject.match(/^leader.*/) ?? []);
  expect(subjects(calm)).toEqual(['leader change in a and b']);
  expect(subjects([...calm, role(5, 'b', 'n3', 'leader', 2)])).toEqual(['leader change in a']);
});

it('names the groups whose leader no fault hit', () => {
  const missed = (...hit: string[]) => {
    const fault = {
      nemesis: 'kill',
      description: '',
      hit,
      startTime: 1e9,
      effective: true,
      evidence: [],
      operations: [],
    };
    return coverageWarnings(['kill'], [], [fault], calm, []).map(({ sentence }) => sentence);
  };
  expect(missed('n3')).toEqual(['the leaders of a and b were never hit by kill']);
  expect(missed('n2')).toEqual(['the leader of a was never hit by kill']);
  expect(missed('n1', 'n2')).toEqual([]);
});

it('takes neither separate shards nor a coordinator for replicas of the system', () => {
  expect(milestonesOf(calm)).toContain('replicas');
  expect(milestonesOf([calm[0]!, calm[2]!])).not.toContain('replicas');
  const coordinator = event(0, 'group', { name: 'a', members: ['n1', 'n2'], quorum: 2, isCoordinator: true });
  expect(milestonesOf([coordinator, calm[0]!, calm[1]!])).toEqual([]);
});

it('places an anomaly in the groups that it names, or else in those that hold its key', () => {
  const holding = (name: string, key: string) => event(0, 'group', { name, members: [], quorum: 1, gained: [key] });
  const groupsOf = groupFinder([holding('a', '7'), holding('b', 'x'), { ...end, key: 'x' }]);
  const find = (details: Record<string, unknown>, ...operations: number[]) =>
    groupsOf({ kind: 'lost', sentence: '', operations, details });
  expect([
    find({ group: 'c', key: 7 }),
    find({ groups: ['c', 'd'] }),
    find({ key: 7 }),
    find({}, 2),
    find({ key: 8 }),
  ]).toEqual([['c'], ['c', 'd'], ['a'], ['b'], []]);
});
