// Turns the results of a nightly run's batches (groups of runs of one test) into its record: counts
// for each test, failures, and a verdict.
//
// A new, ongoing or regressed failure makes the nightly run invalid. Otherwise it is unknown if a
// test has no verdict, if no run passed, or if it is incomplete: cut short, unable to run a planned
// test, or missing a shard or the seeds of a swarm.
//
// Terms:
// - A test is *planned*, unless it was added to reproduce a failure of an earlier night. Its
//   *variants* are the pairs of workload and scenario that it ran.
// - An *inconclusive* run has no verdict. It is *excused*, and not counted, if it is tolerated
//   because its faults merely had no effect.

import { asSentence, formatCount, formatList, plural } from '../base/format.ts';
import { addToSet } from '../base/multimap.ts';
import { quantile } from '../base/numbers.ts';
import { situationKey } from '../search/swarm/situations.ts';
import { maxUnknownRatio } from '../search/swarm/swarm.ts';
import type { BatchRecord } from './batch-record.ts';
import { failedStartCode } from './batch-record.ts';
import { describeUncovered, isReached, summarizeCoverage } from './coverage.ts';
import { accepts, currentFailures, failsJob, formatStates, nextFailures, refOf } from './failures.ts';
import type { NightlyMetadata } from './folder.ts';
import { keyOf, type Ledger } from './ledger.ts';
import type {
  Acceptance,
  InconclusiveReason,
  NightlyRecord,
  NightlyTest,
  PastNightly,
  RunCounts,
  SuccessTally,
  VariantResult,
} from './nightly-record.ts';
import { countRuns, formatVariant } from './recent-nightlies.ts';
import { systemOf, type TestCase } from './scheduler.ts';
import { blameFailedStarts, describeAbandoned, excuseRuns } from './unchecked-runs.ts';

/**
 * Summarizes a nightly run's results and groups its failures. The result depends only on the
 * arguments, so merging the shards from several machines gives the same result as running on one.
 * `before` has the failures and statistics of earlier nights. `accept` lists the known failures
 * that the user tolerates.
 */
export function triage(
  metadata: NightlyMetadata,
  testCases: readonly TestCase[],
  storedBatches: readonly BatchRecord[],
  before: Ledger,
  accept: readonly Acceptance[] = [],
): NightlyRecord {
  // A crash during startup counts as a failure if the system could start on an earlier night.
  const allBatches = storedBatches.map((batch) => blameFailedStarts(batch, testCases, before));
  const { batches, excused } = excuseRuns(testCases, allBatches);
  const tests = testCases
    .map((test) => summarizeTest(test, batches))
    .filter(({ counts }) => counts.valid + counts.invalid + counts.inconclusive > 0);
  const executed = new Set(tests.map(({ name }) => name));
  const planned = testCases.filter(({ failure }) => failure === undefined);
  const skippedTests = planned.map(({ name }) => name).filter((name) => !executed.has(name));

  const isComplete = !metadata.wasInterrupted && metadata.missingShards.length === 0;
  const failures = nextFailures(before, { ref: refOf(metadata), tests: testCases, batches, isComplete }, accept);
  const inconclusive = groupInconclusive(batches);
  const { valid, summary } = verdictOfTests(tests, planned, inconclusive);

  // Collect the gaps: planned work that was not done. Any gap prevents a valid verdict.
  const { id, startedAt, endedAt, commit, versions, machines, command, missingShards } = metadata;
  const swarmGaps = testCases.flatMap((test) => describeSwarmGap(test, tests, excused.get(test.name)));
  const isSwarm = testCases.some(({ swarmSize }) => swarmSize);
  // A batch has an `unknownReason` if its runs, judged as a swarm of their own, give no verdict.
  const isUnknownSwarm = isSwarm && batches.every(({ unknownReason }) => unknownReason);
  const unknownSwarm = isUnknownSwarm ? [asSentence(batches[0]?.unknownReason ?? 'the swarm did not run')] : [];
  // The scheduler abandons a test that can no longer run, for example because Docker has stopped.
  const abandoned = new Set(planned.flatMap((test) => describeAbandoned(test, allBatches)));
  const gaps = [...describeGaps(metadata), ...abandoned, ...swarmGaps, ...unknownSwarm];
  // A test with a fixed `seed` only repeats a known failure.
  const inContainers = planned.filter(({ backend, seed }) => backend === 'docker' && seed === undefined);
  const lacksContainers = inContainers.length > 0 && !inContainers.some(({ name }) => executed.has(name));
  if (valid === true && gaps.length === 0 && lacksContainers) {
    gaps.push('No test in containers has run. Raise the budget.');
  }
  const isFailing = failures.some(failsJob);
  const verdict = gaps.length > 0 ? 'unknown' : valid;

  // Begin the summary with the reason for the verdict: the gaps if it is unknown, and otherwise the
  // failures by state, such as new or fixed.
  const states = formatStates(currentFailures({ id, failures }));
  const headline = states === '' ? [] : [`${states}.`];
  const details = isFailing ? gaps : [...gaps, summary];
  const sentences = isFailing || verdict === true ? [...headline, ...details] : [...details, ...headline];

  const coverage = summarizeCoverage(testCases, batches, before.nights);
  const warnings = [
    ...(metadata.notRetried ?? []),
    ...accept
      .filter((acceptance) => !failures.some((failure) => accepts(acceptance, failure)))
      .map(({ signature }) => `no open failure has the accepted signature "${signature}": correct or remove it`),
    ...(skippedTests.length > 0 ? [`${plural(skippedTests.length, 'test')} did not run`] : []),
    ...describeUncovered(coverage),
    ...tests.flatMap((test) => describeUnchecked(test, batches)),
    ...[...excused].map(([name, runs]) => `not counted: ${plural(runs, 'run')} whose faults had no effect (${name})`),
    ...new Set(batches.flatMap((batch) => batch.warnings ?? [])),
  ];

  return {
    format: 1,
    id,
    startedAt,
    endedAt,
    commit,
    versions,
    machines,
    command,
    valid: isFailing ? false : verdict,
    summary: sentences.join(' '),
    // If no test ran at all, the summary already says so.
    warnings: tests.length === 0 ? [] : warnings,
    tests,
    skippedTests,
    missingShards,
    failures,
    accept,
    passedWorkloads: workloadsOf(planned, batches, ({ passed = [] }) => passed),
    failedWorkloads: workloadsOf(planned, batches, ({ runs }) => runs.filter((run) => run.valid === false)),
    inconclusive,
    coverage,
  };
}

/** Returns, for each system, the workloads of the runs that `select` picks. */
function workloadsOf(
  tests: readonly TestCase[],
  batches: readonly BatchRecord[],
  select: (batch: BatchRecord) => readonly { workload: string }[],
) {
  const bySystem = new Map<string, Set<string>>();
  for (const test of tests) {
    for (const { workload } of batches.filter((batch) => batch.test === test.name).flatMap(select)) {
      addToSet(bySystem, systemOf(test), workload);
    }
  }
  return Object.fromEntries([...bySystem].map(([system, workloads]) => [system, [...workloads].sort()]));
}

function summarizeTest(test: TestCase, allBatches: readonly BatchRecord[]): NightlyTest {
  const batches = allBatches.filter((batch) => batch.test === test.name);
  const { name, backend, system, workload, nemesis, nodes, bug } = test;
  const variants = summarizeVariants(batches);
  return {
    name,
    backend,
    system,
    workload,
    nemesis,
    nodes,
    bug,
    ...summarizeRuns(batches),
    ...(variants.length > 0 && { variants }),
    recoveryMs: batches.flatMap(({ recoveryMs }) => recoveryMs),
    duringFaults: sumTallies(batches),
  };
}

function summarizeVariants(batches: readonly BatchRecord[]): readonly VariantResult[] {
  const variants = new Map(
    batches.flatMap(({ variant }) => (variant ? [[formatVariant(variant), variant] as const] : [])),
  );
  return [...variants].map(([name, variant]) => {
    const own = batches.filter((batch) => batch.variant && formatVariant(batch.variant) === name);
    return { ...variant, counts: summarizeRuns(own).counts };
  });
}

function summarizeRuns(batches: readonly BatchRecord[]): Pick<NightlyTest, 'counts' | 'reports'> {
  const sum = (select: (batch: BatchRecord) => number): number =>
    batches.reduce((total, batch) => total + select(batch), 0);
  const reports = batches
    .flatMap(({ runs }) => runs)
    .flatMap(({ seed, valid, folder }) => (folder === null ? [] : [{ seed, valid, path: `${folder}/report.html` }]));

  return {
    counts: {
      valid: sum(({ valid }) => valid),
      invalid: sum(({ invalid }) => invalid),
      inconclusive: sum(({ inconclusive }) => inconclusive.reduce((total, { runs }) => total + runs, 0)),
    },
    reports: [...reports.filter(({ valid }) => valid !== true), ...reports.filter(({ valid }) => valid === true)],
  };
}

/**
 * Whether a test lacks a verdict. That is so if any run was aborted, if most of its runs are
 * inconclusive, or if most runs of one workload or scenario are. In the last case, a single
 * inconclusive run is tolerated as bad luck, unless a run of the test ended with an error.
 */
export function isUnknownTest(
  { name, counts, variants = [] }: NightlyTest,
  inconclusive: readonly InconclusiveReason[],
): boolean {
  const wasAborted = inconclusive.filter(isAbort).some(({ tests }) => tests.includes(name));
  const hadError = inconclusive.some(
    ({ code, tests }) => tests.includes(name) && !['busy-machine', 'no-verdict'].includes(code),
  );
  const hasUnknownPart = (['workload', 'scenario'] as const)
    .flatMap((key) => variants.map((variant) => sumCounts(variants.filter((other) => other[key] === variant[key]))))
    .some((runs) => runs.inconclusive > Math.max(hadError ? 0 : 1, runs.valid + runs.invalid));
  return wasAborted || hasUnknownPart || counts.inconclusive > counts.valid + counts.invalid;
}

/**
 * Whether runs were aborted, possibly because of a bug in the tested code, such as an endless loop.
 * One aborted run leaves its test without a verdict, however many others pass.
 */
function isAbort({ code }: InconclusiveReason): boolean {
  return [
    failedStartCode,
    'simulation-failed',
    'internal',
    'did-not-yield',
    'too-slow',
    'out-of-memory',
    'exited',
    'killed',
    'client-bug',
    'wrong-result',
  ].includes(code);
}

/**
 * Groups the inconclusive runs by the code of their reason, the largest group first. A group takes
 * its description from its first run.
 */
function groupInconclusive(batches: readonly BatchRecord[]): readonly InconclusiveReason[] {
  const byCode = new Map<string, InconclusiveReason>();
  for (const { test, inconclusive } of batches) {
    for (const reason of inconclusive) {
      const total = byCode.get(reason.code) ?? { ...reason, runs: 0, tests: [] };
      const { runs, tests, ...description } = total;
      const affectedTests = new Set([...tests, test]);
      byCode.set(reason.code, { ...description, runs: runs + reason.runs, tests: [...affectedTests] });
    }
  }
  return [...byCode.values()].sort((a, b) => b.runs - a.runs);
}

/** Returns the verdict of the executed tests, assuming that all failures are accepted or fixed. */
function verdictOfTests(
  tests: readonly NightlyTest[],
  planned: readonly TestCase[],
  inconclusive: readonly InconclusiveReason[],
): Pick<NightlyRecord, 'valid' | 'summary'> {
  if (tests.length === 0) {
    return { valid: 'unknown', summary: 'No runs were executed.' };
  }

  const counts = sumCounts(tests);
  const checked = counts.valid + counts.invalid;
  const unknown = counts.inconclusive;
  const others = unknown === 0 ? '' : ` ${plural(unknown, 'other run has', 'other runs have')} no verdict.`;

  // Unless a run was aborted, ignore the tests that repeat earlier failures. If such a test has no
  // verdict, its failure merely stays open.
  const own = tests.filter(({ name }) => planned.some((test) => test.name === name));
  const unknownTests = (inconclusive.some(isAbort) ? tests : own).filter((test) => isUnknownTest(test, inconclusive));
  if (unknownTests.length > 0) {
    const reason = inconclusive.find(isAbort) ?? inconclusive[0];
    const summary = `${plural(unknownTests.length, 'test')} had no verdict. ${reason?.sentence ?? ''}`;
    return { valid: 'unknown', summary: summary.trim() };
  }

  if (sumCounts(own).valid === 0) {
    return { valid: 'unknown', summary: 'No run of the planned tests passed, so other failures may be hidden.' };
  }
  if (counts.invalid > 0) {
    const accepted = `${formatCount(counts.invalid)} failed only in ways that the configuration accepts`;
    return { valid: true, summary: `${plural(counts.valid, 'run')} passed, and ${accepted}.${others}` };
  }
  if (checked === 1 && inconclusive.length === 0) {
    return { valid: true, summary: 'The only run passed.' };
  }
  return { valid: true, summary: `${unknown === 0 ? 'All ' : ''}${plural(checked, 'run')} passed.${others}` };
}

/**
 * Lists everything that was planned but not done, so that an incomplete nightly run is not mistaken
 * for a complete one.
 */
function describeGaps({
  obstacles = [],
  missingShards,
  wasInterrupted,
  mayBeRunning,
}: NightlyMetadata): readonly string[] {
  const gaps = [...obstacles];
  if (wasInterrupted) {
    gaps.push(`The nightly run was cut short${mayBeRunning ? ', or is still running' : ''}.`);
  }
  if (missingShards.length > 0) {
    gaps.push(`Missing shards: ${formatList(missingShards)}.`);
  }
  return gaps;
}

/** Reports a swarm that did not run all its seeds, or in which too many runs had no verdict. */
function describeSwarmGap(
  { name, swarmSize }: TestCase,
  tests: readonly NightlyTest[],
  excused = 0,
): readonly string[] {
  if (swarmSize === undefined) {
    return [];
  }
  const { valid, invalid, inconclusive } = sumCounts(tests.filter((test) => test.name === name));
  const required = swarmSize - excused;
  const isChecked = valid + invalid + inconclusive >= required && inconclusive <= maxUnknownRatio * required;
  return isChecked ? [] : [`Only ${formatCount(valid + invalid)} of ${plural(swarmSize, 'seed')} were checked.`];
}

/** Returns the warnings that apply to every batch of a test, such as a fault without any effect. */
function describeUnchecked({ name }: NightlyTest, allBatches: readonly BatchRecord[]): readonly string[] {
  // Every batch must have the problem, so only the first batch's problems are candidates.
  const [first, ...others] = allBatches.filter(({ test }) => test === name);
  const gaps = (first?.ineffectiveFaults ?? [])
    .filter((kind) => others.every(({ ineffectiveFaults }) => ineffectiveFaults?.includes(kind)))
    .map((kind) => `no ${kind} fault took effect`);
  if (first?.unknownReason && others.every(({ unknownReason }) => unknownReason)) {
    gaps.push(first.unknownReason);
  }
  return gaps.map((gap) => `${gap} (${name})`);
}

/** Extracts the results that later nightly runs need from this nightly run. */
export function toPastNightly(nightly: NightlyRecord): PastNightly {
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

export function sumCounts(tests: readonly Pick<NightlyTest, 'counts'>[]): RunCounts {
  const sum = (select: keyof RunCounts): number => tests.reduce((total, { counts }) => total + counts[select], 0);
  return { valid: sum('valid'), invalid: sum('invalid'), inconclusive: sum('inconclusive') };
}

/** Adds up, for each kind of fault, how many operations began during it and how many succeeded. */
function sumTallies(parts: readonly Pick<NightlyTest, 'duringFaults'>[]): Readonly<Record<string, SuccessTally>> {
  const sum = new Map<string, SuccessTally>();
  for (const [kind, { ok, all }] of parts.flatMap(({ duringFaults }) => Object.entries(duringFaults))) {
    const previous = sum.get(kind) ?? { ok: 0, all: 0 };
    sum.set(kind, { ok: previous.ok + ok, all: previous.all + all });
  }
  return Object.fromEntries(sum);
}
