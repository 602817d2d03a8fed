#!/usr/bin/env node
// `raft-admin`, the command of the package @raft-chaos/raft. It runs where the library does, so it
// has no dependency of its own.

import { parseArgs } from 'node:util';
import { asChaosError, errorCode, messageOf, UsageError, unknownNameError } from '../base/errors.ts';
import { escapeControlLines } from '../base/escape.ts';
import { backUp, describeRecovery, type Recovery, recoverCluster } from './recovery.ts';

const help = `Usage: raft-admin backup DIRECTORY BACKUP
       raft-admin recover BACKUP DIRECTORY --self NAME --address HOST:PORT

backup   Copies a node's data directory, even while the node runs. The copy may
         lack the newest messages.
recover  Writes the data directory of a new cluster's first node, from a backup
         or from a stopped node's directory. Messages that this source lacks are
         lost, even if they were acknowledged.

The destination must be empty or missing. The source is not modified.

Options of recover:
  --self NAME          the name of the first node
  --address HOST:PORT  the address at which other nodes will reach it
  --cluster-id NAME    the ID of the new cluster (default: that of the old one)

Options of both:
  --json               print the result or the error as JSON
  -h, --help           print this help

Examples:
  raft-admin backup data/n1 backups/monday
  raft-admin recover backups/monday data/n4 --self n4 --address 10.0.0.4:7000

Exit status: 0 done, 1 failed, 2 bad usage.`;

const commonOptions = { json: { type: 'boolean' } } as const;
const recoverOptions = {
  ...commonOptions,
  self: { type: 'string' },
  address: { type: 'string' },
  'cluster-id': { type: 'string' },
} as const;

interface Result {
  readonly recovery: Recovery;
  readonly text: string;
}

async function backup(args: string[]): Promise<Result> {
  const { positionals } = parseArgs({ args, options: commonOptions, allowPositionals: true });
  const { from, path } = directories(positionals, 'backup DIRECTORY BACKUP');

  const recovery = await backUp({ from, path });
  return { recovery, text: `${path} has ${describeRecovery(recovery)}.` };
}

async function recover(args: string[]): Promise<Result> {
  const { positionals, values, tokens } = parseArgs({
    args,
    options: recoverOptions,
    allowPositionals: true,
    tokens: true,
  });
  // `parseArgs` would keep only the last value.
  const names = tokens.flatMap((token) => (token.kind === 'option' ? token.name : []));
  const repeated = names.find((name, index) => names.indexOf(name) < index);
  if (repeated !== undefined) {
    throw usageError(`--${repeated} is given twice`);
  }
  const { from, path } = directories(positionals, 'recover BACKUP DIRECTORY');
  const { self, address, 'cluster-id': clusterId } = values;
  if (self === undefined || address === undefined) {
    throw usageError(`recover needs ${self === undefined ? '--self NAME' : '--address HOST:PORT'}`);
  }

  const recovery = await recoverCluster({ from, path, self, address, clusterId });
  const nextSteps =
    `Start ${self} on it with only itself in \`peers\`, and beyond loopback with \`secret\` or \`tls\`. ` +
    'Then add the others with `addMember`.';
  return { recovery, text: `${path} has ${describeRecovery(recovery)}.\n${nextSteps}` };
}

function directories(positionals: readonly string[], usage: string): { from: string; path: string } {
  const [from, path] = positionals;
  // An unset shell variable gives an empty path, which would mean the current directory.
  if (!from || !path || positionals.length > 2) {
    throw usageError(`expected two directories, as in \`${usage}\`, but got ${JSON.stringify(positionals)}`);
  }
  return { from, path };
}

function usageError(message: string): UsageError {
  return new UsageError('bad-usage', message, { remedy: 'See `raft-admin --help`.' });
}

function execute([command, ...args]: readonly string[]): Promise<Result> {
  switch (command) {
    case 'backup':
      return backup(args);
    case 'recover':
      return recover(args);
    case undefined:
      throw usageError('expected a command: backup or recover');
    default:
      throw unknownNameError('bad-usage', 'command', command, ['backup', 'recover'], 'See `raft-admin --help`.');
  }
}

function print(stream: NodeJS.WriteStream, text: string): void {
  stream.write(`${escapeControlLines(text)}\n`);
}

/** Returns the exit status. */
async function main(args: readonly string[]): Promise<number> {
  if (args.includes('--help') || args.includes('-h')) {
    print(process.stdout, help);
    return 0;
  }
  const isJson = args.includes('--json');
  try {
    const { recovery, text } = await execute(args);
    print(process.stdout, isJson ? JSON.stringify(recovery) : text);
    return 0;
  } catch (thrown) {
    // Only the first sentence of the parser's message is about the mistake.
    const error = errorCode(thrown)?.startsWith('ERR_PARSE_ARGS')
      ? usageError(messageOf(thrown).replace(/\.\s.*/s, ''))
      : asChaosError(thrown, 'internal error');
    const { code, message, remedy } = error;
    print(process.stderr, `error: ${message}\n${remedy ?? ''}`.trimEnd());
    if (isJson) {
      print(process.stdout, JSON.stringify({ error: { code, message, remedy } }));
    }
    return error instanceof UsageError || code === 'bad-config' ? 2 : 1;
  }
}

process.exitCode = await main(process.argv.slice(2));
