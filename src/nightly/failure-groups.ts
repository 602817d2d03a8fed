import { present } from '../base/assert.ts';
import { isProtocolRule, nodeRules } from '../checker/protocol.ts';
import { wilsonInterval } from '../controller/store/replay.ts';
import type { FailureGroup, FailureRate, NightlyRef, NightlyTest, PastNightly, RunSummary } from './nightly-record.ts';
import type { TestCase } from './scheduler.ts';

const maxExamples = 10;

/**
 * Groups the failed runs by probable cause, across the workloads and faults of a system. Runs with
 * a planted bug (`--bug`) are grouped by that bug. Other runs are grouped if they share a finding,
 * even indirectly: runs with the findings {A}, {A, B} and {B} form one group.
 */
export function groupByCause(
  allRuns: readonly RunSummary[],
  testCases: readonly TestCase[],
): readonly (readonly RunSummary[])[] {
  const groups: { readonly causes: readonly string[]; readonly runs: RunSummary[] }[] = [];
  for (const run of allRuns.filter(({ valid }) => valid === false)) {
    const { system = '', bug = null } = testCases.find(({ name }) => name === run.test) ?? {};
    const causes = (bug === null ? rootCauseKinds(run) : [bug]).map((kind) => JSON.stringify([system, bug, kind]));
    const overlapping = groups.filter((group) => causes.some((cause) => group.causes.includes(cause)));
    for (const group of overlapping) {
      groups.splice(groups.indexOf(group), 1);
    }
    // The array is reused, because copying it for each run would take quadratic time.
    const runs = overlapping.length > 1 ? overlapping.flatMap((group) => group.runs) : (overlapping[0]?.runs ?? []);
    runs.push(run);
    groups.push({ causes: [...new Set([...overlapping.flatMap((group) => group.causes), ...causes])], runs });
  }
  return groups.map(({ runs }) => runs);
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

/** How well a run shows its failure. Lower is better. */
export function exampleRank({ shrunk, cause, folder }: RunSummary): number {
  return [shrunk, cause, folder, true].findIndex(Boolean);
}

export function toFailureGroup(
  runs: readonly RunSummary[],
  tests: readonly NightlyTest[],
  regressionTests: ReadonlySet<string>,
  current: NightlyRef,
  pastRuns: readonly PastNightly[],
): FailureGroup {
  const names = [...new Set(runs.map(({ test }) => test))];
  const affected = tests.filter(({ name }) => names.includes(name));
  const { system = '', bug = null } = affected[0] ?? {};
  const causes = byFrequency(runs.flatMap(rootCauseKinds));
  const prefix = `${system}: `;
  // One bug may show different anomaly kinds from run to run. So build a candidate fingerprint from
  // each kind that may be the cause, and prefer one that an earlier nightly run has used. This
  // keeps the failure from being reported as new.
  const candidates = (bug === null ? causes : [bug]).map((name) => prefix + name);
  const known = pastRuns
    .flatMap(({ groups }) => groups)
    .findLast(({ fingerprint }) => candidates.includes(fingerprint));
  const fingerprint = known?.fingerprint ?? candidates[0] ?? prefix;
  const earlier = pastRuns.filter(({ id }) => id !== current.id);
  const firstIndex = earlier.findIndex(({ groups }) => groups.some((group) => group.fingerprint === fingerprint));
  const lastGood = firstIndex < 0 ? earlier.at(-1) : earlier[firstIndex - 1];
  const randomized = affected.filter(({ name }) => !regressionTests.has(name));
  const rate = highestRate(runs, randomized.length > 0 ? randomized : affected);
  const sampled = runs.filter(({ test }) => test === rate.test);
  const examples = [...sampled, ...runs.filter((run) => run.test !== rate.test)].sort(
    (a, b) => exampleRank(a) - exampleRank(b),
  );
  const { findings, anomalies, summary, cause = null } = present(examples[0], 'a failure has no runs');
  return {
    fingerprint,
    title: `${prefix}${findings[0]?.title ?? summary}${bug === null ? '' : ` (planted bug ${bug})`}`,
    cause,
    failedRuns: runs.length,
    system,
    bug,
    kinds: byFrequency(runs.flatMap((run) => run.anomalies.map(({ kind }) => kind))),
    rate,
    tests: names,
    kind: anomalies[0]?.kind ?? '',
    sentence: anomalies[0]?.sentence ?? '',
    firstSeen: refOf(earlier[firstIndex] ?? current),
    lastGood: lastGood === undefined ? null : refOf(lastGood),
    runs: examples.slice(0, maxExamples),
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
