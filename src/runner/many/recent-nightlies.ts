// Counts how often each test, and each of its variants (a workload with a scenario), has run in
// recent nights. The scheduler starts with those that have run least.

import { ownValue } from '../../base/value-checks.ts';
import type { PastNightly, RunCounts, TestResult, VariantName } from './summary.ts';

/** The number of nightly runs that count as recent, which is one week. */
export const recentNightlyCount = 7;

/**
 * Counts the runs of each test and variant. Runs without a verdict are included, or a test that
 * never gets a verdict would be scheduled first every night.
 */
export function countRuns(tests: readonly TestResult[]): Readonly<Record<string, number>> {
  const total = ({ valid, invalid, inconclusive }: RunCounts): number => valid + invalid + inconclusive;
  const entries = tests.flatMap(({ name, counts, variants = [] }) => [
    [name, total(counts)] as const,
    ...variants.map((variant) => [keyOf(name, variant), total(variant.counts)] as const),
  ]);
  return Object.fromEntries(entries);
}

/** The number of runs of a test, or of one of its variants, in recent nightly runs. */
export function countRecentRuns(pastRuns: readonly PastNightly[], test: string, variant?: VariantName): number {
  const key = variant === undefined ? test : keyOf(test, variant);
  return pastRuns.slice(-recentNightlyCount).reduce((sum, { runs = {} }) => sum + (ownValue(runs, key) ?? 0), 0);
}

function keyOf(test: string, { workload, scenario }: VariantName): string {
  return `${test}: ${workload}, ${scenario}`;
}
