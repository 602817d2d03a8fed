// Turns the records of many runs into their summary: counts for each test, failures grouped by
// signature, and a verdict.
//
// A new, ongoing or regressed failure makes the summary invalid. Otherwise it is unknown if a test
// has no verdict (verdict.ts), if no run passed, or if there is a *gap*: planned work that was not
// done. A test is *planned*, unless it was added to reproduce a failure of an earlier night.

import { availableParallelism, totalmem } from 'node:os';
import { formatCount, formatList, plural } from '../../base/format.ts';
import { addToSet } from '../../base/multimap.ts';
import { quantile } from '../../base/numbers.ts';
import { mergeErrors } from '../../checker/health/failed-requests.ts';
import { snapshotSubjects } from '../../checker/health/fault-coverage.ts';
import type { OutcomeCounts } from '../../checker/verdict.ts';
import { runFiles } from '../../controller/store/run-folder.ts';
import { versions } from '../../controller/versions.ts';
import { describeUnlisted } from '../../report/digest.ts';
import { describeUncovered, isReached, summarizeCoverage } from './coverage.ts';
import { accepts, currentFailures, failsJob, formatStates, keyOf, nextFailures, refOf } from './failures.ts';
import type { Milestone } from './milestones.ts';
import { describeUnseen } from './milestones.ts';
import { countRuns } from './recent-nightlies.ts';
import type { RunRecord, SuccessTally } from './record.ts';
import { isDropped, noVerdictCodes, wasInterrupted } from './record.ts';
import { faultsOf, situationKey } from './situations.ts';
import type {
  Acceptance,
  Failure,
  InconclusiveReason,
  Ledger,
  PastNightly,
  RunCounts,
  Summary,
  TestResult,
} from './summary.ts';
import type { TestCase } from './test-case.ts';
import { systemOf } from './test-case.ts';
import type { TestRuns } from './verdict.ts';
import { countRecords, effectiveFaults, excusedRuns, isAbandoned, unknownReasonOf, wasAborted } from './verdict.ts';

/** What is known before the first run. */
export interface RunPlan
  extends Pick<Summary, 'id' | 'startedAt' | 'commit' | 'versions' | 'machines' | 'command' | 'missingShards'> {
  readonly tests: readonly TestCase[];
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

/** When and where the runs start. */
export function describeStart(): Pick<RunPlan, 'id' | 'startedAt' | 'versions' | 'machines'> {
  const startedAt = new Date().toISOString();
  const machines = [`${availableParallelism()} cores, ${Math.round(totalmem() / 2 ** 30)} GB`];
  return { id: startedAt.replaceAll(/[-:]/g, ''), startedAt, versions: versions(), machines };
}

/**
 * Summarizes runs and groups their failures. The result depends only on the arguments, so merging
 * the shards from several machines gives the same result as running on one. `ledger` has the
 * failures and statistics of earlier nights, and the known failures that the user tolerates.
 */
export function summarize(
  allRecords: readonly RunRecord[],
  plan: RunPlan & Ending,
  ledger?: Ledger & { readonly accept?: readonly Acceptance[] | undefined },
): Summary {
  const { id, startedAt, commit, versions, machines, command, missingShards } = plan;
  const { accept = [], ...before } = ledger ?? { nights: [], failures: [] };
  const hasLedger = ledger !== undefined;

  const byTest = Map.groupBy(allRecords, ({ test }) => test);
  const parts = plan.tests.map((test) => runsOfTest(test, byTest.get(test.name) ?? [], before));
  const executed = parts.filter(({ counted }) => counted.length > 0);
  const planned = parts.filter(({ test }) => test.failure === undefined);
  // An error that an interrupted run has logged is a failure all the same.
  const records = [
    ...parts.flatMap(({ ended }) => ended),
    ...allRecords.filter((run) => wasInterrupted(run) && !isDropped(run)),
  ];
  const tests = executed.map(summarizeTest);
  const skippedTests = planned.filter((part) => !executed.includes(part)).map(({ test }) => test.name);

  const isComplete = !plan.wasInterrupted && missingShards.length === 0;
  const failures = nextFailures(
    before,
    { ref: refOf(plan), tests: plan.tests, records, hasLedger, isComplete },
    accept,
  );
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
    current.length === 0 ? [] : [`${hasLedger ? formatStates(current) : plural(current.length, 'failure')}.`];
  const details = isFailing ? gaps : [...gaps, summary];
  const sentences = isFailing || verdict === true ? [...headline, ...details] : [...details, ...headline];

  const coverage = summarizeCoverage(parts, before.nights);
  const warnings = [
    ...(plan.warnings ?? []),
    ...accept
      .filter((acceptance) => !failures.some((failure) => accepts(acceptance, failure)))
      .map(({ signature }) => `no open failure has the accepted signature "${signature}": correct or remove it`),
    ...(skippedTests.length > 0 ? [`${plural(skippedTests.length, 'test')} did not run`] : []),
    ...(plan.wasInterrupted ? [] : allRecords.filter(wasInterrupted).map(describeLateRun)),
    ...parts.flatMap((part) => warningsOfTest(part, parts.length > 1, failures)),
  ];
  const endMs = allRecords.reduce(
    (latestMs, run) => Math.max(latestMs, Date.parse(run.startedAt) + run.seconds * 1000),
    Date.parse(startedAt),
  );

  return {
    format: 1,
    hasLedger,
    id,
    startedAt,
    endedAt: new Date(endMs).toISOString(),
    commit,
    versions,
    machines,
    command,
    valid: isFailing ? false : verdict,
    summary: sentences.join(' '),
    // If no test ran at all, the summary already says so.
    warnings: tests.length === 0 ? [] : warnings,
    notTested: [...new Set([...planned.flatMap(notTestedBy), ...describeUncovered(coverage)])],
    tests,
    skippedTests,
    missingShards,
    failures,
    accept,
    passedWorkloads: workloadsOf(planned, true),
    failedWorkloads: workloadsOf(planned, false),
    inconclusive: groupInconclusive(parts.flatMap(({ counted }) => counted)),
    coverage,
  };
}

/**
 * A failed start counts as an invalid run if the system has started on an earlier night. Otherwise
 * the run stays without a verdict, because the user's definition of the system may be wrong.
 */
function runsOfTest(test: TestCase, records: readonly RunRecord[], { nights, failures }: Ledger): TestRuns {
  const system = systemOf(test);
  const hasStarted =
    nights.some(({ passedWorkloads }) => Object.hasOwn(passedWorkloads, system)) ||
    failures.some((failure) => failure.system === system);
  const blame = ({ noVerdict: _, ...run }: RunRecord): RunRecord => ({ ...run, valid: false });
  const ended = records
    .filter((run) => !wasInterrupted(run))
    .map((run) => (hasStarted && run.noVerdict?.code === noVerdictCodes.failedStart ? blame(run) : run));
  const excused = excusedRuns(test, ended);
  return { test, ended, counted: ended.filter((run) => !excused.has(run)).sort((a, b) => a.index - b.index) };
}

/** Returns, for each system, the workloads that had a run with this verdict. */
function workloadsOf(parts: readonly TestRuns[], verdict: boolean) {
  const bySystem = new Map<string, Set<string>>();
  for (const { test, counted } of parts) {
    for (const { workload } of counted.filter(({ valid }) => valid === verdict)) {
      addToSet(bySystem, systemOf(test), workload);
    }
  }
  return Object.fromEntries([...bySystem].map(([system, workloads]) => [system, [...workloads].sort()]));
}

/** Messages with random parts never repeat, so only the most frequent errors are kept. */
const maxErrorGroups = 1000;

function summarizeTest({ test, counted: runs }: TestRuns): TestResult {
  const { name, backend, system, workload, nemesis, nodes, bug, kind, servers } = test;
  const variantsOf = () =>
    [...Map.groupBy(runs, (run) => `${run.workload} ${run.scenario}`).values()].map((own) => {
      return { workload: own[0]!.workload, scenario: own[0]!.scenario, counts: countRecords(own) };
    });
  const total = (outcome: keyof OutcomeCounts): number => runs.reduce((sum, run) => sum + run.outcomes[outcome], 0);
  const errors = runs.flatMap(({ errors, seed }) => errors.map((error) => ({ ...error, seed })));
  const reports = runs.flatMap(({ seed, valid, folder }) =>
    folder === null ? [] : [{ seed, valid, path: `${folder}/${runFiles.report}` }],
  );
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
    counts: countRecords(runs),
    unknownReason: unknownReasonOf(test, runs),
    milestones: Object.fromEntries(countMilestones(runs)),
    outcomes: { ok: total('ok'), fail: total('fail'), info: total('info') },
    errors: mergeErrors(errors).slice(0, maxErrorGroups),
    ...(backend === 'docker' && { variants: variantsOf() }),
    recoveryMs: runs.flatMap(({ valid, recoveryMs = [] }) => (valid === 'unknown' ? [] : recoveryMs)),
    duringFaults: sumTallies(runs.filter(({ valid }) => valid !== 'unknown')),
    reports: reports.sort((a, b) => Number(a.valid === true) - Number(b.valid === true)),
  };
}

function countMilestones(runs: readonly RunRecord[]): ReadonlyMap<Milestone, number> {
  const reached = runs.flatMap(({ valid, milestones }) => (valid === 'unknown' ? [] : [...new Set(milestones)]));
  return new Map(
    [...Map.groupBy(reached, (milestone) => milestone)].map(([milestone, all]) => [milestone, all.length]),
  );
}

/** Groups runs by why they lack a verdict, the largest group first, in the words of its first. */
function groupInconclusive(runs: readonly RunRecord[]): readonly InconclusiveReason[] {
  const reasons = runs.flatMap(({ test, noVerdict }) => (noVerdict ? { ...noVerdict, test } : []));
  return [...Map.groupBy(reasons, ({ code }) => code).values()]
    .map((group) => {
      const { code, sentence, remedy } = group[0]!;
      return { code, sentence, remedy, runs: group.length, tests: [...new Set(group.map(({ test }) => test))] };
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
function gapsOfTest({ test, ended }: TestRuns, isFailing: boolean): readonly string[] {
  if (isAbandoned(test, ended) && ended.some(({ valid }) => valid !== 'unknown')) {
    return [`A test was abandoned: ${ended.at(-1)!.noVerdict?.sentence}`];
  }
  const { seedCount = 0 } = test;
  const lacksSeeds = ended.length < seedCount && !isFailing;
  return lacksSeeds ? [`Only ${formatCount(ended.length)} of ${plural(seedCount, 'seed')} have run.`] : [];
}

/** Runs are planned to end in time, so a late one may have been waiting for a stuck cluster. */
function describeLateRun({ folder, command }: RunRecord): string {
  const run = folder === null ? 'a run' : `the run in ${folder}`;
  return `time ran out before ${run} had a verdict. Its cluster may have been stuck, so repeat it: ${command}`;
}

/** Counts the warnings of a test's runs, and adds one for each fault that never took effect. */
function warningsOfTest(
  { test, ended, counted }: TestRuns,
  namesTest: boolean,
  failures: readonly Failure[],
): readonly string[] {
  const effective = effectiveFaults(ended);
  const all = ended.flatMap(({ seed, warnings, effects }) => {
    const ineffective = Object.keys(effects).filter((fault) => !effective.has(fault));
    const own: RunRecord['warnings'] = [
      // A logged error is a warning of its run, but a failure of a nightly run.
      ...warnings.filter(({ topic }) => !failures.some(({ signature }) => signature.id === topic)),
      ...ineffective.map((fault) => ({ sentence: `no ${fault} fault took effect` })),
    ];
    return [...new Map(own.map(({ topic, sentence }) => [topic ?? sentence, sentence]))].map(([key, sentence]) => ({
      key,
      sentence,
      seed,
    }));
  });

  // The lowest seed is the example, so that it does not depend on the order in which runs end.
  const groups = Map.groupBy(
    all.sort((a, b) => a.seed - b.seed),
    ({ key }) => key,
  );
  const suffix = namesTest ? `, in ${test.name}` : '';
  const excused = ended.length - counted.length;
  return [
    ...[...groups.values()].map((group) => {
      const { sentence, seed } = group[0]!;
      return `${sentence} (${plural(group.length, 'run')}, such as seed ${seed}${suffix})`;
    }),
    ...(excused > 0 ? [`not counted: ${plural(excused, 'run')} whose faults had no effect${suffix}`] : []),
  ];
}

function notTestedBy({ test, ended, counted }: TestRuns): readonly string[] {
  const { backend, skippedScenarios, queue = [] } = test;
  const checked = counted.filter(({ valid }) => valid !== 'unknown');
  const seen = new Set(countMilestones(checked).keys());
  const inNoReport = (gap: string): boolean => checked.every(({ notTested }) => notTested?.includes(gap));
  const ofRuns = (checked[0]?.notTested ?? []).filter((gap) => !Object.values(snapshotSubjects).includes(gap));
  // A run omits the kinds that it could not have used, as `network` on one node.
  const injected = new Set(checked.flatMap(faultsOf));
  const unlisted = new Set(checked.flatMap(({ unlistedFaults = [] }) => unlistedFaults));
  const gaps = [
    ...describeUnseen(seen, test),
    ...ofRuns.filter(inNoReport),
    ...describeUnlisted([...unlisted].filter((kind) => !injected.has(kind))),
  ];
  if (backend === 'sim' && !seen.has('availability')) {
    gaps.push('whether clients are served during a fault; none was long and mild enough');
  }
  if (skippedScenarios.length > 0) {
    gaps.push(`${nameScenarios(skippedScenarios)}, because --rate or --time-limit is set`);
  }
  // A scenario has had its turn even if the machine lacked its faults, so that another one ran.
  const played = new Set(ended.flatMap(({ scenario, index }) => [scenario, queue[index % queue.length]?.scenario]));
  const waiting = [...new Set(queue.map(({ scenario }) => scenario))].filter((name) => !played.has(name));
  if (waiting.length > 0) {
    gaps.push(`${nameScenarios(waiting)}; raise the budget`);
  }
  return checked.length === 0 ? [] : gaps;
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
  return {
    ...refOf(nightly),
    valid,
    counts,
    failures: currentFailures(nightly).map((each) => ({
      key: keyOf(each),
      state: each.state,
      failedRuns: each.failedRuns,
    })),
    passedWorkloads,
    failedWorkloads,
    runs: countRuns(tests),
    reached: nightly.coverage.filter(isReached).map(situationKey),
    recoveryMs: median === null || max === undefined ? null : { median, max },
    duringFaults: sumTallies(tests),
  };
}

export function sumCounts(tests: readonly Pick<TestResult, 'counts'>[]): RunCounts {
  const sum = (select: keyof RunCounts): number => tests.reduce((total, { counts }) => total + counts[select], 0);
  return { valid: sum('valid'), invalid: sum('invalid'), inconclusive: sum('inconclusive') };
}

/** Adds up, for each kind of fault, how many operations began during it and how many succeeded. */
function sumTallies(parts: readonly Pick<RunRecord, 'duringFaults'>[]): Readonly<Record<string, SuccessTally>> {
  const sum = new Map<string, SuccessTally>();
  for (const [kind, { ok, all }] of parts.flatMap(({ duringFaults = {} }) => Object.entries(duringFaults))) {
    const previous = sum.get(kind) ?? { ok: 0, all: 0 };
    sum.set(kind, { ok: previous.ok + ok, all: previous.all + all });
  }
  return Object.fromEntries(sum);
}
