// Turns the records of many runs into their summary: counts for each test, failures grouped by
// signature, and a verdict.
//
// A new, ongoing or regressed failure makes the summary invalid. Otherwise it is unknown if a test
// has no verdict (verdict.ts), if no run passed, or if there is a *gap*: planned work that was not
// done. A test is *planned*, unless it was added to reproduce a failure of an earlier night.

import { availableParallelism, totalmem } from 'node:os';
import { formatCount, formatList, plural } from '../../base/format.ts';
import { quantile } from '../../base/numbers.ts';
import { snapshotSubjects } from '../../checker/health/fault-coverage.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import { releaseName, versions } from '../../controller/versions.ts';
import { describeUnswept, progressOf } from '../../nemesis/sweep/progress.ts';
import { describeUnlisted } from '../../report/digest.ts';
import { describeUncovered, isReached, summarizeCoverage } from './coverage.ts';
import { accepts, currentFailures, failsJob, formatStates, keyOf, nextFailures, refOf } from './failures.ts';
import { describeUnseen } from './milestones.ts';
import { countRuns } from './recent-nightlies.ts';
import type { RunRecord, SuccessTally } from './record.ts';
import { isDropped, noVerdictCodes } from './record.ts';
import { situationKey } from './situations.ts';
import type {
  Acceptance,
  Failure,
  InconclusiveReason,
  Ledger,
  LedgerEntry,
  PastNightly,
  ReportLink,
  RunCounts,
  Shard,
  Summary,
  TestResult,
} from './summary.ts';
import { summaryFormat } from './summary.ts';
import { memoryOf } from './sweeps.ts';
import { entriesOf, groupBySymptom } from './symptoms.ts';
import { addSuccesses, groupOf, idsOf, mapGroup, type RunGroup, type Tally, type TestTally } from './tally.ts';
import type { TestCase } from './test-case.ts';
import { systemOf } from './test-case.ts';
import type { TestRuns } from './verdict.ts';
import { countVerdicts, isExcused, sizeOf, unknownReasonOf, wasAborted } from './verdict.ts';

/** What is known before the first run. */
export interface RunPlan
  extends Pick<Summary, 'id' | 'startedAt' | 'commit' | 'versions' | 'machines' | 'command' | 'missingShards'> {
  /**
   * The release of raft-chaos that executes the runs. Another one may draw other runs from a seed.
   */
  readonly release: string;
  readonly tests: readonly TestCase[];
  /** The part of the runs that this machine executes. All of them if it is absent. */
  readonly shard?: Shard | undefined;
  /** Why planned tests cannot run, such as a missing Docker engine, as sentences. */
  readonly obstacles?: readonly string[] | undefined;
  /** Caveats that no run has, such as a known failure that cannot be retested. */
  readonly warnings?: readonly string[] | undefined;
}

export interface Ending {
  /** Whether the runs, or those of any shard, were interrupted or killed. */
  readonly wasInterrupted: boolean;
  /**
   * Set in the reports that are written while runs are in progress. Such a report also remains if
   * the process dies, so it does not prove that they still are.
   */
  readonly mayBeRunning?: boolean;
}

/** The ledger before a nightly run, and the known failures that the user tolerates. */
export interface KnownFailures extends Ledger {
  readonly accept?: readonly Acceptance[] | undefined;
  /**
   * Set if this nightly run is recorded again, and `failures` still includes its earlier results.
   */
  readonly recorded?: PastNightly | undefined;
  /**
   * What an undone recording of this nightly run has seen. It stays even if those runs are gone.
   */
  readonly seenEarlier?: readonly LedgerEntry[];
}

/** When and where the runs start. */
export function describeStart(): Pick<RunPlan, 'id' | 'startedAt' | 'release' | 'versions' | 'machines'> {
  const startedAt = new Date().toISOString();
  const machines = [`${availableParallelism()} cores, ${Math.round(totalmem() / 2 ** 30)} GB`];
  return { id: startedAt.replaceAll(/[-:]/g, ''), startedAt, release: releaseName(), versions: versions(), machines };
}

/**
 * Summarizes runs and groups their failures. The result depends only on the arguments, so merging
 * the shards from several machines gives the same result as running on one.
 */
export function summarize(runs: Tally, plan: RunPlan & Ending, ledger?: KnownFailures): Summary {
  const { id, startedAt, commit, release, versions, machines, command, missingShards } = plan;
  const { accept = [], recorded, seenEarlier = [], ...before } = ledger ?? { nights: [], failures: [] };
  const hasLedger = ledger !== undefined;
  const shard = shardOf(plan);

  const parts = plan.tests.map(({ name }) => runsOfTest(runs.of(name), before));
  const executed = parts.filter(({ counted }) => counted.length > 0);
  const planned = parts.filter(({ test }) => test.failure === undefined);
  const interrupted = parts.flatMap(({ tally }) => tally.interrupted);
  // An error that an interrupted run has logged is a failure all the same.
  const groups = [...parts.flatMap(({ ended }) => ended), ...interrupted.filter((run) => !isDropped(run)).map(groupOf)];
  const skippedTests = planned.filter((part) => !executed.includes(part)).map(({ test }) => test.name);

  const isComplete = !plan.wasInterrupted && missingShards.length === 0 && shard === null;
  const night = { ref: refOf(plan), release, parts, groups, hasLedger, isComplete, recorded, seenEarlier };
  const entries = nextFailures(before, night, accept);
  const tests = executed.map((part) => summarizeTest(part, entries));
  const failures = groupBySymptom(entries, id);
  const isFailing = failures.some(failsJob);
  const { valid, summary } = verdictOfTests(tests, executed);
  const gaps = [...describeGaps(plan, hasLedger), ...new Set(planned.flatMap((part) => gapsOfTest(part, isFailing)))];
  // A test with a fixed `seed` only repeats a known failure.
  const inContainers = planned.filter(({ test }) => test.backend === 'docker' && test.seed === undefined);
  const lacksContainers = inContainers.length > 0 && !inContainers.some((part) => executed.includes(part));
  if (valid === true && gaps.length === 0 && lacksContainers) {
    gaps.push('No test in containers has run. Raise the budget.');
  }
  const verdict = gaps.length > 0 ? 'unknown' : valid;

  // Begin the summary with the reason for the verdict: the gaps if it is unknown, and otherwise the
  // failures by state, such as new or fixed.
  const current = currentFailures({ id, failures });
  const headline =
    current.length === 0
      ? []
      : [`${hasLedger ? formatStates(current.map(({ state }) => state)) : plural(current.length, 'failure')}.`];
  const details = isFailing ? gaps : [...gaps, summary];
  const sentences = isFailing || verdict === true ? [...headline, ...details] : [...details, ...headline];
  if (shard !== null) {
    sentences.push(`This is only shard ${shard}: merge the shards to get the verdict of the nightly run.`);
  }

  const coverage = summarizeCoverage(parts, before.nights);
  const sweeps = planned
    .map(({ test, tally }) => ({ test: test.name, memory: memoryOf(tally, before) }))
    .filter(({ memory }) => memory.causes.length > 0)
    .map(({ test, memory }) => ({ test, ...progressOf(memory) }));
  const warnings = [
    ...(plan.warnings ?? []),
    ...accept
      .filter((acceptance) => !entries.some((entry) => accepts(acceptance, entry)))
      .map(({ signature }) => `no open failure has the accepted signature "${signature}": correct or remove it`),
    ...(skippedTests.length > 0 ? [`${plural(skippedTests.length, 'test')} did not run`] : []),
    ...(plan.wasInterrupted ? [] : interrupted.map(describeLateRun)),
    ...parts.flatMap((part) => warningsOfTest(part, parts.length > 1, entries)),
  ];

  return {
    format: summaryFormat,
    hasLedger,
    id,
    startedAt,
    endedAt: new Date(Math.max(runs.endMs, Date.parse(startedAt))).toISOString(),
    commit,
    versions,
    machines,
    command,
    valid: isFailing ? false : verdict,
    summary: sentences.join(' '),
    // If no test ran at all, the summary already says so.
    warnings: tests.length === 0 ? [] : warnings,
    notTested: [
      ...new Set([...planned.flatMap(notTestedBy), ...describeUncovered(coverage), ...sweeps.flatMap(describeUnswept)]),
    ],
    tests,
    skippedTests,
    shard,
    missingShards,
    failures,
    accept,
    passedWorkloads: workloadsOf(planned, true),
    failedWorkloads: workloadsOf(planned, false),
    inconclusive: groupInconclusive(parts.flatMap(({ counted }) => counted)),
    coverage,
    sweeps,
  };
}

function shardOf({ shard }: RunPlan): string | null {
  return shard !== undefined && shard.count > 1 ? `${shard.number}/${shard.count}` : null;
}

/**
 * A failed start counts as an invalid run if the system has started on an earlier night. Otherwise
 * the run stays without a verdict, because the user's definition of the system may be wrong.
 */
function runsOfTest(tally: TestTally, { nights, failures }: Ledger): TestRuns {
  const { test } = tally;
  const system = systemOf(test);
  const hasStarted =
    nights.some(({ passedWorkloads }) => Object.hasOwn(passedWorkloads, system)) ||
    failures.some((failure) => failure.system === system);
  const blame = ({ noVerdict: _, ...run }: RunRecord): RunRecord => ({ ...run, valid: false });
  const ended = tally
    .groups()
    .map((runs) => (hasStarted && runs.noVerdict?.code === noVerdictCodes.failedStart ? mapGroup(runs, blame) : runs));
  return { test, tally, ended, counted: ended.filter((runs) => !isExcused(runs, tally)) };
}

/** Returns, for each system, the workloads that had a run with this verdict. */
function workloadsOf(parts: readonly TestRuns[], verdict: boolean) {
  const bySystem = new Map<string, Set<string>>();
  for (const { test, counted } of parts) {
    for (const { workload } of counted.filter(({ valid }) => valid === verdict)) {
      bySystem.getOrInsertComputed(systemOf(test), () => new Set()).add(workload);
    }
  }
  return Object.fromEntries([...bySystem].map(([system, workloads]) => [system, [...workloads].sort()]));
}

function summarizeTest({ test, tally, counted: runs }: TestRuns, failures: readonly Failure[]): TestResult {
  const { name, backend, system, workload, nemesis, nodes, bug, kind, servers } = test;
  const variantsOf = () =>
    [...Map.groupBy(runs, (run) => `${run.workload} ${run.scenario}`).values()].map((own) => {
      return { workload: own[0]!.workload, scenario: own[0]!.scenario, counts: countVerdicts(own) };
    });
  const accepted = failures.filter((failure) => failure.system === systemOf(test) && failure.state === 'accepted');
  const areAccepted = (ids: readonly string[]) =>
    ids.length > 0 && ids.every((id) => accepted.some(({ signature }) => signature.id === id));
  const acceptedRuns = sizeOf(runs.filter((run) => run.valid === false && areAccepted(idsOf(run))));
  const rankOf = ({ valid, isAccepted }: ReportLink) => (valid === true ? 2 : Number(isAccepted === true));
  const reports = tally.reports
    .toSorted((a, b) => a.index - b.index)
    .map(({ seed, valid, folder, ids }): ReportLink => {
      const path = `${folder}/${runFiles.report}`;
      return { seed, valid, ...(valid === false && areAccepted(ids) && { isAccepted: true }), path };
    })
    .sort((a, b) => rankOf(a) - rankOf(b));
  return {
    name,
    backend,
    system,
    workload,
    nemesis,
    nodes,
    bug,
    kind,
    servers,
    counts: countVerdicts(runs),
    ...(acceptedRuns > 0 && { acceptedRuns }),
    unknownReason: unknownReasonOf(test, runs),
    milestones: Object.fromEntries(tally.milestones),
    outcomes: { ...tally.outcomes },
    errors: tally.errors(),
    ...(backend === 'docker' && { variants: variantsOf() }),
    recoveryMs: [...tally.recoveryMs],
    duringFaults: Object.fromEntries(tally.duringFaults),
    reports,
  };
}

/** Groups runs by why they lack a verdict, the largest group first, in the words of its first. */
function groupInconclusive(runs: readonly RunGroup[]): readonly InconclusiveReason[] {
  const reasons = runs.flatMap(({ test, count, noVerdict }) => (noVerdict ? { ...noVerdict, test, count } : []));
  return [...Map.groupBy(reasons, ({ code }) => code).values()]
    .map((group) => {
      const { code, sentence, remedy } = group[0]!;
      return { code, sentence, remedy, runs: sizeOf(group), tests: [...new Set(group.map(({ test }) => test))] };
    })
    .sort((a, b) => b.runs - a.runs);
}

/** Returns the verdict of the executed tests, assuming that all failures are accepted or fixed. */
function verdictOfTests(tests: readonly TestResult[], parts: readonly TestRuns[]): Pick<Summary, 'valid' | 'summary'> {
  if (tests.length === 0) {
    return { valid: 'unknown', summary: 'No runs were executed.' };
  }

  const counts = sumCounts(tests);
  const checked = counts.valid + counts.invalid;
  const unknown = counts.inconclusive;
  const others = unknown === 0 ? '' : ` ${plural(unknown, 'other run has', 'other runs have')} no verdict.`;

  // Unless a run was aborted, ignore the tests that repeat earlier failures. If such a test has no
  // verdict, its failure merely stays open.
  const own = tests.filter((_, index) => parts[index]!.test.failure === undefined);
  const hasAbort = parts.some(({ test, counted }) => counted.some((run) => wasAborted(run, test)));
  const reasons = (hasAbort ? tests : own).flatMap(({ unknownReason }) => unknownReason ?? []);
  if (reasons.length > 0) {
    const count = tests.length > 1 ? `${plural(reasons.length, 'test')} had no verdict. ` : '';
    return { valid: 'unknown', summary: count + reasons[0] };
  }

  if (sumCounts(own).valid === 0) {
    return {
      valid: 'unknown',
      summary: 'No run of the planned tests passed, so other failures may be hidden. Add a test that can pass.',
    };
  }
  if (counts.invalid > 0) {
    const accepted = `${formatCount(counts.invalid)} failed only in ways that the configuration accepts`;
    return { valid: true, summary: `${plural(counts.valid, 'run')} passed, and ${accepted}.${others}` };
  }
  if (checked === 1 && unknown === 0) {
    return { valid: true, summary: 'The only run passed.' };
  }
  return { valid: true, summary: `${unknown === 0 ? 'All ' : ''}${plural(checked, 'run')} passed.${others}` };
}

function describeGaps(plan: RunPlan & Ending, isNightly: boolean): readonly string[] {
  const { obstacles = [], missingShards, wasInterrupted, mayBeRunning } = plan;
  const gaps = [...obstacles];
  if (wasInterrupted) {
    const subject = isNightly ? 'The nightly run' : 'The test';
    gaps.push(`${subject} was cut short${mayBeRunning ? ', or is still running' : ''}.`);
  }
  if (missingShards.length > 0) {
    gaps.push(`Missing shards: ${formatList(missingShards)}.`);
  }
  return gaps;
}

/** Reports a test that stopped working, or that left out seeds although no run failed. */
function gapsOfTest({ test, tally, ended }: TestRuns, isFailing: boolean): readonly string[] {
  const { reasonToAbandon } = tally.streak;
  if (reasonToAbandon !== null && ended.some(({ valid }) => valid !== 'unknown')) {
    return [`A test was abandoned: ${reasonToAbandon}`];
  }
  const { seedCount = 0 } = test;
  const lacksSeeds = sizeOf(ended) < seedCount && !isFailing;
  return lacksSeeds ? [`Only ${formatCount(sizeOf(ended))} of ${plural(seedCount, 'seed')} have run.`] : [];
}

/** Runs are planned to end in time, so a late one may have been waiting for a stuck cluster. */
function describeLateRun({ folder, command }: RunRecord): string {
  const run = folder === null ? 'a run' : `the run in ${folder}`;
  return `time ran out before ${run} had a verdict. Its cluster may have been stuck, so repeat it: ${command}`;
}

/** Counts the warnings of a test's runs, and adds one for each fault that never took effect. */
function warningsOfTest(
  { test, tally, ended, counted }: TestRuns,
  namesTest: boolean,
  failures: readonly Failure[],
): readonly string[] {
  const warnings = [
    // A logged error is a warning of its run, but a failure of a nightly run.
    ...[...tally.warnings].filter(([topic]) => !failures.some(({ signature }) => signature.id === topic)),
    ...[...tally.triedFaults].filter(([fault]) => !tally.effectiveFaults.has(fault)),
  ].map(([, warning]) => warning);
  const suffix = namesTest ? `, in ${test.name}` : '';
  const excused = sizeOf(ended) - sizeOf(counted);
  return [
    ...warnings
      .sort((a, b) => a.seed - b.seed)
      .map(({ sentence, runs, seed }) => `${sentence} (${plural(runs, 'run')}, such as seed ${seed}${suffix})`),
    ...(excused > 0 ? [`not counted: ${plural(excused, 'run')} whose faults had no effect${suffix}`] : []),
  ];
}

function notTestedBy({ test, tally }: TestRuns): readonly string[] {
  const { backend, skippedScenarios, queue = [] } = test;
  if (tally.notTested === null) {
    return [];
  }
  const seen = new Set(tally.milestones.keys());
  // A run omits the kinds that it could not have used, as `network` on one node.
  const unlisted = [...tally.unlistedFaults].filter(
    (name) => !tally.reached.has(situationKey({ kind: 'fault', name })),
  );
  const gaps = [
    ...describeUnseen(seen, test),
    ...tally.notTested.filter((gap) => !Object.values(snapshotSubjects).includes(gap)),
    ...describeUnlisted(unlisted),
  ];
  if (backend === 'sim' && !seen.has('availability')) {
    gaps.push('whether clients are served during a fault; none was long and mild enough');
  }
  if (skippedScenarios.length > 0) {
    gaps.push(`${nameScenarios(skippedScenarios)}, because --rate or --time-limit is set`);
  }
  const waiting = [...new Set(queue.map(({ scenario }) => scenario))].filter(
    (name) => !tally.playedScenarios.has(name),
  );
  if (waiting.length > 0) {
    gaps.push(`${nameScenarios(waiting)}; raise the budget`);
  }
  return gaps;
}

function nameScenarios(names: readonly string[]): string {
  return `the ${names.length === 1 ? 'scenario' : 'scenarios'} ${formatList(names)}`;
}

/** Extracts the results that later nightly runs need from this nightly run. */
export function toPastNightly(nightly: Summary): PastNightly {
  const { valid, tests, passedWorkloads, failedWorkloads } = nightly;
  const recoveryMs = tests.flatMap((test) => test.recoveryMs).toSorted((a, b) => a - b);
  const median = quantile(recoveryMs, 0.5);
  const max = recoveryMs.at(-1);
  const counts = sumCounts(tests);
  const duringFaults = new Map<string, SuccessTally>();
  for (const test of tests) {
    addSuccesses(duringFaults, test.duringFaults);
  }
  return {
    ...refOf(nightly),
    valid,
    counts,
    failures: currentFailures(nightly)
      .flatMap(entriesOf)
      .map((each) => ({
        key: keyOf(each),
        state: each.state,
        failedRuns: each.failedRuns,
      })),
    passedWorkloads,
    failedWorkloads,
    runs: countRuns(tests),
    reached: nightly.coverage.filter(isReached).map(situationKey),
    recoveryMs: median === null || max === undefined ? null : { median, max },
    duringFaults: Object.fromEntries(duringFaults),
  };
}

export function sumCounts(tests: readonly Pick<TestResult, 'counts'>[]): RunCounts {
  const sum = (select: keyof RunCounts): number => tests.reduce((total, { counts }) => total + counts[select], 0);
  return { valid: sum('valid'), invalid: sum('invalid'), inconclusive: sum('inconclusive') };
}
