import { expect, it } from 'vitest';
import type { Operation } from '../../../src/history/operation.ts';
import { observedRoles } from '../../../src/report/timeline/node-traces.ts';
import { findLeaderships } from '../../../src/report/timeline/two-leaders.ts';
import { reportInput } from '../fixture-input.ts';
import { validRun } from '../fixture-run.ts';

function roleAt(time: number, node: string, role: string, term: number | null = null): Operation {
  return { index: 0, time, type: 'info', process: 'nemesis', f: 'node-role', value: { node, role, term } };
}

it('shows the leaders that the controller observed', () => {
  const history = [
    roleAt(0, 'n1', 'leader', 3),
    roleAt(10, 'n2', 'follower', 3),
    roleAt(20, 'n1', 'silent'),
    roleAt(30, 'n2', 'leader', 4),
    roleAt(50, 'n1', 'follower', 4),
    roleAt(60, 'n3', 'silent'),
  ];
  const traces = observedRoles(history, 100);
  expect([...traces.keys()]).toEqual(['n1', 'n2']);
  expect(traces.get('n1')?.roles.map(({ time, role, term }) => [time, role, term])).toEqual([
    [0, 'leader', 3],
    [50, 'follower', 4],
  ]);
  expect(traces.get('n1')?.gaps).toEqual([{ from: 20, to: 50, restarted: true }]);
});

it('shows a leader again when it answers after a silence', () => {
  const history = [roleAt(0, 'n1', 'leader', 3), roleAt(2e9, 'n1', 'silent'), roleAt(5e9, 'n1', 'leader', 3)];
  const input = reportInput(validRun(), { traces: observedRoles(history, 9e9) });
  const test = { ...input.test, traceOffsetsNs: { n1: 0 } };
  expect(findLeaderships({ ...input, test }, 9e9)).toMatchObject([
    { fromNs: 0, toNs: 2e9 },
    { fromNs: 5e9, toNs: 9e9 },
  ]);
});
