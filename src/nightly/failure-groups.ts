// Describes a failure: a group of failed runs with one probable cause (symptoms.ts). It gets a
// fingerprint, such as `redis: loss`, by which later nightly runs recognize it, an example that
// shows what the fingerprint names, and an estimate of how often it occurs.

import { present } from '../base/assert.ts';
import { familyOf } from '../checker/findings.ts';
import { isProtocolRule } from '../checker/protocol.ts';
import type { FindingSummary } from '../controller/failure.ts';
import { wilsonInterval } from '../controller/store/replay.ts';
import type { FailureGroup, FailureRate, NightlyRef, NightlyTest, PastNightly, RunSummary } from './nightly-record.ts';
import { bySymptom, levelOf, symptomsOf } from './symptoms.ts';

const maxExamples = 10;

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
  const name = bug ?? chooseSymptom(system, runs, context.pastRuns);
  const fingerprint = `${system}: ${name}`;

  // Repeating a seed that is known to fail says nothing about the rate.
  const randomized = affected.filter(({ name }) => !context.regressionTests.has(name));
  const rate = highestRate(runs, randomized.length > 0 ? randomized : affected);

  // Of equally good examples, those from the test with the highest rate come first.
  const testRank = ({ test }: RunSummary): number => (test === rate.test ? 0 : 1);
  const symptomRank = (run: RunSummary): number => (symptomsOf(run)[0] === name ? 0 : 1);
  const matchRank = (run: RunSummary): number => (symptomsOf(run).includes(name) ? symptomRank(run) : 2);
  const examples = runs.toSorted(
    (a, b) => matchRank(a) - matchRank(b) || exampleRank(a) - exampleRank(b) || testRank(a) - testRank(b),
  );
  const example = present(examples[0], 'a failure has no runs');
  const { findings, anomalies, summary, cause = null } = example;
  const anomaly = anomalies.find(({ kind }) => kind === name || familyOf(kind) === name) ?? anomalies[0];

  const symptoms = bySymptom(examples)
    .toSorted(([, a], [, b]) => Number(b[0] === example) - Number(a[0] === example))
    .map(([symptom, alike]) => ({ name: symptom, failedRuns: alike.length, command: alike[0]!.command }));
  const headline =
    bug === null ? describeSymptom(name, example) : `${findings[0]?.title ?? summary} (planted bug ${bug})`;
  return {
    fingerprint,
    title: `${system}: ${headline}`,
    symptoms,
    cause,
    failedRuns: runs.length,
    system,
    bug,
    kinds: byFrequency(runs.flatMap((run) => run.anomalies.map(({ kind }) => kind))),
    rate,
    tests: testNames,
    kind: anomaly?.kind ?? '',
    sentence: anomaly?.sentence ?? '',
    ...findOnset(fingerprint, context),
    runs: examples.slice(0, maxExamples),
  };
}

/**
 * Names a failure after its most frequent symptom. One that an earlier nightly run has used is
 * preferred, so that the failure is not reported as new. But it must be as close to the cause, or
 * belong to the last nightly run: many bugs have the same consequences.
 */
function chooseSymptom(system: string, runs: readonly RunSummary[], pastRuns: readonly PastNightly[]): string {
  const [mostFrequent, [typical]] = present(bySymptom(runs)[0], 'a failure has no runs');
  const findUsed = (candidates: readonly RunSummary[], nightlies: readonly PastNightly[]): string | undefined => {
    const names = [...new Set(candidates.flatMap(symptomsOf))];
    const fingerprints = nightlies.flatMap(({ groups }) => groups.map(({ fingerprint }) => fingerprint));
    return fingerprints.flatMap((fingerprint) => names.filter((name) => fingerprint === `${system}: ${name}`)).at(-1);
  };
  const direct = runs.filter((run) => levelOf(run) <= levelOf(typical!));
  return findUsed(runs, pastRuns.slice(-1)) ?? findUsed(direct, pastRuns) ?? mostFrequent;
}

/** The first finding of a run that its clients or operators would notice as harm. */
export function visibleFinding({ findings }: RunSummary): FindingSummary | undefined {
  return findings.find(({ name }) => name !== 'protocol' && name !== 'liveness');
}

/** Says what broke in a run, including the name of the symptom. */
function describeSymptom(name: string, run: RunSummary): string {
  if (!isProtocolRule(name)) {
    return `${run.findings.find((finding) => finding.name === name)?.title ?? run.summary} (${name})`;
  }
  const violation = `Raft invariant ${name} was violated`;
  const consequence = visibleFinding(run);
  return consequence === undefined ? violation : `${violation}: ${consequence.title}`;
}

/** Finds the first nightly run with a failure, and the one before it. */
function findOnset(
  fingerprint: string,
  { current, pastRuns }: GroupContext,
): Pick<FailureGroup, 'firstSeen' | 'lastGood'> {
  const earlier = pastRuns.filter(({ id }) => id !== current.id);
  const firstIndex = earlier.findIndex(({ groups }) => groups.some((group) => group.fingerprint === fingerprint));
  const isNew = firstIndex < 0;
  // A nightly run that was cut short, or could not run its tests, does not clear its commit.
  const lastGood = (isNew ? earlier : earlier.slice(0, firstIndex)).findLast(({ valid }) => valid !== 'unknown');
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
function cleanRunsNeeded([low]: readonly [low: number, high: number]): number {
  return Math.ceil(Math.log(0.01) / Math.log(1 - low));
}

export function refOf({ id, startedAt, commit }: NightlyRef): NightlyRef {
  return { id, startedAt, commit };
}
