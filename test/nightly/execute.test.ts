import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { ApiEvent } from '../../src/api/progress.ts';
import { Interrupt } from '../../src/base/interrupt.ts';
import { executeSchedule } from '../../src/nightly/execute.ts';
import { BatchScheduler, type TestCase } from '../../src/nightly/scheduler.ts';
import { advanceUntilSettled } from '../support/fake-timers.ts';

beforeEach(() => void vi.useFakeTimers({ now: 0 }));
afterEach(() => void vi.useRealTimers());

const budgetMs = 1_200_000;
const parallel = 6;

function testOf(backend: TestCase['backend'], scenario?: string): TestCase {
  const common = { workload: 'register', timeLimitMs: 150_000 };
  const variant = { ...common, seeds: { first: 1, step: 1 }, durationMs: 150_000, maxExtensionMs: 0 };
  const test = {
    ...common,
    name: backend,
    backend,
    system: 'stub',
    nemesis: null,
    nodes: 3,
    bug: null,
    options: { backend },
  };
  return scenario === undefined ? test : { ...test, queue: [{ ...variant, scenario }] };
}

/**
 * Returns the share of the machine's time that each backend got. A cluster needs 50 s beside its
 * load.
 */
async function night(...tests: readonly TestCase[]) {
  const shares = { docker: 0, sim: 0 };
  const sleep = (ms: number) => new Promise((resolve) => setTimeout(resolve, ms));
  const done = executeSchedule({
    scheduler: new BatchScheduler(tests, 7, Number.POSITIVE_INFINITY, { number: 1, count: 1 }),
    folder: 'nightly',
    deadlineMs: budgetMs,
    parallel,
    hasSimulations: tests.some(({ backend }) => backend === 'sim'),
    interrupt: new Interrupt(),
    execute: async ({ backend, timeLimit = 150 }, _, emit) => {
      if (backend === 'sim') {
        await sleep(5000);
        shares.sim += 5000 / budgetMs;
        return { valid: true };
      }
      const phases = { 'starting the cluster': 10, running: Number(timeLimit), recovering: 40 };
      for (const [phase, seconds] of Object.entries(phases)) {
        emit({ type: 'phase', phase } as ApiEvent);
        await sleep(seconds * 1000);
        shares.docker += (seconds * 1000) / budgetMs / parallel;
      }
      emit({ type: 'run', result: { valid: true } } as ApiEvent);
      return { valid: true };
    },
    investigate: async (record) => record,
    onBatch: () => expect(Date.now()).toBeLessThanOrEqual(budgetMs),
  });
  await Promise.all([done, advanceUntilSettled(done)]);
  return shares;
}

it('keeps all slots busy until no further run would end in time', async () => {
  expect((await night(testOf('docker', 'standard'))).docker).toBeGreaterThan(0.83);
});

it('gives the last runs of random episodes the time that is left', async () => {
  expect((await night(testOf('docker', 'random'))).docker).toBeGreaterThan(0.97);
});

it('gives each backend half of the time', async () => {
  const half = expect.closeTo(0.5, 1);
  expect(await night(testOf('docker', 'random'), testOf('sim'))).toEqual({ docker: half, sim: half });
});
