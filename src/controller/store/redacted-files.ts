// Moves the nodes' files into a run's folder, without their secrets.

import { createReadStream, rmSync } from 'node:fs';
import { join } from 'node:path';
import { writeError } from '../../base/errors.ts';
import { listFilesRecursive } from '../../base/real/folder-files.ts';
import { writeSparseFile } from '../../base/real/sparse-file.ts';
import { overwriteSecrets, redact, redactData } from '../../base/secrets/secrets.ts';
import { formatJson, parseJson } from '../../history/formats/json.ts';
import { isTraceFile, readTraceBytes } from './trace-files.ts';

/** Lines longer than this are split, to limit memory use: a file may have no line breaks at all. */
const maxLineBytes = 1 << 24;

/**
 * Moves all files to `toFolder`, replacing the secrets in them. Logs keep their line numbers,
 * traces become plain JSON, and the files in `data/` keep their size.
 */
export async function moveRedacted(fromFolder: string, toFolder: string): Promise<void> {
  try {
    for (const { path } of listFilesRecursive(fromFolder)) {
      const source = join(fromFolder, path);
      const [name, chunks] = isTraceFile(path)
        ? [path.replace(/\.gz$/, ''), readTraceBytes(source)]
        : [path, createReadStream(source, { highWaterMark: 1 << 20 })];
      await writeSparseFile(join(toFolder, name), redactedChunks(name, chunks));
    }
  } catch (error) {
    throw writeError(error, toFolder);
  } finally {
    rmSync(fromFolder, { recursive: true, force: true });
  }
}

/**
 * Yields a file's redacted contents, in chunks that end at line breaks so as to split no secret.
 */
async function* redactedChunks(path: string, chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of chunks) {
    const bytes = Buffer.concat([rest, chunk]);
    const end = bytes.length > maxLineBytes ? bytes.length : bytes.lastIndexOf('\n') + 1;
    yield redactChunk(path, bytes.subarray(0, end));
    rest = bytes.subarray(end);
  }
  yield redactChunk(path, rest);
}

function redactChunk(path: string, bytes: Buffer): Buffer {
  if (/^nodes\/[^/]+\/data\//.test(path)) {
    return Buffer.from(overwriteSecrets(bytes.toString('latin1')), 'latin1');
  }
  const text = bytes.toString();
  const replacement = redact(text);
  if (replacement === text) {
    return bytes;
  }
  return Buffer.from(/\.jsonl?$/.test(path) ? text.split('\n').map(redactJsonLine).join('\n') : replacement);
}

function redactJsonLine(line: string): string {
  const replacement = redact(line);
  try {
    return replacement === line ? line : formatJson(redactData(parseJson(line)));
  } catch {
    // A node may have been killed in the middle of a line.
    return replacement;
  }
}
