// Finds the periods in which a cluster has no excuse for not serving its clients. A run is cut at
// every change of its faults, and a piece counts if its faults together leave a healthy majority.
// With three nodes:
//
//   kill n1        [---------------]
//   pause n2               [---------------]
//   healthy    yes |  yes  |  no   |  yes  | yes

import { isEvent, isEventEnd, lastEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { FaultRecord } from '../verdict.ts';
import { extractFaults } from './faults.ts';
import { withStartup } from './startup.ts';

/**
 * An interval during which the set of active faults did not change and a majority of nodes were
 * healthy.
 */
export interface HealthyWindow {
  readonly beginNs: number;
  readonly endNs: number;
  readonly faults: readonly FaultRecord[];
  /** The nodes affected by the active faults. All other nodes are healthy. */
  readonly hit: ReadonlySet<string>;
}

/**
 * Returns all healthy windows that last at least `minDurationNs`, from the first client operation
 * until all faults are healed. Periods in which a fault is being injected or healed are excluded,
 * because the fault's effect is uncertain during them. A restarted node is down until it responds,
 * for up to `startNs`.
 */
export function healthyWindows(history: readonly Operation[], minDurationNs: number, startNs = 0): HealthyWindow[] {
  const faults = extractFaults(history)
    .filter((fault, _, all) => mayExcuse(fault, all))
    .flatMap((fault) => withStartup(fault, history, startNs));
  const { beginNs, endNs } = timeUnderLoad(history);
  const changes = faults.flatMap(({ startTime, injectedTime, stopTime, endTime }) =>
    [startTime, injectedTime, stopTime, endTime].filter((time) => time !== undefined),
  );
  const changesUnderLoad = changes.filter((time) => time > beginNs && time < endNs);
  const boundaries = [beginNs, ...changesUnderLoad, endNs].sort((a, b) => a - b);

  return boundaries.slice(1).flatMap((toNs, index): HealthyWindow[] => {
    const fromNs = boundaries[index]!;
    if (toNs - fromNs < minDurationNs) {
      return [];
    }

    // A phase that a fault never reached counts as beginning at the end of the load.
    const active = faults.filter(({ startTime, endTime = endNs }) => startTime < toNs && endTime > fromNs);
    const isSettled = active.every(
      ({ injectedTime = endNs, stopTime = endNs }) => injectedTime <= fromNs && stopTime >= toNs,
    );
    if (!isSettled || !preserveQuorum(active)) {
      return [];
    }
    return [{ beginNs: fromNs, endNs: toNs, faults: active, hit: affectedNodes(active) }];
  });
}

const slowActionNs = 1e9;

/**
 * Frequent actions would cut every window short. So one without a fault counts only if it took a
 * long time, in which it may have rightly blocked its node, and no fault of that node explains it.
 */
function mayExcuse({ action, startTime, injectedTime = startTime }: FaultRecord, all: readonly FaultRecord[]): boolean {
  if (action === undefined || action.fault !== undefined) {
    return true;
  }
  const delayedIt = (other: FaultRecord) =>
    other.hit?.includes(action.node) && other.startTime < injectedTime && (other.endTime ?? Infinity) > startTime;
  return injectedTime - startTime >= slowActionNs && !all.some(delayedIt);
}

/** The part of a run in which the history shows which nodes are healthy, and progress is due. */
export function timeUnderLoad(history: readonly Operation[]): { readonly beginNs: number; readonly endNs: number } {
  // A system may take arbitrarily long to start, so the time before its first responses is exempt.
  const first = history.some((operation) => isEvent(operation, 'first-operations'))
    ? (lastEvent(history, 'first-operations') ?? history.at(-1))
    : history.find(({ process }) => process !== 'nemesis');

  // After an unexpected crash it is unknown which nodes are healthy, unless the node crashed during
  // startup and was restarted.
  const isEndOfLoad = (operation: Operation): boolean => {
    if (isEventEnd(operation, 'node-crash')) {
      return operation.value.restart === undefined || operation.index >= (first?.index ?? 0);
    }
    return isEvent(operation, 'recovery');
  };
  const last = history.find(isEndOfLoad) ?? history.at(-1);

  return { beginNs: first?.time ?? 0, endNs: last?.time ?? 0 };
}

/**
 * Whether a majority of nodes can make progress while all of these faults are active. Faults that
 * each leave a quorum may not leave one in combination. Together they may affect too many nodes. Or
 * a partition may leave a single node (the hub) connecting the others, and another fault may hit
 * that node.
 */
export function preserveQuorum(faults: readonly FaultRecord[]): boolean {
  const hit = affectedNodes(faults);
  const hubs = new Set(faults.flatMap((fault) => fault.hub ?? []));
  const nodeCount = Math.max(0, ...faults.map((fault) => fault.nodeCount ?? 0));
  if (!faults.every((fault) => fault.leavesQuorum)) {
    return false;
  }
  if (hubs.size > 1 || [...hubs].some((hub) => hit.has(hub))) {
    return false;
  }

  // In a partial partition, one node (the hub) may be the only link between two sides. Combined
  // with another fault, this can block elections even though a majority is connected. For example,
  // a leader on one side commits entries that the hub lacks, and then dies. Only the hub can reach
  // a majority, but the nodes that have those entries will not vote for it.
  const faultsOnNodes = faults.filter((fault) => (fault.hit ?? []).length > 0);
  if (hubs.size > 0 && faultsOnNodes.length > 1) {
    return false;
  }
  // A count of 0 means that no fault recorded the size of the cluster.
  return nodeCount === 0 || nodeCount - hit.size > nodeCount / 2;
}

export function affectedNodes(faults: readonly FaultRecord[]): Set<string> {
  return new Set(faults.flatMap((fault) => fault.hit ?? []));
}
