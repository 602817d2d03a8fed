// A liveness failure has no single wrong event, but a stall. This file finds that period, and
// stall-row.ts finds its cause.
//
// A stall lists two kinds of nodes: `lagging` nodes served clients but lacked data, and `faulted`
// nodes were not expected to make progress because a fault affected them.

import {
  between,
  type HealthyWindow,
  healthyWindows,
  owedWindows,
  timeUnderLoad,
} from '../../checker/health/timeline.ts';
import type { Anomaly, Results } from '../../checker/verdict.ts';
import { eventsOf, isEventStart, lastEvent, waitsFor } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import type { Stall } from '../../system/explanation.ts';

/** The shortest pause that counts as a stall. A shorter one may be an ordinary election. */
const minStallNs = 2e9;

/**
 * Returns the stall that an anomaly reports, if any. `untilNs` is the time of the anomaly's last
 * operation.
 */
export function stallOf(
  { kind, nodes = [], details }: Anomaly,
  history: readonly Operation[],
  untilNs: number,
): Stall | undefined {
  if (kind === 'no-progress') {
    const fromNs = Number(details?.['beginNs']);
    const window = owedWindows(history, 0).findLast(({ beginNs }) => beginNs <= fromNs);
    return { fromNs, untilNs: Number(details?.['endNs']), lagging: [], faulted: [...(window?.hit ?? [])] };
  }
  if (kind === 'hang') {
    return { fromNs: Number(details?.['startNs']), untilNs, lagging: [], faulted: [] };
  }
  const isAfterFaults = ['no-recovery', 'not-converged', 'not-resumed'].includes(kind);
  const stall = isAfterFaults ? stallAfterFaults(history, untilNs, kind === 'not-converged' ? nodes : []) : undefined;
  return stall && { ...stall, stuck: nodes };
}

/**
 * Returns the stall that caused an `unknown` verdict. Returns undefined if the verdict has another
 * cause, such as an interrupted run or a checker that ran out of time.
 */
export function stallOfUnknown({ checkers }: Results, history: readonly Operation[]): Stall | undefined {
  const recovery = waitsFor(history, 'nodes-serve').at(-1);
  if (recovery === undefined || lastEvent(history, 'stopped') !== undefined) {
    return undefined;
  }
  // Nodes that decline every operation have settled with a doubt. Other conditions can fail
  // while the cluster works.
  const failedWait = eventsOf(history, 'settle')
    .filter(({ value }) => ['nodes-serve', 'commit-indexes', 'convergence', 'final-reads'].includes(value.condition))
    .find(({ value }) => value.outcome !== 'settled' || value.doubt !== undefined);
  if (failedWait !== undefined) {
    return stallAfterFaults(history, failedWait.time ?? 0, []);
  }
  if (checkers['progress']?.valid !== 'unknown') {
    return undefined;
  }

  const pauses = healthyWindows(history, minStallNs).flatMap((window) => pausesIn(window, history));
  const [longest] = pauses.sort((a, b) => b.untilNs - b.fromNs - (a.untilNs - a.fromNs));
  // If there was no long pause, return the whole time under load. All nodes are marked as faulted,
  // so that no node is blamed and the clients' errors are reported instead.
  const { beginNs, endNs } = timeUnderLoad(history);
  const allNodes = Object.keys(recovery.value.stats?.['answeredAfterMs'] ?? {});
  return longest ?? { fromNs: beginNs, untilNs: endNs, lagging: [], faulted: allNodes };
}

function stallAfterFaults(
  history: readonly Operation[],
  untilNs: number,
  lagging: readonly string[],
): Stall | undefined {
  const start = history.findLast(
    (operation) => isEventStart(operation, 'recovery') && (operation.time ?? 0) <= untilNs,
  );
  // The stall begins with the recovery phase. If that phase had not begun by `untilNs`, the stall
  // begins with the last period in which a majority was healthy.
  const fromNs = start?.time ?? healthyWindows(history, 0).findLast(({ beginNs }) => beginNs < untilNs)?.beginNs;
  return fromNs === undefined ? undefined : { fromNs, untilNs, lagging, faulted: [] };
}

/**
 * Returns the long gaps between successful operations in a window. Local operations, which involve
 * only one node, are ignored because they do not show that the cluster makes progress.
 */
function pausesIn({ beginNs, endNs, hit }: HealthyWindow, history: readonly Operation[]): Stall[] {
  const traits = traitsOf(history);
  const successTimes = between(history, beginNs, endNs)
    .filter((operation) => operation.type === 'ok' && !traits.isLocal(operation))
    .map(({ time = 0 }) => time)
    .filter((time) => time > beginNs && time < endNs);
  return [...successTimes, endNs]
    .map((untilNs, index) => ({ fromNs: successTimes[index - 1] ?? beginNs, untilNs, lagging: [], faulted: [...hit] }))
    .filter(({ fromNs, untilNs }) => untilNs - fromNs >= minStallNs);
}
