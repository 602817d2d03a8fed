import { describe, expect, it } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import { parseOptions } from '../../../src/base/options.ts';
import { resolveInRotation } from '../../../src/controller/spec/resolve.ts';
import { type RunOptions, runOptions } from '../../../src/controller/spec/run-options.ts';
import { type PlannedRun, resolveRun } from '../../../src/runner/many/run-many.ts';
import { toPastNightly } from '../../../src/runner/many/summarize.ts';
import type { PastNightly } from '../../../src/runner/many/summary.ts';
import type { TestCase } from '../../../src/runner/many/test-case.ts';
import { executeSchedule } from '../../../src/runner/nightly/execute.ts';
import { firstRunCount } from '../../../src/runner/nightly/first-seed.ts';
import { expandTests } from '../../../src/runner/nightly/plan.ts';
import { estimateDurationMs, type ScheduledRun, Scheduler } from '../../../src/runner/nightly/scheduler.ts';
import { loadRequest } from '../../../src/runner/run-seed.ts';
import { collect, recordOf } from '../many/records.ts';
import { passingNightly, signatureOf } from './report/fixtures.ts';

const etcd = { system: 'systems/etcd.ts' };

function plan(overrides: RunOptions, pastRuns: readonly PastNightly[] = []): Promise<readonly TestCase[]> {
  return expandTests(undefined, {
    defaults: {},
    overrides,
    hasDocker: true,
    pastRuns,
    nightlySeed: overrides.backend === 'sim' ? 7 : undefined,
    onUnavailable: () => expect.unreachable(),
  });
}

/** The runs in containers that fit a budget, one after another. */
function schedule(tests: readonly TestCase[], minutes: number): readonly ScheduledRun[] {
  const scheduler = new Scheduler(tests, 7, Number.POSITIVE_INFINITY, { number: 1, count: 1 });
  let leftMs = minutes * 60_000;
  const next = () => scheduler.next('docker', (run) => estimateDurationMs(run) <= leftMs);
  const runs: ScheduledRun[] = [];
  for (let run = next(); run !== null; run = next()) {
    runs.push(run);
    leftMs -= estimateDurationMs(run);
  }
  return runs;
}

function pastNightlyOf(runs: readonly ScheduledRun[]): PastNightly {
  const nightly = passingNightly();
  const counts = { valid: 1, invalid: 0, inconclusive: 0 };
  const variants = runs.map(({ variant }) => ({ ...variant!, counts, reports: [] }));
  return toPastNightly({ ...nightly, tests: [{ ...nightly.tests[0]!, name: runs[0]!.test.name, variants }] });
}

function plannedOf([test]: readonly TestCase[], kind: string): Set<string> {
  return new Set(test?.planned?.filter((situation) => situation.kind === kind).map(({ name }) => name));
}

it.each([
  { leftS: 600, timeLimit: undefined },
  { leftS: 120, timeLimit: 20 },
])('limits a run only if its hard cases could pass the deadline: %j', async ({ leftS, timeLimit }) => {
  const tests = await plan({ ...etcd, workload: 'register', nemesis: 'partition,kill' });
  const limits: unknown[] = [];
  const execute = async ({ options }: PlannedRun) => {
    limits.push(options.timeLimit);
    return recordOf('');
  };
  const pool = { hasRoom: () => false, execute };
  await collect(
    executeSchedule({
      scheduler: new Scheduler(tests, 7, 1, { number: 1, count: 1 }),
      deadlineMs: Date.now() + leftS * 1000,
      hasSimulations: false,
      interrupt: new Interrupt(),
      containers: pool,
      simulations: pool,
    }),
  );
  expect(limits).toEqual([timeLimit]);
});

describe('the default plan', () => {
  it('has one test for each backend', async () => {
    expect(await plan({})).toMatchObject([
      { backend: 'docker', workload: null },
      { backend: 'sim', workload: null },
    ]);
  });

  it('has every fault in the first runs of its swarm', { tags: 'integration' }, async () => {
    const tests = await plan({ backend: 'sim' });
    const { seed: firstSeed } = new Scheduler(tests, 7, Number.POSITIVE_INFINITY, { number: 1, count: 1 }).next(
      'sim',
      () => true,
    )!;
    const request = { ...(await loadRequest({})), backend: 'sim' } as const;
    const nemeses = Array.from(
      { length: firstRunCount },
      (_, offset) => resolveInRotation(request, firstSeed + offset).nemeses,
    );
    expect(new Set(nemeses.flat().map(({ name }) => name))).toEqual(plannedOf(tests, 'fault'));
  });

  it('has every fault and workload in 13 minutes without simulations', async () => {
    const tests = await plan(etcd);
    const runs = schedule(tests, 13);
    expect(new Set(runs.map(({ variant }) => variant?.workload))).toEqual(plannedOf(tests, 'workload'));

    const request = {
      ...(await loadRequest(parseOptions(runOptions, etcd))),
      backend: 'docker',
    } as const;
    const faults = runs.flatMap(({ seed: firstSeed }) =>
      resolveInRotation(request, firstSeed).nemeses.map(({ name }) => name),
    );
    expect(new Set(faults)).toEqual(plannedOf(tests, 'fault'));
    for (const { seed: firstSeed, variant } of schedule(tests, 60)) {
      expect(resolveInRotation(request, firstSeed).scenario).toBe(variant?.scenario);
    }
  });

  it('has all scenarios in each night of 30 minutes on four clusters, and all variants in a week', async () => {
    const pastRuns: PastNightly[] = [];
    const tested = new Set<string>();
    while (pastRuns.length < 7) {
      const tests = await plan(etcd, pastRuns);
      const runs = schedule(tests, 4 * 27);
      expect(runs[0]?.variant?.scenario).toBe('standard');
      expect(new Set(runs.map(({ variant }) => variant?.scenario))).toEqual(plannedOf(tests, 'scenario'));
      for (const { variant } of runs) {
        tested.add(`${variant?.workload} ${variant?.scenario}`);
      }
      pastRuns.push(pastNightlyOf(runs));
    }
    expect(tested.size).toBe(new Set((await plan(etcd))[0]?.queue).size);
  });

  it('has all scenarios in a week of such nights on one cluster', async () => {
    const pastRuns: PastNightly[] = [];
    const tested: (string | null | undefined)[] = [];
    while (pastRuns.length < 7) {
      const runs = schedule(await plan(etcd, pastRuns), 27);
      tested.push(...runs.map(({ variant }) => variant?.scenario));
      pastRuns.push(pastNightlyOf(runs));
    }
    expect(new Set(tested)).toEqual(plannedOf(await plan(etcd), 'scenario'));
  });

  it('gives each scenario a turn, the most specialized first, before any has a third', async () => {
    const [test] = await plan({ system: 'examples/rafts/sofajraft/system.ts', backend: 'docker' });
    const scenarios = test!.queue!.map(({ scenario }) => scenario).filter((name) => name !== 'sweep');
    const firstRound = scenarios.slice(0, new Set(scenarios).size);
    expect(firstRound.slice(0, 5)).toEqual(['standard', 'random', 'hard-cases', 'crash-points', 'catch-up']);
    expect(new Set(firstRound)).toEqual(new Set(scenarios));
    const later = scenarios.slice(firstRound.length + 1);
    expect(later.filter((scenario) => scenario === 'random')).toHaveLength(0.75 * later.length);
  });

  it.each([30, 100, 480])('gives the sweep about half of a night of %d minutes', async (minutes) => {
    const runs = schedule(await plan(etcd), minutes).filter(({ variant }) => variant?.scenario === 'sweep');
    const share = runs.reduce((sum, run) => sum + estimateDurationMs(run), 0) / (minutes * 60_000);
    expect(share).toSatisfy((value: number) => value > 0.4 && value < 0.65);
  });

  it.each([
    { sweepS: 60, othersS: 250, shard: { number: 1, count: 1 } },
    { sweepS: 400, othersS: 80, shard: { number: 1, count: 1 } },
    { sweepS: 60, othersS: 250, shard: { number: 2, count: 2 } },
  ])('gives it half too if runs take other times than expected: %j', async ({ sweepS, othersS, shard }) => {
    const tests = await plan(etcd);
    const scheduler = new Scheduler(tests, 7, Number.POSITIVE_INFINITY, shard);
    const failure = { valid: false, signatures: [signatureOf('diverged')], endedEarlyAfter: ['kill'] };
    const spentS = { sweep: 0, all: 0 };
    while (spentS.all < 6000) {
      const { test, index, variant } = scheduler.next('docker', () => true)!;
      const { scenario } = variant!;
      const seconds = scenario === 'sweep' ? sweepS : othersS;
      scheduler.recordResult(recordOf(test.name, { index, scenario, seconds, ...(scenario === 'sweep' && failure) }));
      spentS.sweep += scenario === 'sweep' ? seconds : 0;
      spentS.all += seconds;
    }
    expect(spentS.sweep / spentS.all).toBeCloseTo(0.5, 1);
  });

  it('does not abandon a test because only its short sweeps get no verdict', async () => {
    const scheduler = new Scheduler(await plan(etcd), 7, Number.POSITIVE_INFINITY, { number: 1, count: 1 });
    const noVerdict = { code: 'harness', status: 2, sentence: 'no agent', remedy: null };
    const unknown = { valid: 'unknown', noVerdict } as const;
    for (let turn = 0; turn < 20; turn++) {
      const run = scheduler.next('docker', () => true);
      expect(run, `run ${turn}`).not.toBeNull();
      const { scenario } = run!.variant!;
      const startedAt = new Date(turn * 300_000).toISOString();
      const result = scenario === 'sweep' ? { seconds: 60, ...unknown } : { seconds: 250 };
      scheduler.recordResult(recordOf(run!.test.name, { index: run!.index, scenario, startedAt, ...result }));
    }
  });

  it("keeps the user's time limit and workload", async () => {
    const runs = schedule(await plan({ backend: 'docker', timeLimit: 60 }), 10);
    expect(new Set(runs.map(({ variant }) => variant?.timeLimitMs))).toEqual(new Set([60_000]));
    expect(plannedOf(await plan({ workload: 'set' }), 'workload')).toEqual(new Set(['set']));
  });

  it('begins with what recent nightly runs left out', async () => {
    const pastRuns: PastNightly[] = [];
    const workloads: string[] = [];
    while (pastRuns.length < 3) {
      const runs = schedule(await plan({}, pastRuns), 45);
      const ofEpisodes = runs.filter(({ variant }) => variant?.scenario === 'random');
      workloads.push(...ofEpisodes.map(({ variant }) => variant!.workload));
      pastRuns.push(pastNightlyOf(runs));
    }
    const distinct = [...new Set(workloads)];
    expect(distinct.length).toBeGreaterThanOrEqual(12);
    expect(workloads.slice(0, distinct.length)).toEqual(distinct);
  });
});

describe('a known failure that ends most runs early', () => {
  const signatures = [signatureOf('crash: IOException at Peer.load', { severity: 'crash' })];

  /** Plays a night in which a run fails if it has one of `causes`, and returns its later runs. */
  async function night(overrides: RunOptions, causes: readonly string[], { endsEarly = true, facts = {} } = {}) {
    const [test] = await plan({ ...etcd, ...overrides });
    const scheduler = new Scheduler([test!], 7, Number.POSITIVE_INFINITY, { number: 1, count: 1 });
    const runs = [];
    while (runs.length < 120) {
      const { variant, faults, index, seed } = scheduler.next('docker', () => true)!;
      const { scenario, workload } = variant!;
      const options = { ...test!.options, workload, ...(faults && { scenario, nemesis: faults.join(',') }) };
      const { spec } = await resolveRun({ test: test!, index, seed, options });
      const names = spec.nemeses.map(({ name }) => name);
      const cause = causes.find((fault) => names.includes(fault));
      const failure = cause && { valid: false, signatures, ...(endsEarly && { endedEarlyAfter: [cause] }) };
      const reached = names.map((name) => `fault: ${name}`);
      scheduler.recordResult(recordOf(test!.name, { index, scenario: spec.scenario, reached, ...failure, ...facts }));
      runs.push({ scenario: spec.scenario, faults, hasFailed: cause !== undefined });
    }
    return runs.slice(40);
  }

  it('is avoided by about half of the runs, which keep the other faults', async () => {
    const runs = (await night({}, ['kill', 'power'])).filter(({ scenario }) => scenario === 'random');
    const passed = runs.filter(({ hasFailed }) => !hasFailed);
    expect(passed.length / runs.length).toBeGreaterThan(0.35);
    expect(passed.length / runs.length).toBeLessThan(0.65);
    expect(passed.find(({ faults }) => faults)?.faults).toEqual(expect.arrayContaining(['partition', 'pause']));
  });

  it('takes turns from the scenarios that cannot avoid it', async () => {
    const turns = async (causes: string[]) =>
      (await night({ nemesis: 'partition,kill' }, causes)).filter(({ scenario }) => scenario === 'partitions').length;
    expect(await turns(['kill'])).toBeGreaterThan(await turns([]));
  });

  it('leaves the faults that the user chose', async () => {
    expect((await night({ nemesis: 'partition,kill' }, ['kill'])).filter(({ faults }) => faults)).toEqual([]);
  });

  it('names no faults on a machine that cannot inject all', async () => {
    const runs = await night({}, ['kill'], { facts: { hasUnavailableFaults: true } });
    expect(runs.filter(({ faults }) => faults)).toEqual([]);
  });

  it('is not avoided if the runs go on after it', async () => {
    expect((await night({}, ['kill'], { endsEarly: false })).filter(({ faults }) => faults)).toEqual([]);
  });
});
