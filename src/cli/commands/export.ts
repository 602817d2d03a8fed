import { existsSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { type Command, Option } from 'commander';
import { convertHistory } from '../../api/check/conversion.ts';
import { checkerOptions, fileOptions, isFolder, readOptionsOf, rejectOptions } from '../../api/check/options.ts';
import { asChaosError, ChaosError, UsageError } from '../../base/errors.ts';
import { escapeControlLines } from '../../base/escape.ts';
import { parseOptions } from '../../base/options.ts';
import { writeOutput } from '../../base/real/folder-files.ts';
import { resolveLatest } from '../../base/real/latest-run.ts';
import type { CheckerOptions } from '../../controller/check/checker-options.ts';
import { ednLines, isIndependent } from '../../history/formats/edn-writer.ts';
import { type HistoryFormat, historyFormats } from '../../history/formats/format.ts';
import type { Operation } from '../../history/operation.ts';
import { type HistoryFile, readHistory } from '../../history/read-file.ts';
import type { TimeUnit } from '../../history/times.ts';
import { formatOperation } from '../../history/writer.ts';
import { Terminal } from '../terminal.ts';

interface ExportArguments extends Pick<CheckerOptions, 'nilRead' | 'failedCas'> {
  readonly format: 'edn' | 'jsonl';
  readonly from: HistoryFormat | 'auto';
  readonly rename?: string;
  readonly timeUnit?: TimeUnit;
  readonly ambiguousCells?: 'text' | 'parsed';
  readonly output?: string;
  readonly partial?: boolean;
}

export function configure(command: Command): void {
  command
    .argument('<path>', 'a run folder or a history file', resolveLatest)
    .addOption(new Option('--format <format>', 'output format').choices(['edn', 'jsonl']).makeOptionMandatory())
    .addOption(new Option('--from <format>', 'input format').choices(['auto', ...historyFormats]).default('auto'))
    .option('--rename <list>', fileOptions.rename.description)
    .option('--partial', 'export the whole records of a file that is cut off')
    .addOption(new Option('--nil-read <meaning>', checkerOptions.nilRead.description).choices(['absent', 'unknown']))
    .addOption(
      new Option('--failed-cas <meaning>', 'what a failed cas or acquire means').choices([
        'value-differed',
        'never-happened',
      ]),
    )
    .option('--time-unit <unit>', fileOptions.timeUnit.description)
    .option('--ambiguous-cells <reading>', fileOptions.ambiguousCells.description)
    .option('--output <file>', 'output file (default: standard output)')
    .action(exportHistory);
}

async function exportHistory(path: string, args: ExportArguments): Promise<void> {
  const { format, output, nilRead, failedCas } = args;
  const terminal = new Terminal();
  const { warnings, cut, ...input } = await readInput(path, args);
  if (cut !== undefined && !args.partial) {
    throw new UsageError('bad-history', cut.sentence, {
      remedy: 'An export would hide that. Pass --partial to export the rest, and check the result with --partial too.',
    });
  }
  for (const warning of warnings) {
    terminal.log(`warning: ${warning}`);
  }
  const meanings = { ...(nilRead && { nilRead }), failedCas };
  const operations = convertHistory(input.operations, { format: input.format, ...meanings }, format);
  const lines = format === 'edn' ? ednLines(operations, isIndependent(operations)) : jsonLines(operations);
  await write(lines, output);
}

/** Compares the files themselves, since links give one file many paths. */
function requireOtherFile(output: string | undefined, inputs: readonly string[]): void {
  const identity = output === undefined ? null : identityOf(output);
  if (identity !== null && inputs.some((input) => identityOf(input) === identity)) {
    throw new UsageError('bad-option', `--output ${output} would replace the input`, {
      remedy: 'Choose another path for the output.',
    });
  }
}

/** Returns null unless the path leads to a regular file. Writing reports what is wrong with it. */
function identityOf(path: string): string | null {
  const stats = existsSync(path) ? statSync(path, { bigint: true }) : null;
  return stats?.isFile() ? `${stats.dev}:${stats.ino}` : null;
}

async function readInput(path: string, args: ExportArguments): Promise<HistoryFile> {
  const { from, rename, timeUnit, ambiguousCells, output } = args;
  const values = parseOptions(fileOptions, { rename, timeUnit, ambiguousCells });
  if (!isFolder(path)) {
    requireOtherFile(output, [path]);
    return readHistory(path, from, readOptionsOf(values));
  }
  // Reading a run takes much of the harness, which is slow to load.
  const { readRunHistory, runFiles } = await import('../../controller/store/run-folder.ts');
  requireOtherFile(
    output,
    Object.values(runFiles).map((name) => join(path, name)),
  );
  rejectOptions(fileOptions, values, 'a history file');
  return readRunHistory(path);
}

function* jsonLines(operations: readonly Operation[]): Generator<string> {
  for (const operation of operations) {
    yield formatOperation(operation);
  }
}

async function write(lines: Iterable<string>, output: string | undefined): Promise<void> {
  try {
    if (output !== undefined) {
      writeOutput(output, toChunks(lines));
    } else {
      const print = promisify<string, void>(process.stdout.write.bind(process.stdout));
      for (const chunk of toChunks(lines)) {
        // A terminal would interpret control characters. Both export formats allow them to be
        // escaped.
        await print(process.stdout.isTTY ? escapeControlLines(chunk) : chunk);
      }
    }
  } catch (thrown) {
    if (thrown instanceof UsageError) {
      throw thrown;
    }
    const { code, message } = asChaosError(thrown, `cannot write ${output ?? 'to standard output'}`);
    // It is not an error for the reader to close the pipe early, as `head` does.
    if (output === undefined && code === 'EPIPE') {
      return;
    }
    throw new ChaosError(code, message, {
      remedy: 'Pass a writable file to --output.',
      cause: thrown,
    });
  }
}

const chunkLength = 1 << 16;

/** Batches lines into larger chunks, which are much faster to write. */
function* toChunks(lines: Iterable<string>): Generator<string> {
  let chunk = '';
  for (const line of lines) {
    chunk += line;
    if (chunk.length < chunkLength) {
      continue;
    }
    yield chunk;
    chunk = '';
  }
  if (chunk !== '') {
    yield chunk;
  }
}
