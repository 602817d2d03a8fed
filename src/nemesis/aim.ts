// Decides at which groups (cluster/groups.ts) a nemesis may be aimed, and whose turn it is.
// targets.ts then chooses among the members of that group.

import { UsageError, unknownNameError } from '../base/errors.ts';
import { formatPairs } from '../base/options.ts';
import type { Cluster } from '../cluster/cluster.ts';
import type { Group, Groups } from '../cluster/groups.ts';
import { wholeCluster } from '../cluster/reports.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { coordinatorsOf, dependenciesOf } from '../system/dependencies.ts';
import type { Nemesis, NemesisKind, NemesisOptions, NemesisSpec } from './nemesis.ts';
import { formatNemesis, refuseIf } from './options.ts';

export const groupOption = { group: 'the group to target, such as a shard or a coordinator (default: each in turn)' };

export function canLoseMember({ members, quorum }: Group): boolean {
  return members.length > quorum;
}

/** A user-defined nemesis may mean something else by `group=`. */
export function namedGroupOf(kind: NemesisKind, options: NemesisOptions): string | undefined {
  return Object.hasOwn(kind.userOptions ?? {}, 'group') ? undefined : options['group'];
}

/** Whether the faults of a nemesis can hit the machine of a dependency. */
export function canHitDependencies(kind: NemesisKind, options: NemesisOptions): boolean {
  const { erasesData, damagesFiles } = kind.traits?.(options) ?? {};
  const losesData = erasesData || damagesFiles || options['fault'] === 'rollback';
  return 'group' in kind.options && kind.scope !== 'serving-nodes' && !losesData;
}

/**
 * Whether a nemesis may be aimed at a group, as far as is known before a run. A coordinator must
 * claim to survive it, unless `group=` or `nodes=` asks for that, or only links are hit.
 */
export function mayAimAt(group: string, kind: NemesisKind, options: NemesisOptions, system: SystemDefinition): boolean {
  const named = namedGroupOf(kind, options);
  const [machine] = coordinatorsOf(system).get(group) ?? [];
  if (named !== undefined || machine === undefined) {
    return (named ?? group) === group;
  }
  // A claim covers a nemesis that has all of its options.
  const given = formatPairs(options);
  const isClaimed = dependenciesOf(system)
    .get(machine)!
    .survives?.map((claim) => claim.split(':'))
    .some(([name, ...limits]) => name === kind.name && limits.every((limit) => given.includes(limit)));
  return canHitDependencies(kind, options) && (isClaimed || kind.scope === 'links' || 'nodes' in options);
}

/**
 * The groups at which a nemesis can be aimed now, which may be none. One that concerns no group in
 * particular, such as a rolling restart or `target=all`, is aimed at `wholeCluster`.
 */
export function groupsFor(kind: NemesisKind, options: NemesisOptions, { groups, system }: Cluster): Group[] {
  const whole = [groups.get(wholeCluster)];
  const isForAll = (options['target'] === 'all' || 'between' in options) && namedGroupOf(kind, options) === undefined;
  if (!groups.hasNamed || isForAll || !('group' in kind.options)) {
    return whole;
  }
  const allowed = groups.all.filter((group) => mayAimAt(group.name, kind, options, system));
  const nodes = options['nodes']?.split('+');
  if (nodes === undefined) {
    return allowed.filter((group) => lackOf(group, kind, options) === undefined);
  }
  const touched = allowed.filter(({ members }) => members.some((node) => nodes.includes(node)));
  return touched.length > 0 ? touched : whole;
}

/** The nemeses that can be aimed at this group now. */
export function nemesesFor(group: Group, nemeses: readonly Nemesis[], cluster: Cluster): readonly Nemesis[] {
  return nemeses.filter((nemesis) => nemesis.groupsIn(cluster).some(({ name }) => name === group.name));
}

/** What a group lacks for the faults of a nemesis, if anything. */
function lackOf({ hasLeader, members }: Group, kind: NemesisKind, { target, shape }: NemesisOptions) {
  const needsFollower = kind.needsLeader || target === 'follower';
  if (!hasLeader && (needsFollower || target === 'leader' || shape === 'isolate-leader')) {
    return 'a leader';
  }
  return needsFollower && members.length < 2 ? 'a follower' : undefined;
}

/** Throws a UsageError if a nemesis does not suit the groups of a cluster that has started. */
export async function requireGroups(spec: NemesisSpec, kind: NemesisKind, cluster: Cluster): Promise<void> {
  const { groups } = cluster;
  const { options } = spec;
  const named = namedGroupOf(kind, options);
  if (named !== undefined) {
    // The first operations may have created the group since the nodes were last asked.
    await groups.whole.statuses();
    requireKnownGroup(spec, named, groups);
    const problem = 'cannot be aimed at a coordinator';
    refuseIf(spec, groups.get(named).isCoordinator && !canHitDependencies(kind, options), problem);
  }

  const reason = groups.isSharded ? kind.whyNotSharded?.(options) : undefined;
  if (reason !== undefined) {
    throw new UsageError('bad-nemesis', `nemesis ${formatNemesis(spec)} does not work with \`groups\`: ${reason}`, {
      remedy: "Omit it from --nemesis, or list the other faults in the system's `survives`.",
    });
  }

  const candidates = groupsFor(kind, options, cluster);
  const [lack] = groups.all
    .filter(({ name }) => mayAimAt(name, kind, options, cluster.system))
    .map((group) => lackOf(group, kind, options));
  refuseIf(spec, candidates.length === 0, `needs a group that has ${lack}`);
  const showsFollower = ({ name, members }: Group) => groups.view(name).hasStatus && members.length > 1;
  const lacksFollower = options['target'] === 'follower' && !candidates.every(showsFollower);
  refuseIf(spec, lacksFollower, 'needs several nodes, and a `status` that shows which of them follow');
}

function requireKnownGroup(spec: NemesisSpec, name: string, groups: Groups): void {
  const known = groups.all.map((group) => group.name).filter((each) => each !== wholeCluster);
  const advice = "Report `groups` in the system's `status`, or give a dependency a `status`.";
  refuseIf(spec, known.length === 0, `names a group, but the system has none. ${advice}`);
  if (!known.includes(name)) {
    throw unknownNameError('bad-nemesis', 'group', name, known);
  }
}

/**
 * Takes up to `count` of these nodes, in their order. It passes over those whose loss would cost a
 * named group its quorum, so the result may be empty.
 */
export function dispensable(nodes: readonly string[], count: number, groups: Groups): readonly string[] {
  if (!groups.hasNamed) {
    return nodes.slice(0, count);
  }
  const taken: string[] = [];
  for (const node of nodes) {
    if (taken.length < count && groups.keepQuorumsWithout([...taken, node])) {
      taken.push(node);
    }
  }
  return taken;
}

/** Gives each group its turn, also while groups appear and vanish. It draws no random number. */
export class Turns {
  /** How many turns each group has had in all, and for each purpose. */
  readonly #totals = new Map<string, number>();
  readonly #counts = new Map<unknown, Map<string, number>>();

  /**
   * Returns the candidate that has had the fewest turns for this purpose, such as a nemesis. Among
   * equals, it is one with a leader, and then the one with the fewest turns in all. Undefined if
   * there is no candidate.
   */
  next(purpose: unknown, candidates: readonly Group[]): Group | undefined {
    const tallies = [this.#counts.getOrInsert(purpose, new Map()), this.#totals] as const;
    const lead = (tally: Map<string, number>, a: Group, b: Group) =>
      (tally.get(a.name) ?? 0) - (tally.get(b.name) ?? 0);
    const [group] = candidates.toSorted(
      (a, b) => lead(tallies[0], a, b) || Number(b.hasLeader) - Number(a.hasLeader) || lead(tallies[1], a, b),
    );
    if (group !== undefined) {
      for (const tally of tallies) {
        tally.set(group.name, (tally.get(group.name) ?? 0) + 1);
      }
    }
    return group;
  }

  hasHad(purpose: unknown, { name }: Group): boolean {
    return this.#counts.get(purpose)?.has(name) === true;
  }
}
