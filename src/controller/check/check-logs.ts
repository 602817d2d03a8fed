import { reportFormats } from '../../checker/health/crash-reports.ts';
import { type NodeLog, searchLogs, suspiciousPatterns } from '../../checker/health/log-patterns.ts';
import type { NodeLogsValue } from '../../history/event-values.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { isSupervised } from '../../system/dependencies.ts';

/**
 * The kinds of log lines that are a legitimate reaction to a disk fault, such as PostgreSQL's
 * `PANIC: could not write to log file`.
 */
const diskFaultReactions = ['crash', 'assertion', 'corruption'];
/** An invalid memory access is always a bug, even during a disk fault. */
const invalidAccess = /SIGSEGV|segmentation fault|signal:? 11\b/i;

/**
 * Searches the nodes' output for crashes, programming errors and the system's failure patterns.
 * `damagedNodes` are the nodes that had a disk fault.
 */
export function searchNodeLogs(
  logs: Iterable<NodeLog>,
  {
    failurePatterns = [],
    ignorePatterns = [],
    failOnLoggedErrors = false,
    ...system
  }: Pick<SystemDefinition, 'failurePatterns' | 'ignorePatterns' | 'failOnLoggedErrors' | 'restart' | 'dependencies'>,
  damagedNodes: ReadonlySet<string>,
  { isSimulated = false, supervisedNodes = new Set<string>() } = {},
): NodeLogsValue {
  const systemPatterns = failurePatterns.map((pattern) => ({ kind: 'failing-line', pattern }));

  // Ignore crash output if a supervisor restarts all nodes (`system.restart`), because crashes are
  // then expected. Also ignore it in a simulation, which records crashes directly, and prints such
  // lines even for exits that a fault caused.
  const genericPatterns = [...reportFormats, ...suspiciousPatterns].filter(
    ({ kind }) => (system.restart === undefined && !isSimulated) || kind !== 'crash',
  );

  const isHarmless = (line: string, node: string, kind: string, report = line): boolean =>
    // Even without `system.restart`, a cron job is started again, and so may be a failed start.
    (kind === 'crash' && (isSupervised(system, node) || supervisedNodes.has(node))) ||
    (damagedNodes.has(node) && diskFaultReactions.includes(kind) && !invalidAccess.test(report)) ||
    ignorePatterns.some((pattern) => line.search(pattern) >= 0);
  return searchLogs(logs, [...systemPatterns, ...genericPatterns], { isHarmless, failOnLoggedErrors });
}
