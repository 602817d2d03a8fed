// Decides which failed runs belong to one failure. One bug shows in many ways: a simulation sees
// the violated invariant, a run in containers only the lost writes, and another run only a stall.
//
// The *symptoms* of a run are the names of its most direct evidence (`evidenceOf`). Runs that share
// a symptom, even indirectly, form a cluster: {A}, {A, B} and {B} are one. A cluster then joins one
// that explains it (`findExplanation`). This is a guess, so reports list every symptom of a failure
// with a run of its own.

import { addToList } from '../base/multimap.ts';
import { familyOf } from '../checker/findings.ts';
import { isProtocolRule, nodeRules } from '../checker/protocol.ts';
import type { PastNightly, RunSummary } from './nightly-record.ts';
import { recentNightlyCount } from './recent-nightlies.ts';
import type { TestCase } from './scheduler.ts';

type FailedRun = Pick<RunSummary, 'anomalies' | 'findings'>;

interface Cluster<Run> {
  /** The index of its symptoms in `evidenceOf`. The lower, the closer they are to the cause. */
  readonly level: number;
  runs: readonly Run[];
  readonly symptoms: ReadonlySet<string>;
  /** The fingerprint under which a recent nightly run reported it. Undefined if it is new. */
  readonly knownAs?: string | undefined;
}

/** From this level on, the evidence is only that the system was slow or stuck. */
const livenessLevel = 3;

/** The names of what a run shows, in levels from causes to consequences. */
function evidenceOf({ anomalies, findings }: FailedRun): readonly (readonly string[])[] {
  const rules = anomalies.map(({ kind }) => kind).filter(isProtocolRule);
  const names = findings.map(({ name }) => name);
  return [
    rules.filter((rule) => (nodeRules as readonly string[]).includes(rule)),
    rules.filter((rule) => familyOf(rule) !== 'liveness'),
    names.filter((name) => name !== 'liveness'),
    rules,
    names.length > 0 ? names : ['invalid'],
  ];
}

export function levelOf(run: FailedRun): number {
  return evidenceOf(run).findIndex((names) => names.length > 0);
}

/** A failed run has at least one symptom. The first is its main one. */
export function symptomsOf(run: FailedRun): readonly string[] {
  return evidenceOf(run)[levelOf(run)]!;
}

/** Divides runs by their main symptom, the most frequent first. */
export function bySymptom<Run extends FailedRun>(runs: readonly Run[]): readonly (readonly [string, readonly Run[]])[] {
  const lists = new Map<string, Run[]>();
  for (const run of runs) {
    addToList(lists, symptomsOf(run)[0]!, run);
  }
  return [...lists].sort(([a, runsA], [b, runsB]) => runsB.length - runsA.length || (a < b ? -1 : 1));
}

/**
 * Groups the failed runs of each system, across workloads, faults and backends. Runs with a planted
 * bug (`--bug`) are grouped by that bug. `pastRuns` lists earlier nightly runs, oldest first.
 */
export function groupByCause(
  allRuns: readonly RunSummary[],
  testCases: readonly TestCase[],
  pastRuns: readonly PastNightly[] = [],
): readonly (readonly RunSummary[])[] {
  const planted = new Map<string, RunSummary[]>();
  const bySystem = new Map<string, RunSummary[]>();
  for (const run of allRuns.filter(({ valid }) => valid === false)) {
    const { system = '', bug = null } = testCases.find(({ name }) => name === run.test) ?? {};
    if (bug === null) {
      addToList(bySystem, system, run);
    } else {
      addToList(planted, `${system}: ${bug}`, run);
    }
  }

  const recent = pastRuns.slice(-recentNightlyCount).flatMap(({ groups }) => groups);
  const others = [...bySystem].flatMap(([system, runs]) => {
    const known = recent.filter(({ fingerprint }) => fingerprint.startsWith(`${system}: `));
    return groupBySymptoms(runs, known);
  });
  return [...others, ...planted.values()];
}

function clusterRuns<Run extends FailedRun>(runs: readonly Run[]): readonly Cluster<Run>[] {
  let clusters: readonly Cluster<Run>[] = [];
  for (const [, alike] of bySymptom(runs)) {
    const symptoms = [...new Set(alike.flatMap(symptomsOf))];
    const overlapping = clusters.filter((cluster) => symptoms.some((name) => cluster.symptoms.has(name)));
    const union = [...overlapping.flatMap((cluster) => cluster.runs), ...alike];
    clusters = [
      ...clusters.filter((cluster) => !overlapping.includes(cluster)),
      { level: levelOf(alike[0]!), runs: union, symptoms: new Set(union.flatMap(symptomsOf)) },
    ];
  }
  return clusters;
}

/** Groups the failed runs of one system. `known` has its failures in recent nightly runs. */
export function groupBySymptoms<Run extends FailedRun>(
  failed: readonly Run[],
  known: PastNightly['groups'] = [],
): readonly (readonly Run[])[] {
  const failures: Cluster<Run>[] = [];
  for (const next of clusterRuns(failed).toSorted((a, b) => a.level - b.level || b.runs.length - a.runs.length)) {
    const earlier = known.findLast(({ symptoms = [] }) => symptoms.some((name) => next.symptoms.has(name)));
    const cluster = { ...next, knownAs: earlier?.fingerprint };
    const explanation = findExplanation(cluster, failures);
    if (explanation === undefined) {
      failures.push(cluster);
    } else {
      explanation.runs = [...explanation.runs, ...cluster.runs];
    }
  }
  return failures.map(({ runs }) => runs);
}

/**
 * A known cluster stays with its failure. A new one joins a failure whose runs also show its
 * symptom, or else a new failure with more direct evidence, since both began in the same nightly
 * run. So a known failure hides no symptom that it has never had.
 */
function findExplanation<Run extends FailedRun>(
  { level, symptoms, knownAs }: Cluster<Run>,
  failures: readonly Cluster<Run>[],
): Cluster<Run> | undefined {
  if (knownAs !== undefined) {
    return failures.find((failure) => failure.knownAs === knownAs);
  }
  const showsSymptom = (run: Run): boolean => evidenceOf(run)[level]!.some((name) => symptoms.has(name));
  return (
    failures.find(({ runs }) => runs.some(showsSymptom)) ??
    failures.find((failure) => failure.knownAs === undefined && (failure.level < level || level >= livenessLevel))
  );
}
