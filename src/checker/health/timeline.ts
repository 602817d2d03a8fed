// Computes when the system had to be available, from the faults that excuse anything
// (`excuses.ts`).
//
// A system must make some progress in every *healthy window*: the run is split wherever a fault
// starts or ends, and a piece is a healthy window if its faults together leave a healthy majority.
// With three nodes:
//
//   kill n1        [---------------]
//   pause n2               [---------------]
//   healthy    yes |  yes  |  no   |  yes  | yes
//
// With groups, each needs its own quorum (`quorums.ts`). If only some shards lack theirs, the
// others still owe service, in a *partial* window.

import { binarySearch } from '../../base/binary-search.ts';
import { IntervalIndex } from '../../base/interval-index.ts';
import { eventsOf, firstEvent, type HarnessEvent, isEvent, isEventEnd, lastEvent } from '../../history/events.ts';
import { declarationOf, nodesWith } from '../../history/fault-events.ts';
import { type History, nemesisOperations } from '../../history/history.ts';
import type { Operation } from '../../history/operation.ts';
import type { FaultRecord } from '../verdict.ts';
import { excusingFaults, grace, indexFaults, type Period } from './excuses.ts';
import { affectedNodes, GroupLayouts } from './quorums.ts';

export function overlap(a: Period, b: Period): boolean {
  return a.beginNs <= b.endNs && b.beginNs <= a.endNs;
}

export function indexPeriods<Item extends Period>(periods: readonly Item[]): IntervalIndex<Item> {
  return new IntervalIndex(periods, ({ beginNs, endNs }) => [beginNs, endNs]);
}

/** Returns the operations in a period, both ends included. They must be in order of time. */
export function between<Item extends Operation>(items: readonly Item[], fromNs: number, toNs: number): Item[] {
  const from = binarySearch(0, items.length, (i) => (items[i]!.time ?? 0) >= fromNs);
  return items.slice(from, countUntil(items, toNs));
}

function countUntil(operations: readonly Operation[], timeNs: number): number {
  return binarySearch(0, operations.length, (i) => (operations[i]!.time ?? 0) > timeNs);
}

/** Returns the parts of `periods` that lie outside all `holes`. */
export function withoutPeriods<Part extends Period>(
  periods: readonly Part[],
  holes: readonly Period[],
): readonly Part[] {
  const index = indexPeriods(holes.toSorted((a, b) => a.beginNs - b.beginNs));
  return periods.flatMap((period) => {
    const parts: Part[] = [];
    let { beginNs } = period;
    for (const hole of index.overlapping(beginNs, period.endNs)) {
      parts.push({ ...period, beginNs, endNs: hole.beginNs });
      beginNs = Math.max(beginNs, hole.endNs);
    }
    return [...parts, { ...period, beginNs }].filter((part) => part.beginNs < part.endNs);
  });
}

/** Returns the periods in which the harness held back all clients. */
export function loadPauses(history: History): Period[] {
  return eventsOf(history, 'load-pause').map(({ time = 0, value }) => ({
    beginNs: time - value.durationNs,
    endNs: time,
  }));
}

/**
 * An interval during which the set of active faults did not change and a majority of nodes were
 * healthy.
 */
export interface HealthyWindow extends Period {
  readonly faults: readonly FaultRecord[];
  /** The nodes affected by the active faults. All other nodes are healthy. */
  readonly hit: ReadonlySet<string>;
  /** The shards that lack their quorum. Empty unless the window is partial. */
  readonly lostShards: readonly string[];
}

/**
 * Returns all healthy windows that last at least `minDurationNs`, from the first client operation
 * until all faults are healed. Periods in which a fault is being injected or healed are excluded,
 * because the fault's effect is uncertain during them. A restarted node counts as down until it
 * responds, but for at most `maxStartNs`.
 */
export function healthyWindows(history: History, minDurationNs: number, maxStartNs = 0): HealthyWindow[] {
  return owedWindows(history, minDurationNs, maxStartNs).filter(({ lostShards }) => lostShards.length === 0);
}

/** Like `healthyWindows`, but includes the partial ones. */
export function owedWindows(history: History, minDurationNs: number, maxStartNs = 0): HealthyWindow[] {
  const layouts = new GroupLayouts(history);
  const signs = maxStartNs > 0 && signsOfLife(history);
  const injected = excusingFaults(history);
  const faults = [
    ...injected.flatMap((fault) => (signs ? withStartup(fault, signs, maxStartNs) : fault)),
    ...refillsAfter(injected, history),
  ];
  const byTime = indexFaults(faults);
  const { beginNs, endNs } = timeUnderLoad(history);
  // Injection lasts from `startTime` to `injectedTime`, and healing from `stopTime` to `endTime`.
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

    // If a fault's injection or healing has no recorded time, use the end of the load instead.
    const active = byTime
      .overlapping(fromNs, toNs)
      .filter(({ startTime, endTime = endNs }) => startTime < toNs && endTime > fromNs);
    const isSettled = active.every(
      ({ injectedTime = endNs, stopTime = endNs }) => injectedTime <= fromNs && stopTime >= toNs,
    );
    return (isSettled ? layouts.owedPeriods({ beginNs: fromNs, endNs: toNs }, active) : [])
      .filter((period) => period.endNs - period.beginNs >= minDurationNs)
      .map((period) => ({ ...period, faults: active, hit: affectedNodes(active) }));
  });
}

/**
 * A replica with an empty disk must not vote until it has copied the data, for which it may need a
 * quorum of the others. So if it returns during other faults, or just before, it counts as down
 * until those have ended. Returns a synthetic fault for each such replica.
 */
function refillsAfter(faults: readonly FaultRecord[], history: History): FaultRecord[] {
  const byTime = indexFaults(faults);
  return faults.flatMap((fault) => {
    const { operations, leavesQuorum, hit = [], endTime } = fault;
    const { target } = declarationOf(history.at(operations[0]!));
    if (target?.['data'] !== 'erase' || !leavesQuorum || endTime === undefined) {
      return [];
    }
    const others = byTime.overlapping(endTime, endTime + grace.refillNs);
    const untilNs = Math.max(...others.map((other) => other.endTime ?? Infinity));
    const times = { startTime: endTime, injectedTime: endTime, stopTime: untilNs, endTime: untilNs };
    return untilNs > endTime ? { ...fault, ...times, description: `${hit.join(' ')} may still be empty` } : [];
  });
}

/**
 * A fault is recorded as healed once the nodes' processes run again, but the nodes then need time
 * to start. Returns the fault, followed by a synthetic fault for each node that is still starting.
 * Each synthetic fault lasts until the node responds, but at most `maxStartNs`.
 */
function withStartup(fault: FaultRecord, signs: ReturnType<typeof signsOfLife>, maxStartNs: number): FaultRecord[] {
  const { leavesQuorum, hit = [], stopTime = 0, endTime } = fault;
  if (endTime === undefined) {
    return [fault];
  }
  const firstTime = (afterNs: number, timesNs: readonly number[] = []): number =>
    Math.min(endTime + maxStartNs, timesNs[binarySearch(0, timesNs.length, (i) => timesNs[i]! > afterNs)] ?? Infinity);
  const servedNs = firstTime(endTime, signs.successesNs);

  // Disk faults and user-defined faults may restart nodes too, so a node also counts as starting if
  // it does not answer status requests.
  const killsNodes = nodesWith(fault, 'down').length > 0;
  const starting = hit.filter((node) => killsNodes || isSilentAt(signs.roles.get(node) ?? [], endTime));
  const startups = starting.flatMap((node): FaultRecord[] => {
    // Clients never contact a dependency. Without a status, it has started once a request succeeds.
    const isWatched = signs.contacted.has(node) || signs.roles.has(node);
    const upNs = isWatched ? firstTime(stopTime, signs.responsesNs.get(node)) : servedNs;
    const times = { startTime: endTime, injectedTime: endTime, stopTime: upNs, endTime: upNs };
    const startup = { ...fault, ...times, description: `${node} is starting`, hit: [node], leavesQuorum: true };
    return upNs > endTime ? [startup] : [];
  });

  // A cluster that has lost its majority also needs time to form again.
  return [killsNodes && !leavesQuorum ? { ...fault, endTime: servedNs } : fault, ...startups];
}

function isSuccess({ type, process }: Operation): boolean {
  return type === 'ok' && process !== 'nemesis';
}

function signsOfLife(history: History) {
  const successesNs: number[] = [];
  const contacted = new Set<string | undefined>();
  const responsesNs = new Map<string, number[]>();
  for (const operation of history) {
    const { time = 0, node } = operation;
    const responder = responderOf(operation);
    contacted.add(node);
    if (responder !== undefined) {
      responsesNs.getOrInsert(responder, []).push(time);
    }
    if (isSuccess(operation)) {
      successesNs.push(time);
    }
  }
  const roles = Map.groupBy(eventsOf(history, 'node-role'), ({ value }) => value.node);
  return { successesNs, contacted, responsesNs, roles };
}

function responderOf(operation: Operation): string | undefined {
  if (isEventEnd(operation, 'node-role')) {
    return operation.value.role === 'silent' ? undefined : operation.value.node;
  }
  return isSuccess(operation) ? operation.node : undefined;
}

/** Whether the node with these roles was not answering status requests at this time. */
function isSilentAt(roles: readonly HarnessEvent<'node-role'>[], timeNs: number): boolean {
  return roles[countUntil(roles, timeNs) - 1]?.value.role === 'silent';
}

/**
 * Returns the period in which the system must make progress. It begins after startup, and ends when
 * all faults have been healed or a node crashes unexpectedly.
 */
export function timeUnderLoad(history: History): Period {
  // A system may take arbitrarily long to start, so the time before its first responses is exempt.
  const first = firstEvent(history, 'first-operations')
    ? (lastEvent(history, 'first-operations') ?? history.at(-1))
    : Iterator.from(history).find(({ process }) => process !== 'nemesis');

  // After an unexpected crash it is unknown which nodes are healthy, unless the node crashed during
  // startup and was restarted.
  const isEndOfLoad = (operation: Operation): boolean => {
    if (isEventEnd(operation, 'node-crash')) {
      return operation.value.restart === undefined || operation.index >= (first?.index ?? 0);
    }
    return isEvent(operation, 'recovery');
  };
  const last = nemesisOperations(history).find(isEndOfLoad) ?? history.at(-1);

  return { beginNs: first?.time ?? 0, endNs: last?.time ?? 0 };
}
