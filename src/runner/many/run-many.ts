// The one loop for many runs. `run --seeds`, `nightly`, its shards and the pods of a Kubernetes Job
// differ only in the runs that they give it, and in what they do with its records.

import { asChaosError } from '../../base/errors.ts';
import type { Interrupt } from '../../base/interrupt.ts';
import { parseOptions } from '../../base/options.ts';
import type { Fields } from '../../base/value-checks.ts';
import { commandHere } from '../../controller/spec/command.ts';
import { resolveInRotation, resolveSpec } from '../../controller/spec/resolve.ts';
import { type RunOptions, runOptions } from '../../controller/spec/run-options.ts';
import type { RunRequest } from '../../controller/spec/run-request.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { definitionsOf } from '../../controller/spec/user-module.ts';
import type { ProgressEvent } from '../progress.ts';
import { failedResult } from '../reported-run.ts';
import { loadRequest } from '../run-seed.ts';
import type { RunOutcome, RunRecord } from './record.ts';
import { outcomeOfFailure } from './record.ts';
import type { TestCase } from './test-case.ts';

/** One run that is about to start. */
export interface PlannedRun {
  readonly test: TestCase;
  /** The run's zero-based position in its test. */
  readonly index: number;
  readonly seed: number;
  /** The test's options, or a variation of them. */
  readonly options: RunOptions;
  /** Receives the progress of the run, if it is stored. */
  readonly emit?: (event: ProgressEvent) => void;
}

/** A planned run whose code is loaded, and whose options are complete. */
export interface ResolvedRun extends PlannedRun {
  readonly request: RunRequest;
  readonly spec: RunSpec;
}

/** Executes runs: simulated ones (simulated-runs.ts), or in containers (container-runs.ts). */
export interface Pool {
  /** Whether another run may start beside `running` others. It is asked at least once a second. */
  hasRoom(running: number): boolean | Promise<boolean>;
  /** Rejects if the run ends without a result, as when its process dies. */
  execute(run: ResolvedRun): Promise<RunOutcome>;
}

export interface PoolSettings {
  /** The folder of the summary, to which the paths in records are relative. */
  readonly folder: string;
  readonly runsDirectory: string;
  /** The options from the configuration file, which a run's command need not repeat. */
  readonly configured?: Fields | undefined;
  /** A nightly run discards what its processes print, and the traces of valid runs. */
  readonly isNightly: boolean;
  readonly interrupt: Interrupt;
}

interface RunLoop extends Pick<PoolSettings, 'configured'> {
  /** Returns the run to start now, or null if there is none. It is asked again later. */
  readonly next: () => PlannedRun | null;
  /** Once a stop is requested, no run starts. A forced stop abandons the runs in progress. */
  readonly interrupt: Interrupt;
}

const pollMs = 1000;

/**
 * Executes runs until none is in progress and `next` has no more. Yields a record for each, in the
 * order in which they end. A run that fails in any way gets a record too, and affects no other.
 *
 * No run starts while the caller handles a record, so `next` can take all earlier ones into
 * account. If the caller throws, the runs in progress end first, and so remove their clusters.
 */
export async function* runMany(pool: Pool, { next, interrupt, configured }: RunLoop): AsyncGenerator<RunRecord> {
  const running = new Set<Promise<void>>();
  const ended: RunRecord[] = [];
  let wake = (): void => undefined;

  const start = (run: PlannedRun): void => {
    const done = execute(pool, run, configured).then((record) => {
      running.delete(done);
      // A forced stop kills the runs in progress, which says nothing about the system.
      if (!interrupt.forced || record.valid !== 'unknown') {
        ended.push(record);
      }
      wake();
    });
    running.add(done);
  };

  try {
    while (true) {
      const hasRoom = await pool.hasRoom(running.size);
      const record = ended.shift();
      if (record !== undefined) {
        yield record;
        continue;
      }

      const run = (hasRoom || running.size === 0) && !interrupt.requested ? next() : null;
      if (run !== null) {
        start(run);
      } else if (running.size === 0) {
        return;
      } else {
        await new Promise<void>((resolve) => {
          const timer = setTimeout(resolve, pollMs);
          wake = () => resolve(clearTimeout(timer));
        });
      }
    }
  } finally {
    await Promise.all(running);
  }
}

/** Never rejects. */
async function execute(pool: Pool, planned: PlannedRun, configured: Fields | undefined): Promise<RunRecord> {
  const { test, index, seed } = planned;
  const start = new Date();
  let description = { workload: test.workload ?? '', scenario: '', command: '' };
  let outcome: RunOutcome;
  try {
    const run = await resolveRun(planned);
    const command = commandHere(run.spec, definitionsOf(run.request), configured);
    description = { workload: run.spec.workload.name, scenario: run.spec.scenario, command };
    outcome = await pool.execute(run);
  } catch (thrown) {
    outcome = outcomeOfFailure(failedResult(asChaosError(thrown, 'its process'), seed));
  }
  const times = { startedAt: start.toISOString(), seconds: (Date.now() - start.getTime()) / 1000 };
  return { test: test.name, index, seed, ...description, ...times, ...outcome };
}

/** Most runs of a test share one object of options, whose code is loaded only once. */
const loadedRequests = new WeakMap<RunOptions, Omit<RunRequest, 'backend'>>();

/**
 * Loads a run's code and completes its options. The seed alone determines the result, and selects
 * the scenario unless the run repeats a known failure.
 */
export async function resolveRun(run: PlannedRun): Promise<ResolvedRun> {
  const { test, options, seed } = run;
  const loaded = loadedRequests.get(options) ?? (await loadRequest(parseOptions(runOptions, options)));
  loadedRequests.set(options, loaded);
  const request = { ...loaded, backend: test.backend };
  return { ...run, request, spec: (test.seed === undefined ? resolveInRotation : resolveSpec)(request, seed) };
}
