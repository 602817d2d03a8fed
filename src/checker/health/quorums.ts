// Says who can still work under a set of faults: a majority of all nodes, or each group that the
// history's `group` events name.

import { binarySearch } from '../../base/binary-search.ts';
import type { GroupValue } from '../../history/event-values.ts';
import { eventsOf } from '../../history/events.ts';
import { type FaultEffect, hasOnly } from '../../history/fault-events.ts';
import { GroupTable } from '../../history/group-table.ts';
import type { History } from '../../history/history.ts';
import type { FaultRecord } from '../verdict.ts';
import type { Period } from './excuses.ts';

/** The members and quorums of a history's groups over time. */
export class GroupLayouts {
  readonly #layouts: { readonly sinceNs: number; readonly groups: readonly GroupValue[] }[] = [
    { sinceNs: -Infinity, groups: [] },
  ];

  constructor(history: History) {
    const table = new GroupTable();
    for (const { time: sinceNs = 0, value } of eventsOf(history, 'group')) {
      if (table.apply(value)) {
        this.#layouts.push({ sinceNs, groups: table.all });
      }
    }
  }

  /**
   * Returns the parts of a period in which some service is owed, if `faults` are active throughout.
   * A change of the groups splits it only if that changes which of them have their quorum.
   */
  owedPeriods(period: Period, faults: readonly FaultRecord[]): (Period & { readonly lostShards: string[] })[] {
    // A fault declares `leavesQuorum` for all groups at once, and as they were when it began.
    const judged = faults.map((fault) => {
      const { groups } = this.#layouts[this.#indexAt(fault.startTime)]!;
      return { ...fault, leavesQuorum: fault.leavesQuorum === true || onlyCostsQuorums(fault, groups) };
    });
    const layouts = this.#layouts.slice(this.#indexAt(period.beginNs), this.#indexAt(period.endNs) + 1);
    const states = layouts.map(({ sinceNs, groups }) => ({ sinceNs, lost: lostShardsOf(judged, groups) }));
    const changes = states.filter(({ lost }, i) => JSON.stringify(lost) !== JSON.stringify(states[i - 1]?.lost));
    return changes.flatMap(({ sinceNs, lost }, i) => {
      const part = { beginNs: Math.max(sinceNs, period.beginNs), endNs: changes[i + 1]?.sinceNs ?? period.endNs };
      return lost === null ? [] : { ...part, lostShards: lost };
    });
  }

  /** Whether all groups could work once the last of these faults had begun. */
  keepQuorums(faults: readonly FaultRecord[]): boolean {
    const { groups } = this.#layouts[this.#indexAt(Math.max(...faults.map(({ startTime }) => startTime)))]!;
    return lostShardsOf(faults, groups)?.length === 0;
  }

  #indexAt(timeNs: number): number {
    return binarySearch(0, this.#layouts.length, (i) => this.#layouts[i]!.sinceNs > timeNs) - 1;
  }
}

/** Whether the loss of any node costs a shard its quorum, as the groups were at the end. */
export function needsEveryNode(history: History): boolean {
  const latest = new Map(eventsOf(history, 'group').map(({ value }) => [value.name, value]));
  const shards = [...latest.values()].filter(({ isCoordinator }) => !isCoordinator);
  const needed = new Set(shards.flatMap(({ members, quorum }) => (members.length <= quorum ? members : [])));
  return needed.size > 0 && shards.every(({ members }) => members.every((node) => needed.has(node)));
}

/** Returns the shards that cannot work under these faults, or null if no service is owed at all. */
function lostShardsOf(faults: readonly FaultRecord[], groups: readonly GroupValue[]): string[] | null {
  const coordinating = groups.flatMap(({ isCoordinator, members }) => (isCoordinator ? members : []));
  const isSharded = groups.some(({ isCoordinator }) => !isCoordinator);
  if (!preserveQuorum(faults, (node) => !isSharded && !coordinating.includes(node))) {
    return null;
  }
  const lost = withoutQuorum(faults, groups);
  return lost.every(({ claimsKeys }) => claimsKeys) ? lost.map(({ name }) => name).sort() : null;
}

/**
 * Returns the groups that have too few healthy members, or of which a healthy machine reaches too
 * few. A coordinator's members need to reach only each other.
 */
function withoutQuorum(faults: readonly FaultRecord[], groups: readonly GroupValue[]): GroupValue[] {
  const hit = affectedNodes(faults);
  const unreachable = new Map<string, Set<string>>();
  for (const { from, to } of cutsAmongHealthy(faults)) {
    unreachable.getOrInsert(from, new Set()).add(to);
    unreachable.getOrInsert(to, new Set()).add(from);
  }
  const coordinating = groups.flatMap(({ isCoordinator, members }) => (isCoordinator ? members : []));
  return groups.filter(({ members, quorum }) => {
    const healthy = new Set(members).difference(hit);
    const callers = [...unreachable].filter(
      ([machine]) => members.includes(machine) || !coordinating.includes(machine),
    );
    return healthy.size < quorum || callers.some(([, cut]) => healthy.difference(cut).size < quorum);
  });
}

function cutsAmongHealthy(faults: readonly FaultRecord[]) {
  const hit = affectedNodes(faults);
  return faults
    .flatMap(({ effects = [] }) => effects.flatMap((effect) => (effect.kind === 'cut' ? effect.links : [])))
    .filter(({ from, to }) => !hit.has(from) && !hit.has(to));
}

/**
 * Whether a fault leaves no quorum just because it takes too many members from a group, so that
 * other groups can work. That is never so for a pause, which may hold a single thread of a leader.
 * Nor is it for a cut that spares a port or a link of a hit machine, which may then stay in office.
 */
function onlyCostsQuorums(fault: FaultRecord, groups: readonly GroupValue[]): boolean {
  const hit = affectedNodes([fault]);
  const others = new Set(groups.flatMap(({ members }) => members)).difference(hit);
  const isolates = (effect: FaultEffect): boolean => {
    const links = effect.kind === 'cut' && effect.port === undefined ? effect.links : [];
    const pairs = new Set(links.flatMap(({ from, to }) => [`${from} ${to}`, `${to} ${from}`]));
    return (
      pairs.size > 0 && hit.values().every((one) => others.values().every((other) => pairs.has(`${one} ${other}`)))
    );
  };
  return (
    hasOnly(fault, (effect) => effect.kind === 'down' || isolates(effect)) &&
    cutsAmongHealthy([fault]).length === 0 &&
    (fault.hit ?? []).every((machine) => groups.some(({ members }) => members.includes(machine))) &&
    withoutQuorum([fault], groups).length > 0
  );
}

/**
 * Whether a majority of nodes can make progress while all of these faults are active. Faults that
 * each leave a quorum may not leave one in combination. Together they may affect too many nodes. Or
 * a partition may leave a single node (the hub) connecting the others, and another fault may hit
 * that node. `isVoter` says which machines count towards that majority.
 */
export function preserveQuorum(faults: readonly FaultRecord[], isVoter = (_: string) => true): boolean {
  const hit = affectedNodes(faults);
  const hubs = new Set(faults.flatMap((fault) => fault.hub ?? []));
  const nodeCount = faults.reduce((max, fault) => Math.max(max, fault.nodeCount ?? 0), 0);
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
  return nodeCount === 0 || nodeCount - [...hit].filter(isVoter).length > nodeCount / 2;
}

export function affectedNodes(faults: readonly FaultRecord[]): Set<string> {
  return new Set(faults.flatMap((fault) => fault.hit ?? []));
}
