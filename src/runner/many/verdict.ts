// When runs without a verdict leave their whole test without one.

import { exitStatus } from '../status.ts';
import type { RunOutcome, RunRecord } from './record.ts';
import { noVerdictCodes, wasInterrupted } from './record.ts';
import { faultsOf } from './situations.ts';
import type { RunCounts } from './summary.ts';
import type { TestCase } from './test-case.ts';

export interface TestRuns {
  readonly test: TestCase;
  /** The runs that were not interrupted, in the order in which they ended. */
  readonly ended: readonly RunRecord[];
  /** Those of them that are not excused, by their position in the test. */
  readonly counted: readonly RunRecord[];
}

/**
 * The share of a test's runs that may lack a verdict. A few do, because random faults sometimes
 * leave too few operations to check, and a nightly run may share its machine. Seeds in containers
 * are so few that each may be the only one of its scenario.
 */
const maxUnknownRatio = { nightly: 0.5, sim: 0.1, docker: 0 };

/** The codes of errors that look like those of the machine, but that the tested code may cause. */
const bugCodes = [noVerdictCodes.failedStart, 'internal', 'client-bug', 'wrong-result'];

/**
 * Whether an error ended the run, which leaves its test without a verdict however many others pass.
 * Only a nightly `test` in containers tolerates errors of the machine, such as a failed download.
 */
export function wasAborted(run: RunOutcome, test?: TestCase): boolean {
  const { noVerdict } = run;
  if (noVerdict === undefined || isBadLuck(run) || wasInterrupted(run)) {
    return false;
  }
  const toleratesErrors = test?.backend === 'docker' && test.seedCount === undefined;
  // An error with the status of an unknown verdict is a hang, an exit or a lack of memory.
  return !toleratesErrors || noVerdict.status === exitStatus.unknown || bugCodes.includes(noVerdict.code);
}

/** Whether a run lacks a verdict by chance, and not because an error has ended it. */
function isBadLuck({ noVerdict }: RunOutcome): boolean {
  const { noEffect, busyMachine, undecided } = noVerdictCodes;
  return [noEffect, busyMachine, undecided].some((code) => code === noVerdict?.code);
}

/** Explains why a test has no verdict, or returns null. `runs` must leave out the excused ones. */
export function unknownReasonOf(test: TestCase, runs: readonly RunRecord[]): string | null {
  const aborted = runs.find((run) => wasAborted(run, test));
  if (aborted !== undefined) {
    return aborted.noVerdict!.sentence;
  }
  const example = runs.find(({ valid }) => valid === 'unknown')?.noVerdict?.sentence;
  const maxRatio = maxUnknownRatio[test.seedCount === undefined ? 'nightly' : test.backend];
  if (countRecords(runs).inconclusive > maxRatio * runs.length) {
    const share = maxRatio === 0 ? 'Some' : `More than ${100 * maxRatio} %`;
    return `${share} of the runs could not be checked. ${example}`;
  }

  // In containers, each scenario has so few runs that the others must not make up for it.
  for (const part of test.backend === 'docker' ? (['workload', 'scenario'] as const) : (['workload'] as const)) {
    for (const [name, own] of Map.groupBy(runs, (run) => run[part])) {
      const unknown = own.filter(({ valid }) => valid === 'unknown');
      const isTolerated = unknown.length === 1 && unknown.every(isBadLuck);
      if (2 * unknown.length > own.length && !isTolerated) {
        return `Most runs of the ${part} ${name} could not be checked. ${unknown[0]!.noVerdict?.sentence}`;
      }
    }
  }
  return null;
}

/**
 * Returns the runs of a test that lack a verdict only because their faults cannot affect this
 * system. For example, nodes that do not talk to each other notice no partition. This is assumed if
 * those faults took effect in no run, while others did, unless the user chose the faults. Such runs
 * are not counted, and cause a warning.
 */
export function excusedRuns(test: TestCase, runs: readonly RunRecord[]): ReadonlySet<RunRecord> {
  const effective = effectiveFaults(runs);
  const isExcused = ({ noVerdict, effects }: RunRecord): boolean =>
    noVerdict?.code === noVerdictCodes.noEffect && Object.keys(effects).every((fault) => !effective.has(fault));
  return new Set(test.options.nemesis === undefined && effective.size > 0 ? runs.filter(isExcused) : []);
}

/** The faults that took effect in any run. `network (cache)` also counts as `network`. */
export function effectiveFaults(runs: readonly RunRecord[]): ReadonlySet<string> {
  const effective = new Set<string>();
  for (const run of runs) {
    for (const fault of [...faultsOf(run), ...Object.keys(run.effects).filter((name) => run.effects[name])]) {
      effective.add(fault);
    }
  }
  return effective;
}

/** After this many consecutive runs without a verdict, a nightly run gives up on their test. */
const maxUnknownStreak = { docker: 3, sim: 100 };

/**
 * Whether to give up on a test, as when Docker has stopped. `runs` are in the order in which they
 * ended. Runs that overlap count once, because one stall hits them all. A run whose faults had no
 * effect has worked, because the next scenario has other faults.
 */
export function isAbandoned(test: TestCase, runs: readonly RunRecord[]): boolean {
  const lastWorking = runs.findLastIndex(({ noVerdict }) => !noVerdict || noVerdict.code === noVerdictCodes.noEffect);
  let streak = 0;
  let endMs = 0;
  for (const { startedAt, seconds } of runs.slice(lastWorking + 1)) {
    if (Date.parse(startedAt) >= endMs) {
      streak++;
      endMs = Date.parse(startedAt) + Math.round(seconds * 1000);
    }
  }
  return test.seedCount === undefined && streak >= maxUnknownStreak[test.backend];
}

export function countedAs({ valid }: RunRecord): keyof RunCounts {
  if (valid === 'unknown') {
    return 'inconclusive';
  }
  return valid ? 'valid' : 'invalid';
}

export function countRecords(runs: readonly RunRecord[]): RunCounts {
  const counts = { valid: 0, invalid: 0, inconclusive: 0 };
  for (const run of runs) {
    counts[countedAs(run)]++;
  }
  return counts;
}
