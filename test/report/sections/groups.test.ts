import { expect, it } from 'vitest';
import { eventsOf } from '../../../src/history/events.ts';
import { roleRows } from '../../../src/report/explanation/role-rows.ts';
import { renderReport } from '../../../src/report/page.ts';
import { summarizeGroups } from '../../../src/report/timeline/groups.ts';
import { observedRoles } from '../../../src/report/timeline/node-traces.ts';
import { buildTimeline } from '../../../src/report/timeline/timeline.ts';
import { findTwoLeaders } from '../../../src/report/timeline/two-leaders.ts';
import { captured } from '../../support/pages.ts';
import { shardedRun, shardNames } from '../fixture-groups.ts';
import { reportInput } from '../fixture-input.ts';
import { lostRun } from '../fixture-run.ts';

const input = reportInput(shardedRun(shardNames(100)), { traces: new Map() });

it('draws the groups in a finding first, then those whose leader changed, and lists all', () => {
  const page = renderReport(input);
  const drawn = captured(page, /class="group-name"><b><bdi>(.*?)</g);
  expect(drawn).toHaveLength(8);
  expect(drawn.slice(0, 2)).toEqual(['shard-100', 'shard-99']);
  expect(new Set(captured(page, /<td class="wide"><b><bdi>(.*?)</g)).size).toBe(100);
});

it('puts the group of the first anomaly before that of a later one', () => {
  const anomalies = input.results.anomalies.map((each, at) => ({
    ...each,
    details: { group: at === 0 ? 'shard-7' : 'shard-99' },
  }));
  const groups = summarizeGroups({ ...input, results: { ...input.results, anomalies } }, buildTimeline(input));
  expect(groups.filter(({ isInFinding }) => isInFinding).map(({ name }) => name)).toEqual(['shard-7', 'shard-99']);
});

it('puts a group that a fault hit before one that none did', () => {
  const effects = [{ kind: 'paused', nodes: ['n5'] }] as const;
  const run = shardedRun(shardNames(5));
  const results = { ...run.results, faults: [{ ...run.results.faults[0]!, effects, hit: ['n5'] }] };
  const groups = summarizeGroups({ ...run, results }, buildTimeline({ ...run, results }));
  expect(groups.map(({ name, bands }) => `${name}: ${bands.length}`)).toEqual([
    'shard-5: 1',
    'shard-4: 1',
    'shard-3: 1',
    'shard-1: 0',
    'shard-2: 0',
  ]);
});

it('finds two leaders only within a group', () => {
  expect(findTwoLeaders(input, buildTimeline(input))).toMatchObject([
    { group: 'shard-99', fromNs: 12e9, toNs: 15e9, sentence: expect.stringContaining('leader of shard-99') },
  ]);
  expect(observedRoles(input.operations, 30e9).size).toBe(0);
});

it('gives one response one row of the diagram, and starts only at an election of the group at hand', () => {
  const rows = roleRows(eventsOf(input.operations, 'node-role'), ['shard-100']);
  // Five nodes in two roles, the three members of that group, and the takeover.
  expect(rows).toHaveLength(5 * 2 + 3 + 2);
  expect(rows[0]!.text).toBe('n1 reports that it is leader of shard-1, shard-6, shard-11 and 17 more');
  expect(rows.filter(({ election }) => election === 'won').map(({ text }) => text)).toEqual([
    'n5 reports that it is leader of shard-100 in term 1',
  ]);
});

it('has no section for a system of one group', () => {
  expect(renderReport(reportInput(lostRun()))).not.toContain('id="groups"');
});
