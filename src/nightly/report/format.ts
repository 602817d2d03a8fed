import { formatCount, plural } from '../../base/format.ts';
import type { FailureGroup, FailureRate, NightlyRef, RunCounts } from '../nightly-record.ts';

/**
 * The rate in the test that fails most often, such as `7 of 20 runs (95 % confidence interval 18 to
 * 57 %) of redis register, 3 nodes`.
 */
export function formatRate({ failed, runs, test, interval: [low, high] }: FailureRate): string {
  return `${formatCount(failed)} of ${plural(runs, 'run')} (95 % confidence interval ${percent(low)} to ${percent(high)} %) of ${test}`;
}

/** How many runs had a failure, such as `9 runs in 2 tests`. */
export function formatFailedRuns({ failedRuns, tests }: FailureGroup): string {
  return `${plural(failedRuns, 'run')} in ${plural(tests.length, 'test')}`;
}

const maxOtherSymptoms = 10;

/** The symptoms that a failure's example does not show, with labels such as `loss (3 runs)`. */
export function otherSymptoms({ symptoms }: FailureGroup): readonly { label: string; command: string }[] {
  return symptoms
    .slice(1, 1 + maxOtherSymptoms)
    .map(({ name, failedRuns, command }) => ({ label: `${name} (${plural(failedRuns, 'run')})`, command }));
}

/** Formats a percentage with two significant digits, so that 0.1 % does not become 0 %. */
function percent(fraction: number): string {
  return String(Number((fraction * 100).toPrecision(2)));
}

export function dateOf({ startedAt }: NightlyRef): string {
  return startedAt.slice(0, 10);
}

/** The date and commit of a nightly run, such as `2026-12-18 at commit 3f2a9c01be`. */
export function formatNightlyRun(nightly: NightlyRef): string {
  return dateOf(nightly) + commitSuffix(nightly);
}

/**
 * Returns a suffix such as ` at commit 3f2a9c01be`, or an empty string if the nightly run did not
 * run in a repository.
 */
export function commitSuffix({ commit }: NightlyRef): string {
  return commit === null ? '' : ` at commit ${shortCommit(commit)}`;
}

export function shortCommit(commit: string): string {
  return commit.slice(0, 10);
}

/**
 * Formats run counts, omitting any that are zero. For example: `412 valid, 7 INVALID, 3 unknown`.
 */
export function formatRunCounts({ valid, invalid, inconclusive }: RunCounts): string {
  const counts = Object.entries({ valid, INVALID: invalid, unknown: inconclusive });
  const labels = counts.filter(([, count]) => count > 0).map(([label, count]) => `${formatCount(count)} ${label}`);
  return labels.length === 0 ? 'none' : labels.join(', ');
}
