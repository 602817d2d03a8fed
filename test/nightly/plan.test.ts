import { describe, expect, it } from 'vitest';
import { loadRequest } from '../../src/api/run.ts';
import { Interrupt } from '../../src/base/interrupt.ts';
import { parseOptions } from '../../src/base/options.ts';
import { resolveInRotation } from '../../src/controller/spec/resolve.ts';
import { type RunOptions, runOptions } from '../../src/controller/spec/run-options.ts';
import { executeSchedule } from '../../src/nightly/execute.ts';
import type { PastNightly } from '../../src/nightly/nightly-record.ts';
import { expandTests } from '../../src/nightly/plan.ts';
import { type Batch, BatchScheduler, estimateDurationMs, type TestCase } from '../../src/nightly/scheduler.ts';
import { toPastNightly } from '../../src/nightly/triage.ts';
import { passingNightly } from './report/fixtures.ts';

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

/** The batches in containers that fit a budget, one after another. */
function schedule(tests: readonly TestCase[], minutes: number): readonly Batch[] {
  const scheduler = new BatchScheduler(tests, 7, Number.POSITIVE_INFINITY, { number: 1, count: 1 });
  let leftMs = minutes * 60_000;
  const next = () => scheduler.next('docker', (batch) => estimateDurationMs(batch) <= leftMs);
  const batches: Batch[] = [];
  for (let batch = next(); batch !== null; batch = next()) {
    batches.push(batch);
    leftMs -= estimateDurationMs(batch);
  }
  return batches;
}

function pastNightlyOf(batches: readonly Batch[]): PastNightly {
  const nightly = passingNightly();
  const counts = { valid: 1, invalid: 0, inconclusive: 0 };
  const variants = batches.map(({ variant }) => ({ ...variant!, counts, reports: [] }));
  return toPastNightly({ ...nightly, tests: [{ ...nightly.tests[0]!, name: batches[0]!.test.name, variants }] });
}

function plannedOf([test]: readonly TestCase[], kind: string): Set<string> {
  return new Set(test?.planned?.filter((situation) => situation.kind === kind).map(({ name }) => name));
}

it.each([
  { leftS: 600, quietTime: 0, timeLimit: undefined },
  { leftS: 120, quietTime: 0, timeLimit: 20 },
  { leftS: 120, quietTime: 20, timeLimit: 20 },
])('limits a run only if its hard cases could pass the deadline: %j', async ({ leftS, quietTime, timeLimit }) => {
  const tests = await plan({ ...etcd, workload: 'register', nemesis: 'partition,kill', quietTime });
  const limits: unknown[] = [];
  await executeSchedule({
    scheduler: new BatchScheduler(tests, 7, 1, { number: 1, count: 1 }),
    folder: 'nightly',
    deadlineMs: Date.now() + leftS * 1000,
    parallel: 1,
    hasSimulations: false,
    interrupt: new Interrupt(),
    execute: async (options) => {
      limits.push(options.timeLimit);
      return { valid: true };
    },
    investigate: async (record) => record,
    onBatch: () => undefined,
  });
  expect(limits).toEqual([timeLimit]);
});

describe('the default plan', () => {
  it('has one test for each backend', async () => {
    expect(await plan({})).toMatchObject([
      { backend: 'docker', workload: null },
      { backend: 'sim', workload: null },
    ]);
  });

  it('has every fault in the first batch of its swarm', { tags: 'integration' }, async () => {
    const tests = await plan({ backend: 'sim' });
    const { firstSeed, runs } = new BatchScheduler(tests, 7, Number.POSITIVE_INFINITY, { number: 1, count: 1 }).next(
      'sim',
      () => true,
    )!;
    const request = { ...(await loadRequest({})), backend: 'sim' } as const;
    const nemeses = Array.from({ length: runs }, (_, offset) => resolveInRotation(request, firstSeed + offset).nemeses);
    expect(new Set(nemeses.flat().map(({ name }) => name))).toEqual(plannedOf(tests, 'fault'));
  });

  it('has every fault and workload in 13 minutes without simulations', async () => {
    const tests = await plan(etcd);
    const batches = schedule(tests, 13);
    expect(new Set(batches.map(({ variant }) => variant?.workload))).toEqual(plannedOf(tests, 'workload'));

    const request = {
      ...(await loadRequest(parseOptions(runOptions, etcd))),
      backend: 'docker',
    } as const;
    const faults = batches.flatMap(({ firstSeed }) =>
      resolveInRotation(request, firstSeed).nemeses.map(({ name }) => name),
    );
    expect(new Set(faults)).toEqual(plannedOf(tests, 'fault'));
    for (const { firstSeed, variant } of schedule(tests, 60)) {
      expect(resolveInRotation(request, firstSeed).scenario).toBe(variant?.scenario);
    }
  });

  it('has all scenarios in each night of 30 minutes on four clusters, and all variants in a week', async () => {
    const pastRuns: PastNightly[] = [];
    const tested = new Set<string>();
    while (pastRuns.length < 7) {
      const tests = await plan(etcd, pastRuns);
      const batches = schedule(tests, 4 * 27);
      expect(batches[0]?.variant?.scenario).toBe('standard');
      expect(new Set(batches.map(({ variant }) => variant?.scenario))).toEqual(plannedOf(tests, 'scenario'));
      for (const { variant } of batches) {
        tested.add(`${variant?.workload} ${variant?.scenario}`);
      }
      pastRuns.push(pastNightlyOf(batches));
    }
    expect(tested.size).toBe(new Set((await plan(etcd))[0]?.queue).size);
  });

  it('has all scenarios in a week of such nights on one cluster', async () => {
    const pastRuns: PastNightly[] = [];
    const tested: (string | null | undefined)[] = [];
    while (pastRuns.length < 7) {
      const batches = schedule(await plan(etcd, pastRuns), 27);
      tested.push(...batches.map(({ variant }) => variant?.scenario));
      pastRuns.push(pastNightlyOf(batches));
    }
    expect(new Set(tested)).toEqual(plannedOf(await plan(etcd), 'scenario'));
  });

  it('begins a first night with the standard scenario, and then the most specialized, among episodes', async () => {
    const [test] = await plan({ system: 'examples/rafts/sofajraft/system.ts', backend: 'docker' });
    expect(test?.queue?.slice(0, 16).map(({ scenario }) => scenario)).toEqual(
      ['standard', 'hard-cases', 'thread-pauses', 'crash-points'].flatMap((scenario) => [
        scenario,
        'random',
        'random',
        'random',
      ]),
    );
  });

  it("keeps the user's time limit and workload", async () => {
    const batches = schedule(await plan({ backend: 'docker', timeLimit: 60 }), 10);
    expect(new Set(batches.map(({ variant }) => variant?.timeLimitMs))).toEqual(new Set([60_000]));
    expect(plannedOf(await plan({ workload: 'set' }), 'workload')).toEqual(new Set(['set']));
  });

  it('begins with what recent nightly runs left out', async () => {
    const pastRuns: PastNightly[] = [];
    const workloads: string[] = [];
    while (pastRuns.length < 3) {
      const batches = schedule(await plan({}, pastRuns), 10);
      const ofEpisodes = batches.filter(({ variant }) => variant?.scenario === 'random');
      workloads.push(...ofEpisodes.map(({ variant }) => variant!.workload));
      pastRuns.push(pastNightlyOf(batches));
    }
    expect(workloads.length).toBeGreaterThanOrEqual(9);
    expect(new Set(workloads).size).toBe(workloads.length);
  });
});
