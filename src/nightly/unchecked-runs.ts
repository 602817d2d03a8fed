// Two exceptions to the rule that a test has a verdict if most of its runs have one.

import { type BatchRecord, noEffectCode } from './batch-record.ts';
import { maxInconclusiveStreak, type TestCase } from './scheduler.ts';

/**
 * Takes out the runs whose faults had no effect, and counts them for each test. As in a swarm, they
 * are only a warning, unless the user asked for those faults or the test has no checked run.
 */
export function excuseRuns(
  tests: readonly TestCase[],
  allBatches: readonly BatchRecord[],
): { readonly batches: readonly BatchRecord[]; readonly excused: ReadonlyMap<string, number> } {
  const checked = new Set(allBatches.filter(isChecked).map(({ test }) => test));
  const lenient = tests.filter(({ name, options }) => options.nemesis === undefined && checked.has(name));

  const excused = new Map<string, number>();
  const batches = allBatches.map((batch) => {
    const runs = countWithoutEffect(batch);
    if (runs === 0 || !lenient.some(({ name }) => name === batch.test)) {
      return batch;
    }
    excused.set(batch.test, (excused.get(batch.test) ?? 0) + runs);
    return { ...batch, inconclusive: batch.inconclusive.filter(({ code }) => code !== noEffectCode) };
  });
  return { batches, excused };
}

/**
 * Says why the scheduler gave up on a test that had worked, for example because Docker stopped. Its
 * earlier runs do not make up for the rest of the night.
 */
export function describeAbandoned({ name }: TestCase, allBatches: readonly BatchRecord[]): readonly string[] {
  const batches = allBatches.filter(({ test, wasInterrupted }) => test === name && !wasInterrupted);
  const last = batches.slice(-maxInconclusiveStreak);
  const hasStopped = last.every((batch) => !isChecked(batch) && countWithoutEffect(batch) === 0);
  const reason = last.at(-1)?.inconclusive[0];
  return reason && hasStopped && batches.some(isChecked) ? [`A test was abandoned: ${reason.sentence}`] : [];
}

function isChecked({ valid, invalid }: BatchRecord): boolean {
  return valid + invalid > 0;
}

function countWithoutEffect({ inconclusive }: BatchRecord): number {
  return inconclusive.filter(({ code }) => code === noEffectCode).reduce((sum, { runs }) => sum + runs, 0);
}
