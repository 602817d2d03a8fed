// Decides which failures a nightly run shrinks, and for how long. Each signature of each system is
// shrunk once a night. In containers that takes minutes, so only failures that the ledger lacks
// are.

import { shrinkContainerRun } from '../many/container-runs.ts';
import type { RunRecord } from '../many/record.ts';
import type { RecordLog } from '../many/record-log.ts';
import type { PoolSettings } from '../many/run-many.ts';
import type { SimulatedRuns } from '../many/simulated-runs.ts';
import type { Ledger } from '../many/summary.ts';
import type { Tally } from '../many/tally.ts';
import { systemOf, type TestCase } from '../many/test-case.ts';
import type { Context } from '../progress.ts';

/** Shrinking one failure takes a quarter of the remaining time, within these limits. */
const limitsMs = { sim: { min: 2000, max: 30_000 }, docker: { min: 240_000, max: 600_000 } };
/** All failures in containers together get at most this share of the budget. */
const containerShare = 0.2;

interface Night extends PoolSettings {
  readonly tests: readonly TestCase[];
  readonly tally: Tally;
  readonly ledger: Pick<Ledger, 'failures'>;
  readonly budgetMs: number;
  /** On the `Date.now()` clock. */
  readonly deadlineMs: number;
  readonly simulations: SimulatedRuns;
}

export class NightlyShrinking {
  readonly #night: Night;
  readonly #log: RecordLog;
  readonly #context: Context;
  #containerMsLeft: number;

  constructor(night: Night, log: RecordLog, context: Context) {
    this.#night = night;
    this.#log = log;
    this.#context = context;
    this.#containerMsLeft = containerShare * night.budgetMs;
  }

  /** Replaces the record of a stored, invalid run with one that has its smaller runs. */
  async shrink(test: TestCase, original: RunRecord): Promise<void> {
    const { interrupt, simulations } = this.#night;
    const skipped = this.#skippedIds(test);
    let record = original;
    for (const { id } of original.signatures.filter((signature) => !skipped.includes(signature.id))) {
      const budgetMs = this.#budgetMsOf(test);
      if (budgetMs < limitsMs[test.backend].min || interrupt.requested) {
        return;
      }
      const startMs = Date.now();
      const result =
        test.backend === 'sim'
          ? (await simulations.shrink(test, record, id, budgetMs, { interrupt, emit: () => undefined })).record
          : await shrinkContainerRun({ test, record, id, budgetMs }, this.#night, { ...this.#context, interrupt });
      this.#containerMsLeft -= test.backend === 'sim' ? 0 : Date.now() - startMs;
      // The stored duration includes shrinking, which uses up the budget too.
      const shrunk = { ...result, seconds: (Date.now() - Date.parse(record.startedAt)) / 1000 };
      this.#log.replace(record, shrunk);
      record = shrunk;
      // The signatures of one run often have one cause, which would be as hard to repeat again.
      if (test.backend === 'docker' && record.shrunk?.[id] === null) {
        return;
      }
    }
  }

  #skippedIds(test: TestCase): readonly string[] {
    const { tests, tally, ledger } = this.#night;
    const tried = tests
      .filter((other) => systemOf(other) === systemOf(test))
      .flatMap(({ name }) => tally.of(name).groups())
      .flatMap(({ examples }) => examples.flatMap(({ shrunk = {} }) => Object.keys(shrunk)));
    const known = ledger.failures.filter(({ system, state }) => system === systemOf(test) && state !== 'fixed');
    return test.backend === 'sim' ? tried : [...tried, ...known.map(({ signature }) => signature.id)];
  }

  #budgetMsOf({ backend, options }: TestCase): number {
    const shareMs = Math.min(limitsMs[backend].max, (this.#night.deadlineMs - Date.now()) / 4);
    if (backend === 'sim') {
      return shareMs;
    }
    return options.kubernetes === undefined ? Math.min(shareMs, this.#containerMsLeft) : 0;
  }
}
