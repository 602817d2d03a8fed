// Prints the final result of a command that executes runs: many seeds, replays, a shrink or a
// nightly run. print-run.ts prints a single run, and print-verdict.ts the verdict within it.

import { dirname, resolve } from 'node:path';
import type { ReplayResult } from '../api/replay.ts';
import type { RunsResult } from '../api/run.ts';
import type { HistoryShrinkResult } from '../api/shrink/history.ts';
import { abbreviate, formatDuration, formatElapsed, formatList, plural } from '../base/format.ts';
import { describeOutcomes, describeVerdicts } from '../checker/figures.ts';
import { describeErrors, describeUnexplained } from '../checker/health/failed-requests.ts';
import { faultTitle } from '../checker/health/faults.ts';
import type { Validity } from '../checker/verdict.ts';
import { rulesOf } from '../controller/kinds.ts';
import { groupBySignature, oftenOccursWith } from '../controller/signature.ts';
import { describeSize } from '../controller/store/shrink-record.ts';
import { isReached } from '../runner/many/coverage.ts';
import { currentFailures, failsJob } from '../runner/many/failures.ts';
import type { RunRecord } from '../runner/many/record.ts';
import { wasInterrupted } from '../runner/many/record.ts';
import { formatCoverage } from '../runner/many/report/coverage-section.ts';
import { failureFacts, reproduceCommand, titleOf } from '../runner/many/report/format.ts';
import { describeSweeps } from '../runner/many/report/sweep-section.ts';
import type { ManyResult } from '../runner/many/report/write-report.ts';
import type { SeedsResult } from '../runner/many/seeds.ts';
import { describeSeeds } from '../runner/many/seeds.ts';
import { situationNouns } from '../runner/many/situations.ts';
import { sumCounts } from '../runner/many/summarize.ts';
import type { Summary, TestResult } from '../runner/many/summary.ts';
import { wasAborted } from '../runner/many/verdict.ts';
import type { RunShrinkResult } from '../runner/shrink/shrink-run.ts';
import { exitStatus } from '../runner/status.ts';
import { printFitted, type Take } from './layout.ts';
import { hasVerdict, printRun, runRows, scenarioRows } from './print-run.ts';
import {
  headlineOf,
  type Note,
  noteRow,
  noteRows,
  partialRows,
  printNotes,
  printReportPath,
  printResults,
  printVerbatim,
  verbatimRow,
} from './print-verdict.ts';
import { type Row, rowLabel, type Terminal, verdictRow } from './terminal.ts';

/** What `--json` prints for many runs. The paths in the summary are relative to `folder`. */
export function jsonOfMany({ report, summary }: ManyResult): object {
  return { folder: resolve(dirname(report)), ...summary };
}

export function printRuns(terminal: Terminal, result: RunsResult): void {
  if (result.kind === 'seeds') {
    printSeeds(terminal, result);
  } else {
    printRun(terminal, result);
  }
}

/** Prints the last replay, and counts if there were several. The others have been printed. */
export function printReplays(terminal: Terminal, { runs, status, summary }: ReplayResult): void {
  const notes: Note[] = [['outcome', summary]];
  const last = runs.at(-1);
  if (last !== undefined) {
    printRun(terminal, last, runs.length === 1 ? notes : []);
  }
  if (runs.length < 2) {
    return;
  }

  const count = (wanted: number): number => runs.filter((run) => run.status === wanted).length;
  const valid = count(exitStatus.valid);
  const invalid = count(exitStatus.invalid);
  const undecided = runs.length - valid - invalid;
  terminal.print('');
  terminal.print(`${runs.length} runs: ${describeVerdicts({ valid, invalid, 'without a verdict': undecided })}`);
  printNotes(terminal, notes);
  const worst = runs.find((run) => run.status === status);
  if (worst?.kind === 'checked') {
    printReportPath(terminal, worst.report);
  }
}

const maxPrintedSeeds = 10;

/**
 * Prints the counts of many seeds and their groups of failures. Then prints the worst run in full,
 * shrunk if it has been. The rest is on the page, or in `--json`.
 */
function printSeeds(terminal: Terminal, result: SeedsResult): void {
  const { status, summary, notValid, worstSeed, runs } = result;
  const isValid = status === exitStatus.valid;
  // Runs in containers are printed when the next one begins, which leaves the last.
  const last = runs.at(-1);
  if (last?.kind === 'checked' && last.backend === 'docker' && (last.seed !== worstSeed || last.detached)) {
    printRun(terminal, last);
    terminal.print('');
  }

  const worst = notValid.find(({ seed }) => seed === worstSeed);
  const others = isValid ? [] : otherFailures(notValid, worstSeed);
  printFitted(terminal, isValid, (take) => {
    const listed = take('other failures', others);
    const rest = others.length - listed.length;
    const text = [
      describeSeeds(result),
      describeSpeed(summary),
      result.wasInterrupted && 'interrupted',
      rest > 0 && `the page has ${plural(rest, 'more failure')}`,
    ]
      .filter(Boolean)
      .join('; ');
    return [
      isValid || status === exitStatus.unknown ? verdictRow(isValid || 'unknown', text) : { label: '', text },
      ...summaryRows(result, take),
      ...listed,
      ...take('page', [verbatimRow('all runs', result.report)]),
      ...(worst === undefined ? [] : [{ label: '', text: '' }, ...worstRunRows(result, worst, take)]),
    ];
  });
}

/** For example, `simulated in 12 s, at 30 runs a minute`. It leaves out the time for shrinking. */
export function describeSpeed({ startedAt, endedAt, tests }: Summary): string {
  const { valid, invalid, inconclusive } = sumCounts(tests);
  const durationMs = Math.max(Date.parse(endedAt) - Date.parse(startedAt), 1);
  const perMinute = Number(((60_000 * (valid + invalid + inconclusive)) / durationMs).toPrecision(2));
  const speed = `simulated in ${formatDuration(durationMs * 1e6)}, at ${plural(perMinute, 'run')} a minute`;
  return tests[0]?.backend === 'sim' ? speed : '';
}

function summaryRows({ status, summary, notValid, firstSeed }: SeedsResult, take: Take): Row[] {
  const [test] = summary.tests;
  if (test === undefined) {
    return [];
  }
  const { warnings, notTested: gaps } = summary;
  const tested = describeTested(summary, test, firstSeed);
  // The failure needs the room. What was not tested matters only if no anomaly was found.
  if (status === exitStatus.invalid) {
    return [
      ...noteRows('tested', take('tested', tested.slice(0, 1))),
      ...noteRows('warning', take('background', warnings)),
    ];
  }

  const unknown = notValid.filter((run) => !wasInterrupted(run));
  const effect = test.unknownReason ?? 'too few runs to change the verdict';
  const errors = describeUnexplained(test.errors, rulesOf(test.kind));
  // These show how the user's code handles faults.
  const located = test.errors.filter(({ source, unexplained }) => source !== undefined && unexplained === undefined);
  const allErrors = [...errors, ...describeErrors(located)];
  return [
    noteRow(['tested', take('tested', tested, 1).join('\n')]),
    ...noteRows('server', take('servers', test.servers)),
    ...noteRows('operations', take('operations', [describeOutcomes(test.outcomes)])),
    ...partialRows('errors', take('errors', allErrors, Math.min(errors.length, 1)), allErrors.length, '--json'),
    ...partialRows('not tested', take('gaps', gaps, 1), gaps.length, '--json'),
    ...noteRows('no verdict', unknown.length === 0 ? [] : [`${seedsOf(unknown)}; ${effect}`]),
    ...partialRows('warning', take('warnings', warnings, 1), warnings.length, '--json'),
  ];
}

function describeTested(summary: Summary, { milestones }: TestResult, firstSeed: number): string[] {
  const { coverage } = summary;
  const reached = (['workload', 'fault', 'scenario'] as const).flatMap((kind) => {
    const names = coverage.filter((entry) => entry.kind === kind && isReached(entry)).map(({ name }) => name);
    if (names.length > 1) {
      return plural(names.length, ...situationNouns[kind]);
    }
    return names.map((name) => `the ${kind} "${name}"`);
  });
  const { availability = 0, determinism = 0 } = milestones;
  const lines = [
    [...reached, `seeds from ${firstSeed} up`].join(', '),
    ...describeSweeps(summary),
    availability > 0 &&
      `availability during a fault, in the ${plural(availability, 'run')} with one long and mild enough`,
    determinism > 0 && `determinism, by repeating ${plural(determinism, 'run')} and getting the same history`,
  ];
  return lines.filter((line) => line !== false);
}

function seedsOf(runs: readonly RunRecord[]): string {
  const seeds = abbreviate(runs, maxPrintedSeeds, ({ seed }) => String(seed));
  return `${runs.length === 1 ? 'seed' : 'seeds'} ${seeds.join(', ')}`;
}

/** Invalid runs are grouped by signature. Runs that an error has ended get a row each. */
function otherFailures(notValid: readonly RunRecord[], worstSeed: number | null): Row[] {
  const invalid = notValid.filter(({ valid }) => valid === false);
  const groups = invalid.some(({ seed }) => seed !== worstSeed) ? groupBySignature(invalid) : [];
  return [
    ...[...Map.groupBy(groups, ({ signature }) => signature.symptom)].map(([symptom, alike]) => {
      const { id } = alike[0]!.signature;
      const runs = alike.flatMap((group) => group.runs).sort((a, b) => a.index - b.index);
      const workloads = alike.map(({ signature }) => signature.workload ?? '').sort();
      const name = alike.length === 1 ? id : `${symptom} in ${formatList(workloads)}`;
      const companions = oftenOccursWith(id, invalid).map((other) => `; often occurs with ${other}`);
      const text = `${name}, in ${plural(runs.length, 'run')} (${seedsOf(runs)})${companions.join('')}`;
      return { label: rowLabel(false, `seed ${runs[0]!.seed}`), text };
    }),
    ...notValid
      .filter((run) => run.seed !== worstSeed && wasAborted(run))
      .map((run) => ({ label: rowLabel(shownVerdict(run), `seed ${run.seed}`), text: run.summary.split('\n')[0]! })),
  ];
}

function worstRunRows({ runs, shrunk }: SeedsResult, worst: RunRecord, take: Take): Row[] {
  const { seed, index, summary, noVerdict, scenario, command } = worst;
  const run = shrunk?.run ?? runs.find((stored) => stored.seed === seed);
  if (run !== undefined && hasVerdict(run)) {
    const found: Note = ['found in', `run ${index + 1}, with seed ${seed}`];
    return runRows(run, [found, ...(shrunk === null ? [] : describeShrinking(shrunk, '--shrink'))], take);
  }
  return [
    verdictRow(
      shownVerdict(worst),
      `seed ${seed}: ${[noVerdict?.sentence ?? summary, noVerdict?.remedy ?? []].flat().join(' ')}`,
    ),
    ...scenarioRows(scenario || undefined, take),
    verbatimRow('reproduce', command),
  ];
}

/** Null stands for bad usage, or a failure of the harness. */
function shownVerdict({ valid, noVerdict }: RunRecord): Validity | null {
  return noVerdict === undefined || noVerdict.status === exitStatus.unknown ? valid : null;
}

type ShrinkResult = RunShrinkResult | HistoryShrinkResult;

/** `budgetFlag` is the flag to suggest for giving the shrinking more time. */
function describeShrinking(result: ShrinkResult, budgetFlag: string): Note[] {
  const notes: Note[] = [];
  if (result.to === null) {
    notes.push(['not shrunk', result.reason]);
  } else if ('history' in result) {
    notes.push(['shrunk', `from ${plural(result.from, 'operation')} to ${result.to}`]);
  } else {
    const sizes = `from ${describeSize(result.from)}\nto ${describeSize(result.to)}, by trying ${plural(result.attempts, 'run')}`;
    notes.push(['shrunk', sizes]);
    if (result.rate !== undefined) {
      const { failed, times } = result.rate;
      notes.push([
        'rate',
        times === 0 ? 'no run was completed to measure it' : `failed ${failed} of ${plural(times, 'time')}`,
      ]);
    }
  }
  if (!result.isMinimal) {
    notes.push(['warning', `shrinking stopped early; a larger ${budgetFlag} may give a smaller result`]);
  }
  return notes;
}

function printRegressionTest(terminal: Terminal, { run, regressionTest }: RunShrinkResult & { run: object }): void {
  if (regressionTest === undefined || run.kind !== 'checked') {
    return;
  }
  const faults = run.faults.map((fault) => `  ${formatElapsed(fault.startTime).padStart(7)}  ${faultTitle(fault)}`);
  const after = run.anomalies[0]?.after;
  const lines = [
    '',
    ...(faults.length === 0 ? ['It needs no fault under load.'] : ['Its faults:', ...faults]),
    ...(after === undefined
      ? []
      : [`It shows after the ${after === 'final-restart' ? 'final restart' : 'final power cut'} of all nodes.`]),
    '',
    `For a regression test, copy the report to ${regressionTest.path}, and paste this:`,
    '',
    ...regressionTest.source.split('\n'),
  ];
  for (const line of lines) {
    terminal.print(line);
  }
}

export function printShrinkResult(terminal: Terminal, result: ShrinkResult): void {
  const notes = describeShrinking(result, '--budget');
  if (result.to === null) {
    printNotes(terminal, notes);
  } else if ('run' in result) {
    printRun(terminal, result.run, notes);
    printRegressionTest(terminal, result);
  } else {
    terminal.printVerdict(false, headlineOf(result));
    printResults(terminal, result);
    printNotes(terminal, notes);
    printVerbatim(terminal, 'history', result.history);
    printVerbatim(terminal, 'reproduce', result.command);
    printReportPath(terminal, result.report);
  }
}

export function printNightly(terminal: Terminal, { report, summary }: ManyResult): void {
  terminal.printVerdict(summary.valid, summary.summary);
  for (const failure of currentFailures(summary)) {
    terminal.print('');
    terminal.printCheck(!failsJob(failure), '', `${failure.state} failure: ${titleOf(failure)}`);
    printNotes(terminal, failureFacts(failure));
    if (failure.state !== 'fixed') {
      printVerbatim(terminal, 'reproduce', reproduceCommand(failure));
    }
  }
  terminal.print('');
  for (const { code, runs, sentence } of summary.inconclusive) {
    terminal.printCheck('unknown', '', `${plural(runs, 'run')} had no verdict (${code}): ${sentence}`);
  }
  const reached: Note[] = summary.coverage.length > 0 ? [['tested', formatCoverage(summary.coverage)]] : [];
  const swept = describeSweeps(summary).map((line): Note => ['sweep', line]);
  const gaps = summary.notTested.map((gap): Note => ['not tested', gap]);
  printNotes(terminal, [
    ...summary.warnings.map((warning): Note => ['warning', warning]),
    ...reached,
    ...swept,
    ...gaps,
  ]);
  printReportPath(terminal, report);
}
