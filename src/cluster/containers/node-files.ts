import { appendFile, mkdir, writeFile } from 'node:fs/promises';
import { basename, join, normalize } from 'node:path';
import { escapePath } from '../../base/escape.ts';
import { traceFile } from '../../base/harness-files.ts';
import { withWriteError } from '../../base/real/sparse-file.ts';

/** The node's data directory inside its container. */
export const dataDirectory = '/data';
const traceName = basename(traceFile);

const streams = ['stdout', 'stderr'] as const;
type Frames = Readonly<Record<(typeof streams)[number], readonly Buffer[]>>;

/**
 * Writes `stdout.log` and `stderr.log`. Beside each, an `.origins.jsonl` file records the time of
 * every line, relative to the Unix time `originMs`. `output` consists of batches of frames: chunks
 * of text that each begin with a timestamp from Docker or Kubernetes.
 */
export async function writeLogs(
  directory: string,
  output: AsyncIterable<Frames> | Iterable<Frames>,
  originMs: number,
): Promise<void> {
  await withWriteError(directory, mkdir(directory, { recursive: true }));
  const start = (): Position => ({ isLineStart: true, emptyLine: null });
  const positions = { stdout: start(), stderr: start() };
  const store = async (frames: Frames, write: typeof appendFile): Promise<void> => {
    for (const stream of streams) {
      for (const [extension, content] of Object.entries(splitTimestamps(frames[stream], originMs, positions[stream]))) {
        const path = join(directory, `${stream}.${extension}`);
        await withWriteError(path, write(path, content));
      }
    }
  };
  await store({ stdout: [], stderr: [] }, writeFile);
  for await (const frames of output) {
    await store(frames, appendFile);
  }
}

/**
 * Fetches a path from a container as a tar archive, if it exists. Writes each entry, such as
 * `data/wal` for the path `/data`, to `destinationOf(entry)`, unless that is null.
 */
export type Extract = (path: string, destinationOf: (entry: string) => string | null) => Promise<void>;

export function copyTrace(directory: string, extract: Extract): Promise<void> {
  return extract(traceFile, (entry) => (entry === traceName ? join(directory, traceName) : null));
}

/** Copies the data files whose paths match `keep` to `data/`. */
export function copyData(directory: string, keep: RegExp, extract: Extract): Promise<void> {
  return extract(dataDirectory, (entry) => {
    const path = normalize(entry).replace(/^data\//, '');
    const isData = path !== traceName && !path.startsWith('..') && !path.startsWith('/');
    // Use `search` rather than `test`, which resumes from the previous match if the regex has the
    // `g` flag.
    return isData && path.search(keep) >= 0 ? join(directory, 'data', escapePath(path)) : null;
  });
}

/** Matches `2026-12-29T03:00:00.123456789Z `, and captures the digits that `Date.parse` drops. */
const timestampPrefix = /^[\d-]+T[\d:]+(?:\.\d{1,3}(\d*))?\S+ /;
const maxTimestampBytes = 40;

interface Position {
  isLineStart: boolean;
  /** The origin of an empty line that is held back, because the agent has added the last one. */
  emptyLine: string | null;
}

/**
 * Separates the timestamps from the output. A long line spans several frames, each with a
 * timestamp, and gets the time of the first.
 */
function splitTimestamps(frames: readonly Buffer[], originMs: number, position: Position) {
  const chunks: Buffer[] = [];
  let origins = '';
  for (const frame of frames) {
    const { timeNs, text } = parseFrame(frame, originMs);
    if (position.emptyLine !== null) {
      chunks.push(Buffer.from('\n'));
      origins += position.emptyLine;
      position.emptyLine = null;
    }
    if (position.isLineStart && text.length === 1 && text.includes('\n')) {
      position.emptyLine = `${JSON.stringify({ time: timeNs })}\n`;
      continue;
    }
    chunks.push(text);

    for (let start = 0; start < text.length;) {
      if (position.isLineStart) {
        origins += `${JSON.stringify({ time: timeNs })}\n`;
      }
      const end = text.indexOf('\n', start);
      position.isLineStart = end >= 0;
      start = position.isLineStart ? end + 1 : text.length;
    }
  }
  return { log: Buffer.concat(chunks), 'origins.jsonl': origins };
}

/** Returns a frame's text and its time since `originMs`, which is NaN without a timestamp. */
function parseFrame(frame: Buffer, originMs: number): { readonly timeNs: number; readonly text: Buffer } {
  const match = timestampPrefix.exec(frame.toString('latin1', 0, maxTimestampBytes));
  if (match === null) {
    return { timeNs: Number.NaN, text: frame };
  }
  const [prefix, submilliseconds = '0'] = match;
  const timeMs = Date.parse(prefix.trim()) - originMs + Number(`0.${submilliseconds}`);
  return { timeNs: Math.round(timeMs * 1e6), text: frame.subarray(prefix.length) };
}
