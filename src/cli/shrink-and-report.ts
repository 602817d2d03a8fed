import { ChaosError } from '../base/errors.ts';
import { formatDuration } from '../base/figures.ts';
import { Interrupt } from '../base/interrupt.ts';
import { counted, type Results } from '../checker/verdict.ts';
import { stopped } from '../controller/harness-failure.ts';
import type { LoadedSystem, RunOptions } from '../controller/options.ts';
import { findNoReturn } from '../controller/shrink/no-return.ts';
import { type Shrunk, shrink } from '../controller/shrink/shrink.ts';
import { asScript, type Size, sizeOf } from '../controller/shrink/trial.ts';
import type { UserModules } from '../controller/user-module.ts';
import type { Operation } from '../history/operation.ts';
import { noReturnInWords } from '../report/story/no-return.ts';
import { runAndReport } from './run-and-report.ts';
import { exitStatus, type Terminal } from './terminal.ts';

export interface ShrinkWish {
  readonly options: RunOptions;
  /** The system under test, or undefined for the built-in Raft node. */
  readonly system: LoadedSystem | undefined;
  readonly budgetMs: number;
  /** The name of the command-line option that sets the time limit for shrinking. Messages suggest it to the user when time runs out. */
  readonly budgetOption: '--budget' | '--shrink';
  readonly modules: Omit<UserModules, 'system'>;
  readonly runsDirectory: string;
  readonly json: boolean;
  /** Stops the search early. The smallest run found so far is kept, unless the stop is forced. */
  readonly interrupt: Interrupt;
  /** The results of the original run. */
  readonly results: Results;
  readonly operations: readonly Operation[];
  /** A user-facing message that explains why a replay may differ from the original run, and what to do about it. */
  readonly ifDifferent: string;
}

export interface ShrunkAndReported {
  readonly status: number;
  readonly json: Readonly<Record<string, unknown>>;
}

/**
 * After shrinking, a second search looks for the moment at which the run's failure became inevitable. This is the extra time allowed for that search,
 * as a fraction of the time limit for shrinking.
 */
const moreForNoReturn = 1 / 2;

/** Searches for a smaller run with the same failure, and stores it with its report. */
export async function shrinkAndReport(terminal: Terminal, wish: ShrinkWish): Promise<ShrunkAndReported> {
  const { options, system, budgetMs, budgetOption, runsDirectory, json, interrupt, results, operations } = wish;
  const modules = { ...wish.modules, system: system?.module ?? null };
  const endMs = performance.now() + budgetMs;
  const from = sizeOf(options, results, operations);
  const original = await asScript(options, results, operations, system?.definition);
  if (original === null) {
    throw new ChaosError('replay-differs', 'the run cannot be made again exactly, so it cannot be shrunk', {
      remedy: wish.ifDifferent,
    });
  }
  terminal.say(`shrinking ${sizeInWords(from)}: ${original.sentence}`);
  const endedEarly = `  the search was ended early: it may find a smaller run with more time (${budgetOption})`;
  const isOverAt = (latestMs: number) => () => interrupt.requested || performance.now() > latestMs;
  const shrunk = await unlessForced(
    interrupt,
    shrink({
      ...original,
      modules,
      hasPrograms: system?.definition.program !== undefined,
      isOver: isOverAt(endMs),
      progress: ({ size, tried }) => terminal.status(`${sizeInWords(size)}; ${tried} runs tried`),
    }),
  );
  terminal.status('');
  const { smallest, tried, isMinimal } = shrunk;
  if (smallest === null || !isSmaller(smallest.size, from)) {
    if (!json) {
      terminal.print(`not shrunk: ${whyNotShrunk(shrunk)}`);
      if (!isMinimal) terminal.print(endedEarly);
    }
    return { status: exitStatus.unknown, json: { tried, isMinimal, from, to: null, run: null } };
  }
  const { run, size } = smallest;
  terminal.say('looking for the moment from which the failure was inevitable');
  const noReturnMs = endMs + budgetMs * moreForNoReturn - performance.now();
  const isOver = isOverAt(performance.now() + noReturnMs);
  const noReturn = await unlessForced(
    interrupt,
    findNoReturn({ ...{ run, modules, failure: original.failure, endMs: 1000 * size.seconds }, isOver }),
  );
  const noReturnSentence =
    noReturn === null ? whyNoNoReturn(wish, isOver() ? noReturnMs : null) : noReturnInWords(noReturn);
  // The first Ctrl-C stops only the search. The smallest run found must still be executed and stored, so it gets its own interrupt, which only a
  // second Ctrl-C triggers.
  const toTheEnd = new Interrupt();
  interrupt.onForce(() => toTheEnd.force());
  const same = { options: run, system: system?.definition, command: '', runsDirectory, interrupt: toTheEnd, json };
  const made = await runAndReport(terminal, { ...same, ...(noReturn === null ? {} : { noReturn }) });
  if (!json) {
    terminal.print(`  shrunk from ${sizeInWords(from)}`);
    terminal.print(`  to ${sizeInWords(size)}, by ${tried} runs`);
    if (!isMinimal) terminal.print(endedEarly);
    terminal.print(`  ${noReturnSentence}`);
  }
  return {
    status: made.status,
    json: { tried, isMinimal, from, to: size, noReturn, noReturnSentence, run: made.json },
  };
}

function unlessForced<T>(interrupt: Interrupt, work: Promise<T>): Promise<T> {
  return Promise.race([work, new Promise<never>((_, reject) => interrupt.onForce(() => reject(stopped('at once'))))]);
}

/**
 * Explains why the search did not find the point of no return (the moment at which the failure became inevitable). `timeMs` is the time limit if the
 * search hit it, or null otherwise.
 */
function whyNoNoReturn({ interrupt, budgetOption }: ShrinkWish, timeMs: number | null): string {
  const what = 'The point of no return was not found';
  if (interrupt.requested) return `${what}, for the search was ended early.`;
  if (timeMs === null) return `${what}, for too few continuations of the run could be made.`;
  return `${what} within ${Math.max(1, Math.round(timeMs / 1000))} s. Give the search more time with ${budgetOption}.`;
}

function whyNotShrunk({ smallest, tried, isMinimal }: Shrunk): string {
  if (smallest === null) return `the failure did not come again in ${tried} runs`;
  return isMinimal ? `the run is as small as it gets, as ${tried} runs show` : `none of ${tried} runs was smaller`;
}

/** Whether one run is smaller than another in at least one of the displayed metrics: duration, faults, operations or nodes. */
function isSmaller(size: Size, than: Size): boolean {
  const isShorter = size.seconds < than.seconds && durationInWords(size) !== durationInWords(than);
  return isShorter || size.faults < than.faults || size.operations < than.operations || size.nodes < than.nodes;
}

function sizeInWords(size: Size): string {
  const { faults, operations, nodes } = size;
  const parts = [counted(faults, 'fault'), counted(operations, 'operation'), counted(nodes, 'node')];
  return `${parts.join(', ')} and ${durationInWords(size)}`;
}

function durationInWords({ seconds }: Size): string {
  return formatDuration(seconds * 1e9);
}
