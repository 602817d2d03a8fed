// Hints for command lines that commander has rejected. Commander itself knows only misspellings.

import { type Command, CommanderError } from 'commander';
import { shellQuote } from '../base/escape.ts';

/**
 * Flags of Jepsen, Maelstrom and k6, and what to write instead. The first that a command has wins.
 */
const foreignFlags = new Map([
  ['--node-count', ['--nodes']],
  ['--test-count', ['--seeds']],
  ['--nemesis-interval', ['--nemesis NAME:every=SECONDS']],
  ['--duration', ['--budget', '--time-limit']],
  ['--vus', ['--concurrency']],
]);

/** Adds a suggestion to a parse error, if there is one. All commands must have been loaded. */
export function withSuggestion(program: Command, error: CommanderError): CommanderError {
  const [problem = ''] = error.message.split('\n');
  // The message quotes the option, as '--depth' or '--depth=10'.
  const unknownFlag = error.code === 'commander.unknownOption' ? /'([^'=]+)/.exec(problem)?.[1] : undefined;
  const command = invokedCommand(program);

  const meantArgs = translateRaftLite(program.args) ?? addParentCommand(program, error.code, unknownFlag);
  const suggestion =
    (meantArgs && ['raft-chaos', ...meantArgs.map(shellQuote)].join(' ')) ??
    foreignFlags.get(unknownFlag ?? '')?.find((usage) => hasFlag(command, usage.split(' ')[0])) ??
    (error.code === 'commander.excessArguments' ? joinList(command, program.args) : null);
  return suggestion === null
    ? error
    : new CommanderError(error.exitCode, error.code, `${problem}\n(Did you mean \`${suggestion}\`?)`);
}

function invokedCommand(parent: Command): Command {
  const child = parent.commands.find((command) => command.name() === parent.args[0]);
  return child === undefined ? parent : invokedCommand(child);
}

function hasFlag(command: Command, flag: string | undefined): boolean {
  return flag !== undefined && command.options.some(({ long }) => long === flag);
}

/**
 * Turns `--nemesis partition kill` into `--nemesis partition,kill`, and likewise any other list.
 */
function joinList(command: Command, args: readonly string[]): string | null {
  const excess = command.args.slice(command.registeredArguments.length);
  const words = args.flatMap((arg) => /^(--[^=]+)=(.*)/.exec(arg)?.slice(1) ?? arg);
  for (const { long = '', flags } of command.options) {
    const [flag, ...items] = words.slice(words.indexOf(long)).slice(0, excess.length + 2);
    if (flag === long && flags.endsWith('<list>') && excess.every((word, index) => word === items[index + 1])) {
      return `${flag} ${shellQuote(items.join(',').replaceAll(/,+/g, ','))}`;
    }
  }
  return null;
}

/** For example, `check --depth 10` is rejected, but `model check --depth 10` would be accepted. */
function addParentCommand(program: Command, errorCode: string, unknownFlag: string | undefined): string[] | null {
  const [name, ...rest] = program.args;
  const meant = program.commands.flatMap(({ commands }) => commands).find((command) => command.name() === name);
  if (!meant?.parent) {
    return null;
  }
  const wouldAccept =
    errorCode === 'commander.unknownCommand' ||
    (errorCode === 'commander.missingArgument' && rest.length === 0) ||
    hasFlag(meant, unknownFlag);
  return wouldAccept ? [meant.parent.name(), ...program.args] : null;
}

/**
 * Translates a command line of raft-lite (another Raft implementation with a model checker), such
 * as `-m check -d 10`, to the equivalent here. Returns null for any other arguments.
 */
function translateRaftLite(args: readonly string[]): string[] | null {
  const flags = { '--mode': '-m', '-d': '--depth', '-s': '--nodes', '--server-count': '--nodes', '-n': '--network' };
  const renames = new Map(Object.entries(flags));
  const renamed = args.map((arg) => renames.get(arg) ?? arg);
  const index = renamed.indexOf('-m');
  const mode = index < 0 || !args[0]?.startsWith('-') ? undefined : renamed[index + 1];
  if (mode !== 'check' && mode !== 'explore') {
    return null;
  }
  return ['model', mode, '--compat', 'raft-lite', ...renamed.toSpliced(index, 2)];
}
