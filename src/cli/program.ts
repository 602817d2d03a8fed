import { Command, CommanderError } from 'commander';
import { asChaosError, UsageError } from '../base/errors.ts';
import { visibleLines } from '../base/shown-text.ts';
import { packageVersion } from '../controller/versions.ts';
import { readSettings, refuseRepeatedOptions } from './settings.ts';
import { exitStatus, inJson, Terminal } from './terminal.ts';

interface CommandModule {
  /** Registers the command's options and action. The action passes its exit status to `exit`. */
  configure(command: Command, exit: (status: number) => void): void;
}

/** Command descriptions. They live here because command modules are loaded lazily: loading them all takes half a second. */
const summaries: Readonly<Record<string, string>> = {
  init: 'write raft-chaos.config.ts and system.ts into this directory, to begin a test of your own system with',
  run: 'run a workload against a cluster while a nemesis hurts it, judge what happened, write a report',
  'crash-points':
    'cut the power before each write and sync in turn, and check that everything acknowledged is still there',
  nightly: 'make as many runs as a night has time for, group what broke, and write one page about it',
  merge: 'join the parts of a night that several machines have made',
  bisect: 'find the commit of the tested system that brought the failure of a stored run',
  issues: 'open or update an issue on GitHub for each failure of a night',
  check: 'judge a stored run, or a history from elsewhere',
  export: 'write a history as EDN, for Elle and Knossos, or as JSON lines',
  replay: 'make a stored run again: exactly if it was simulated, else with the same faults at the same times',
  shrink: 'find a small run, or a small part of a history, that shows the same failure',
  report: 'write report.html, junit.xml and summary.md again from what is stored',
  serve: 'show all runs and nights in the browser, also a run that is under way, and compare two runs',
  model: 'check the protocol itself: every order of events, up to a depth',
  backup: 'copy the state of a node that uses the Raft library, also while the node runs',
  recover: 'begin a new cluster with a backup, or with what is left of a lost one',
  list: 'list nemeses, workloads, checkers, models, planted bugs, systems and runs',
  doctor: 'try what a run needs of this machine, and say how to get what is missing',
  clean: 'remove what dead runs left in the Docker engine, and nothing else',
};

const statusHelp = `
Exit status: 0 valid, 1 invalid (an anomaly was found), 2 unknown, 254 bad usage, 255 the harness itself failed.`;

/** Runs one command line and returns its exit status. */
export async function runCommandLine(words: readonly string[]): Promise<number> {
  Terminal.begin();
  let status: number = exitStatus.valid;
  const exit = (value: number): void => {
    status = value;
  };
  const program = new Command('raft-chaos')
    .description('breaks replicated systems and checks whether they kept their promises')
    .version(packageVersion())
    .exitOverride()
    .configureOutput({
      writeOut: (text) => process.stdout.write(visibleLines(text)),
      writeErr: (text) => process.stderr.write(visibleLines(text)),
    })
    .showSuggestionAfterError()
    .addHelpText('after', statusHelp);
  const stubs = new Map(
    Object.entries(summaries).map(([name, summary]) => [name, program.command(name).description(summary)]),
  );
  const load = async (names: readonly string[]): Promise<void> => {
    for (const name of names) {
      const command = stubs.get(name);
      if (command === undefined || !stubs.delete(name)) continue;
      const module = (await import(`./commands/${name}.ts`)) as CommandModule;
      module.configure(command, exit);
    }
  };
  if (words[0] === 'complete') {
    await load(Object.keys(summaries));
    const { default: completeInShells } = await import('@bomb.sh/tab/commander');
    completeInShells(program);
  } else {
    program.command('complete');
    await load(words);
  }
  program.commands.at(-1)?.description('print a script that completes commands and options in your shell');
  readSettings(program, () => load([...stubs.keys()]));
  refuseRepeatedOptions(program);
  try {
    await program.parseAsync([...words], { from: 'user' });
  } catch (error) {
    // Commander also throws after printing help on request, which is not a failure.
    if (error instanceof CommanderError && error.exitCode === 0) return exitStatus.valid;
    return failed(words, error);
  }
  return status;
}

/** Reports why a command failed, as text and, with `--json`, as JSON. Returns the exit status. */
export function failed(words: readonly string[], thrown: unknown): number {
  const terminal = new Terminal();
  // Commander has already printed its own errors, so do not print them again.
  const isPrinted = thrown instanceof CommanderError;
  const error = isPrinted ? new UsageError(thrown.code, thrown.message) : asChaosError(thrown, 'internal error');
  const status = isPrinted ? exitStatus.usage : terminal.fail(error);
  if (words.includes('--json')) terminal.printJson({ status, error: inJson(error) });
  return status;
}
