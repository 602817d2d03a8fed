import { readFileSync, readSync } from 'node:fs';
import { basename } from 'node:path';
import { StringDecoder } from 'node:string_decoder';
import * as v from 'valibot';
import { listDirectory, resolveFile } from '../../base/real/folder-files.ts';
import { openFile } from '../../base/real/open-file.ts';
import type { EntriesOf } from '../../base/stored-format.ts';
import { recordOf, tryParseJson } from '../../base/value-checks.ts';
import type { CrashOrigin, CrashOrigins } from '../../checker/health/crashes.ts';
import type { ServerError, ServerErrors } from '../../checker/health/failed-requests.ts';
import type { NodeLog } from '../../checker/health/log-patterns.ts';
import type { LogMatch } from '../../history/event-values.ts';
import { maxJsonBytes, runFiles } from './run-folder.ts';

const logFiles: readonly string[] = ['stdout.log', 'stderr.log'];

/** The nodes' output from a stored run. The files are read lazily as the lines are consumed. */
export function readNodeLogs(folder: string): NodeLog[] {
  return listDirectory(folder, runFiles.nodes).flatMap((node) =>
    logFiles.flatMap((source) => {
      const path = resolveFile(folder, `${runFiles.nodes}/${node}/${source}`);
      return path === null ? [] : [{ node, source, lines: readLines(path) }];
    }),
  );
}

/** Reads a line of an `.origins.jsonl` file. `timeNs` counts from the start of the run. */
export function parseOrigin(json: unknown): { readonly timeNs: number | undefined; readonly source: string } {
  const { time, source } = recordOf(typeof json === 'string' ? tryParseJson(json) : null);
  return {
    timeNs: typeof time === 'number' && Number.isFinite(time) ? time : undefined,
    source: typeof source === 'string' ? source : '',
  };
}

/** Adds the time at which a match's line was printed, if the run has recorded it. */
export function withTime(folder: string, match: LogMatch): LogMatch {
  const { node, source, line } = match;
  const path = resolveFile(folder, `${runFiles.nodes}/${node}/${basename(source, '.log')}.origins.jsonl`);
  const [origin] = path === null ? [] : readLines(path).drop(line - 1);
  const { timeNs } = parseOrigin(origin);
  return timeNs === undefined ? match : { ...match, timeNs };
}

export const crashOriginsSchema = v.array(
  v.object({ source: v.optional(v.string()), connection: v.optional(v.string()) } satisfies EntriesOf<CrashOrigin>),
);

export const serverErrorsSchema = v.array(
  v.object({
    time: v.number(),
    request: v.string(),
    status: v.number(),
    logged: v.optional(v.string()),
    database: v.optional(v.object({ sqlState: v.string(), message: v.string() })),
    source: v.optional(v.string()),
  } satisfies EntriesOf<ServerError>),
);

/** Reads the source locations of the crashes of simulated nodes. */
export function readCrashOrigins(folder: string): CrashOrigins {
  return readLists(folder, 'crashes.json', crashOriginsSchema);
}

/** Reads what each node recorded about the requests that it failed. */
export function readServerErrors(folder: string): ServerErrors {
  return readLists(folder, 'errors.json', serverErrorsSchema);
}

/** Reads the JSON array in `file` for each node. A missing or malformed file counts as empty. */
export function readLists<Item>(
  folder: string,
  file: string,
  schema: v.GenericSchema<unknown, Item[]>,
): Map<string, Item[]> {
  const read = (node: string): Item[] => {
    try {
      const path = resolveFile(folder, `${runFiles.nodes}/${node}/${file}`, maxJsonBytes);
      return path === null ? [] : v.parse(schema, JSON.parse(readFileSync(path, 'utf8')));
    } catch {
      return [];
    }
  };
  return new Map(listDirectory(folder, runFiles.nodes).map((node) => [node, read(node)]));
}

const chunkBytes = 1 << 20;
/**
 * The maximum length of a line, in characters. Longer lines are split, because a file may have no
 * line breaks at all.
 */
const maxLineChars = 1 << 24;

export function* readLines(path: string): Generator<string> {
  using file = openFile(path, 'r');
  const decoder = new StringDecoder('utf8');
  const chunk = Buffer.alloc(chunkBytes);
  let partialLine = '';
  for (let bytesRead = readSync(file.fd, chunk); bytesRead > 0; bytesRead = readSync(file.fd, chunk)) {
    const lines = (partialLine + decoder.write(chunk.subarray(0, bytesRead))).split('\n');
    partialLine = lines.pop() ?? '';
    yield* lines;
    if (partialLine.length >= maxLineChars) {
      yield partialLine;
      partialLine = '';
    }
  }
  if (partialLine !== '') {
    yield partialLine;
  }
}
