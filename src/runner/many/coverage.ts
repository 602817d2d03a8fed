// Computes the coverage of many runs: how many runs with a verdict reached each situation. A
// situation is a workload, a kind of fault, a scenario, a hard case, or a rare internal state of
// the system. Each test lists the situations that it should reach, so that the report can name the
// missing ones.

import { formatList, plural } from '../../base/format.ts';
import { hardCases } from '../../nemesis/hard-cases/cases.ts';
import { recentNightlyCount } from './recent-nightlies.ts';
import { type Situation, situationKey, situationNouns, situationOf } from './situations.ts';
import type { CoverageEntry, PastNightly } from './summary.ts';
import type { TestCase } from './test-case.ts';
import type { TestRuns } from './verdict.ts';

/** The earlier nightly runs that, together with this one, count as recent for coverage. */
export function coverageWindow(pastRuns: readonly PastNightly[]): readonly PastNightly[] {
  return pastRuns.slice(1 - recentNightlyCount).filter(({ reached }) => reached !== undefined);
}

export function summarizeCoverage(
  parts: readonly TestRuns[],
  pastRuns: readonly PastNightly[],
): readonly CoverageEntry[] {
  const entries = new Map<string, Situation & Record<TestCase['backend'], number>>();
  const entryOf = (key: string) => entries.getOrInsertComputed(key, () => ({ ...situationOf(key), docker: 0, sim: 0 }));

  for (const { test, tally } of parts) {
    const { attempted, reached } = tally;
    for (const [key, runs] of reached) {
      entryOf(key)[test.backend] += runs;
    }
    const expected = [...(test.planned ?? []), ...expectedHardCases([...attempted].map(situationOf))];
    for (const key of [...attempted, ...expected.map(situationKey)]) {
      entryOf(key);
    }
  }

  const earlier = new Set(coverageWindow(pastRuns).flatMap(({ reached = [] }) => reached));
  return [...entries]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, entry]) => ({ ...entry, reachedRecently: isReached(entry) || earlier.has(key) }));
}

/**
 * Returns the hard cases that a test should reach, given what its runs `attempted`. A test
 * that attempted no hard case should reach none. Any other test should reach all that its kinds of
 * faults can produce.
 */
function expectedHardCases(attempted: readonly Situation[]): readonly Situation[] {
  if (!attempted.some(({ kind }) => kind === 'hard-case')) {
    return [];
  }
  const faults = new Set(attempted.filter(({ kind }) => kind === 'fault').map(({ name }) => name));
  return hardCases
    .filter(({ nemeses }) => nemeses.some((name) => faults.has(name)))
    .map(({ name }) => ({ kind: 'hard-case', name }));
}

export function isReached({ docker, sim }: Pick<CoverageEntry, 'docker' | 'sim'>): boolean {
  return docker + sim > 0;
}

/**
 * Lists the faults and workloads that no run has tested. Rare states are only counted, because
 * reaching them depends on chance.
 */
export function describeUncovered(coverage: readonly CoverageEntry[]): readonly string[] {
  const [faults = [], workloads = [], states = []] = ['fault', 'workload', 'rare-state'].map((kind) =>
    coverage.filter((entry) => entry.kind === kind && !isReached(entry)).map(({ name }) => name),
  );
  return [
    ...(faults.length > 0
      ? [`${formatList(faults)} faults under load; try more runs, or choose them with --nemesis`]
      : []),
    ...(workloads.length > 0
      ? [`the ${workloads.length > 1 ? 'workloads' : 'workload'} ${formatList(workloads)}`]
      : []),
    ...(states.length > 0 ? [`${plural(states.length, ...situationNouns['rare-state'])}, which the page lists`] : []),
  ];
}
