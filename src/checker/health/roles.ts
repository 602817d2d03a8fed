// Reads who led each group, from the roles that the machines reported. A role means something only
// within its group, so a function that takes reports takes those of one group.

import { abbreviate, formatList } from '../../base/format.ts';
import { eventsOf, type HarnessEvent } from '../../history/events.ts';
import type { History } from '../../history/history.ts';
import type { Anomaly } from '../verdict.ts';

export type RoleReport = HarnessEvent<'node-role'>;

/** A sentence names at most this many groups, and counts the others. */
const maxNamedGroups = 3;

/** The reports of each group, in history order. The key of the group of all nodes is undefined. */
export function rolesByGroup(history: History): Map<string | undefined, RoleReport[]> {
  return Map.groupBy(eventsOf(history, 'node-role'), ({ value }) => value.group);
}

/** Like `rolesByGroup`, without the coordinators. */
export function servingRoles(history: History): RoleReport[][] {
  const coordinators = eventsOf(history, 'group').flatMap(({ value }) => (value.isCoordinator ? value.name : []));
  return [...rolesByGroup(history)].flatMap(([group, reports]) =>
    group !== undefined && coordinators.includes(group) ? [] : [reports],
  );
}

/**
 * Returns a function that gives the shards and coordinators that an anomaly is about: those that it
 * names, or else those that said at any time that they hold its key.
 */
export function groupFinder(history: History): (anomaly: Anomaly) => string[] {
  const holders = new Map<string, Set<string>>();
  for (const { value } of eventsOf(history, 'group')) {
    for (const key of value.gained ?? []) {
      holders.getOrInsertComputed(key, () => new Set()).add(value.name);
    }
  }
  return ({ details = {}, operations }) => {
    const named = [details['group'], details['groups']].flat().filter((group) => typeof group === 'string');
    const keys =
      details['key'] === undefined ? operations.flatMap((index) => history.at(index)?.key ?? []) : [details['key']];
    return named.length > 0 ? named : [...new Set(keys.flatMap((key) => [...(holders.get(String(key)) ?? [])]))];
  };
}

/** Whether several machines have reported a role. */
export function hasReplicas(reports: readonly RoleReport[]): boolean {
  return reports.some(({ value }) => value.node !== reports[0]!.value.node);
}

/** Returns words such as ` of shard-1`, which are empty for the group of all nodes. */
export function groupSuffix(preposition: 'of' | 'in', group: string | undefined): string {
  return group === undefined ? '' : ` ${preposition} ${group}`;
}

/** Such as `a, b, c and 97 more`. */
export function formatGroups(groups: Iterable<string>): string {
  return formatList(abbreviate([...new Set(groups)].sort(byName), maxNamedGroups, String));
}

/** Sorts `shard-2` before `shard-10`, whatever the locale. */
export function byName(a: string, b: string): number {
  const padded = (name: string) => name.replaceAll(/\d+/g, (digits) => digits.padStart(20, '0'));
  return Number(padded(a) > padded(b)) - Number(padded(a) < padded(b));
}

/** Times are in nanoseconds since the start of the run. `toNs` is Infinity if it never ended. */
export interface Leadership {
  readonly node: string;
  readonly fromNs: number;
  readonly toNs: number;
}

/**
 * Derives a group's periods of leadership, which do not overlap. If several nodes claim to be
 * leader, the highest term wins, and ties go to the most recent claim.
 */
export function leadershipsIn(reports: readonly RoleReport[]): Leadership[] {
  // The `node` of a change is undefined if nobody leads from then on.
  const changes: { readonly node: string | undefined; readonly fromNs: number }[] = [];
  const claimants = new Map<string, { readonly node: string; readonly term: number; readonly sinceNs: number }>();
  for (const { time = 0, value } of reports) {
    const { node, role, term } = value;
    if (role === 'leader') {
      claimants.set(node, { node, term: term ?? 0, sinceNs: time });
    } else {
      claimants.delete(node);
    }
    const [latest] = [...claimants.values()].sort((a, b) => b.term - a.term || b.sinceNs - a.sinceNs);
    if (latest?.node !== changes.at(-1)?.node) {
      changes.push({ node: latest?.node, fromNs: time });
    }
  }

  return changes.flatMap(({ node, fromNs }, index) => {
    const toNs = changes[index + 1]?.fromNs ?? Number.POSITIVE_INFINITY;
    return node === undefined ? [] : [{ node, fromNs, toNs }];
  });
}

/** Returns the leaderships with which another node took over. */
export function takeovers(leaderships: readonly Leadership[]): Leadership[] {
  return leaderships.filter(({ node }, index) => index > 0 && node !== leaderships[index - 1]!.node);
}
