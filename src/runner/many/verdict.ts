// When runs without a verdict leave their whole test without one.

import { exitStatus } from '../status.ts';
import type { RunOutcome, RunRecord } from './record.ts';
import { noVerdictCodes, wasInterrupted } from './record.ts';
import type { RunCounts } from './summary.ts';
import type { RunGroup, TestTally } from './tally.ts';
import type { TestCase } from './test-case.ts';

export interface TestRuns {
  readonly test: TestCase;
  readonly tally: TestTally;
  /** The runs that were not interrupted. */
  readonly ended: readonly RunGroup[];
  /** Those of them that are not excused. */
  readonly counted: readonly RunGroup[];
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
  const { noEffect, busyMachine, undecided, suspected } = noVerdictCodes;
  return [noEffect, busyMachine, undecided, suspected].some((code) => code === noVerdict?.code);
}

/** Explains why a test has no verdict, or returns null. `runs` must leave out the excused ones. */
export function unknownReasonOf(test: TestCase, runs: readonly RunGroup[]): string | null {
  // Other runs cannot make up for one that may have shown a rare bug.
  const decisive =
    runs.find((run) => wasAborted(run, test)) ??
    runs.find(({ noVerdict }) => noVerdict?.code === noVerdictCodes.suspected);
  if (decisive !== undefined) {
    return decisive.noVerdict!.sentence;
  }
  const example = runs.find(({ valid }) => valid === 'unknown')?.noVerdict?.sentence;
  const maxRatio = maxUnknownRatio[test.seedCount === undefined ? 'nightly' : test.backend];
  if (countVerdicts(runs).inconclusive > maxRatio * sizeOf(runs)) {
    const share = maxRatio === 0 ? 'Some' : `More than ${100 * maxRatio} %`;
    return `${share} of the runs could not be checked. ${example}`;
  }

  // In containers, each scenario has so few runs that the others must not make up for it.
  for (const part of test.backend === 'docker' ? (['workload', 'scenario'] as const) : (['workload'] as const)) {
    for (const [name, own] of Map.groupBy(runs, (run) => run[part])) {
      const unknown = own.filter(({ valid }) => valid === 'unknown');
      const isTolerated = sizeOf(unknown) === 1 && unknown.every(isBadLuck);
      // The batches of bb935655 did not say which workload a simulation without a verdict had.
      const isKnown = name !== '' || test.backend === 'docker';
      if (2 * sizeOf(unknown) > sizeOf(own) && !isTolerated && isKnown) {
        return `Most runs of the ${part} ${name} could not be checked. ${unknown[0]!.noVerdict?.sentence}`;
      }
    }
  }
  return null;
}

/**
 * Whether a run lacks a verdict only because its faults cannot affect this system. For example,
 * nodes that do not talk to each other notice no partition. This is assumed if those faults took
 * effect in no run, while others did, unless the user chose the faults. Such runs are not counted,
 * and cause a warning.
 */
export function isExcused({ noVerdict, effects }: RunRecord, { test, effectiveFaults }: TestTally): boolean {
  return (
    test.options.nemesis === undefined &&
    effectiveFaults.size > 0 &&
    noVerdict?.code === noVerdictCodes.noEffect &&
    Object.keys(effects).every((fault) => !effectiveFaults.has(fault))
  );
}

export function countedAs({ valid }: RunRecord): keyof RunCounts {
  if (valid === 'unknown') {
    return 'inconclusive';
  }
  return valid ? 'valid' : 'invalid';
}

export function countVerdicts(groups: readonly RunGroup[]): RunCounts {
  const counts = { valid: 0, invalid: 0, inconclusive: 0 };
  for (const group of groups) {
    counts[countedAs(group)] += group.count;
  }
  return counts;
}

/** The number of runs in some groups. */
export function sizeOf(groups: readonly Pick<RunGroup, 'count'>[]): number {
  return groups.reduce((sum, { count }) => sum + count, 0);
}
