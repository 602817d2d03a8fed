import type { Operation } from '../../history/operation.ts';
import { type Anomaly, type CheckerResult, counted, enumeration, lastLineOf, type Results } from '../verdict.ts';

/**
 * Why a process exited when no fault was responsible:
 * - `itself`: it exited or crashed on its own.
 * - `memory-limit`: the kernel killed it for exceeding its container's memory limit.
 * - `machine-memory`: the kernel killed it because the machine ran out of memory.
 * - `operator`: someone ran a command that stopped, killed or removed the container.
 * - `unknown-signal`: it received SIGKILL from an unknown source.
 */
export type ExitCause = 'itself' | 'memory-limit' | 'machine-memory' | 'operator' | 'unknown-signal';

/** The value of a `node-crash` nemesis operation, which records a node exit that was not caused by a fault. */
export interface NodeCrashValue {
  readonly node: string;
  /** Why the process exited. Defaults to `itself`. */
  readonly cause?: ExitCause;
  readonly exitCode: number | null;
  /** The last lines that the process printed. */
  readonly output: string;
  /** The number of consecutive restarts, including the one after this crash. Absent if the node was not restarted. */
  readonly restart?: number;
}

/**
 * Checks that no node exited except as a result of a fault. A node that crashes or exceeds its memory limit makes the run invalid, even if the
 * cluster keeps working. An exit is tolerated if the node was then restarted, which is done only for systems that are meant to run under a
 * supervisor. If the node was killed from outside, by a person or because the machine ran out of memory, the verdict is `unknown`.
 */
export function checkCrashes(history: readonly Operation[]): CheckerResult {
  const anomalies: Anomaly[] = [];
  const fromOutside: string[] = [];
  const restarted: string[] = [];
  for (const { index, value } of crashesIn(history)) {
    const end = value as NodeCrashValue;
    if (end.restart !== undefined) {
      restarted.push(end.node);
      continue;
    }
    const { node, cause = 'itself', output } = end;
    const culprit = outsideCulprit(cause);
    if (culprit === null) {
      const times = restarted.filter((other) => other === node).length;
      const row = times === 0 ? '' : ` It had been started again ${times === 1 ? 'once' : `${times} times`}.`;
      const sentence = `${crashInWords(end)}${row}`;
      anomalies.push({ kind: 'node-crash', sentence, operations: [index], nodes: [node], details: { output } });
    } else {
      fromOutside.push(`${node} was ended from outside: ${culprit}`);
    }
  }
  if (anomalies.length > 0) {
    return { valid: false, reason: `${counted(anomalies.length, 'time')} a node ended by itself`, anomalies };
  }
  if (fromOutside.length > 0) return { valid: 'unknown', reason: fromOutside.join('; '), anomalies };
  if (restarted.length === 0) return { valid: true, reason: 'no node ended by itself', anomalies };
  const times = `${counted(restarted.length, 'time')} a node ended by itself and was started again`;
  return {
    valid: true,
    reason: `${times} (${enumeration([...new Set(restarted)].sort())})`,
    anomalies,
    stats: { restarts: restarted.length },
  };
}

function crashesIn(history: readonly Operation[]): readonly Operation[] {
  return history.filter(({ f, type, process }) => process === 'nemesis' && f === 'node-crash' && type === 'info');
}

/** Warns about the crashes that a supervisor covered up. They are no anomaly, but may well be bugs. Returns no sentence if there were none. */
export function restartWarnings(history: readonly Operation[]): readonly string[] {
  const crashes = crashesIn(history)
    .map(({ value }) => value as NodeCrashValue)
    .filter(({ restart }) => restart !== undefined);
  const last = crashes.at(-1);
  if (last === undefined) return [];
  const nodes = enumeration([...new Set(crashes.map(({ node }) => node))].sort());
  return [
    `${counted(crashes.length, 'crash', 'crashes')} of ${nodes}, each followed by a restart. ${crashInWords(last)}`,
  ];
}

/** Describes a crash. Quotes the last line of output, unless the kernel killed the process. */
function crashInWords({ node, cause, exitCode, output }: NodeCrashValue): string {
  if (cause === 'memory-limit') {
    return `The kernel ended the process of ${node}, which used more memory than its container may have.`;
  }
  const code = exitCode === null ? '' : ` with exit code ${exitCode}`;
  const line = lastLineOf(output);
  return `The process of ${node} ended by itself${code}${line === null ? '. It printed nothing' : `: ${line}`}.`;
}

/** Describes the external cause of a process exit, or returns null if the node itself is to blame. */
export function outsideCulprit(cause: ExitCause): string | null {
  switch (cause) {
    case 'itself':
    case 'memory-limit':
      return null;
    case 'machine-memory':
      return 'the machine had no memory left, and the kernel chose this process';
    case 'operator':
      return 'somebody stopped, killed or removed its container by a command to the engine';
    case 'unknown-signal':
      return 'it got SIGKILL, which neither the harness nor the engine had sent';
  }
}

/** The warning about restarts in a verdict on many runs. */
export const restartsWarning = 'nodes crashed, and a supervisor restarted them';

export function hasRestarts({ checkers }: Pick<Results, 'checkers'>): boolean {
  return Number(checkers['crashes']?.stats?.['restarts']) > 0;
}
