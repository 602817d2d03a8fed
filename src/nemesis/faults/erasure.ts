// The fault `kill:data=erase`: a node is stopped, and returns with an empty disk under its old
// name. The members do not change. An optional dependency, such as a cache, may be erased at any
// time. A replica is erased only within what a system can claim to survive:
//
// - Each of its groups has a quorum without it.
// - No other copy is missing from these groups. An erased replica's copy is missing until its
//   `commitIndex` has reached that of the others. If it reports none, nothing shows that it has
//   caught up, so it remains the only replica of its groups that is erased.
//
// The fault checks this as it is injected, so it also holds in replayed and shrunk runs.

import { UsageError } from '../../base/errors.ts';
import { formatList } from '../../base/format.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { optionalDependenciesOf } from '../../system/dependencies.ts';
import { existingNodesOf } from '../../system/image.ts';
import { kindOf } from '../../system/kind.ts';
import {
  type Evidence,
  type Fault,
  type NemesisContext,
  type NemesisOptions,
  type NemesisSpec,
  type RunOutline,
  requirePort,
} from '../nemesis.ts';
import { refuseIf } from '../options.ts';
import { nodeChooser, targets } from '../targets.ts';
import { type MissingCopy, missingCopiesOf } from './missing-copies.ts';
import { createOutage, type Signal, stopNode } from './outage.ts';
import { isServing } from './rolling.ts';

const singleTargets = targets.filter((target) => !['minority', 'majority', 'all'].includes(target));

function areOptional(nodes: readonly string[], system: SystemDefinition): boolean {
  return nodes.every((node) => optionalDependenciesOf(system).includes(node));
}

/**
 * Refuses the runs in which an erasure could make a correct system fail, or destroy users' data.
 */
export function validateErasure(spec: NemesisSpec, { system, nodes, nemeses, runsProcesses }: RunOutline): void {
  const named = spec.options['nodes']?.split('+');
  if (named !== undefined && areOptional(named, system)) {
    return;
  }
  if (kindOf(system) !== 'replicated' || named?.some((node) => !nodes.includes(node))) {
    const message =
      '--nemesis kill:data=erase applies only to optional dependencies, and to the nodes of a replicated system';
    const remedy = 'Name such dependencies with nodes=, and declare them with `optional: true`.';
    throw new UsageError('bad-option', message, { remedy });
  }
  refuseIf(spec, (named?.length ?? 1) > 1, 'can erase only one replica at a time');
  refuseIf(spec, nodes.length < 3, 'needs at least three nodes');
  const damage = nemeses.find(({ damagesFiles }) => damagesFiles)?.name;
  refuseIf(spec, damage !== undefined, `cannot run with the damaged files of ${damage}, which may be the last copy`);
  const problem = 'cannot run with an observer or raftLibrary, whose rules would blame a node for what it has lost';
  refuseIf(spec, system.observer !== undefined, problem);
  refuseIf(spec, runsProcesses && existingNodesOf(system) !== null, 'needs containers that the run creates');
}

/** Without a target, it chooses the last erased replica again while no other may be erased. */
export function erasureChooser(options: NemesisOptions, context: NemesisContext) {
  // A dependency that survives `kill` must not be chosen for that reason.
  const choose = nodeChooser(options, 'kill:data=erase', context, { allowed: singleTargets });
  return async (cluster: Cluster, first?: string) => {
    const chosen = await choose(cluster, first);
    if ('target' in options || 'nodes' in options) {
      return chosen;
    }
    const missing = missingCopiesOf(cluster);
    await missing.refresh(chosen.nodes[0]!);
    const erased = missing.beside(chosen.nodes[0]!).find(({ cause }) => cause === 'erasure');
    return erased === undefined ? chosen : { target: 'one', nodes: [erased.node] };
  };
}

export function createErasure(nodes: readonly string[], signal: Signal, cluster: Cluster): Fault {
  const maintenance = requirePort(cluster.maintenance, 'erase data', 'sim');
  const keptMounts = new Set<string>();
  const outage = createOutage(nodes, cluster, signal, async (node) => {
    // This keeps the healing of another fault from restarting the node.
    maintenance.heldDown.add(node);
    try {
      await stopNode(cluster, node, signal);
      for (const mount of await maintenance.wipe(node)) {
        keptMounts.add(mount);
      }
    } finally {
      maintenance.heldDown.delete(node);
    }
  });
  const fault = { ...outage, verb: 'stop and erase the data of' };
  return areOptional(nodes, cluster.system) ? fault : erasingReplica(fault, keptMounts, cluster);
}

function erasingReplica(erasure: Fault, keptMounts: ReadonlySet<string>, cluster: Cluster): Fault {
  const [node = '', ...others] = erasure.hit;
  const missing = missingCopiesOf(cluster);
  let refill: Refill | undefined;
  // Even a node that was dead already has lost its disk, unless its data may be in a mount.
  const isErased = () => keptMounts.size === 0;

  return {
    ...erasure,
    inject: async (name) => {
      await missing.refresh(node);
      const obstacle = others.length > 0 ? 'only one replica may be erased at a time' : findObstacle(node, cluster);
      if (obstacle !== undefined) {
        return { evidence: [`${erasure.description}: spared, as ${obstacle}`], effective: false, observed: {} };
      }

      refill = new Refill(node, cluster);
      missing.add(refill);
      const { evidence, observed } = await erasure.inject(name);
      refill.isErased = true;
      const kept = `${node} keeps the data in ${formatList([...keptMounts])}, because mounts are never erased`;
      const outcome = isErased() ? `${node}: disk erased` : kept;
      return { evidence: [...evidence, outcome], effective: isErased(), observed, warnings: isErased() ? [] : [kept] };
    },
    heal: async (name): Promise<Evidence> => {
      if (refill === undefined) {
        return { evidence: [], effective: false, unnoticed: true, observed: {} };
      }
      const evidence = await erasure.heal(name);
      await refill.noteGoals();
      return { ...evidence, effective: isErased() };
    },
  };
}

/** Says why a node must not be erased now. */
function findObstacle(node: string, cluster: Cluster): string | undefined {
  const groups = cluster.groups.groupsOf(node).map((name) => cluster.groups.get(name));
  if (kindOf(cluster.system) !== 'replicated' || !servingNodes(cluster).includes(node) || groups.length === 0) {
    return 'it is not known to be a replica';
  }
  if (groups.some(({ members, quorum }) => members.length <= Math.max(1, quorum))) {
    return 'a group would have no quorum without it';
  }
  const isHeldDown = cluster.maintenance?.heldDown.has(node);
  return isHeldDown ? 'another fault is changing its files' : missingCopiesOf(cluster).beside(node)[0]?.reason;
}

/** Follows an erased replica until it has caught up in each of its groups. */
class Refill implements MissingCopy {
  readonly node: string;
  readonly cause = 'erasure';
  readonly reason: string;
  /** Until then, the node's status is that of its old disk. */
  isErased = false;
  readonly #cluster: Cluster;
  /**
   * For each group, the highest commit index in the other members' first responses since the
   * erasure. All must respond, because a silent one may be the only other holder of some entry.
   */
  readonly #goals: readonly { readonly group: string; readonly unheard: Set<string>; index: number }[];

  constructor(node: string, cluster: Cluster) {
    this.node = node;
    this.reason = `no commitIndex in \`status\` shows that ${node} has caught up since its disk was erased`;
    this.#cluster = cluster;
    this.#goals = cluster.groups.groupsOf(node).map((group) => {
      const unheard = new Set(cluster.groups.get(group).members.filter((member) => member !== node));
      return { group, unheard, index: 0 };
    });
  }

  async noteGoals(): Promise<void> {
    const noting = this.#goals.map(async (goal) => {
      for (const { node, commitIndex } of await this.#cluster.groups
        .view(goal.group)
        .recentStatuses([...goal.unheard])) {
        goal.unheard.delete(node);
        goal.index = Math.max(goal.index, commitIndex ?? 0);
      }
    });
    await Promise.all(noting);
  }

  async isBack(): Promise<boolean> {
    if (!this.isErased) {
      return false;
    }
    await this.noteGoals();
    for (const { group, unheard, index } of this.#goals) {
      const status = await this.#cluster.groups.view(group).status(this.node, 'normal');
      if (unheard.size > 0 || (status?.commitIndex ?? -1) < index) {
        return false;
      }
    }
    return isServing(this.#cluster, this.node);
  }
}
