import { present } from '../../base/assert.ts';
import { quantile } from '../../base/quantile.ts';
import { isProtocolRule } from '../../checker/protocol.ts';
import { formatList, pluralize, type Validity } from '../../checker/verdict.ts';
import { rateInterval } from '../store/replay.ts';
import type { BatchRecord } from './outcome.ts';
import type { PlannedTest } from './plan.ts';
import type {
  Disturbance,
  FailureGroup,
  FailureRate,
  Night,
  NightMark,
  NightRun,
  NightTest,
  PastNight,
  RunCounts,
  SuccessTally,
} from './record.ts';

/** The facts about a night that do not depend on its runs. */
export interface NightFacts
  extends Pick<
    Night,
    'id' | 'startedAt' | 'endedAt' | 'commit' | 'versions' | 'machines' | 'command' | 'missingParts'
  > {
  /** Whether the night, or any of its shards on other machines, was interrupted or killed. */
  readonly wasStopped: boolean;
}

const mostExamples = 10;

/**
 * Summarizes a night's results and groups its failures. The result depends only on the arguments, so merging the parts from several machines gives
 * the same result as running on one. `past` lists earlier nights, oldest first.
 */
export function triage(
  facts: NightFacts,
  planned: readonly PlannedTest[],
  batches: readonly BatchRecord[],
  past: readonly PastNight[],
): Night {
  const tests = planned
    .map((test) =>
      testOfNight(
        test,
        batches.filter((batch) => batch.test === test.name),
      ),
    )
    .filter(({ counts }) => counts.valid + counts.invalid + counts.disturbed > 0);
  const failures = batches.flatMap(({ runs }) => runs).filter(({ valid }) => valid === false);
  // The names of the tests that rerun known failures. These tests reuse the failing seed, so they say nothing about the failure rate.
  const repeated = new Set(planned.filter(({ seed }) => seed !== undefined).map(({ name }) => name));
  const groups = grouped(failures, planned)
    .map((runs) => groupOf(runs, tests, repeated, facts, past))
    .sort((a, b) => b.rate.interval[0] - a.rate.interval[0]);
  const names = new Set(tests.map(({ name }) => name));
  const untried = planned.map(({ name }) => name).filter((name) => !names.has(name));
  const disturbances = disturbancesOf(batches);
  const unjudged = tests.filter((test) => isUnknownTest(test, disturbances));
  const valid = groups.length > 0 ? false : tests.length === 0 || unjudged.length > 0 ? 'unknown' : true;
  const { id, startedAt, endedAt, commit, versions, machines, command, missingParts } = facts;
  return {
    format: 1,
    ...{ id, startedAt, endedAt, commit, versions, machines, command },
    // A night that was stopped or lacks a part has not done what was asked.
    valid: valid === true && (facts.wasStopped || missingParts.length > 0) ? 'unknown' : valid,
    summary: [
      summaryOf(valid, tests, groups, unjudged.length, [...disturbances.filter(brokeOff), ...disturbances]),
      ...gaps(tests.length === 0 ? [] : untried, facts),
      ...new Set(batches.flatMap(({ warnings = [] }) => warnings.map((warning) => `Warning: ${warning}.`))),
    ].join(' '),
    tests,
    ...{ untried, missingParts },
    groups,
    disturbances,
  };
}

function testOfNight(test: PlannedTest, batches: readonly BatchRecord[]): NightTest {
  const { name, backend, system, workload, nemesis, nodes, bug } = test;
  const sum = (of: (batch: BatchRecord) => number): number => batches.reduce((total, batch) => total + of(batch), 0);
  const reports = batches
    .flatMap(({ runs }) => runs)
    .flatMap(({ seed, valid, folder }) => (folder === null ? [] : [{ seed, valid, path: `${folder}/report.html` }]));
  return {
    ...{ name, backend, system, workload, nemesis, nodes, bug },
    counts: {
      valid: sum(({ valid }) => valid),
      invalid: sum(({ invalid }) => invalid),
      disturbed: sum(({ disturbances }) => disturbances.reduce((total, { runs }) => total + runs, 0)),
    },
    recoveryMs: batches.flatMap(({ recoveryMs }) => recoveryMs),
    duringFaults: talliesOf(batches),
    reports: [...reports.filter(({ valid }) => valid !== true), ...reports.filter(({ valid }) => valid === true)],
  };
}

/**
 * Anomaly kinds that are symptoms of many different bugs. They are ignored when grouping failed runs by cause, unless a run has no other anomalies.
 */
const consequences: ReadonlySet<string> = new Set(['no-progress', 'no-recovery']);

/**
 * Groups failed runs by probable cause. Only runs with the same system and workload can share a group. Runs with a planted bug (`--bug`) are grouped
 * by that bug. Other runs are grouped if they share an anomaly kind, even indirectly: runs with the kinds {A}, {A, B} and {B} form one group.
 */
function grouped(failures: readonly NightRun[], planned: readonly PlannedTest[]): readonly (readonly NightRun[])[] {
  const groups: {
    readonly subject: string;
    readonly kinds: ReadonlySet<string>;
    readonly runs: readonly NightRun[];
  }[] = [];
  for (const run of failures) {
    const { system = '', bug = null } = planned.find(({ name }) => name === run.test) ?? {};
    const subject = JSON.stringify([system, run.workload, bug]);
    const kinds = new Set(bug === null ? causesIn(run) : [bug]);
    const same = groups.filter(
      (group) => group.subject === subject && [...kinds].some((kind) => group.kinds.has(kind)),
    );
    for (const group of same) groups.splice(groups.indexOf(group), 1);
    groups.push({
      subject,
      kinds: new Set([...same.flatMap((group) => [...group.kinds]), ...kinds]),
      runs: [...same.flatMap(({ runs }) => runs), run],
    });
  }
  return groups.map(({ runs }) => runs);
}

/**
 * The anomaly kinds that identify why a run failed. If a Raft rule was violated, all other anomalies are treated as consequences of that violation.
 */
function causesIn({ anomalies }: NightRun): readonly string[] {
  const kinds = anomalies.map(({ kind }) => kind);
  const rule = kinds.find(isProtocolRule);
  if (rule !== undefined) return [rule];
  const causes = kinds.filter((kind) => !consequences.has(kind));
  return causes.length > 0 ? causes : kinds;
}

function groupOf(
  runs: readonly NightRun[],
  tests: readonly NightTest[],
  repeated: ReadonlySet<string>,
  tonight: NightMark,
  past: readonly PastNight[],
): FailureGroup {
  const names = [...new Set(runs.map(({ test }) => test))];
  const showing = tests.filter(({ name }) => names.includes(name));
  const { system = '', bug = null } = showing[0] ?? {};
  const workload = runs[0]?.workload ?? '';
  const causes = new Set(runs.flatMap(causesIn));
  const kinds = kindsByFrequency(runs, causes);
  const about = `${system} ${workload}: `;
  // One bug may show different anomaly kinds on different nights. So build a candidate fingerprint from each kind that may be the cause, and prefer
  // one that an earlier night has used. This keeps the failure from being reported as new.
  const candidates = (bug === null ? kinds.filter((kind) => causes.has(kind)) : [bug]).map((name) => about + name);
  const known = past.flatMap(({ groups }) => groups).findLast(({ fingerprint }) => candidates.includes(fingerprint));
  const fingerprint = known?.fingerprint ?? candidates[0] ?? about;
  const before = past.filter(({ id }) => id !== tonight.id);
  const firstAt = before.findIndex(({ groups }) => groups.some((group) => group.fingerprint === fingerprint));
  const without = firstAt < 0 ? before.at(-1) : before[firstAt - 1];
  const drawn = showing.filter(({ name }) => !repeated.has(name));
  const rate = highestRate(runs, drawn.length > 0 ? drawn : showing);
  const ofRate = runs.filter(({ test }) => test === rate.test);
  return {
    ...{ fingerprint, system, workload, bug, kinds, rate, tests: names },
    kind: kinds[0] ?? '',
    sentence: runs.flatMap(({ anomalies }) => anomalies).find(({ kind }) => kind === kinds[0])?.sentence ?? '',
    first: markOf(before[firstAt] ?? tonight),
    lastWithout: without === undefined ? null : markOf(without),
    runs: [...ofRate, ...runs.filter((run) => !ofRate.includes(run))].slice(0, mostExamples),
  };
}

/** All anomaly kinds in the runs. The kinds in `causes` come before the others, and more frequent kinds come before rarer ones. */
function kindsByFrequency(runs: readonly NightRun[], causes: ReadonlySet<string>): readonly string[] {
  const counts = new Map<string, number>();
  for (const { kind } of runs.flatMap(({ anomalies }) => anomalies)) counts.set(kind, (counts.get(kind) ?? 0) + 1);
  const weight = (kind: string): number => {
    if (causes.has(kind)) return runs.length + (counts.get(kind) ?? 0);
    return consequences.has(kind) ? 0 : (counts.get(kind) ?? 0);
  };
  return [...counts.keys()].sort((a, b) => weight(b) - weight(a) || (a < b ? -1 : 1));
}

function highestRate(runs: readonly NightRun[], tests: readonly NightTest[]): FailureRate {
  const rates = tests.map(({ name, counts }): FailureRate => {
    const failed = runs.filter(({ test }) => test === name).length;
    const judged = counts.valid + counts.invalid;
    const interval = rateInterval(failed, judged);
    return { test: name, failed, runs: judged, interval, cleanRunsNeeded: cleanRunsNeeded(interval) };
  });
  const [highest] = rates.sort((a, b) => b.interval[0] - a.interval[0]);
  return present(highest, 'a failure was seen in some test');
}

/**
 * The number of consecutive valid runs required to consider a failure fixed. If the failure were still present, such a streak would have a
 * probability of at most 1%. `low` is the lower bound on the failure rate.
 */
export function cleanRunsNeeded([low]: readonly [low: number, high: number]): number {
  return Math.ceil(Math.log(0.01) / Math.log(1 - low));
}

function markOf({ id, startedAt, commit }: NightMark): NightMark {
  return { id, startedAt, commit };
}

/** Whether a test lacks a verdict: most of its runs have none, or one of them broke off. */
export function isUnknownTest({ name, counts }: NightTest, disturbances: readonly Disturbance[]): boolean {
  const hasBrokenOff = disturbances.filter(brokeOff).some(({ tests }) => tests.includes(name));
  return hasBrokenOff || counts.disturbed > counts.valid + counts.invalid;
}

/** Whether runs broke off for a reason that may lie in the tested code, such as an endless loop. Other runs do not make up for them. */
function brokeOff({ code }: Disturbance): boolean {
  return [
    'simulation-failed',
    'internal',
    'did-not-yield',
    'too-slow',
    'out-of-memory',
    'exited',
    'client-bug',
    'wrong-result',
  ].includes(code);
}

function disturbancesOf(batches: readonly BatchRecord[]): readonly Disturbance[] {
  const byCode = new Map<string, Disturbance>();
  for (const { test, disturbances } of batches) {
    for (const found of disturbances) {
      const { runs, tests, ...first } = byCode.get(found.code) ?? { ...found, runs: 0, tests: [] };
      byCode.set(found.code, { ...first, runs: runs + found.runs, tests: [...new Set([...tests, test])] });
    }
  }
  return [...byCode.values()].sort((a, b) => b.runs - a.runs);
}

function summaryOf(
  valid: Validity,
  tests: readonly NightTest[],
  groups: readonly FailureGroup[],
  unjudged: number,
  [reason]: readonly Disturbance[],
): string {
  const judged = tests.reduce((sum, { counts }) => sum + counts.valid + counts.invalid, 0);
  if (valid === true && judged === 1 && reason === undefined) return 'The only run kept its promises.';
  const unknown = tests.reduce((sum, { counts }) => sum + counts.disturbed, 0);
  const others = unknown === 0 ? '' : ` ${pluralize(unknown, 'other run has', 'other runs have')} no verdict.`;
  if (valid === true) return `All ${judged} runs of ${pluralize(tests.length, 'test')} kept their promises.${others}`;
  if (tests.length === 0) return 'No run was made.';
  if (valid === 'unknown') {
    return `${pluralize(unjudged, 'test')} could not be judged. ${reason?.sentence ?? ''}`.trim();
  }
  const failures = groups.slice(0, 3).map(({ bug, kind, system, workload, rate }) => {
    return `${bug ?? kind} in ${system} ${workload} (${rate.failed} of ${pluralize(rate.runs, 'run')})`;
  });
  return `${pluralize(groups.length, 'failure')}: ${formatList(failures)}.`;
}

/** Lists everything that was planned but not done, so that an incomplete night is not mistaken for a complete one. */
function gaps(untried: readonly string[], { missingParts, wasStopped }: NightFacts): readonly string[] {
  const isOne = missingParts.length === 1;
  return [
    ...(wasStopped ? ['The night was stopped before its end.'] : []),
    ...(untried.length === 0 ? [] : [`${pluralize(untried.length, 'planned test')} had no run.`]),
    ...(isOne ? [`Part ${missingParts[0]} of the night is missing.`] : []),
    ...(missingParts.length > 1 ? [`The parts ${formatList(missingParts)} of the night are missing.`] : []),
  ];
}

/** Extracts the results that later nights need from this night. */
export function remembered({ id, startedAt, commit, valid, tests, groups }: Night): PastNight {
  const recoveryMs = tests.flatMap((test) => test.recoveryMs).toSorted((a, b) => a - b);
  const [median, longest] = [quantile(recoveryMs, 0.5), recoveryMs.at(-1)];
  return {
    ...{ id, startedAt, commit, valid },
    counts: sumOfCounts(tests),
    groups: groups.map(({ fingerprint, rate: { failed, runs } }) => ({ fingerprint, failed, runs })),
    recoveryMs: median === null || longest === undefined ? null : { median, longest },
    duringFaults: talliesOf(tests),
  };
}

export function sumOfCounts(tests: readonly NightTest[]): RunCounts {
  const sum = (of: keyof RunCounts): number => tests.reduce((total, { counts }) => total + counts[of], 0);
  return { valid: sum('valid'), invalid: sum('invalid'), disturbed: sum('disturbed') };
}

function talliesOf(parts: readonly Pick<NightTest, 'duringFaults'>[]): Readonly<Record<string, SuccessTally>> {
  const sum: Record<string, SuccessTally> = {};
  for (const [kind, { ok, all }] of parts.flatMap(({ duringFaults }) => Object.entries(duringFaults))) {
    const before = sum[kind] ?? { ok: 0, all: 0 };
    sum[kind] = { ok: before.ok + ok, all: before.all + all };
  }
  return sum;
}
