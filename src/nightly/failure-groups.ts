// Groups the failed runs of a nightly run by their probable cause, so that a bug that fails a
// hundred runs is reported once. Each group gets a fingerprint, such as `redis: lost`, by which
// later nightly runs recognize it, and an estimate of how often it occurs.

import { present } from '../base/assert.ts';
import { isProtocolRule, nodeRules } from '../checker/protocol.ts';
import { wilsonInterval } from '../controller/store/replay.ts';
import type { FailureGroup, FailureRate, NightlyRef, NightlyTest, PastNightly, RunSummary } from './nightly-record.ts';
import type { TestCase } from './scheduler.ts';

const maxExamples = 10;

interface CauseGroup {
  readonly causes: readonly string[];
  readonly runs: RunSummary[];
}

/**
 * Groups the failed runs by probable cause, across the workloads and faults of a system. Runs with
 * a planted bug (`--bug`) are grouped by that bug. Other runs are grouped if they share a finding,
 * even indirectly: runs with the findings {A}, {A, B} and {B} form one group.
 */
export function groupByCause(
  allRuns: readonly RunSummary[],
  testCases: readonly TestCase[],
): readonly (readonly RunSummary[])[] {
  const groups: CauseGroup[] = [];
  for (const run of allRuns.filter(({ valid }) => valid === false)) {
    const { system = '', bug = null } = testCases.find(({ name }) => name === run.test) ?? {};
    const kinds = bug === null ? rootCauseKinds(run) : [bug];
    const causes = kinds.map((kind) => JSON.stringify([system, bug, kind]));

    // Replace all groups that share a cause with this run by their union.
    const overlapping = groups.filter((group) => causes.some((cause) => group.causes.includes(cause)));
    for (const group of overlapping) {
      groups.splice(groups.indexOf(group), 1);
    }
    const union = mergeGroups(overlapping);
    union.runs.push(run);
    groups.push({ causes: [...new Set([...union.causes, ...causes])], runs: union.runs });
  }
  return groups.map(({ runs }) => runs);
}

function mergeGroups(groups: readonly CauseGroup[]): CauseGroup {
  // A single group is reused, because copying it for each run would take quadratic time.
  if (groups.length === 1) {
    return groups[0]!;
  }
  return { causes: groups.flatMap(({ causes }) => causes), runs: groups.flatMap(({ runs }) => runs) };
}

/**
 * The names that identify why a run failed. Violations of Raft's invariants explain all findings,
 * and one inside a node also explains later violations. A lack of progress is a symptom of many
 * bugs, so it counts only if there is nothing else.
 */
function rootCauseKinds({ anomalies, findings }: RunSummary): readonly string[] {
  const rules = anomalies.map(({ kind }) => kind).filter(isProtocolRule);
  const nodeRule = rules.find((rule) => (nodeRules as readonly string[]).includes(rule));
  if (rules.length > 0) {
    return nodeRule === undefined ? rules : [nodeRule];
  }
  const names = findings.map(({ name }) => name);
  const causes = names.filter((name) => name !== 'liveness');
  return causes.length > 0 ? causes : names;
}

/**
 * How well a run shows its failure: 0 if it was shrunk, 1 if its cause is known, 2 if it only has a
 * report, and otherwise 3.
 */
export function exampleRank({ shrunk, cause, folder }: RunSummary): number {
  if (shrunk) {
    return 0;
  }
  if (cause) {
    return 1;
  }
  return folder ? 2 : 3;
}

interface GroupContext {
  readonly tests: readonly NightlyTest[];
  /** The names of the tests that repeat the seed of a known failure. */
  readonly regressionTests: ReadonlySet<string>;
  readonly current: NightlyRef;
  /** Earlier nightly runs, oldest first. */
  readonly pastRuns: readonly PastNightly[];
}

/** Describes the failure of one group from `groupByCause`. */
export function toFailureGroup(runs: readonly RunSummary[], context: GroupContext): FailureGroup {
  const testNames = [...new Set(runs.map(({ test }) => test))];
  const affected = context.tests.filter(({ name }) => testNames.includes(name));
  const { system = '', bug = null } = affected[0] ?? {};
  const causes = bug === null ? byFrequency(runs.flatMap(rootCauseKinds)) : [bug];
  const fingerprint = chooseFingerprint(system, causes, context.pastRuns);

  // Repeating a seed that is known to fail says nothing about the rate.
  const randomized = affected.filter(({ name }) => !context.regressionTests.has(name));
  const rate = highestRate(runs, randomized.length > 0 ? randomized : affected);

  // Of equally good examples, those from the test with the highest rate come first.
  const testRank = ({ test }: RunSummary): number => (test === rate.test ? 0 : 1);
  const examples = runs.toSorted((a, b) => exampleRank(a) - exampleRank(b) || testRank(a) - testRank(b));
  const { findings, anomalies, summary, cause = null } = present(examples[0], 'a failure has no runs');

  const headline = findings[0]?.title ?? summary;
  const bugNote = bug === null ? '' : ` (planted bug ${bug})`;
  return {
    fingerprint,
    title: `${system}: ${headline}${bugNote}`,
    cause,
    failedRuns: runs.length,
    system,
    bug,
    kinds: byFrequency(runs.flatMap((run) => run.anomalies.map(({ kind }) => kind))),
    rate,
    tests: testNames,
    kind: anomalies[0]?.kind ?? '',
    sentence: anomalies[0]?.sentence ?? '',
    ...findOnset(fingerprint, context),
    runs: examples.slice(0, maxExamples),
  };
}

/**
 * One bug may show different causes from run to run. A fingerprint that an earlier nightly run has
 * used is preferred, so that the failure is not reported as new.
 */
function chooseFingerprint(system: string, causes: readonly string[], pastRuns: readonly PastNightly[]): string {
  const candidates = causes.map((cause) => `${system}: ${cause}`);
  const pastGroups = pastRuns.flatMap(({ groups }) => groups);
  const known = pastGroups.findLast(({ fingerprint }) => candidates.includes(fingerprint));
  return known?.fingerprint ?? candidates[0] ?? `${system}: `;
}

/** Finds the first nightly run with a failure, and the one before it. */
function findOnset(
  fingerprint: string,
  { current, pastRuns }: GroupContext,
): Pick<FailureGroup, 'firstSeen' | 'lastGood'> {
  const earlier = pastRuns.filter(({ id }) => id !== current.id);
  const firstIndex = earlier.findIndex(({ groups }) => groups.some((group) => group.fingerprint === fingerprint));
  const isNew = firstIndex < 0;
  const lastGood = isNew ? earlier.at(-1) : earlier[firstIndex - 1];
  return {
    firstSeen: refOf(isNew ? current : earlier[firstIndex]!),
    lastGood: lastGood === undefined ? null : refOf(lastGood),
  };
}

/** The distinct names, the most frequent first. */
function byFrequency(names: readonly string[]): readonly string[] {
  const counts = new Map<string, number>();
  for (const name of names) {
    counts.set(name, (counts.get(name) ?? 0) + 1);
  }
  return [...counts].sort(([a, countA], [b, countB]) => countB - countA || (a < b ? -1 : 1)).map(([name]) => name);
}

/** Compares the lower bounds of the rates, so that 1 of 1 runs does not outrank 15 of 20. */
function highestRate(runs: readonly RunSummary[], tests: readonly NightlyTest[]): FailureRate {
  const rates = tests.map(({ name, counts }): FailureRate => {
    const failed = runs.filter(({ test }) => test === name).length;
    const checked = counts.valid + counts.invalid;
    const interval = wilsonInterval(failed, checked);
    return { test: name, failed, runs: checked, interval, cleanRunsNeeded: cleanRunsNeeded(interval) };
  });
  const [highest] = rates.sort((a, b) => b.interval[0] - a.interval[0]);
  return present(highest, 'a failure belongs to no test');
}

/**
 * The number of consecutive valid runs required to consider a failure fixed. If the failure were
 * still present, such a streak would have a probability of at most 1%. `low` is the lower bound on
 * the failure rate.
 */
export function cleanRunsNeeded([low]: readonly [low: number, high: number]): number {
  return Math.ceil(Math.log(0.01) / Math.log(1 - low));
}

export function refOf({ id, startedAt, commit }: NightlyRef): NightlyRef {
  return { id, startedAt, commit };
}
