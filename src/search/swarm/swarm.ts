// A swarm simulates many runs with consecutive seeds, which take the scenarios in turn.
// A seed alone determines its run, whatever the number of processes or the swarm's first seed.

import type { Interrupt } from '../../base/interrupt.ts';
import { resolveInRotation } from '../../controller/spec/resolve.ts';
import type { RunRequest } from '../../controller/spec/run-request.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import type { SimulationPool } from '../pool.ts';
import { failedRun, runOfError, type SwarmRun, type SwarmTask } from './worker.ts';

export interface SwarmRequest {
  readonly runRequest: RunRequest;
  readonly pool: SimulationPool;
  readonly firstSeed: number;
  readonly count: number;
  /** Whether to continue after an invalid run or a harness failure. */
  readonly keepGoing: boolean;
  /**
   * The user's request to stop. Once it is `requested`, no more runs start. Once it is `forced`,
   * the runs in progress are abandoned too.
   */
  readonly interrupt: Interrupt;
  readonly onRun: (run: SwarmRun) => void;
  /**
   * Some runs are executed twice to test determinism. This is called if both histories are equal.
   */
  readonly onVerified?: () => void;
  /**
   * The module that worker processes load to execute runs. Defaults to `worker.js` in this folder.
   */
  readonly worker?: URL;
  /**
   * The wall-clock timeout for a run on an idle machine, in milliseconds. The default depends on
   * the simulated duration.
   */
  readonly runTimeoutMs?: number;
}

/**
 * The share of a swarm's runs that may have an unknown verdict without making the swarm unknown. A
 * few are expected, because random faults sometimes leave too few operations to check.
 */
export const maxUnknownRatio = 0.1;

/** One run in 50 is repeated to check that it is reproducible. */
const verifyInterval = 50;

/**
 * Simulates runs with consecutive seeds, using all cores. A run that hangs or exhausts its memory
 * counts as failed and does not affect the others.
 */
export async function swarm(request: SwarmRequest): Promise<void> {
  const { interrupt, pool } = request;
  const subscriptions = [interrupt.onRequest(() => pool.abortBlocked()), interrupt.onForce(() => void pool.close())];
  try {
    await new Swarm(request).run();
  } finally {
    for (const unsubscribe of subscriptions) {
      unsubscribe();
    }
  }
}

class Swarm {
  readonly #request: SwarmRequest;
  #startedCount = 0;
  #hasFailure = false;

  constructor(request: SwarmRequest) {
    this.#request = request;
  }

  async run(): Promise<void> {
    await Promise.all(Array.from({ length: this.#request.pool.size }, () => this.#work()));
  }

  #shouldStop(): boolean {
    const { interrupt, keepGoing } = this.#request;
    return interrupt.requested || (this.#hasFailure && !keepGoing);
  }

  /** Keeps one process of the pool busy with the next seeds. */
  async #work(): Promise<void> {
    const { runRequest, firstSeed, count, interrupt, onRun } = this.#request;
    while (this.#startedCount < count && !this.#shouldStop()) {
      const index = this.#startedCount++;
      const options = resolveInRotation(runRequest, (firstSeed + index) % 2 ** 32);
      const run = index % verifyInterval === 0 ? await this.#executeTwice(options) : await this.#execute({ options });
      // A forced stop closes the pool, which makes the runs in progress fail.
      if (interrupt.forced) {
        return;
      }
      this.#hasFailure ||= isFailure(run);
      onRun(run);
    }
  }

  /**
   * Executes a run in the pool. Never rejects: an error becomes a result whose `valid` is null,
   * which stands for a failure of the harness.
   */
  async #execute(task: SwarmTask): Promise<SwarmRun> {
    const { pool, runTimeoutMs, worker = new URL('./worker.js', import.meta.url) } = this.#request;
    try {
      return await pool.run<SwarmRun>(worker, task, { timeLimitMs: task.options.timeLimitMs, timeoutMs: runTimeoutMs });
    } catch (thrown) {
      return runOfError(task.options, thrown);
    }
  }

  /** Executes a run twice, and reports a harness failure if the two histories differ. */
  async #executeTwice(options: RunSpec): Promise<SwarmRun> {
    const { onVerified, interrupt } = this.#request;
    const run = await this.#execute({ options });
    if (run.valid === null || interrupt.requested) {
      return run;
    }

    // If the second process dies or times out, report that rather than a difference.
    const rerun = await this.#execute({ options });
    if (rerun.valid === null || interrupt.forced) {
      return rerun;
    }

    if (rerun.historySha256 !== run.historySha256) {
      const task = { options, withHistory: true };
      const difference = firstDifference(await this.#execute(task), await this.#execute(task));
      return failedRun(options, `nondeterministic run: a rerun had a different history${difference}`);
    }
    onVerified?.();
    return run;
  }
}

/** Whether a run was invalid, or the harness failed. An unknown verdict is no failure. */
export function isFailure({ valid }: SwarmRun): boolean {
  return valid === false || valid === null;
}

/**
 * Describes the first difference between the histories from two executions of the same run. The
 * executions that revealed the nondeterminism kept only their hashes, so the arguments come from
 * two further executions, which may happen to agree.
 */
function firstDifference({ operations: a = [] }: SwarmRun, { operations: b = [] }: SwarmRun): string {
  for (let index = 0; index < Math.max(a.length, b.length); index++) {
    const lineA = JSON.stringify(a[index]) ?? 'none';
    const lineB = JSON.stringify(b[index]) ?? 'none';
    if (lineA !== lineB) {
      return `. Two more reruns first differ at operation ${index}: ${lineA} and ${lineB}`;
    }
  }
  return ', but two more reruns were identical';
}
