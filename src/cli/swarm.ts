import { asChaosError, ChaosError } from '../base/errors.ts';
import { Interrupt } from '../base/interrupt.ts';
import { counted } from '../checker/verdict.ts';
import type { GivenOptions } from '../controller/options.ts';
import { ownSystem } from '../controller/own-system.ts';
import { commandOf } from '../controller/run-command.ts';
import type { StoredRun } from '../controller/stored-run.ts';
import { drawOptions } from '../controller/swarm/draw.ts';
import { isFailure, swarm } from '../controller/swarm/swarm.ts';
import type { SwarmRun } from '../controller/swarm/worker.ts';
import { runAndReport } from './run-and-report.ts';
import { type ShrunkAndReported, shrinkAndReport } from './shrink-and-report.ts';
import { SwarmTally } from './swarm-tally.ts';
import { exitStatus, interruptibly, mergeStatuses, type Terminal } from './terminal.ts';

export interface SwarmArguments {
  readonly given: GivenOptions;
  readonly firstSeed: number;
  readonly count: number;
  readonly keepGoing: boolean;
  readonly runsDirectory: string;
  readonly json: boolean;
  /** The time limit for shrinking the first stored invalid run; 0 to skip it. */
  readonly shrinkMs: number;
}

/**
 * Limits on how many runs without a valid verdict are stored with a report: `mostKept` in total, and `mostAlike` among those with the same kinds of
 * anomalies.
 */
const mostKept = 10;
const mostAlike = 3;

/**
 * Simulates many runs and tallies their results. The runs are not stored as they execute. Afterwards, some of those without a valid verdict are
 * executed again from their seeds and stored with reports.
 */
export async function runSwarm(terminal: Terminal, wanted: SwarmArguments): Promise<number> {
  // `drawOptions` throws on conflicting options. Call it here to fail before any thread starts.
  drawOptions(wanted.given, wanted.firstSeed);
  return interruptibly(terminal, 'ending the runs under way', (interrupt) => runAll(terminal, wanted, interrupt));
}

async function runAll(terminal: Terminal, wanted: SwarmArguments, interrupt: Interrupt): Promise<number> {
  const tally = new SwarmTally(wanted.count, wanted.given.system?.definition ?? ownSystem);
  const ended = (run: SwarmRun): void => {
    tally.add(run);
    if (isFailure(run) && !wanted.json) printRun(terminal, run);
    terminal.status(tally.line());
  };
  terminal.say(`swarm of ${wanted.count} runs, seeds from ${wanted.firstSeed}`);
  await swarm({ ...wanted, interrupt, ended, verified: () => tally.verified() });
  terminal.status('');
  const interrupted = interrupt.requested;
  const kept = await keepNotValid(terminal, wanted, tally.notValid, interrupt);
  const shrunk = interrupt.requested ? null : await shrinkFirst(terminal, wanted, kept, interrupt);
  // The tally has already weighed the unknown runs.
  const repeated = kept.map((run) => run.status).filter((each) => each !== exitStatus.unknown);
  const status = mergeStatuses([tally.status(interrupted), ...repeated]);
  const warnings = tally.warnings();
  if (wanted.json) {
    const { count: asked, firstSeed } = wanted;
    const folders = new Map(kept.map(({ seed, folder }) => [seed, folder]));
    const notValid = tally.notValid.map((run) => ({ ...inJson(run), folder: folders.get(run.options.seed) ?? null }));
    terminal.printJson({ status, asked, firstSeed, interrupted, ...tally.counts(), warnings, notValid, shrunk });
  } else {
    terminal.print(`${tally.line()}${interrupted ? '; interrupted' : ''}`);
    terminal.print(`  seeds from ${wanted.firstSeed}; ${tally.demands()}`);
    const unknown = tally.notValid.filter(({ valid }) => valid === 'unknown').map(({ options }) => options.seed);
    if (unknown.length > 0) {
      const weight = tally.whyUnknown() ?? 'too few to decide the status';
      terminal.print(
        `  unknown: seeds ${unknown.slice(0, mostKept).join(', ')}${unknown.length > mostKept ? ', ...' : ''}; ${weight}`,
      );
    }
    for (const { sentence, runs, seed } of warnings)
      terminal.print(`  warning: ${sentence} (${counted(runs, 'run')}, such as seed ${seed})`);
    for (const line of tally.coverage()) terminal.print(`  ${line}`);
  }
  return status;
}

interface Kept {
  readonly seed: number;
  readonly status: number;
  readonly folder: string | null;
  readonly run: StoredRun | null;
}

/** Shrinks the first stored invalid run. Resolves to a JSON description of the result, or null if there is no such run. */
async function shrinkFirst(
  terminal: Terminal,
  { shrinkMs, given, runsDirectory, json }: SwarmArguments,
  kept: readonly Kept[],
  interrupt: Interrupt,
): Promise<ShrunkAndReported['json'] | null> {
  const run = kept.find((each) => each.run?.results.valid === false)?.run ?? null;
  if (run === null || shrinkMs === 0) return null;
  const { test, results, operations } = run;
  try {
    const shrunk = await shrinkAndReport(terminal, {
      system: given.system,
      ...{ options: test.options, budgetMs: shrinkMs, runsDirectory, json, interrupt, results, operations },
      budgetOption: '--shrink',
      modules: { workload: given.workloadModule ?? null, nemeses: [] },
      ifDifferent: 'This is a bug of the simulation.',
    });
    return shrunk.json;
  } catch (thrown) {
    // Print errors from shrinking, but do not let them change the swarm's result.
    terminal.fail(asChaosError(thrown, 'shrinking'));
    return null;
  }
}

/**
 * Executes a selection of the runs without a valid verdict again, this time storing them with reports. If the user has already pressed Ctrl-C, only
 * one run is repeated. A second Ctrl-C cancels that run too.
 */
async function keepNotValid(
  terminal: Terminal,
  { given, runsDirectory, json }: SwarmArguments,
  notValid: readonly SwarmRun[],
  swarmInterrupt: Interrupt,
): Promise<readonly Kept[]> {
  const interrupt = new Interrupt();
  swarmInterrupt.onForce(() => interrupt.force());
  if (!swarmInterrupt.requested) swarmInterrupt.onRequest(() => interrupt.request());
  const repeatable = notValid.filter(({ abortCode }) => abortCode === undefined);
  const worstFirst = examples([...repeatable.filter(isFailure), ...repeatable.filter((run) => !isFailure(run))]);
  const kept: Kept[] = [];
  for (const run of worstFirst.slice(0, swarmInterrupt.requested ? 1 : undefined)) {
    if (interrupt.requested) break;
    const { options } = run;
    const command = commandOf(options);
    // The history of an interrupted repeat cannot match the original's.
    const compare = ({ historySha256 }: StoredRun) => (interrupt.requested ? null : surpriseOf(run, historySha256));
    const system = given.system?.definition;
    const again = await runAndReport(terminal, { options, system, command, runsDirectory, interrupt, json, compare });
    kept.push({ seed: options.seed, status: again.status, folder: again.run?.folder ?? null, run: again.run });
  }
  return kept;
}

/** Picks a few runs for each kind of failure, because further runs of the same kind add no information. */
function examples(runs: readonly SwarmRun[]): readonly SwarmRun[] {
  const alike = new Map<string, number>();
  const chosen = runs.filter(({ valid, anomalies }) => {
    const sort = [valid, ...anomalies.map(({ kind }) => kind).sort()].join();
    const count = (alike.get(sort) ?? 0) + 1;
    alike.set(sort, count);
    return count <= mostAlike;
  });
  return chosen.slice(0, mostKept);
}

/** Returns an error if a repeated run's history differs from the original's, or null otherwise. */
function surpriseOf({ valid, summary, historySha256, options }: SwarmRun, again: string): ChaosError | null {
  if (again === historySha256) return null;
  const how =
    valid === null
      ? `failed in the swarm (${summary}), and not when it was made again`
      : 'made another history the second time: something in the program does not follow from the seed, such as real time, threads or machine code';
  return new ChaosError('not-the-same', `the run of seed ${options.seed} ${how}`);
}

function printRun(terminal: Terminal, { valid, abortCode, summary, anomalies, options }: SwarmRun): void {
  terminal.printVerdict(abortCode === undefined ? valid : 'unknown', `seed ${options.seed}: ${summary}`);
  for (const { kind, sentence } of anomalies) terminal.print(`  ${kind}: ${sentence}`);
  terminal.print(`  again: ${commandOf(options)}`);
}

function inJson({ options, valid, abortCode, summary, anomalies, historySha256 }: SwarmRun) {
  return {
    seed: options.seed,
    valid,
    abortCode,
    summary,
    anomalies,
    historySha256,
    options,
    command: commandOf(options),
  };
}
