import { relative } from 'node:path';
import type { NightlyResult } from '../api/nightly/result.ts';
import type { RunsResult } from '../api/run.ts';
import type { HistoryShrinkResult } from '../api/shrink/history.ts';
import { describeSize, type RunShrinkResult } from '../api/shrink/run.ts';
import { exitStatus } from '../api/status.ts';
import type { SwarmResult } from '../api/swarm.ts';
import { pluralize } from '../checker/verdict.ts';
import { describeCounts } from './print-progress.ts';
import type { Terminal } from './terminal.ts';

/** Prints the summary of several runs. The verdict of each has been printed as it ended. */
export function printRuns(terminal: Terminal, result: RunsResult): void {
  if ('notValid' in result) printSwarm(terminal, result);
  if ('notValid' in result || !('runs' in result) || result.runs.length < 2) return;
  const { runs } = result;
  const count = (status: number): number => runs.filter((run) => run.status === status).length;
  const [valid, invalid] = [count(exitStatus.valid), count(exitStatus.invalid)];
  terminal.print(
    `${runs.length} runs: ${valid} valid, ${invalid} invalid, ${runs.length - valid - invalid} unknown or failed`,
  );
}

const maxPrintedSeeds = 10;

function printSwarm(terminal: Terminal, swarm: SwarmResult): void {
  const { firstSeed, demandingProgress, verified, shrunk } = swarm;
  if (shrunk !== null) printShrunk(terminal, shrunk, '--shrink');
  terminal.print(`${describeCounts(swarm)}${swarm.interrupted ? '; interrupted' : ''}`);
  terminal.print(
    `  seeds from ${firstSeed}; ${demandingProgress} required progress during faults; ${verified} were repeated with the same history`,
  );
  const unknown = swarm.notValid.filter(({ valid }) => valid === 'unknown').map(({ seed }) => seed);
  const seeds = [...unknown.slice(0, maxPrintedSeeds), ...(unknown.length > maxPrintedSeeds ? ['...'] : [])].join(', ');
  if (unknown.length > 0)
    terminal.print(`  unknown: seeds ${seeds}; ${swarm.whyUnknown ?? 'too few to decide the status'}`);
  for (const { sentence, runs, seed } of swarm.warnings)
    terminal.print(`  warning: ${sentence} (${pluralize(runs, 'run')}, such as seed ${seed})`);
  for (const line of describeCoverage(swarm)) terminal.print(`  ${line}`);
}

/** Lists the rare states that no run reached, since no bug that depends on them can have shown, and then those that at most a fifth reached. */
function describeCoverage({
  rareStates,
  runsReaching,
  made,
}: Pick<SwarmResult, 'rareStates' | 'runsReaching' | 'made'>): readonly string[] {
  if (rareStates.length === 0) return [];
  const states = rareStates.map((state) => ({ state, runs: runsReaching[state] ?? 0 }));
  const never = states.filter(({ runs }) => runs === 0).map(({ state }) => state);
  const count = `${states.length - never.length} of ${states.length} rare states were reached`;
  const seldom = states
    .filter(({ runs }) => runs > 0 && 5 * runs <= made)
    .sort((a, b) => a.runs - b.runs)
    .map(({ state, runs }) => `  in ${pluralize(runs, 'run')}: ${state}`);
  return [never.length === 0 ? count : `${count}; never: ${never.join('; ')}`, ...seldom];
}

/** `budgetFlag` is the flag that gives the search more time. */
export function printShrunk(
  terminal: Terminal,
  result: RunShrinkResult | HistoryShrinkResult,
  budgetFlag = '--budget',
): void {
  if (result.to === null) terminal.print(`not shrunk: ${result.reason}`);
  else if ('history' in result) {
    terminal.printVerdict(false, result.summary);
    terminal.print(`  shrunk from ${pluralize(result.from, 'operation')} to ${result.to}: ${result.history}`);
    terminal.print(`  report: ${result.report}`);
    terminal.print(`  reproduce: ${result.command}`);
  } else {
    terminal.print(`  shrunk from ${describeSize(result.from)}`);
    terminal.print(`  to ${describeSize(result.to)}, by ${result.tried} runs`);
    terminal.print(`  ${result.noReturnSentence}`);
  }
  if (!result.isMinimal) terminal.print(`  the search ended early: it may get further with more time (${budgetFlag})`);
}

export function printNightly(terminal: Terminal, { report, record }: NightlyResult): void {
  terminal.printVerdict(record.valid, record.summary);
  for (const { fingerprint, sentence, rate, runs } of record.groups) {
    const [low, high] = rate.interval.map((part) => Math.round(100 * part));
    terminal.print(`  ${fingerprint}: ${rate.failed} of ${rate.runs} runs (95 % interval ${low} to ${high} %)`);
    terminal.print(`    ${sentence}`);
    terminal.print(`    reproduce: ${runs[0]?.command}`);
  }
  for (const { code, runs, sentence } of record.disturbances)
    terminal.print(`  no verdict: ${runs} (${code}): ${sentence}`);
  terminal.print(`  report: ${relative(process.cwd(), report)}`);
}
