// The command line as a whole. Each command has a module, such as commands/run.ts, and a line in
// `commands` below. This file loads only the modules that are needed, and turns errors into exit
// statuses.

import { Command, CommanderError } from 'commander';
import { asChaosError, UsageError } from '../base/errors.ts';
import { escapeForLog } from '../base/escape.ts';
import { packageVersion } from '../base/real/package-folder.ts';
import { errorToJson, exitStatus, statusOfError } from '../runner/status.ts';
import { addConfigHook, rejectRepeatedOptions } from './config.ts';
import { examplesOf, helpConfiguration, helpText, helpWidth } from './help.ts';
import type { Exit } from './options.ts';
import { withSuggestion } from './suggestions.ts';
import { Terminal } from './terminal.ts';
import { rejectUnknownVariables } from './variables.ts';

interface CommandModule {
  /**
   * Registers the command's options and action. The exit status is 0 unless the action calls
   * `exit`.
   */
  configure(command: Command, exit: Exit): void;
}

interface LazyCommand {
  readonly summary: string;
  load(): Promise<CommandModule>;
}

/** The modules are loaded lazily, because loading them all takes half a second. */
const commands: Readonly<Record<string, LazyCommand>> = {
  init: {
    summary: 'create raft-chaos.config.ts and system.ts, to start testing your own system',
    load: () => import('./commands/init.ts'),
  },
  run: {
    summary: 'run a workload against a cluster while injecting faults, check the history, and write a report',
    load: () => import('./commands/run.ts'),
  },
  nightly: {
    summary: 'run tests until the time budget ends, and group failures',
    load: () => import('./commands/nightly.ts'),
  },
  check: { summary: 'check a stored run or a history file', load: () => import('./commands/check.ts') },
  export: {
    summary: 'convert a history to EDN, for Elle and Knossos, or to JSON lines',
    load: () => import('./commands/export.ts'),
  },
  replay: {
    summary: 'replay a stored run: exactly if it was simulated, otherwise with the same episodes',
    load: () => import('./commands/replay.ts'),
  },
  shrink: {
    summary: 'find a smaller run, or a part of a history, with the same failure',
    load: () => import('./commands/shrink.ts'),
  },
  report: {
    summary: 'regenerate the report.html, junit.xml and summary.md of a stored run',
    load: () => import('./commands/report.ts'),
  },
  inspect: {
    summary: "show a stored run's faults, leaders, operations and logs around a finding",
    load: () => import('./commands/inspect.ts'),
  },
  serve: { summary: 'browse stored runs, and watch a run in progress', load: () => import('./commands/serve.ts') },
  model: { summary: 'model-check the Raft protocol or your own model', load: () => import('./commands/model.ts') },
  list: {
    summary: 'list nemeses, workloads, checkers, models, planted bugs, systems and runs',
    load: () => import('./commands/list.ts'),
  },
  doctor: { summary: 'check that this machine can run tests', load: () => import('./commands/doctor.ts') },
};

const statusHelp = `
Exit status: 0 valid, 1 invalid (an anomaly was found), 2 unknown, 254 bad usage, 255 the harness itself failed.`;

/** Runs one command line and returns its exit status. */
export async function runCommandLine(args: readonly string[]): Promise<number> {
  Terminal.reset();
  let status: number = exitStatus.valid;
  const exit = (value: number): void => {
    status = value;
  };
  const program = createProgram();
  const load = addLazyCommands(program, exit);
  await load(args);
  program.hook('preAction', () => rejectUnknownVariables(program, () => load(Object.keys(commands))));
  addConfigHook(program);
  rejectRepeatedOptions(program);

  try {
    // Commander prints the help only for `--help`. The other flag selects what it contains.
    await program.parseAsync(args.includes('--help-all') ? [...args, '--help'] : args, { from: 'user' });
  } catch (error) {
    // Commander also throws after printing help on request, which is not a failure.
    if (error instanceof CommanderError && error.exitCode === 0) {
      return exitStatus.valid;
    }
    if (!(error instanceof CommanderError)) {
      return reportError(args, error);
    }
    await load(Object.keys(commands));
    return reportError(args, withSuggestion(program, error));
  }
  return status;
}

function createProgram(): Command {
  return new Command('raft-chaos')
    .description('injects faults into replicated systems and checks whether they keep their guarantees')
    .version(packageVersion())
    .option('--help-all', 'show all options of a command')
    .exitOverride()
    .configureOutput({
      writeOut: (text) => process.stdout.write(escapeForLog(text)),
      writeErr: (text) => process.stderr.write(escapeForLog(text)),
      // `reportError` prints errors, with better suggestions.
      outputError: () => undefined,
      getOutHelpWidth: helpWidth,
      getErrHelpWidth: helpWidth,
    })
    .configureHelp(helpConfiguration)
    .showSuggestionAfterError()
    .addHelpText('after', examplesOf(''))
    .addHelpText('after', helpText(statusHelp));
}

/**
 * Adds every command with only its description. The returned function loads the options and
 * actions of the named commands, each once, and ignores all other words, so it can be given a
 * whole command line.
 */
function addLazyCommands(program: Command, exit: Exit): (names: readonly string[]) => Promise<void> {
  const unloaded = new Map<string, Command>();
  for (const [name, { summary }] of Object.entries(commands)) {
    unloaded.set(name, program.command(name).description(summary).addHelpText('after', examplesOf(name)));
  }

  return async (names) => {
    for (const name of names) {
      const command = unloaded.get(name);
      if (command !== undefined) {
        unloaded.delete(name);
        const module = await commands[name]!.load();
        module.configure(command, exit);
      }
    }
  };
}

/** Reports why a command failed, as text and, with `--json`, as JSON. Returns the exit status. */
export function reportError(args: readonly string[], thrown: unknown): number {
  const terminal = new Terminal();
  const isFromParser = thrown instanceof CommanderError;
  const error = isFromParser ? new UsageError(thrown.code, thrown.message) : asChaosError(thrown, 'internal error');
  const status = statusOfError(error);

  if (!isFromParser) {
    terminal.printError(errorToJson(error));
  } else if (thrown.code !== 'commander.help') {
    // `commander.help` needs no message: no command was given, and the help has been printed.
    terminal.log(errorToJson(error).message);
  }
  if (args.includes('--json')) {
    terminal.printJson({ status, error: errorToJson(error) });
  }
  return status;
}
