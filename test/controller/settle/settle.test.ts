import { expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { checkSettled } from '../../../src/checker/health/liveness.ts';
import { type Condition, settle } from '../../../src/controller/settle/settle.ts';
import { fakeRun } from './fake-run.ts';

/** A node must reach index 9, and may make no progress for 30 s. */
function reachesNine(fetchIndex: () => number | Promise<number>): Condition {
  const poll = async () => {
    const index = await fetchIndex();
    return { gaps: index >= 9 ? [] : [{ sentence: `n2 is at ${index}.`, nodes: ['n2'] }], progress: index };
  };
  return { name: 'nine', check: 'replicas', timeoutMs: 30_000, poll };
}

it('takes one poll, no time and no event if all is well', async () => {
  const { run, clock, history } = fakeRun();
  let polls = 0;
  expect(await clock.drive(settle(run, [reachesNine(() => 9 + polls++)]))).toEqual({ outcome: 'settled' });
  expect([polls, clock.nowNs(), history]).toEqual([1, 0, []]);
});

it.each([
  ['keeps advancing', (seconds: number) => Math.floor(seconds / 10), { outcome: 'settled' }, 90],
  ['stops advancing', (seconds: number) => (seconds < 20 ? 1 : 2), { outcome: 'stuck' }, 50],
  ['is too slow', (seconds: number) => Math.floor(seconds / 20), { outcome: 'unknown', excuse: 'progressing' }, 150],
])('decides on a node that %s', async (_, indexAt, result, endSeconds) => {
  const { run, clock } = fakeRun();
  expect(await clock.drive(settle(run, [reachesNine(() => indexAt(clock.nowNs() / 1e9))]))).toEqual(result);
  expect(clock.nowNs() / 1e9).toBeGreaterThanOrEqual(endSeconds);
  expect(clock.nowNs() / 1e9).toBeLessThan(endSeconds + 10);
});

it("gives the condition's own remedy if progress is too slow", async () => {
  const { run, clock, history } = fakeRun();
  const condition = { ...reachesNine(() => clock.nowNs() / 20e9), doubtIfSlow: 'it went on; wait longer' };
  await clock.drive(settle(run, [condition]));
  expect(checkSettled('replicas', history)).toMatchObject({ valid: 'unknown', reason: condition.doubtIfSlow });
});

it('stops at a stuck condition, whose gaps become anomalies', async () => {
  const { run, clock, history } = fakeRun();
  await clock.drive(settle(run, [reachesNine(() => 1), reachesNine(() => expect.unreachable())]));
  expect(checkSettled('replicas', history).anomalies).toEqual([
    {
      kind: 'no-recovery',
      sentence: 'n2 is at 1.',
      nodes: ['n2'],
      operations: [1],
      details: { condition: reachesNine(() => 1).name },
    },
  ]);
});

it('does not go by a slow poll that began before the deadline', async () => {
  const { run, clock } = fakeRun();
  const indexes = [1, 1, 9];
  const condition = reachesNine(() => sleep(clock, 40_000).then(() => indexes.shift()!));
  expect(await clock.drive(settle(run, [condition]))).toEqual({ outcome: 'settled' });
});

it('does not blame the system for time that the host has lost', async () => {
  const { run, clock, history, machine } = fakeRun();
  const condition = reachesNine(() => {
    machine.lostMs = clock.nowNs() / 2e6;
    return 1;
  });
  expect(await clock.drive(settle(run, [condition]))).toEqual({ outcome: 'unknown', excuse: 'overloaded' });
  expect(checkSettled('replicas', history)).toMatchObject({ valid: 'unknown', anomalies: [] });
});

it('ends at once if the run is interrupted', async () => {
  const { run, clock } = fakeRun({ interrupt: { requested: true } });
  expect(await clock.drive(settle(run, [reachesNine(() => 1)]))).toEqual({ outcome: 'unknown', excuse: 'interrupted' });
  expect(clock.nowNs()).toBe(0);
});

it('records an interim wait only if the cluster is stuck', async () => {
  const { run, clock, history } = fakeRun();
  await clock.drive(settle(run, [reachesNine(() => 1)], { isInterim: true, onGaps: () => 'interrupted' }));
  expect(history).toEqual([]);
  await clock.drive(settle(run, [reachesNine(() => 1)], { isInterim: true }));
  expect(checkSettled('replicas', history).valid).toBe(false);
});

it('keeps the excuse of an interrupted wait, although its poll sets none', async () => {
  const { run, clock } = fakeRun({ interrupt: { requested: true } });
  const poll = async () => ({ gaps: [{ sentence: 'n2 is behind.' }], excuse: undefined, doubt: undefined });
  const result = await clock.drive(settle(run, [{ name: 'groups', check: 'replicas', timeoutMs: 30_000, poll }]));
  expect(result).toEqual({ outcome: 'unknown', excuse: 'interrupted' });
});
