import { Readable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { type Command, Option } from 'commander';
import { isFolder } from '../../api/check/options.ts';
import { exitStatus } from '../../api/status.ts';
import { asChaosError, ChaosError, UsageError } from '../../base/errors.ts';
import { escapeControlLines } from '../../base/escape.ts';
import { writeOutput } from '../../base/real/folder-files.ts';
import { readRunHistory } from '../../controller/store/run-folder.ts';
import { ednLines, isIndependent } from '../../history/formats/edn-writer.ts';
import { type HistoryFormat, historyFormats } from '../../history/formats/format.ts';
import type { Operation } from '../../history/operation.ts';
import { readHistory } from '../../history/read-file.ts';
import { formatOperation } from '../../history/writer.ts';
import { Terminal } from '../terminal.ts';

interface ExportArguments {
  readonly format: 'edn' | 'jsonl';
  readonly from: HistoryFormat | 'auto';
  readonly output?: string;
}

export function configure(command: Command, exit: (status: number) => void): void {
  command
    .argument('<path>', 'the folder of a run, or the file of a history')
    .addOption(new Option('--format <format>', 'to write').choices(['edn', 'jsonl']).makeOptionMandatory())
    .addOption(new Option('--from <format>', 'of the file').choices(['auto', ...historyFormats]).default('auto'))
    .option('--output <file>', 'where to write it; to standard output unless given')
    .action(async (path: string, given: ExportArguments) => exit(await exportHistory(path, given)));
}

async function exportHistory(path: string, { format, from, output }: ExportArguments): Promise<number> {
  const terminal = new Terminal();
  const { operations, warnings } = isFolder(path) ? readRunHistory(path) : readHistory(path, from);
  for (const warning of warnings) terminal.say(`warning: ${warning}`);
  const lines = format === 'edn' ? ednLines(operations, isIndependent(operations)) : jsonLines(operations);
  await write(lines, output);
  return exitStatus.valid;
}

function* jsonLines(operations: readonly Operation[]): Generator<string> {
  for (const operation of operations) yield formatOperation(operation);
}

async function write(lines: Iterable<string>, output: string | undefined): Promise<void> {
  try {
    if (output !== undefined) writeOutput(output, pieces(lines));
    else {
      const text = process.stdout.isTTY ? shownPieces(lines) : pieces(lines);
      await pipeline(Readable.from(text, { objectMode: true }), process.stdout, { end: false });
    }
  } catch (thrown) {
    if (thrown instanceof UsageError) throw thrown;
    const { code, message } = asChaosError(thrown, `cannot write ${output ?? 'to standard output'}`);
    // It is not an error for the reader to close the pipe early, as `head` does.
    if (output === undefined && code === 'EPIPE') return;
    throw new ChaosError(code, message, {
      remedy: 'Name a file that can be written to, with --output.',
      cause: thrown,
    });
  }
}

const pieceLength = 1 << 16;

/** Batches lines into larger chunks, which are much faster to write. */
function* pieces(lines: Iterable<string>): Generator<string> {
  let piece = '';
  for (const line of lines) {
    piece += line;
    if (piece.length < pieceLength) continue;
    yield piece;
    piece = '';
  }
  if (piece !== '') yield piece;
}

/**
 * Batches lines into larger chunks and escapes control characters, which a terminal would otherwise interpret. Both export formats allow these
 * escapes.
 */
function* shownPieces(lines: Iterable<string>): Generator<string> {
  for (const piece of pieces(lines)) yield escapeControlLines(piece);
}
