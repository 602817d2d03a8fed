import { createReadStream } from 'node:fs';
import { resolveFile } from '../../base/real/folder-files.ts';
import type { TraceSource } from './merged-traces.ts';

/**
 * The maximum number of bytes to read from each trace. This keeps the reading time to a few
 * seconds.
 */
const maxTraceBytes = 512 * 1024 * 1024;
const maxLineChars = 1024 * 1024;

export function traceFilesIn(runFolder: string): TraceSource {
  return (node) => {
    const path = resolveFile(runFolder, `nodes/${node}/trace.jsonl`);
    return path === null ? null : readLineBatches(path);
  };
}

/**
 * Reads a file's lines in batches. Yields null to mark a gap caused by an overlong line, an
 * oversized file or a disk error.
 */
export async function* readLineBatches(
  path: string,
  maxBytes = maxTraceBytes,
): AsyncGenerator<readonly string[] | null> {
  const decoder = new TextDecoder();
  let remainingBytes = maxBytes;
  let partialLine = '';

  try {
    for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
      const bytes = chunk.subarray(0, remainingBytes);
      remainingBytes -= bytes.length;
      const lines = (partialLine + decoder.decode(bytes, { stream: true })).split('\n');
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
