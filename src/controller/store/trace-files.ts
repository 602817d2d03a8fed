import { createReadStream, createWriteStream, renameSync, rmSync, statSync } from 'node:fs';
import { pipeline as connect } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { StringDecoder } from 'node:string_decoder';
import { createGunzip, createGzip } from 'node:zlib';
import { listDirectory, resolveFile } from '../../base/real/folder-files.ts';
import { minCompressedTraceBytes } from '../../cluster/cluster.ts';
import type { TraceSource } from './merged-traces.ts';

/**
 * The maximum number of bytes to read from each trace, which the built-in node writes in several
 * days.
 */
const maxTraceBytes = 16 * 1024 ** 3;
/** A stored run is untrusted, and gzip expands up to a thousandfold. Real traces stay far below. */
const maxExpansion = 100;
const maxLineChars = 1024 * 1024;

export function isTraceFile(path: string): boolean {
  return /^nodes\/[^/]+\/trace\.jsonl(\.gz)?$/.test(path);
}

/** Returns the path of a node's trace. Throws a UsageError if it is not a regular file. */
export function findTrace(runFolder: string, node: string): string | null {
  const path = `nodes/${node}/trace.jsonl`;
  return resolveFile(runFolder, path) ?? resolveFile(runFolder, `${path}.gz`);
}

export function traceFilesIn(runFolder: string, maxBytes = maxTraceBytes): TraceSource {
  const limitOf = (path: string) => Math.min(maxBytes, minCompressedTraceBytes + maxExpansion * statSync(path).size);
  return (node) => {
    const path = findTrace(runFolder, node);
    return path === null ? null : splitLines(readTraceBytes(path), limitOf(path));
  };
}

/** Compresses a run's large traces. A trace stays as it is if that fails, as on a full disk. */
export async function compressTraces(runFolder: string): Promise<void> {
  const compress = async (node: string): Promise<void> => {
    const path = resolveFile(runFolder, `nodes/${node}/trace.jsonl`);
    if (path === null || statSync(path).size < minCompressedTraceBytes) {
      return;
    }
    const partial = `${path}.gz.part`;
    try {
      await pipeline(createReadStream(path), createGzip({ level: 1 }), createWriteStream(partial));
      renameSync(partial, `${path}.gz`);
      rmSync(path);
    } catch {
      rmSync(partial, { force: true });
    }
  };
  await Promise.all(listDirectory(runFolder, 'nodes').map(compress));
}

/** Only a file that is not compressed can be read from a later `start`. */
export async function* readTraceBytes(path: string, start = 0): AsyncGenerator<Buffer, void> {
  const file = createReadStream(path, { start });
  yield* path.endsWith('.gz') ? connect(file, createGunzip({ chunkSize: 1 << 16 }), () => {}) : file;
}

/**
 * Yields a file's lines in batches. Yields null to mark a gap caused by an overlong line, an
 * oversized file or a disk error.
 */
export async function* splitLines(
  chunks: AsyncIterable<Buffer>,
  maxBytes = maxTraceBytes,
): AsyncGenerator<readonly string[] | null> {
  const decoder = new StringDecoder('utf8');
  let remainingBytes = maxBytes;
  let partialLine = '';

  try {
    for await (const chunk of chunks) {
      const bytes = chunk.subarray(0, remainingBytes);
      remainingBytes -= bytes.length;
      const lines = (partialLine + decoder.write(bytes)).split('\n');
      partialLine = lines.pop() ?? '';
      yield lines.filter((line) => line !== '');

      // The file is larger than `maxBytes`.
      if (bytes.length < chunk.length) {
        yield null;
        return;
      }
      // The unfinished line is too long to be a trace line. Discard what has been buffered and mark
      // a gap. The rest of that line is yielded later as a line of its own, which will fail to
      // parse.
      if (partialLine.length > maxLineChars) {
        partialLine = '';
        yield null;
      }
    }
  } catch {
    // After a disk error, treat the rest of the trace as missing. An incomplete report is better
    // than none.
    yield null;
  }

  if (partialLine !== '') {
    yield [partialLine];
  }
}
