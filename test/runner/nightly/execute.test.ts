import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import { Interrupt } from '../../../src/base/interrupt.ts';
import { ClusterPool } from '../../../src/runner/many/cluster-pool.ts';
import type { TestCase } from '../../../src/runner/many/test-case.ts';
import { executeSchedule } from '../../../src/runner/nightly/execute.ts';
import { Scheduler } from '../../../src/runner/nightly/scheduler.ts';
import type { ProgressEvent } from '../../../src/runner/progress.ts';
import { advanceUntilSettled } from '../../support/fake-timers.ts';
import { collect, recordOf, testOf } from '../many/records.ts';

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

const budgetMs = 1_200_000;
const parallel = 6;

function testWith(backend: TestCase['backend'], scenario?: string): TestCase {
  const times = { timeLimitMs: 150_000, durationMs: 150_000, maxExtensionMs: 0 };
  const test = testOf(backend, { backend, timeLimitMs: 150_000, options: { backend } });
  const variant = { workload: 'register', seeds: { first: 1, step: 1 }, ...times };
  return scenario === undefined ? test : { ...test, queue: [{ ...variant, scenario }] };
}

/**
 * Returns the share of the machine's time that each backend got. A cluster needs 50 s beside its
 * load.
 */
async function night(...tests: readonly TestCase[]) {
  const shares = { docker: 0, sim: 0 };
  const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
  const simulate = async () => {
    await sleep(5000);
    shares.sim += 5000 / budgetMs;
    return recordOf('sim');
  };
  const containers = new ClusterPool(parallel, async ({ options: { timeLimit = 150 } }, emit) => {
    const phases = { 'starting the cluster': 10, running: Number(timeLimit), recovering: 40 };
    for (const [phase, seconds] of Object.entries(phases)) {
      emit({ type: 'phase', phase } as ProgressEvent);
      await sleep(seconds * 1000);
      shares.docker += (seconds * 1000) / budgetMs / parallel;
    }
    emit({ type: 'run', result: { valid: true } } as ProgressEvent);
    expect(Date.now()).toBeLessThanOrEqual(budgetMs);
    return recordOf('docker');
  });
  const records = executeSchedule({
    scheduler: new Scheduler(tests, 7, Number.POSITIVE_INFINITY, { number: 1, count: 1 }),
    deadlineMs: budgetMs,
    hasSimulations: tests.some(({ backend }) => backend === 'sim'),
    interrupt: new Interrupt(),
    containers,
    simulations: { hasRoom: (running) => running === 0, execute: simulate },
  });
  const done = collect(records).then((all) => expect(all.filter(({ valid }) => valid !== true)).toEqual([]));
  await Promise.all([done, advanceUntilSettled(done)]);
  return shares;
}

it('keeps all slots busy until no further run would end in time', async () => {
  expect((await night(testWith('docker', 'standard'))).docker).toBeGreaterThan(0.83);
});

it('gives the last runs of random episodes the time that is left', async () => {
  expect((await night(testWith('docker', 'random'))).docker).toBeGreaterThan(0.97);
});

it('gives each backend half of the time', async () => {
  const half = expect.closeTo(0.5, 1);
  expect(await night(testWith('docker', 'random'), testWith('sim'))).toEqual({ docker: half, sim: half });
});
