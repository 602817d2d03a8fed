import { formatList, plural } from '../../base/format.ts';
import type { IntervalIndex } from '../../base/interval-index.ts';
import { distinctBy } from '../../base/multimap.ts';
import type { ExitCause, NodeCrashValue } from '../../history/event-values.ts';
import { eventsOf, type HarnessEvent } from '../../history/events.ts';
import type { History } from '../../history/history.ts';
import { mask } from '../mask.ts';
import { type Anomaly, type CheckerResult, type FaultRecord, lastOutputLine, type Results } from '../verdict.ts';
import { indexFaults, noticedFaults } from './excuses.ts';

/**
 * The place in the source code where a simulated program crashed. It is kept out of the history,
 * because replays compare histories, and a shifted line number must not count as a difference.
 */
export interface CrashOrigin {
  /** The innermost stack frame in the user's code or, if there is none, in a package. */
  readonly source?: string | undefined;
  /**
   * The connection whose event was being handled, such as `pg's connection to db:5432, opened at
   * src/db.ts:12`. It is given if the stack has no frame in the user's code.
   */
  readonly connection?: string | undefined;
}

/** The origins of each node's crashes, in their order. */
export type CrashOrigins = ReadonlyMap<string, readonly CrashOrigin[]>;

/**
 * Describes each external cause of a process exit. The entry is null if the node itself is to
 * blame.
 */
export const externalCauses: Readonly<Record<ExitCause, string | null>> = {
  itself: null,
  'memory-limit': null,
  'liveness-probe': null,
  'machine-memory': 'the host ran out of memory, and the kernel killed this process',
  operator: 'its container was stopped, killed or removed by an external Docker command, or by Kubernetes',
  'unknown-signal': 'it received a SIGKILL that came from neither the harness nor Docker',
};

function externalCauseOf({ cause = 'itself' }: NodeCrashValue): string | null {
  return externalCauses[cause];
}

/**
 * Checks that no node exited except as a result of a fault. A node that crashes or exceeds its
 * memory limit makes the run invalid, even if the cluster keeps working. An exit is tolerated if
 * the node was then restarted, which is done only for systems that are meant to run under a
 * supervisor. If the node was killed from outside, by a person or because the machine ran out of
 * memory, the verdict is `unknown`.
 */
export function checkCrashes(history: History, origins?: CrashOrigins): CheckerResult {
  const crashes = eventsOf(history, 'node-crash');
  const anomalies = crashAnomalies(crashes, origins);
  if (anomalies.length > 0) {
    const nodes = new Set(anomalies.flatMap((anomaly) => anomaly.nodes ?? []));
    return { valid: false, reason: `${plural(nodes.size, 'node')} crashed`, anomalies };
  }

  const faults = indexFaults(crashes.length === 0 ? [] : noticedFaults(history));
  const doubts = crashes.flatMap((crash) => describeDoubt(crash, faults) ?? []);
  if (doubts.length > 0) {
    return { valid: 'unknown', reason: doubts.join('; '), anomalies };
  }
  if (crashes.length === 0) {
    return { valid: true, reason: 'no node crashed', anomalies };
  }

  const reason = `${plural(crashes.length, 'node crash', 'node crashes')} followed by a restart (${nameNodes(crashes)})`;
  return { valid: true, reason, anomalies, stats: { restarts: crashes.length } };
}

type Crash = HarnessEvent<'node-crash'>;

function nameNodes(crashes: readonly Crash[]): string {
  return formatList([...new Set(crashes.map(({ value }) => value.node))].sort());
}

/**
 * Reports the crashes that had no external cause and were not followed by a supervisor's restart.
 * A nemesis may start a node again, and its later crashes usually repeat the first. So they count
 * only if they have another stack or, without one, another message.
 */
function crashAnomalies(crashes: readonly Crash[], origins: CrashOrigins | undefined): Anomaly[] {
  const fatal = crashes.filter(({ value }) => value.restart === undefined && externalCauseOf(value) === null);
  const keyOf = ({ value }: Crash) => `${value.node} ${value.stack ?? mask(crashMessage(value.output, value.cause))}`;
  return distinctBy(fatal, keyOf).map(({ index, value: crash }) => {
    const { node, output, stack, source, cause = 'itself' } = crash;
    const ofNode = crashes.map(({ value }) => value).filter((other) => other.node === node);
    const earlier = ofNode.slice(0, ofNode.indexOf(crash));
    const origin = source === undefined ? (origins?.get(node)?.[earlier.length] ?? {}) : { source };
    return {
      kind: 'node-crash',
      sentence: `${describeCrash(crash)}${describeOrigin(origin)}${describeRestarts(earlier)}`,
      operations: [index],
      nodes: [node],
      details: { output, ...origin, ...(cause === 'itself' ? stack && { stack } : { killedBy: cause }) },
    };
  });
}

function describeRestarts(crashes: readonly NodeCrashValue[]): string {
  const count = crashes.filter(({ restart }) => restart !== undefined).length;
  if (count === 0) {
    return '';
  }
  const times = count === 1 ? 'once' : `${count} times`;
  return ` It had been restarted ${times}.`;
}

/** Returns the reason why an exit makes the verdict unknown, or null if it does not. */
function describeDoubt({ time = 0, value }: Crash, faults: IntervalIndex<FaultRecord>): string | null {
  const { node, cause, exitCode, restart } = value;
  if (cause === 'liveness-probe' && !faults.has(time - probeDelayNs, time)) {
    return `${node} ${describeExit(exitCode)} or failed a probe, although there was no fault`;
  }
  const externalCause = externalCauseOf(value);
  return restart === undefined && externalCause !== null ? `${node} was killed externally: ${externalCause}` : null;
}

export function firstExternalKill(history: History): Crash | undefined {
  return eventsOf(history, 'node-crash').find(({ value }) => externalCauseOf(value) !== null);
}

/**
 * Takes the result of a check that the cluster recovers or makes progress, and turns a failure into
 * `unknown` if a node was killed from outside the harness. The time of the kill is ignored, because
 * the node may have been unavailable well before its recorded exit, for example during the grace
 * period of a Kubernetes eviction.
 */
export function unlessKilledExternally(result: CheckerResult, history: History): CheckerResult {
  const killed = firstExternalKill(history);
  if (result.valid !== false || killed === undefined) {
    return result;
  }
  const reason = `${killed.value.node} was killed externally, which may explain this: ${result.reason}`;
  return { valid: 'unknown', reason, anomalies: [], stats: result.stats ?? {} };
}

/**
 * How long after a fault an exit due to a failed liveness probe is still attributed to that fault.
 * By default, Kubernetes takes 30 s to decide that a probe has failed, and gives the process 30 s
 * to exit.
 */
const probeDelayNs = 60e9;

/**
 * Returns a warning if a supervisor restarted crashed nodes, or else an empty list. Such crashes do
 * not invalidate a run, but may be bugs.
 */
export function restartWarnings(history: History): readonly string[] {
  const crashes = eventsOf(history, 'node-crash').filter(({ value }) => value.restart !== undefined);
  const last = crashes.at(-1);
  if (last === undefined) {
    return [];
  }
  const count = plural(crashes.length, 'crash', 'crashes');
  return [`${count} of ${nameNodes(crashes)}, each followed by a restart. ${describeCrash(last.value)}`];
}

/**
 * Describes a crash. Quotes the last line of `output`, which holds the cause, unless the kernel
 * killed the process.
 */
export function describeCrash({ node, cause, exitCode, output }: NodeCrashValue): string {
  if (cause === 'memory-limit') {
    return `The process of ${node} was OOM-killed for exceeding its container's memory limit.`;
  }
  if (cause === 'liveness-probe') {
    const guess = 'probably because the kubelet stopped it after a failed probe';
    return `The process of ${node} ${describeExit(exitCode)}, ${guess}.`;
  }
  const code = exitCode === null ? '' : ` with exit code ${exitCode}`;
  const line = lastOutputLine(output);
  const lastWords = line === null ? '. It printed nothing' : `: ${line}`;
  return `The process of ${node} crashed${code}${lastWords}.`;
}

/**
 * Returns what identifies a crash on every backend, so without the prefixes that only the simulator
 * prints. If the process was killed, its last line of output is unrelated.
 */
export function crashMessage(output: string, cause = 'itself'): string {
  const line = lastOutputLine(output)?.replace(/^(uncaught|unhandled rejection:) /i, '');
  return cause === 'itself' ? (line ?? 'no output') : cause;
}

function describeExit(exitCode: number | null): string {
  return exitCode === null ? 'exited' : `exited with code ${exitCode}`;
}

function describeOrigin({ source, connection }: CrashOrigin): string {
  const places = [source && `at ${source}`, connection && `on ${connection}`].filter(Boolean);
  return places.length === 0 ? '' : ` That happened ${places.join(', ')}.`;
}

/**
 * The warning shown in a summary of several runs if crashed nodes were restarted in any of them.
 */
export const restartsWarning = 'nodes crashed, and a supervisor restarted them';

export function hasRestarts({ checkers }: Pick<Results, 'checkers'>): boolean {
  return Number(checkers['crashes']?.stats?.['restarts']) > 0;
}
