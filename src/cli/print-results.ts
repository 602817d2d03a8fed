// Prints the final result of a command that executes runs: a series of runs, a swarm, a shrink or a
// nightly run. print-run.ts prints a single run, and print-verdict.ts the verdict within it.

import type { RunSeries, RunsResult } from '../api/run.ts';
import type { RunResult, SwarmRunResult } from '../api/run-result.ts';
import type { HistoryShrinkResult } from '../api/shrink/history.ts';
import type { RunShrinkResult } from '../api/shrink/run.ts';
import { exitStatus } from '../api/status.ts';
import { type SwarmResult, shownRunOf } from '../api/swarm.ts';
import type { SwarmCounts } from '../api/swarm-tally.ts';
import { abbreviate, formatCount, formatDuration, formatList, plural } from '../base/format.ts';
import { describeOutcomes, describeVerdicts } from '../checker/figures.ts';
import { describeErrors, describeUnexplained } from '../checker/health/failed-requests.ts';
import type { Validity } from '../checker/verdict.ts';
import { rulesOf } from '../controller/kinds.ts';
import { groupBySignature, oftenOccursWith } from '../controller/signature.ts';
import { describeSize } from '../controller/store/shrink-record.ts';
import { currentFailures, failsJob } from '../nightly/failures.ts';
import type { NightlyResult } from '../nightly/finalize.ts';
import { formatCoverage } from '../nightly/report/coverage-section.ts';
import { failureFacts, reproduceCommand, titleOf } from '../nightly/report/format.ts';
import { describeNotTested, unavailableNames } from '../report/digest.ts';
import { situationNouns } from '../search/swarm/situations.ts';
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

export function printRuns(terminal: Terminal, result: RunsResult): void {
  if (result.kind === 'swarm') {
    printSwarm(terminal, result);
  } else if (result.kind === 'series') {
    printSeries(terminal, result);
  } else {
    printSeries(terminal, { status: result.status, runs: [result] });
  }
}

/**
 * Prints the last run, and a summary if there were several. The earlier ones have been printed
 * already. `extraNotes` are labelled lines to print with the result.
 */
export function printSeries(terminal: Terminal, result: RunSeries, extraNotes: readonly Note[] = []): void {
  const { runs } = result;
  const last = runs.at(-1);
  // Say what was not tested only if all runs passed.
  const notes = (take: Take) =>
    result.status === exitStatus.valid ? [...notTestedByAnyRun(result, take), ...extraNotes] : extraNotes;
  if (last !== undefined) {
    printRun(terminal, last, runs.length === 1 ? notes : undefined);
  }
  if (runs.length < 2) {
    return;
  }

  const count = (status: number): number => runs.filter((run) => run.status === status).length;
  const valid = count(exitStatus.valid);
  const invalid = count(exitStatus.invalid);
  const undecided = runs.length - valid - invalid;
  terminal.print('');
  terminal.print(`${runs.length} runs: ${describeVerdicts({ valid, invalid, 'without a verdict': undecided })}`);
  printFitted(terminal, true, (take) => notes(take).map(noteRow));
  const worst = runs.find(({ status }) => status === result.status);
  if (worst?.kind === 'checked') {
    printReportPath(terminal, worst.report);
  }
}

/** Returns a note on what none of the runs has tested, according to their summaries (`digest`). */
function notTestedByAnyRun({ runs }: RunSeries, take: Take): Note[] {
  const [first, ...others] = runs.flatMap((run) => (run.kind === 'checked' ? [run.digest] : []));
  if (first === undefined) {
    return [];
  }
  // A fault that this machine cannot inject is listed only by the runs that planned to use it. So
  // take the union of those faults, but the intersection of everything else that was not tested.
  const unavailable = runs.flatMap((run) => (run.kind === 'checked' ? unavailableNames(run) : []));
  const common = first.notTested.filter((gap) => others.every((other) => other.notTested.includes(gap)));
  const notTested = [...new Set([...unavailable, ...common])];
  const untestedFaults = first.untestedFaults.filter((kind) =>
    others.every((other) => other.untestedFaults.includes(kind)),
  );
  const gaps = describeNotTested({ notTested, untestedFaults });
  return gaps === null ? [] : [['not tested', [gaps, ...take('advice', [`try \`${first.nextCommand}\``])].join('; ')]];
}

const maxPrintedSeeds = 10;

/**
 * Prints a swarm's counts and its groups of failures. Then prints one failed run in full: the
 * shrunk run, if there is one.
 */
function printSwarm(terminal: Terminal, swarm: SwarmResult): void {
  const { status, notValid } = swarm;
  const isValid = status === exitStatus.valid;
  const failures = isValid
    ? []
    : notValid.filter(({ valid, abortCode }) => valid !== 'unknown' || abortCode !== undefined);
  // Prefer a stored run, because it has a report.
  const shown = isValid
    ? undefined
    : (shownRunOf(swarm) ?? failures.find(({ valid }) => valid === false) ?? failures[0]);
  const others = otherFailures(failures, shown?.seed);

  printFitted(terminal, isValid, (take) => {
    const listed = take('other failures', others);
    const rest = others.length - listed.length;
    const text = [
      describeCounts(swarm),
      swarm.interrupted && 'interrupted',
      rest > 0 && `--json has ${plural(rest, 'more failure')}`,
    ]
      .filter(Boolean)
      .join('; ');
    return [
      isValid || status === exitStatus.unknown ? verdictRow(isValid || 'unknown', text) : { label: '', text },
      ...swarmRows(swarm, take),
      ...listed,
      ...(shown === undefined ? [] : [{ label: '', text: '' }, ...shownRunRows(swarm, shown, take)]),
    ];
  });
}

/** Sums up a swarm, as in `6 of 6 runs: 6 valid; simulated in 12 s, at 30 runs a minute`. */
export function describeCounts({
  completed,
  requested,
  valid,
  invalid,
  unknown,
  failed,
  seconds,
}: SwarmCounts): string {
  const total = `${formatCount(completed)} of ${plural(requested, 'run')}`;
  if (completed === 0) {
    return total;
  }
  const verdicts = describeVerdicts({ valid, invalid, 'without a verdict': unknown, 'ended by an error': failed });
  const perMinute = Number(((60 * completed) / Math.max(seconds, 0.001)).toPrecision(2));
  return `${total}: ${verdicts}; simulated in ${formatDuration(seconds * 1e9)}, at ${plural(perMinute, 'run')} a minute`;
}

/** A swarm has no report, so what does not fit is only in `--json`. */
function swarmRows(swarm: SwarmResult, take: Take): Row[] {
  const tested = describeTested(swarm);
  const warnings = swarm.warnings.map(
    ({ sentence, runs, seed }) => `${sentence} (${plural(runs, 'run')}, such as seed ${seed})`,
  );
  // The failure needs the room. What was not tested matters only if no anomaly was found.
  if (swarm.status === exitStatus.invalid) {
    return [
      ...noteRows('tested', take('tested', tested.slice(0, 1))),
      ...noteRows('warning', take('background', warnings)),
    ];
  }

  const unknown = swarm.notValid.filter(({ valid }) => valid === 'unknown');
  const effect = swarm.unknownReason ?? "too few runs to change the swarm's verdict";
  const gaps = describeGaps(swarm);
  const rules = rulesOf(swarm.systemKind);
  const errors = describeUnexplained(swarm.errors, rules);
  // These show how the user's code handles faults.
  const located = swarm.errors.filter(({ source, unexplained }) => source !== undefined && unexplained === undefined);
  const allErrors = [...errors, ...describeErrors(located)];
  return [
    noteRow(['tested', take('tested', tested, 1).join('\n')]),
    ...noteRows('server', take('servers', swarm.servers)),
    ...noteRows('operations', take('operations', [describeOutcomes(swarm.outcomes)])),
    ...partialRows('errors', take('errors', allErrors, Math.min(errors.length, 1)), allErrors.length, '--json'),
    ...partialRows('not tested', take('gaps', gaps, 1), gaps.length, '--json'),
    ...noteRows('no verdict', unknown.length === 0 ? [] : [`${seedsOf(unknown)}; ${effect}`]),
    ...partialRows('warning', take('warnings', warnings, 1), warnings.length, '--json'),
  ];
}

function describeTested({ situations, firstSeed, livenessChecked, verified }: SwarmResult): string[] {
  const reached = (['workload', 'fault', 'scenario'] as const).flatMap((kind) => {
    const names = situations.filter((each) => each.kind === kind && each.runs > 0).map(({ name }) => name);
    if (names.length > 1) {
      return plural(names.length, ...situationNouns[kind]);
    }
    return names.map((name) => `the ${kind} "${name}"`);
  });
  const lines = [
    [...reached, `seeds from ${firstSeed} up`].join(', '),
    livenessChecked > 0 &&
      `availability during a fault, in the ${plural(livenessChecked, 'run')} with one long and mild enough`,
    verified > 0 && `determinism, by repeating ${plural(verified, 'run')} and getting the same history`,
  ];
  return lines.filter((line) => line !== false);
}

/** Lists what no run has tested, because a bug that depends on it cannot have been found. */
function describeGaps(swarm: SwarmResult): string[] {
  const { status, untestedFaults, livenessChecked, skippedScenarios, rareStates, coverage } = swarm;
  const gaps = [...swarm.unseen];
  if (status === exitStatus.valid && untestedFaults.length > 0) {
    gaps.push(`${formatList(untestedFaults)} faults under load; try more --seeds, or choose them with --nemesis`);
  }
  if (livenessChecked === 0) {
    gaps.push('whether clients are served during a fault; none was long and mild enough');
  }
  if (skippedScenarios.length > 0) {
    const noun = skippedScenarios.length === 1 ? 'scenario' : 'scenarios';
    gaps.push(`the ${noun} ${formatList(skippedScenarios)}, because --rate or --time-limit is set`);
  }
  // Rare states are situations that few runs reach, such as a split vote.
  const unreached = rareStates.filter((state) => !coverage[state]);
  if (unreached.length > 0) {
    const share = `${unreached.length} of ${plural(rareStates.length, ...situationNouns['rare-state'])}`;
    gaps.push(`${share}, which --json lists`);
  }
  return gaps;
}

function seedsOf(runs: readonly SwarmRunResult[]): string {
  const seeds = abbreviate(runs, maxPrintedSeeds, ({ seed }) => String(seed));
  return `${runs.length === 1 ? 'seed' : 'seeds'} ${seeds.join(', ')}`;
}

/** Invalid runs are grouped by signature. Runs that ended in an error get a row each. */
function otherFailures(failures: readonly SwarmRunResult[], shownSeed: number | undefined): Row[] {
  const invalid = failures.filter(({ valid }) => valid === false).sort((a, b) => a.seed - b.seed);
  const groups = invalid.some(({ seed }) => seed !== shownSeed) ? groupBySignature(invalid) : [];
  return [
    ...groups.map(({ signature: { id }, runs }) => {
      const companions = oftenOccursWith(id, invalid).map((other) => `; often occurs with ${other}`);
      const text = `${id}, in ${plural(runs.length, 'run')} (${seedsOf(runs)})${companions.join('')}`;
      return { label: rowLabel(false, `seed ${runs[0]!.seed}`), text };
    }),
    ...failures
      .filter(({ seed, valid }) => seed !== shownSeed && valid !== false)
      .map((run) => ({ label: rowLabel(shownVerdict(run), `seed ${run.seed}`), text: run.summary.split('\n')[0]! })),
  ];
}

function shownRunRows({ firstSeed, shrunk }: SwarmResult, shown: RunResult | SwarmRunResult, take: Take): Row[] {
  if (!('status' in shown)) {
    return [
      verdictRow(shownVerdict(shown), `seed ${shown.seed}: ${shown.summary}`),
      ...scenarioRows(shown.options.scenario, take),
      verbatimRow('reproduce', shown.command),
    ];
  }
  // Seeds wrap around at 2^32.
  const found: Note = ['found in', `run ${((shown.seed - firstSeed) >>> 0) + 1}, with seed ${shown.seed}`];
  const run = shrunk?.run ?? shown;
  return hasVerdict(run)
    ? runRows(run, [found, ...(shrunk === null ? [] : describeShrinking(shrunk, '--shrink'))], take)
    : [];
}

/**
 * A run is aborted if the tested code hangs, exits or runs out of memory. Such a run is shown as
 * unknown. Null stands for a failure of the harness.
 */
function shownVerdict({ valid, abortCode }: SwarmRunResult): Validity | null {
  return abortCode === undefined ? valid : 'unknown';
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
  }
  if (!result.isMinimal) {
    notes.push(['warning', `shrinking stopped early; a larger ${budgetFlag} may give a smaller result`]);
  }
  return notes;
}

export function printShrinkResult(terminal: Terminal, result: ShrinkResult): void {
  const notes = describeShrinking(result, '--budget');
  if (result.to === null) {
    printNotes(terminal, notes);
  } else if ('run' in result) {
    printRun(terminal, result.run, () => notes);
  } else {
    terminal.printVerdict(false, headlineOf(result));
    printResults(terminal, result);
    printNotes(terminal, notes);
    printVerbatim(terminal, 'history', result.history);
    printVerbatim(terminal, 'reproduce', result.command);
    printReportPath(terminal, result.report);
  }
}

export function printNightly(terminal: Terminal, { report, record }: NightlyResult): void {
  terminal.printVerdict(record.valid, record.summary);
  for (const failure of currentFailures(record)) {
    terminal.print('');
    terminal.printCheck(!failsJob(failure), '', `${failure.state} failure: ${titleOf(failure)}`);
    printNotes(terminal, failureFacts(failure));
    if (failure.state !== 'fixed') {
      printVerbatim(terminal, 'reproduce', reproduceCommand(failure));
    }
  }
  terminal.print('');
  for (const { code, runs, sentence } of record.inconclusive) {
    terminal.printCheck('unknown', '', `${plural(runs, 'run')} had no verdict (${code}): ${sentence}`);
  }
  const reached: Note[] = record.coverage.length > 0 ? [['tested', formatCoverage(record.coverage)]] : [];
  printNotes(terminal, [...record.warnings.map((warning): Note => ['warning', warning]), ...reached]);
  printReportPath(terminal, report);
}
