import { crashPatterns, type NodeLog, type NodeLogsValue, searchLogs } from '../../checker/health/log-patterns.ts';
import type { SystemDefinition } from '../../system/definition.ts';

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
