import { type Command, Option } from 'commander';
import { parseDurationMs } from '../../base/duration.ts';
import { UsageError } from '../../base/errors.ts';
import type { Interrupt } from '../../base/interrupt.ts';
import { planCount, planInWords } from '../../controller/default-plans.ts';
import { completeOptions, type GivenOptions } from '../../controller/options.ts';
import { ownSystem } from '../../controller/own-system.ts';
import { commandOf } from '../../controller/run-command.ts';
import { drawOptions } from '../../controller/swarm/draw.ts';
import { orBackend } from '../../system/definition.ts';
import { integerOption } from '../option-values.ts';
import { runAndReport, windingUp } from '../run-and-report.ts';
import {
  addRunOptions,
  askedNemeses,
  askedSystem,
  askedWorkload,
  firstSeed,
  type RunArguments,
  runOptionsOf,
} from '../run-options.ts';
import { runSwarm } from '../swarm.ts';
import { interruptibly, mergeStatuses, Terminal } from '../terminal.ts';

export interface RunCommandArguments extends RunArguments {
  readonly backend: string;
  readonly seeds?: string;
  readonly keep?: boolean;
  readonly keepGoing?: boolean;
  readonly shrink?: string;
  readonly discardTraces?: boolean;
  readonly runsDir: string;
  readonly json?: boolean;
}

const seedsHelp = `
With --backend sim and --seeds above 1 the runs are a swarm: on all cores, each with what is not given here drawn by its
seed: nodes, workload, nemeses, rate, time-outs, latencies. Only runs that are not valid are kept.`;

export function configure(command: Command, exit: (status: number) => void): void {
  addRunOptions(command)
    .option('--seeds <count>', 'run this many times, with as many seeds', '1')
    .addOption(
      new Option('--keep-going', 'count failures instead of stopping at the first, if many runs are simulated'),
    )
    .option('--shrink <duration>', 'how long a swarm may shrink the first invalid run; 0 for not at all', '1m')
    .option('--discard-traces', "delete the nodes' traces of valid runs once the report shows them")
    .option('--keep', 'let the containers of a run that is not valid run on, and say how to enter and remove them')
    .option('--runs-dir <directory>', 'the directory for the folders of runs', 'runs')
    .option('--json', 'print one JSON document instead of text')
    .addHelpText('after', seedsHelp)
    .action(async (given: RunCommandArguments) =>
      exit(await runCommand(given, command.getOptionValueSource('shrink') === 'cli')),
    );
}

/** Executes the runs specified by the options. Resolves to the exit status. `isShrinkTyped` is false if `--shrink` is a default or a project setting. */
export async function runCommand(asIs: RunCommandArguments, isShrinkTyped = false): Promise<number> {
  const terminal = new Terminal();
  const system = await askedSystem(asIs.system);
  const given = { ...asIs, ...(await askedNemeses(asIs.nemesis)) };
  const modules = { ...(system === undefined ? {} : { system }), ...(await askedWorkload(asIs.workload)) };
  const seed = firstSeed(given.seed);
  const count = integerOption('--seeds', given.seeds ?? '1', 1, 1_000_000);
  const shrinkMs = parseDurationMs(given.shrink ?? '0', '--shrink');
  const complete = (asked: GivenOptions) =>
    asked.backend === 'sim' && count > 1 ? drawOptions(asked, seed) : completeOptions(asked, seed);
  const options = await runOptionsOf(given, modules, complete, (line) => terminal.say(line));
  if ((options.nodeCount ?? 5) % 2 === 0) {
    terminal.say('warning: an even number of nodes survives no more failures than one node fewer');
  }
  const seeds = { firstSeed: seed, count };
  const { runsDir: runsDirectory, json = false, keepGoing = false, discardTraces = false } = given;
  const keepCluster = given.keep === true;
  if (keepCluster && options.backend === 'sim') {
    throw new UsageError('bad-option', '--keep: a simulated cluster ends with its run', {
      remedy: `Leave out --keep: \`raft-chaos replay\` repeats a simulated run exactly.${orBackend('docker', options.system?.definition ?? ownSystem)}`,
    });
  }
  if (options.backend === 'sim' && count > 1) {
    return runSwarm(terminal, { given: options, ...seeds, keepGoing, runsDirectory, json, shrinkMs });
  }
  if (isShrinkTyped && shrinkMs > 0) {
    throw new UsageError('bad-option', '--shrink requires a swarm: --backend sim and --seeds above 1', {
      remedy: 'Leave it out, and shrink an invalid run with `raft-chaos shrink FOLDER`.',
    });
  }
  const wanted = { given: options, ...seeds, runsDirectory, discardTraces, keepCluster, json };
  return interruptibly(terminal, windingUp, (interrupt) => runInTurn(terminal, interrupt, wanted));
}

interface InTurn {
  readonly given: GivenOptions;
  readonly firstSeed: number;
  readonly count: number;
  readonly runsDirectory: string;
  readonly discardTraces: boolean;
  readonly keepCluster: boolean;
  readonly json: boolean;
}

async function runInTurn(
  terminal: Terminal,
  interrupt: Interrupt,
  { given, firstSeed: first, count, ...kept }: InTurn,
) {
  const { json } = kept;
  const statuses: number[] = [];
  const runs: unknown[] = [];
  for (let place = 0; place < count && !(interrupt.requested && statuses.length > 0); place++) {
    const options = completeOptions(given, (first + place) % 2 ** 32);
    if (options.plan !== undefined) {
      const others = count === 1 ? `. --seeds ${planCount} goes through all plans` : '';
      terminal.say(`plan ${planInWords(options.plan)}${others}`);
    }
    const request = { options, system: given.system?.definition, command: commandOf(options), ...kept, interrupt };
    const finished = await runAndReport(terminal, request);
    statuses.push(finished.status);
    runs.push(finished.json);
    // Stop here if this run's nodes were left running for the user to inspect.
    if ((finished.run?.detached.length ?? 0) > 0) break;
    if (!json && count > 1) terminal.say(`${statuses.length} of ${count} runs done`);
  }
  if (!json && statuses.length > 1) {
    const ended = (status: number): number => statuses.filter((each) => each === status).length;
    const [valid, invalid] = [ended(0), ended(1)];
    terminal.print(
      `${statuses.length} runs: ${valid} valid, ${invalid} invalid, ${statuses.length - valid - invalid} unknown or failed`,
    );
  }
  if (json) terminal.printJson(count === 1 ? runs[0] : { status: mergeStatuses(statuses), runs });
  return mergeStatuses(statuses);
}
