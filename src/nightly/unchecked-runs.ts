// Handles special cases of runs without a verdict in a nightly run. The general rule, in triage.ts,
// is that a test has a verdict if most of its runs do.

import { shellQuote } from '../base/escape.ts';
import { argsOf, parseOptions } from '../base/options.ts';
import { runOptions } from '../controller/spec/run-options.ts';
import { type BatchRecord, failedStartCode, noEffectCode } from './batch-record.ts';
import type { Ledger } from './ledger.ts';
import { isAbandoned, systemOf, type TestCase } from './scheduler.ts';

/**
 * A run is inconclusive if its faults had no effect. This function removes such runs from each
 * batch's `inconclusive` list, and counts them per test in `excused`, so that they cause only a
 * warning. A test's runs are not excused if the user chose its faults, or if none of them is
 * checked.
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
 * Says why the scheduler gave up on a test that had worked at first, for example because Docker
 * stopped. The nightly run then cannot be valid, even if the test's earlier runs passed.
 */
export function describeAbandoned({ name }: TestCase, allBatches: readonly BatchRecord[]): readonly string[] {
  const batches = allBatches.filter(({ test, wasInterrupted }) => test === name && !wasInterrupted);
  const reason = batches.at(-1)?.inconclusive[0];
  return reason && isAbandoned(batches) && batches.some(isChecked) ? [`A test was abandoned: ${reason.sentence}`] : [];
}

/**
 * Counts a crash during startup, or the lack of a first leader, as an invalid run, if the system
 * has started successfully on an earlier night. Otherwise the run stays inconclusive, because the
 * user's definition of the system may be wrong.
 */
export function blameFailedStarts(batch: BatchRecord, tests: readonly TestCase[], ledger: Ledger): BatchRecord {
  const test = tests.find(({ name }) => name === batch.test);
  // Signatures identify failures. A run without a verdict has one only if its start failed.
  const failed = batch.runs.filter(({ valid, signatures }) => valid === 'unknown' && signatures.length > 0);
  const hasStarted = (system: string): boolean =>
    ledger.nights.some(({ passedWorkloads }) => Object.hasOwn(passedWorkloads, system)) ||
    ledger.failures.some((failure) => failure.system === system);
  if (test === undefined || failed.length === 0 || !hasStarted(systemOf(test))) {
    return batch;
  }
  const blamed = failed.map((run) => {
    const chosen = { workload: run.workload || undefined, scenario: batch.variant?.scenario ?? undefined };
    const args = argsOf(runOptions, parseOptions(runOptions, { ...chosen, ...test.options, seed: run.seed }));
    return { ...run, valid: false, command: run.command || `raft-chaos run ${args.map(shellQuote).join(' ')}` };
  });
  return {
    ...batch,
    invalid: batch.invalid + failed.length,
    runs: [...blamed, ...batch.runs.filter((run) => !failed.includes(run))],
    inconclusive: batch.inconclusive.filter(({ code }) => code !== failedStartCode),
  };
}

function isChecked({ valid, invalid }: BatchRecord): boolean {
  return valid + invalid > 0;
}

function countWithoutEffect({ inconclusive }: BatchRecord): number {
  return inconclusive.filter(({ code }) => code === noEffectCode).reduce((sum, { runs }) => sum + runs, 0);
}
