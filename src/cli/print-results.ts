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
  const { firstSeed, livenessChecked, verified, shrunk } = swarm;
  if (shrunk !== null) printShrinkResult(terminal, shrunk, '--shrink');
  terminal.print(`${describeCounts(swarm)}${swarm.interrupted ? '; interrupted' : ''}`);
  terminal.print(
    `  seeds from ${firstSeed}; ${livenessChecked} were checked for liveness during faults; ${verified} passed the determinism check`,
  );
  const unknown = swarm.notValid.filter(({ valid }) => valid === 'unknown').map(({ seed }) => seed);
  const seeds = [...unknown.slice(0, maxPrintedSeeds), ...(unknown.length > maxPrintedSeeds ? ['...'] : [])].join(', ');
  if (unknown.length > 0)
    terminal.print(`  unknown: seeds ${seeds}; ${swarm.unknownReason ?? 'too few to affect the exit status'}`);
  for (const { sentence, runs, seed } of swarm.warnings)
    terminal.print(`  warning: ${sentence} (${pluralize(runs, 'run')}, such as seed ${seed})`);
  for (const line of describeCoverage(swarm)) terminal.print(`  ${line}`);
}

/** Lists the rare states that no run reached, because bugs that depend on them were not tested, then those that at most 20 % reached. */
function describeCoverage({
  rareStates,
  coverage,
  completed,
}: Pick<SwarmResult, 'rareStates' | 'coverage' | 'completed'>): readonly string[] {
  if (rareStates.length === 0) return [];
  const states = rareStates.map((state) => ({ state, runs: coverage[state] ?? 0 }));
  const unreached = states.filter(({ runs }) => runs === 0).map(({ state }) => state);
  const count = `${states.length - unreached.length} of ${states.length} rare states were reached`;
  const rarelyReached = states
    .filter(({ runs }) => runs > 0 && 5 * runs <= completed)
    .sort((a, b) => a.runs - b.runs)
    .map(({ state, runs }) => `  in ${pluralize(runs, 'run')}: ${state}`);
  return [unreached.length === 0 ? count : `${count}; not reached: ${unreached.join('; ')}`, ...rarelyReached];
}

/** Prints the result of shrinking. `budgetFlag` is the flag to suggest for giving the search more time. */
export function printShrinkResult(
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
    terminal.print(`  to ${describeSize(result.to)}, after ${result.attempts} runs`);
    terminal.print(`  ${result.noReturnSentence}`);
  }
  if (!result.isMinimal) terminal.print(`  shrinking stopped early; a larger ${budgetFlag} may give a smaller result`);
}

export function printNightly(terminal: Terminal, { report, record }: NightlyResult): void {
  terminal.printVerdict(record.valid, record.summary);
  for (const { fingerprint, sentence, rate, runs } of record.groups) {
    const [low, high] = rate.interval.map((fraction) => Math.round(100 * fraction));
    terminal.print(
      `  ${fingerprint}: ${rate.failed} of ${rate.runs} runs (95 % confidence interval ${low} to ${high} %)`,
    );
    terminal.print(`    ${sentence}`);
    terminal.print(`    reproduce: ${runs[0]?.command}`);
  }
  for (const { code, runs, sentence } of record.inconclusive)
    terminal.print(`  no verdict: ${runs} (${code}): ${sentence}`);
  terminal.print(`  report: ${relative(process.cwd(), report)}`);
}
