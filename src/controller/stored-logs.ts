import { closeSync, openSync, readSync } from 'node:fs';
import { StringDecoder } from 'node:string_decoder';
import { fileIn, namesIn } from '../base/real/folder-files.ts';
import { crashPatterns, type NodeLog, type NodeLogsValue, searchLogs } from '../checker/log-patterns.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { runFiles } from './run-folder.ts';

const logFiles: readonly string[] = ['stdout.log', 'stderr.log'];

/** The nodes' output from a stored run. The files are read lazily as the lines are consumed. */
export function readNodeLogs(folder: string): NodeLog[] {
  return namesIn(folder, runFiles.nodes).flatMap((node) =>
    logFiles.flatMap((source) => {
      const path = fileIn(folder, `${runFiles.nodes}/${node}/${source}`);
      return path === null ? [] : [{ node, source, lines: linesOf(path) }];
    }),
  );
}

/** The kinds of lines with which programs rightly give up on a broken disk, such as PostgreSQL's `PANIC: could not write to log file`. */
const reactionsToDamage = ['crash', 'assertion', 'corruption'];
/** An invalid memory access is a bug, whatever the disk did. */
const invalidAccess = /SIGSEGV|segmentation fault|signal:? 11\b/i;

/** Searches the nodes' output for signs of crashes, and for the system's own failing lines. `damagedNodes` are those whose disks a fault has broken. */
export function searchNodeLogs(
  logs: Iterable<NodeLog>,
  {
    failingLines = [],
    harmlessLines = [],
    restart,
  }: Pick<SystemDefinition, 'failingLines' | 'harmlessLines' | 'restart'>,
  damagedNodes: ReadonlySet<string>,
  isSimulated = false,
): NodeLogsValue {
  const own = failingLines.map((pattern) => ({ kind: 'failing-line', pattern }));
  // If a supervisor restarts the nodes, crashes are expected, so crash output does not indicate a failure. A simulation prints such lines itself,
  // also for exits that a fault explains, and records every other crash anyway.
  const general = crashPatterns.filter(({ kind }) => (restart === undefined && !isSimulated) || kind !== 'crash');
  const isHarmless = (line: string, node: string, kind: string): boolean =>
    (damagedNodes.has(node) && reactionsToDamage.includes(kind) && !invalidAccess.test(line)) ||
    harmlessLines.some((pattern) => line.search(pattern) >= 0);
  return searchLogs(logs, [...own, ...general], isHarmless);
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
