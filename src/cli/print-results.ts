// Prints the final result of a command that executes runs: a series of runs, a swarm, a shrink or a
// nightly run. print-run.ts prints a single run, and print-verdict.ts the verdict within it.

import type { RunSeries, RunsResult } from '../api/run.ts';
import type { SwarmRunResult } from '../api/run-result.ts';
import type { HistoryShrinkResult } from '../api/shrink/history.ts';
import type { RunShrinkResult } from '../api/shrink/run.ts';
import { exitStatus } from '../api/status.ts';
import { type SwarmResult, shownRunOf } from '../api/swarm.ts';
import type { SwarmCounts } from '../api/swarm-tally.ts';
import { formatCount, formatDuration, plural } from '../base/format.ts';
import { describeOutcomes, describeVerdicts } from '../checker/figures.ts';
import { describeErrors } from '../checker/health/failed-requests.ts';
import { abbreviate, formatList, type Validity } from '../checker/verdict.ts';
import { rulesOf } from '../controller/kinds.ts';
import { groupBySignature, oftenOccursWith } from '../controller/signature.ts';
import { describeSize } from '../controller/store/shrink-record.ts';
import { currentFailures, failsJob } from '../nightly/failures.ts';
import type { NightlyResult } from '../nightly/finalize.ts';
import { formatCoverage } from '../nightly/report/coverage-section.ts';
import { failureFacts, reproduceCommand, titleOf } from '../nightly/report/format.ts';
import { describeNotTested, unavailableNames } from '../report/digest.ts';
import { describeSignature } from '../report/format.ts';
import { situationNouns } from '../search/swarm/situations.ts';
import { printRun, printScenario } from './print-run.ts';
import {
  errorNotes,
  headlineOf,
  type Note,
  printNotes,
  printReportPath,
  printResults,
  printVerbatim,
} from './print-verdict.ts';
import type { Terminal } from './terminal.ts';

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
  const notes = result.status === exitStatus.valid ? [...notTestedByAnyRun(result), ...extraNotes] : extraNotes;
  if (last !== undefined) {
    printRun(terminal, last, runs.length === 1 ? notes : []);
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
  printNotes(terminal, notes);
  const worst = runs.find(({ status }) => status === result.status);
  if (worst?.kind === 'checked') {
    printReportPath(terminal, worst.report);
  }
}

/** Returns a note on what none of the runs has tested, according to their summaries (`digest`). */
function notTestedByAnyRun({ runs }: RunSeries): Note[] {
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
  return gaps === null ? [] : [['not tested', `${gaps}; try \`${first.nextCommand}\``]];
}

const maxPrintedSeeds = 10;

/**
 * Prints a swarm's counts and its groups of failures. Then prints one failed run in full: the
 * shrunk run, if there is one.
 */
function printSwarm(terminal: Terminal, swarm: SwarmResult): void {
  const { status } = swarm;
  const counts = `${describeCounts(swarm)}${swarm.interrupted ? '; interrupted' : ''}`;
  if (status === exitStatus.valid) {
    terminal.printVerdict(true, counts);
  } else if (status === exitStatus.unknown) {
    terminal.printVerdict('unknown', counts);
  } else {
    terminal.printText('', counts);
  }

  printNotes(terminal, swarmNotes(swarm));
  if (status !== exitStatus.valid) {
    printSwarmFailures(terminal, swarm);
  }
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

function swarmNotes(swarm: SwarmResult): Note[] {
  const { status, notValid } = swarm;
  const notes: Note[] = [
    ['tested', describeTested(swarm)],
    ...swarm.servers.map((server): Note => ['server', server]),
    ['operations', describeOutcomes(swarm.outcomes)],
    ...swarmErrorNotes(swarm),
    // What was not tested matters only if no anomaly was found.
    ...(status === exitStatus.invalid ? [] : describeGaps(swarm)).map((gap): Note => ['not tested', gap]),
  ];

  const unknown = notValid.filter(({ valid }) => valid === 'unknown');
  if (unknown.length > 0) {
    const effect = swarm.unknownReason ?? "too few runs to change the swarm's verdict";
    notes.push(['no verdict', `${seedsOf(unknown)}; ${effect}`]);
  }
  for (const { sentence, runs: count, seed } of swarm.warnings) {
    notes.push(['warning', `${sentence} (${plural(count, 'run')}, such as seed ${seed})`]);
  }
  return notes;
}

function describeTested({ situations, firstSeed, livenessChecked, verified }: SwarmResult): string {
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
      `availability during a fault, in the ${plural(livenessChecked, 'run')} with a fault long and mild enough to check it`,
    verified > 0 && `determinism, by repeating ${plural(verified, 'run')} and getting the same history`,
  ];
  return lines.filter(Boolean).join('\n');
}

/**
 * Lists the clients' errors. Errors are routine while a replicated system has faults, so a valid
 * swarm of such a system lists only errors that point to a line of the user's code.
 */
function swarmErrorNotes({ status, errors, systemKind: kind }: SwarmResult): Note[] {
  const rules = rulesOf(kind);
  if (status !== exitStatus.valid) {
    return errorNotes(describeErrors(errors, rules));
  }
  const notable = errors.filter(({ source }) => !rules.mayFailRequests || source !== undefined);
  return notable.length === 0
    ? []
    : errorNotes([...describeErrors(notable, rules), 'These errors did not affect the verdict.']);
}

const maxPrintedStates = 3;

/** Lists what no run has tested, because a bug that depends on it cannot have been found. */
function describeGaps(swarm: SwarmResult): string[] {
  const { status, untestedFaults, livenessChecked, skippedScenarios, rareStates, coverage } = swarm;
  const gaps = [...swarm.unseen];
  if (status === exitStatus.valid && untestedFaults.length > 0) {
    gaps.push(`${formatList(untestedFaults)} faults; try more --seeds, or choose them with --nemesis`);
  }
  if (livenessChecked === 0) {
    gaps.push('whether clients are served during a fault; that needs a long fault that leaves enough nodes healthy');
  }
  if (skippedScenarios.length > 0) {
    const noun = skippedScenarios.length === 1 ? 'scenario' : 'scenarios';
    gaps.push(`the ${noun} ${formatList(skippedScenarios)}, because --rate or --time-limit is set`);
  }
  // Rare states are situations that few runs reach, such as a split vote.
  const unreached = rareStates.filter((state) => !coverage[state]);
  if (unreached.length > 0) {
    const share = `${unreached.length} of ${plural(rareStates.length, ...situationNouns['rare-state'])}`;
    const hint = unreached.length > maxPrintedStates ? ' (--json lists all)' : '';
    gaps.push(`${share}: ${abbreviate(unreached, maxPrintedStates, String).join('; ')}${hint}`);
  }
  return gaps;
}

function seedsOf(runs: readonly SwarmRunResult[]): string {
  const seeds = abbreviate(runs, maxPrintedSeeds, ({ seed }) => String(seed));
  return `${runs.length === 1 ? 'seed' : 'seeds'} ${seeds.join(', ')}`;
}

function printSwarmFailures(terminal: Terminal, { status, firstSeed, shrunk, notValid, runs }: SwarmResult): void {
  // One failed run is shown in full, if possible a stored run, because it has a report. Invalid
  // runs are grouped by signature, which identifies a failure across runs. Runs that ended in an
  // error get a line each.
  const failures = notValid.filter(({ valid, abortCode }) => valid !== 'unknown' || abortCode !== undefined);
  const shown = shownRunOf({ status, runs }) ?? failures.find(({ valid }) => valid === false) ?? failures[0];
  const invalid = failures.filter(({ valid }) => valid === false).sort((a, b) => a.seed - b.seed);
  if (invalid.some(({ seed }) => seed !== shown?.seed)) {
    printFailureGroups(terminal, invalid);
  }
  for (const run of failures.filter(({ seed, valid }) => seed !== shown?.seed && valid !== false)) {
    terminal.printRow(shownVerdict(run), `seed ${run.seed}`, run.summary);
  }
  if (shown === undefined) {
    return;
  }

  terminal.print('');
  const isStored = 'status' in shown;
  if (!isStored) {
    terminal.printVerdict(shownVerdict(shown), `seed ${shown.seed}: ${shown.summary}`);
    printScenario(terminal, shown.options.scenario);
    printVerbatim(terminal, 'reproduce', shown.command);
  } else {
    // Seeds wrap around at 2^32.
    const runNumber = ((shown.seed - firstSeed) >>> 0) + 1;
    const shrinkNotes = shrunk === null ? [] : describeShrinking(shrunk, '--shrink');
    printRun(terminal, shrunk?.run ?? shown, [
      ['found in', `run ${runNumber}, with seed ${shown.seed}`],
      ...shrinkNotes,
    ]);
  }
}

function printFailureGroups(terminal: Terminal, invalid: readonly SwarmRunResult[]): void {
  for (const { signature, runs } of groupBySignature(invalid)) {
    terminal.printWrappedRow(false, `seed ${runs[0]!.seed}`, signature.title);
    printVerbatim(terminal, 'signature', describeSignature(signature.id));
    const companions = oftenOccursWith(signature.id, invalid).map((id) => `\noften occurs with ${id}`);
    printNotes(terminal, [
      ['example', signature.sentence],
      ['seen in', `${plural(runs.length, 'run')} (${seedsOf(runs)})${companions.join('')}`],
    ]);
  }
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
    printRun(terminal, result.run, notes);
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
