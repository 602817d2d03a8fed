import { closeSync, openSync, readSync } from 'node:fs';
import { StringDecoder } from 'node:string_decoder';
import { listDirectory, resolveFile } from '../../base/real/folder-files.ts';
import type { NodeLog } from '../../checker/health/log-patterns.ts';
import { runFiles } from './run-folder.ts';

const logFiles: readonly string[] = ['stdout.log', 'stderr.log'];

/** The nodes' output from a stored run. The files are read lazily as the lines are consumed. */
export function readNodeLogs(folder: string): NodeLog[] {
  return listDirectory(folder, runFiles.nodes).flatMap((node) =>
    logFiles.flatMap((source) => {
      const path = resolveFile(folder, `${runFiles.nodes}/${node}/${source}`);
      return path === null ? [] : [{ node, source, lines: linesOf(path) }];
    }),
  );
}

const chunkBytes = 1 << 20;
/** The maximum length of a line, in characters. Longer lines are split, because a file may have no line breaks at all. */
const longestLine = 1 << 24;

function* linesOf(path: string): Generator<string> {
  const file = openSync(path, 'r');
  try {
    const decoder = new StringDecoder('utf8');
    const chunk = Buffer.alloc(chunkBytes);
    let rest = '';
    for (let count = readSync(file, chunk); count > 0; count = readSync(file, chunk)) {
      const lines = (rest + decoder.write(chunk.subarray(0, count))).split('\n');
      rest = lines.pop() ?? '';
      yield* lines;
      if (rest.length < longestLine) continue;
      yield rest;
      rest = '';
    }
    if (rest !== '') yield rest;
  } finally {
    closeSync(file);
  }
}
