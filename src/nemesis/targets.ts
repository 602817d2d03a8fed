// Chooses the nodes that a fault hits. A run has few faults, so independent random choices would
// often miss a node or the leader. Instead, a nemesis begins with the leader, cycles through its
// targets, and prefers the nodes that it has hit least. All targets refer to the group in focus.

import * as v from 'valibot';
import { present } from '../base/assert.ts';
import { UsageError } from '../base/errors.ts';
import type { Random } from '../base/random.ts';
import { type Cluster, type Link, servingNodes, targetNodes } from '../cluster/cluster.ts';
import type { Group } from '../cluster/groups.ts';
import { wholeCluster } from '../cluster/reports.ts';
import type { ClusterView } from '../cluster/view.ts';
import { coordinatorsOf } from '../system/dependencies.ts';
import { dispensable, groupOption } from './aim.ts';
import type { Fault, NemesisContext, NemesisOptions } from './nemesis.ts';
import { allowedChoices, randomChoiceOption, ShuffledCycle } from './options.ts';

/** The targets that any cluster has, from which swarms draw. */
const commonTargets = ['one', 'minority', 'majority', 'all', 'leader'] as const;
/** The possible targets of a fault: a number of nodes, or a role. */
export const targets = [...commonTargets, 'follower'] as const;
/** The targets that can choose among the nodes of `nodes=`. */
const shareTargets: readonly string[] = ['one', 'minority', 'majority'];
export type Target = (typeof targets)[number];

export const nodesOption = {
  nodes: 'the nodes to target, such as n2 or n2+n3; target=one, minority or majority chooses among them',
};

export const targetOption = {
  target: `which nodes to target: ${targets.join(', ')} (default: each of these except "all" and "follower", in random order)`,
  ...groupOption,
  ...nodesOption,
};

/**
 * Returns the nodes listed in the `nodes` option, or undefined if the option is unset. Throws a
 * UsageError for unknown or duplicate nodes.
 */
export function parseNodesOption(options: NemesisOptions, nemesis: string, { nodes }: Pick<NemesisContext, 'nodes'>) {
  const named = options['nodes']?.split('+');
  const unknown = named?.find((node, index) => !nodes.includes(node) || named.indexOf(node) !== index);
  if (unknown === undefined) {
    return named;
  }
  throw new UsageError('bad-nemesis', `nemesis ${nemesis}: unknown or duplicate node ${unknown} in nodes=`, {
    remedy: `The nodes are ${nodes.join(', ')}. Separate several with +: nodes=n1+n2.`,
  });
}

/**
 * The targets that a nemesis cycles through if the user specifies none. `all` is excluded because
 * it leaves no node to serve clients.
 */
const defaultTargets = ['one', 'minority', 'majority', 'leader'] as const;
/** Faults in quick succession are aimed at a node, so most of them should hit only that one. */
const aimedTargets = ['one', 'one', 'one', 'minority', 'majority'] as const;

/**
 * Chooses a nemesis's `target` option for a randomized run. Half of these runs omit the option, so
 * the nemesis cycles through the default targets. The rest use a single target, which may be `all`.
 */
export function randomTargetOption(random: Random): Readonly<Record<string, string>> {
  return randomChoiceOption(random, 'target', commonTargets);
}

const electionWaitMs = 3000;
const noLeaderNote = 'no leader found';

/**
 * Chooses which nodes a nemesis targets, spreading its faults across all nodes, including the
 * leader.
 */
export class TargetSelector<Choice extends string> {
  readonly choices: ShuffledCycle<Choice>;
  readonly #leaderChoice: Choice;
  readonly #hits = new Map<string, number>();
  /** Returns the last known leader without querying the nodes. */
  readonly #knownLeader: NemesisContext['knownLeader'];
  #skipsLeader = false;

  /**
   * `choices` are the targets (such as `minority`) or partition shapes to cycle through.
   * `leaderChoice` is the one that hits the leader, such as `isolate-leader`.
   */
  constructor(choices: readonly Choice[], leaderChoice: Choice, { random, knownLeader }: NemesisContext) {
    this.#knownLeader = knownLeader;
    this.choices = new ShuffledCycle(choices, random);
    this.#leaderChoice = leaderChoice;
    this.choices.moveToFront(leaderChoice);
  }

  /**
   * Finds the current leader so that a fault can target it. If there is no leader, returns
   * `fallback` instead and makes the next fault try the leader again.
   */
  async leaderOrFallback(
    fallback: string,
    cluster: Cluster,
    view = cluster.view,
  ): Promise<{ readonly node: string; readonly note?: string }> {
    if (cluster.nodes.length === 1 || !cluster.groups.get(view.group).hasLeader) {
      return { node: fallback };
    }

    view.passTurn();
    const leader =
      this.#knownLeader && !view.hasSeveralLeaders
        ? this.#knownLeader(view)
        : await view.awaitLeader(electionWaitMs * cluster.timeScale);
    if (leader !== null) {
      return { node: leader };
    }
    // If the system under test defines no `status`, its leader is never known, so there is no point
    // in reporting a missing leader.
    if (!view.hasStatus) {
      return { node: fallback };
    }
    this.choices.moveToFront(this.#leaderChoice);
    return { node: fallback, note: noLeaderNote };
  }

  /** Sorts the nodes by hit count, in ascending order. */
  leastHitFirst(nodes: readonly string[]): readonly string[] {
    return nodes.toSorted((a, b) => this.#hitCount(a) - this.#hitCount(b));
  }

  /**
   * On every other call, moves the leader to the end of `nodes`, so that a fault on a majority
   * spares it.
   *
   * Targets are taken from the front of the list, which holds the least-hit nodes. A newly elected
   * leader escaped the previous fault, so it is near the front. If it were never moved, every fault
   * on a majority would hit the leader.
   */
  async orderLeaderLast(nodes: readonly string[], view: ClusterView): Promise<readonly string[]> {
    this.#skipsLeader = !this.#skipsLeader;
    if (!this.#skipsLeader) {
      return nodes;
    }
    const leader = this.#knownLeader ? this.#knownLeader(view) : await view.leader('normal');
    return leader === null ? nodes : [...nodes.filter((node) => node !== leader), leader];
  }

  /** Records that a fault hit these nodes, so that other nodes are preferred next time. */
  recordHits(nodes: readonly string[]): void {
    for (const node of nodes) {
      this.#hits.set(node, this.#hitCount(node) + 1);
    }
  }

  #hitCount(node: string): number {
    return this.#hits.get(node) ?? 0;
  }
}

interface Limits {
  /** The allowed values of `target`. */
  readonly allowed?: readonly Target[];
  /** Whether the fault is on a node's links, which a dependency need not claim to survive. */
  readonly isOnLinks?: true;
}

/**
 * Parses the options `target` and `nodes`, or throws a UsageError. Returns a function that chooses
 * the nodes of the next fault, normally preferring those that are running. If `first` is given,
 * that node goes to the front of the candidates instead. No node is then asked whether it is
 * running, because asking would delay the fault.
 */
export function nodeChooser(options: NemesisOptions, name: string, context: NemesisContext, limits?: Limits) {
  const { allowed = targets, isOnLinks } = limits ?? {};
  const candidates = context.knownLeader === undefined ? defaultTargets : aimedTargets;
  const defaults = candidates.filter((target) => allowed.includes(target));
  const selector = new TargetSelector(allowedChoices(options, 'target', allowed, defaults), 'leader', context);
  const named = parseNodesOption(options, name, context);
  const { target: given } = options;
  if (named !== undefined && given !== undefined && !shareTargets.includes(given)) {
    throw new UsageError('bad-nemesis', `nemesis ${name}: target=${given} and nodes= are mutually exclusive`, {
      remedy: 'Remove one of them.',
    });
  }

  return async (cluster: Cluster, first?: string) => {
    if (named !== undefined && given === undefined) {
      return { target: 'named', nodes: named };
    }
    const { view } = cluster;
    const target = selector.choices.next();
    const machines = isOnLinks ? cluster.nodes : targetNodes(cluster, name);
    const nodes = named ?? (target === 'all' && view.group === wholeCluster ? machines : inFocus(cluster, machines));
    const shuffled = selector.leastHitFirst(context.random.shuffle(nodes));
    const ordered = first === undefined ? await runningFirst(cluster, shuffled) : moveFirst(first, shuffled);
    const chosen = await resolve(target, ordered, selector, cluster, view);
    selector.recordHits(chosen.nodes);
    return { target, ...chosen };
  };
}

/**
 * The machines that a fault on the group in focus chooses from. For `wholeCluster`, those are the
 * `candidates` that are in no coordinator, so they include the other dependencies.
 */
export function inFocus({ view, system }: Cluster, candidates: readonly string[]): readonly string[] {
  const coordinating = [...coordinatorsOf(system).values()].flat();
  return view.group === wholeCluster ? candidates.filter((node) => !coordinating.includes(node)) : view.members;
}

/** Up to `count` nodes that all groups can do without, or else the first node. */
export function minorityOf(ordered: readonly string[], count: number, { groups }: Cluster): readonly string[] {
  const nodes = dispensable(ordered, count, groups);
  return nodes.length > 0 ? nodes : ordered.slice(0, 1);
}

async function resolve(
  target: Target,
  ordered: readonly string[],
  selector: TargetSelector<Target>,
  cluster: Cluster,
  view: ClusterView,
) {
  const count = ordered.length;
  switch (target) {
    case 'one':
      return { nodes: ordered.slice(0, 1) };
    case 'minority':
      return { nodes: minorityOf(ordered, Math.max(1, Math.floor((count - 1) / 2)), cluster) };
    case 'majority':
      return { nodes: (await selector.orderLeaderLast(ordered, view)).slice(0, Math.floor(count / 2) + 1) };
    case 'all':
      return { nodes: cluster.nodes.filter((node) => ordered.includes(node)) };
    case 'leader': {
      const { node, ...note } = await selector.leaderOrFallback(present(ordered[0], 'a node'), cluster, view);
      return { nodes: [node], ...note };
    }
    case 'follower': {
      const members = ordered.filter((node) => view.members.includes(node));
      const { node: leader, ...note } = await selector.leaderOrFallback('', cluster, view);
      return { nodes: [members.find((node) => node !== leader) ?? present(ordered[0], 'a node')], ...note };
    }
  }
}

/** The schema of a node's name in a target. */
export const nodeOf = (cluster: Cluster) => v.picklist(cluster.nodes);

/** The schema of a list of at least `min` nodes in a target. */
export function nodeList(cluster: Cluster, min = 1): v.GenericSchema<readonly string[]> {
  return v.pipe(v.array(nodeOf(cluster)), v.minLength(min));
}

/** The schema of a target that has `nodes`, and these other fields. */
export function onNodes<const Fields extends v.ObjectEntries>(cluster: Cluster, fields: Fields) {
  return v.object({ nodes: nodeList(cluster), ...fields });
}

/** The fields of a fault that disables these nodes. */
export function hitting(cluster: Cluster, hit: readonly string[]): Pick<Fault, 'leavesQuorum' | 'hit'> {
  return { leavesQuorum: leavesQuorum(cluster, hit), hit };
}

export function moveFirst(first: string, nodes: readonly string[]): readonly string[] {
  return nodes.includes(first) ? [first, ...nodes.filter((node) => node !== first)] : nodes;
}

/**
 * Moves paused and dead nodes to the end of the list, because a fault would have no effect on them.
 */
async function runningFirst(cluster: Cluster, nodes: readonly string[]): Promise<readonly string[]> {
  const states = await Promise.all(nodes.map(async (node) => (await cluster.observe(node)).state));
  const running = nodes.filter((_, index) => states[index] === 'running');
  return [...running, ...nodes.filter((node) => !running.includes(node))];
}

/**
 * Whether the nodes outside `hit` can make progress. Every group must keep its quorum. Any other
 * dependency, such as a database, must be outside `hit`, and their links to it not in `cut`. They
 * must also reach a quorum of each coordinator.
 */
export function leavesQuorum(cluster: Cluster, hit: readonly string[], cut: readonly Link[] = []): boolean {
  const serving = servingNodes(cluster);
  const unaffected = serving.filter((node) => !hit.includes(node));
  const coordinating = [...coordinatorsOf(cluster.system).values()].flat();
  const isCutOff = (machine: string) =>
    cut.some(
      ({ from, to }) => (from === machine && unaffected.includes(to)) || (to === machine && unaffected.includes(from)),
    );
  const lost = cluster.nodes.filter((node) => hit.includes(node) || (!serving.includes(node) && isCutOff(node)));
  return (
    lost.every((node) => serving.includes(node) || coordinating.includes(node)) &&
    cluster.groups.keepQuorumsWithout(lost) &&
    cluster.groups.all.every((group) => group.name === wholeCluster || hasConnectedQuorum(group, lost, cut))
  );
}

/**
 * A bridge or a ring may cut the links within a group, although it cuts off none of its members.
 */
function hasConnectedQuorum({ members, quorum }: Group, lost: readonly string[], cut: readonly Link[]): boolean {
  const left = members.filter((node) => !lost.includes(node));
  const isCut = (a: string, b: string) =>
    cut.some(({ from, to }) => (from === a && to === b) || (from === b && to === a));
  return left.some((hub) => left.filter((node) => !isCut(hub, node)).length >= quorum);
}
