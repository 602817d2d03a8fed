// Runs the shrinker's trials in containers. Such a run cannot be repeated to store it afterwards,
// so every trial is stored, and removed again unless it may be the result or has a new failure.

import { rmSync } from 'node:fs';
import { ChaosError } from '../../base/errors.ts';
import { Interrupt } from '../../base/interrupt.ts';
import type { Anomaly } from '../../checker/verdict.ts';
import { interruptedError } from '../../controller/harness-failure.ts';
import { recursAlike } from '../../controller/recurrence.ts';
import type { Definitions } from '../../controller/spec/definitions.ts';
import { validateSpec } from '../../controller/spec/validate-spec.ts';
import type { TestRecord } from '../../controller/store/run-folder.ts';
import { describeSize } from '../../controller/store/shrink-record.ts';
import type { Context } from '../progress.ts';
import { runAndReport } from '../reported-run.ts';
import type { CheckedRun } from '../run-result.ts';
import type { PlannedRun } from './reductions.ts';
import { sizeOf, type Trial } from './trial.ts';
import type { TrialRunner } from './trial-runner.ts';

interface TrialSettings {
  readonly definitions: Definitions;
  readonly minNodes: number;
  readonly runsDirectory: string;
  readonly shrunkFrom: NonNullable<TestRecord['shrunkFrom']>;
  readonly signatures: readonly string[];
  /** The anomaly of that failure in the original run. */
  readonly anomaly: Anomaly | undefined;
  /** A trial that is still running then is stopped. It is on the `performance.now()` clock. */
  readonly deadlineMs: number;
}

export class ContainerTrials implements TrialRunner {
  readonly size = 1;
  readonly minNodes: number;
  /** How long the latest trial with the failure took. Zero before the first. */
  failingMs = 0;
  /** The latest error that ended a trial, if none has had a history since. */
  error: ChaosError | null = null;
  readonly #settings: TrialSettings;
  readonly #context: Context;
  /** The latest run with the failure, for each list of episodes and number of nodes. */
  readonly #failing = new Map<string, CheckedRun>();
  /** The signatures of which a run is stored. */
  readonly #known: Set<string>;
  #count = 0;

  constructor(settings: TrialSettings, context: Context) {
    this.minNodes = settings.minNodes;
    this.#settings = settings;
    this.#context = context;
    this.#known = new Set(settings.signatures);
  }

  /**
   * Rejects if the run is impossible, is stopped early, or ends without a verdict on the failure.
   */
  async run(options: PlannedRun): Promise<Trial> {
    const { definitions, runsDirectory, shrunkFrom, anomaly, deadlineMs } = this.#settings;
    validateSpec(options, definitions);
    const startMs = performance.now();
    const interrupt = new Interrupt();
    using _timer = setTimeout(() => interrupt.request(), Math.max(0, deadlineMs - startMs));
    const unsubscribe = [
      this.#context.interrupt.onRequest(() => interrupt.request()),
      this.#context.interrupt.onForce(() => interrupt.force()),
    ];
    const request = { options, isReplay: true, runsDirectory, shrunkFrom, ...definitions };
    const { result, run } = await runAndReport(request, { interrupt, emit: () => undefined });
    for (const each of unsubscribe) {
      each();
    }
    if (run === null || result.kind === 'failed') {
      const { code, message, remedy } = result.error!;
      this.error = new ChaosError(code, message, { remedy });
      throw this.error;
    }

    this.error = null;
    // Counting a stopped run only if it has failed by then would raise the rate.
    if (result.interrupted) {
      this.#remove(result);
      throw interruptedError('before the end of a trial');
    }
    const hasFailure = recursAlike({ ...run, options }, shrunkFrom.failure, anomaly);
    const size = sizeOf(options, run.results, run.operations);
    const newId = hasFailure ? undefined : result.signatures.find(({ id }) => !this.#known.has(id))?.id;
    if (hasFailure) {
      this.#remove(this.#failing.get(keyOf(options)));
      this.#failing.set(keyOf(options), result);
      this.failingMs = performance.now() - startMs;
    } else if (newId === undefined) {
      this.#remove(result);
    }
    if (!hasFailure && run.failure !== null) {
      throw run.failure;
    }

    const kept = newId === undefined ? '' : `; it is kept in ${result.folder}`;
    const others = {
      true: 'no failure',
      false: `another failure (${newId ?? result.signatures[0]?.id})`,
      unknown: 'no verdict',
    };
    const outcome = hasFailure ? 'the failure' : others[`${result.valid}`];
    for (const { id } of newId === undefined ? [] : result.signatures) {
      this.#known.add(id);
    }
    this.#context.emit({
      type: 'log',
      message: `run ${++this.#count} had ${outcome}, with ${describeSize(size)}${kept}`,
    });
    return { detectedMs: hasFailure ? size.seconds * 1000 : null, stepsUntilFailure: [], size };
  }

  /** Removes the folders of all trials, except one that `kept` has failed in, which it returns. */
  keepOnly(kept: PlannedRun | null): CheckedRun | undefined {
    const result = kept === null ? undefined : this.#failing.get(keyOf(kept));
    for (const other of this.#failing.values().filter((each) => each !== result)) {
      this.#remove(other);
    }
    return result;
  }

  #remove(run: CheckedRun | undefined): void {
    if (run !== undefined) {
      rmSync(run.folder, { recursive: true, force: true });
    }
  }
}

function keyOf({ plannedEpisodes, nodes }: PlannedRun): string {
  return JSON.stringify([plannedEpisodes, nodes]);
}
