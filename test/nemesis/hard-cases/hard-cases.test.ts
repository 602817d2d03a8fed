// @module-tag slow

import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import type { FaultRecord } from '../../../src/checker/verdict.ts';
import { simulateRun } from '../../../src/controller/simulation.ts';
import { commandOf } from '../../../src/controller/spec/command.ts';
import { definitionsOf } from '../../../src/controller/spec/user-module.ts';
import { episodesOf } from '../../../src/history/events.ts';
import { hardCases } from '../../../src/nemesis/hard-cases/cases.ts';
import { raft } from '../../../src/node/raft.ts';
import type { SystemDefinition } from '../../../src/system/definition.ts';
import { runInProcess, withDirectory } from '../../cli/command-line.ts';
import { nemesesIn, requestOf, specOf, type TestRequest } from '../../support/spec.ts';

const light = { backend: 'sim', timeLimitMs: 10_000, rate: 40, systemOptions: { 'snapshot-every': '20' } } as const;

async function run(nemesis: string, overrides: Partial<TestRequest> = {}) {
  const request = { ...light, nemeses: nemesis.split(','), ...overrides };
  const { results } = await simulateRun(specOf(request, 1), definitionsOf(requestOf(request)));
  expect(results.valid, results.summary).toBe(true);
  const reached = results.hardCases?.filter((played) => played.reached).map(({ name }) => name);
  const tried = results.hardCases?.filter(({ isTried }) => isTried).map(({ name }) => name);
  return { ...results, reached: new Set(reached), tried: new Set(tried) };
}

const secondsOf = ({ startTime, endTime = 0 }: FaultRecord): number => (endTime - startTime) / 1e9;
const systemOf = (definition: SystemDefinition) => ({ module: '<other>', definition });
const { observer: _observer, tuning: _tuning, noOpEntry: _noOpEntry, ...opaque } = raft;

it.each([
  ['partition', 26_000],
  ['pause', 14_000],
  ['kill', 17_000],
] as const)('%s plays all of its hard cases, and hits every node', async (nemesis, timeLimitMs) => {
  const { reached, tried, faults, stats } = await run(nemesis, { timeLimitMs, concurrency: { perNode: 5 } });
  // After a restart, nothing shows whether a voter got a request for a pre-vote before it won.
  expect(tried).toEqual(new Set({ partition: [], pause: ['bare-majority'], kill: ['lagging-candidate'] }[nemesis]));
  expect(new Set([...reached, ...tried])).toEqual(
    new Set(hardCases.filter(({ nemeses, needs }) => nemeses.includes(nemesis) && !needs).map(({ name }) => name)),
  );
  expect(new Set(faults.flatMap(({ hit }) => hit)).size).toBe(5);
  expect(stats.byFunction['read-end']?.ok).toBeGreaterThan(20);
});

it('plays only the cases that case= names, again and again', async () => {
  const nemesis = 'partition:case=rival-logs+deposed-leader';
  const { hardCases: played = [], reached, faults } = await run(nemesis, { nodeCount: 3, timeLimitMs: 16_000 });
  expect(reached).toEqual(new Set(['rival-logs', 'deposed-leader']));
  expect(played.length).toBeGreaterThan(2);
  expect(played.flatMap((hardCase) => hardCase.faults)).toHaveLength(faults.length);
});

it('goes on with random episodes, and still honours the other nemeses and the rate', async () => {
  const nemeses = ['partition', 'kill:nodes=n2'];
  const { results, operations } = await simulateRun(specOf({ ...light, nemeses, timeLimitMs: 120_000 }, 1), {});
  const randomNumbers = episodesOf(operations).flatMap(({ episode }, index) => (episode.focus ? index + 1 : []));
  const faults = operations
    .filter(({ type, f }) => type === 'invoke' && f.startsWith('start-'))
    .map(({ value }) => (value as { fault: string }).fault.split(/[-.]/));
  const nemesesWhere = (holds: (number: number) => boolean) =>
    new Set(faults.filter(([, number]) => holds(Number(number))).map(([nemesis]) => nemesis));

  expect(results.valid, results.summary).toBe(true);
  expect(nemesesWhere((number) => randomNumbers.includes(number))).toEqual(new Set(['partition']));
  expect(nemesesWhere((number) => number > randomNumbers[0]! && !randomNumbers.includes(number))).toEqual(
    new Set(['partition', 'kill']),
  );
  const lastMinute = operations.filter(({ type, time = 0 }) => type === 'invoke' && time > 60e9 && time < 120e9);
  expect(lastMinute.length).toBeGreaterThan((60 * light.rate) / 3);
});

it('never kills all nodes in an episode, unless the system is expected to survive that', async () => {
  const { faults } = await run('kill', { nodeCount: 3, timeLimitMs: 90_000, rate: 15, finalRestart: 'none' });
  const downAt = (time: number) =>
    faults.flatMap(({ startTime, stopTime, hit }) => (startTime <= time && time <= stopTime! ? hit : []));
  expect(Math.max(...faults.map(({ startTime }) => new Set(downAt(startTime)).size))).toBe(2);
});

it('reports if a case is not reached', async () => {
  const results = await run('kill', { nodeCount: 3, systemOptions: { 'snapshot-every': 'never' } });
  expect(results.hardCases).toContainEqual(expect.objectContaining({ name: 'interrupted-catch-up', reached: false }));
});

it('keeps to the options of a nemesis, and makes some faults long', async () => {
  const { faults, reached } = await run('kill:target=leader', { nodeCount: 3, timeLimitMs: 15_000, rate: 20 });
  expect(reached.size).toBe(0);
  expect(faults.map(({ hit }) => hit)).toEqual(faults.map(({ leader }) => [leader]));
  expect(faults.length).toBeGreaterThan(6);
  expect(faults.filter((fault) => secondsOf(fault) > 3.5)).toHaveLength(1);
});

it('measures a failover of an unknown system, and then plays hard cases by its status', async () => {
  const { faults, reached } = await run('pause', { system: systemOf(opaque), nodeCount: 3, timeLimitMs: 15_000 });
  expect(secondsOf(faults[0]!)).toBeGreaterThan(4.9);
  expect(reached).toEqual(new Set(['deposed-leader', 'interrupted-election']));
});

describe('without a time limit, on three nodes', () => {
  const { status, ...withoutStatus } = opaque;
  const onlyIsLeader: SystemDefinition = {
    ...opaque,
    status: async (node, cluster) => ({ isLeader: (await status!(node, cluster)).isLeader === true }),
  };

  // Some cases depend on who wins an election, so other seeds may miss one in all of its attempts.
  it.each([
    ['only isLeader', onlyIsLeader, 2, ['bare-majority', 'deposed-leader']],
    ['no status', withoutStatus, 1, []],
  ])('plays all cases, but claims only what it sees, with %s', async (_, system, seed, seen) => {
    const { timeLimitMs: _limit, ...open } = light;
    const request = {
      ...open,
      nemeses: ['partition'],
      system: systemOf(system),
      nodeCount: 3,
      concurrency: { perNode: 6 },
    };
    const spec = specOf(request, seed);
    const { results } = await simulateRun(spec, definitionsOf(requestOf(request)));
    const attempts = results.hardCases ?? [];

    expect(results.valid, results.summary).toBe(true);
    expect(new Set(attempts.filter(({ reached }) => reached).map(({ name }) => name))).toEqual(new Set(seen));
    expect(new Set(attempts.filter(({ isTried }) => isTried).map(({ name }) => name)).size).toBe(7 - seen.length);
    expect(attempts.findLast(({ name }) => name === 'interrupted-catch-up')?.outcome).toContain('no snapshotIndex');
    expect(attempts.filter(({ name, isTried }) => name === 'lagging-candidate' && isTried)).toHaveLength(3);
    const reasons = attempts.filter(({ reached }) => !reached).map(({ outcome }) => outcome);
    expect(reasons.join('; ')).not.toMatch(/had no uncommitted|was not longer/);
    expect(results.faults.at(-1)!.startTime).toBeGreaterThan(30e9);
    expect(commandOf(spec)).not.toContain('timeLimit');
  });
});

it('claims nothing about elections or logs that it cannot see without `status`', async () => {
  const { status: _status, ...blind } = opaque;
  const request = { system: systemOf(blind), nodeCount: 3, timeLimitMs: 40_000 };
  const { hardCases: attempts = [] } = await run('partition', request);
  const outcomes = attempts.map(({ outcome }) => outcome);
  expect(outcomes).toContain('the writes showed no change of leader');
  expect(outcomes.join('; ')).not.toMatch(/no new leader|had no uncommitted|was not longer/);
});

it('recognises the right guess of a leader, even if the election is over before its log is filled', async () => {
  const { status: _status, ...blind } = opaque;
  const request = {
    ...light,
    nemeses: ['partition:case=outdated-candidate'],
    system: systemOf(blind),
    nodeCount: 3,
    concurrency: { perNode: 6 },
    timeLimitMs: 30_000,
  };
  const { results } = await simulateRun(specOf(request, 7), definitionsOf(requestOf(request)));
  // A wrong guess leaves the leader in place, so one of three guesses is right.
  expect(results.hardCases?.slice(0, 3)).toContainEqual(expect.objectContaining({ isTried: true }));
});

it('keeps to a time limit, and names the cases for which it left no time', async () => {
  const { hardCases: attempts = [], faults } = await run('partition', { nodeCount: 3, rate: 20 });
  expect(faults.at(-1)!.stopTime).toBeLessThan(11e9);
  expect(new Set(attempts.map(({ name }) => name)).size).toBe(7);
  expect(attempts.at(-1)).toMatchObject({ reached: false, outcome: 'the faults ended first', faults: [] });
});

it('counts each case once in the verdict, and says why one was missed or only tried', async () => {
  const args = `run --backend sim --seed 2 --nodes 3 --rate 40 --time-limit 15 --workload broadcast --option snapshot-every=never
    --nemesis partition:case=deposed-leader+interrupted-catch-up+lagging-candidate --runs-dir`;
  await withDirectory(async (directory) => {
    const { stdout } = await runInProcess([...args.split(/\s+/), directory]);
    expect(stdout).toMatch(/^VALID.*hard cases: 1 of 3 reached, 1 only tried, 1 not tested, because n\d took/s);
    const report = readFileSync(`${directory}/latest/report.html`, 'utf8');
    expect(report).toMatch(/only tried: the hard case [^<]* campaigns[^<]*, because [^<]* --nodes 5/);
    expect(report).toMatch(/<li>the hard case [^<]* snapshot[^<]*, because n\d took no snapshot/);
  });
});

it('gives every nemesis a turn, even if time is short', async () => {
  const kinds = nemesesIn(specOf({ backend: 'sim' }, 1));
  expect(kinds).toEqual(expect.arrayContaining(['pause', 'membership', 'transfer', 'power', 'network']));
  const { faults } = await run(kinds.join(), { nodeCount: 3, timeLimitMs: 15_000 });
  expect(new Set(faults.map(({ nemesis }) => nemesis))).toEqual(new Set(kinds));
});
