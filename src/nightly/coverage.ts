// Computes the coverage of a nightly run: how many runs with a verdict reached each situation. A
// situation is a workload, a kind of fault, a scenario, a hard case, or a rare internal state of
// the system. Each test lists the situations that it should reach, so that the report can name the
// missing ones.

import { getOrCreate } from '../base/multimap.ts';
import { allowedFaults } from '../controller/scenarios/allowed-faults.ts';
import { contextFor, rotationOf } from '../controller/scenarios/choice.ts';
import { overlapScenario } from '../controller/scenarios/overlap.ts';
import { scenarioContext } from '../controller/spec/resolve.ts';
import type { RunRequest } from '../controller/spec/run-request.ts';
import type { RunSpec } from '../controller/spec/run-spec.ts';
import { hardCases } from '../nemesis/hard-cases/cases.ts';
import { nemesisKinds } from '../nemesis/spec.ts';
import { type Situation, type SituationCount, situationKey } from '../search/swarm/situations.ts';
import { observerHooksOf } from '../system/observer.ts';
import type { BatchRecord } from './batch-record.ts';
import type { CoverageEntry, PastNightly } from './nightly-record.ts';
import { recentNightlyCount } from './recent-nightlies.ts';
import type { TestCase } from './scheduler.ts';

/** The situations that runs with these specs and workloads should reach. */
export function plannedSituations(specs: readonly RunSpec[], workloads: readonly string[]): readonly Situation[] {
  // Only built-in faults are listed. A spec names a user-defined nemesis by its module path, which
  // would not match the name under which its faults are recorded.
  const faults = nemesisKinds.filter((kind) =>
    specs.some(({ nemeses }) => nemeses.some(({ name }) => name === kind.name)),
  );
  // The nemesis option `case=a+b` names the hard cases to run.
  const cases = specs.flatMap(({ nemeses }) => nemeses.flatMap(({ options }) => options['case']?.split('+') ?? []));
  return [
    ...workloads.map((name): Situation => ({ kind: 'workload', name })),
    ...faults.map(({ name }): Situation => ({ kind: 'fault', name })),
    ...cases.map((name): Situation => ({ kind: 'hard-case', name })),
    ...specs.map(({ scenario: name }): Situation => ({ kind: 'scenario', name })),
  ];
}

/** The situations that a swarm should reach. `example` is one of its runs. */
export function swarmSituations(
  request: RunRequest,
  example: RunSpec,
  workloads: readonly string[],
): readonly Situation[] {
  const context = scenarioContext(request);
  // A swarm uses only the nemeses for which it can choose random options.
  const swarmFaults = allowedFaults(contextFor(overlapScenario, context)).filter(({ name }) =>
    nemesisKinds.some((kind) => kind.name === name && kind.randomOptions !== undefined),
  );
  const scenarios = [...new Set(rotationOf(context))].map((name) => ({
    ...example,
    scenario: name,
    nemeses: swarmFaults,
  }));
  return [
    ...plannedSituations(scenarios.length === 1 ? [example] : scenarios, workloads),
    ...(observerHooksOf(context.system).rareStates ?? []).map((name): Situation => ({ kind: 'rare-state', name })),
  ];
}

/** The earlier nightly runs that, together with this one, count as recent for coverage. */
export function coverageWindow(pastRuns: readonly PastNightly[]): readonly PastNightly[] {
  return pastRuns.slice(1 - recentNightlyCount).filter(({ reached }) => reached !== undefined);
}

export function summarizeCoverage(
  tests: readonly TestCase[],
  batches: readonly BatchRecord[],
  pastRuns: readonly PastNightly[],
): readonly CoverageEntry[] {
  const entries = new Map<string, Situation & Record<TestCase['backend'], number>>();
  const entryOf = ({ kind, name }: Situation) =>
    getOrCreate(entries, situationKey({ kind, name }), () => ({ kind, name, docker: 0, sim: 0 }));

  for (const { name, backend, planned = [] } of tests) {
    const counts = batches.filter(({ test }) => test === name).flatMap(({ situations = [] }) => situations);
    for (const situation of [...planned, ...expectedHardCases(counts)]) {
      entryOf(situation);
    }
    for (const count of counts) {
      entryOf(count)[backend] += count.runs;
    }
  }

  const earlier = new Set(coverageWindow(pastRuns).flatMap(({ reached = [] }) => reached));
  return [...entries]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, entry]) => ({ ...entry, reachedRecently: isReached(entry) || earlier.has(key) }));
}

/**
 * Returns the hard cases that a test should reach, given the `counts` of what its runs did. A test
 * that attempted no hard case should reach none. Any other test should reach all that its kinds of
 * faults can produce.
 */
function expectedHardCases(counts: readonly SituationCount[]): readonly Situation[] {
  if (!counts.some(({ kind }) => kind === 'hard-case')) {
    return [];
  }
  const faults = new Set(counts.filter(({ kind }) => kind === 'fault').map(({ name }) => name));
  return hardCases
    .filter(({ nemeses }) => nemeses.some((name) => faults.has(name)))
    .map(({ name }) => ({ kind: 'hard-case', name }));
}

export function isReached({ docker, sim }: Pick<CoverageEntry, 'docker' | 'sim'>): boolean {
  return docker + sim > 0;
}

/**
 * Warns of the workloads and faults that no run has tested. Other kinds of situations get no
 * warning, because reaching them depends on chance.
 */
export function describeUncovered(coverage: readonly CoverageEntry[]): readonly string[] {
  return ['workload', 'fault'].flatMap((kind) => {
    const names = coverage.filter((entry) => entry.kind === kind && !isReached(entry)).map(({ name }) => name);
    return names.length === 0 ? [] : [`${kind}s that no run tested: ${names.join(', ')}`];
  });
}
