import { closeSync, openSync, readFileSync, readSync } from 'node:fs';
import { StringDecoder } from 'node:string_decoder';
import * as v from 'valibot';
import { listDirectory, resolveFile } from '../../base/real/folder-files.ts';
import type { CrashOrigin, CrashOrigins } from '../../checker/health/crashes.ts';
import type { NodeLog } from '../../checker/health/log-patterns.ts';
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

const crashOriginsSchema = v.array(v.object({ source: v.optional(v.string()), connection: v.optional(v.string()) }));

/**
 * Reads where the simulated nodes of a stored run crashed. A malformed file is ignored, because the
 * verdict does not depend on it.
 */
export function readCrashOrigins(folder: string): CrashOrigins {
  const readOrigins = (node: string): readonly CrashOrigin[] => {
    try {
      const path = resolveFile(folder, `${runFiles.nodes}/${node}/crashes.json`, maxJsonBytes);
      return path === null ? [] : v.parse(crashOriginsSchema, JSON.parse(readFileSync(path, 'utf8')));
    } catch {
      return [];
    }
  };
  return new Map(listDirectory(folder, runFiles.nodes).map((node) => [node, readOrigins(node)]));
}

const chunkBytes = 1 << 20;
/**
 * The maximum length of a line, in characters. Longer lines are split, because a file may have no
 * line breaks at all.
 */
const maxLineChars = 1 << 24;

export function* readLines(path: string): Generator<string> {
  const file = openSync(path, 'r');
  try {
    const decoder = new StringDecoder('utf8');
    const chunk = Buffer.alloc(chunkBytes);
    let partialLine = '';
    for (let bytesRead = readSync(file, chunk); bytesRead > 0; bytesRead = readSync(file, chunk)) {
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
  } finally {
    closeSync(file);
  }
}
