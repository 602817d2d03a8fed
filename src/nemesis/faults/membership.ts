import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import {
  awaitMembership,
  changeMembership,
  isMajority,
  type MemberNames,
  membersReporting,
  restoreMembership,
} from '../../cluster/membership.ts';
import { choicesIn, Rotation } from '../choices.ts';
import type { Fault, FaultTarget, NemesisKind } from '../nemesis.ts';
import { isNodes, leavesQuorum, NodeTargets, nodesOption, notOfThisCluster, type Target } from '../targets.ts';
import { inWords, membershipShapes, notVoting, stagesOf } from './memberships.ts';

const targets = ['one', 'minority', 'majority', 'leader'] as const satisfies readonly Target[];

/** The timeout for each membership change, in milliseconds. The request is retried while there is no leader or another change is in progress. */
const changePatienceMs = 5000;
const seeingPatienceMs = 2000;
/**
 * How long to keep trying to add removed nodes back to the cluster while they are still down, in milliseconds. The nodes are restarted afterwards.
 */
const absencePatienceMs = 1000;
/**
 * The timeout for making every node a voter again when the fault ends, in milliseconds. This needs a quorum, so the timeout is longer than other
 * faults usually keep a majority down.
 */
const healPatienceMs = 30_000;

/** The nemesis that removes nodes from the cluster or demotes them to learners. All nodes become voters again when the fault ends. */
export const membership: NemesisKind = {
  name: 'membership',
  summary: 'removes nodes from the cluster, replaces them or makes them learners; all become voters again afterwards',
  options: {
    target: `one of ${targets.join(', ')} (each in turn, in random order); at least one voter always remains`,
    ...nodesOption,
    shape: `one of ${membershipShapes.join(', ')} (each in turn, in random order)`,
  },
  create: (options, context) => {
    const { random } = context;
    const shapes = new Rotation(choicesIn(options, 'shape', membershipShapes), random);
    const who = new NodeTargets(options, 'membership', context, targets);
    return async (cluster, first) => {
      const shape = shapes.next();
      const { target, nodes, ...note } = await who.choose(cluster, first);
      const all = servingNodes(cluster);
      const leftOut = nodes.slice(0, all.length - 1);
      return { shape, target, stages: stagesOf(shape, all, leftOut, random), ...note };
    };
  },
  needsSeveralNodes: true,
  takes: 'changeMembers',
  aim: (target, cluster) => faultOf(String(target['shape']), stagesIn(target, cluster), cluster),
  draw: (random) => ({
    ...(random.integer(1, 2) === 1 ? {} : { target: random.pick(targets) }),
    ...(random.integer(1, 2) === 1 ? {} : { shape: random.pick(membershipShapes) }),
  }),
};

/**
 * Creates a fault that changes the cluster's membership to each one in `stages`, in order. A node counts as affected if any stage removes or demotes
 * it.
 *
 * The fault counts as leaving a quorum only if the unaffected nodes are a majority of all nodes. They vote in every stage, so they are then also a
 * majority of each stage's voters. This covers both halves of each joint configuration too.
 */
function faultOf(shape: string, stages: readonly MemberNames[], cluster: Cluster): Fault {
  const nodes = servingNodes(cluster);
  const hit = notVoting(nodes, stages);
  const last = stages.at(-1) as MemberNames;
  /**
   * The nodes that are killed once they have been removed. They stay down during the first attempt to add them back. Empty unless the shape is
   * `absent`.
   */
  const absent = shape === 'absent' ? hit : [];
  /** The memberships that were already in effect before this fault. Observing one of them does not prove that the fault had an effect. */
  const found: MemberNames[] = [];
  const isEffect = (stage: MemberNames, seeing: readonly string[]): boolean =>
    isMajority(seeing, stage) && !found.includes(stage);
  return {
    description: `${shape}: ${stages.map((stage) => inWords(nodes, stage)).join('; then ')}`,
    leavesQuorum: leavesQuorum(cluster, hit),
    hit,
    inject: async () => {
      for (const stage of stages) if (isMajority(await membersReporting(cluster, stage), stage)) found.push(stage);
      const evidence: string[] = [];
      const observed: (readonly string[])[] = [];
      for (const stage of stages) {
        const changed = await changeMembership(cluster, stage, changePatienceMs);
        const seeing = await awaitMembership(cluster, stage, changed.ok ? seeingPatienceMs : 0);
        evidence.push(sightOf(cluster, stage, seeing, changed.ok ? null : changed.error.message));
        observed.push(seeing);
      }
      const effective = stages.some((stage, place) => isEffect(stage, observed[place] ?? []));
      await Promise.all(absent.map((node) => cluster.kill(node)));
      return { evidence, effective, observed: { seen: observed } };
    },
    heal: async () => {
      const before = await membersReporting(cluster, last);
      if (absent.length > 0) await restoreMembership(cluster, absencePatienceMs);
      await Promise.all(absent.map((node) => cluster.restart(node)));
      const done = await restoreMembership(cluster, healPatienceMs);
      const error = done.ok ? null : done.error.message;
      const restored =
        error === null ? 'a majority of all nodes says that all of them vote again' : `not all vote again: ${error}`;
      return {
        evidence: [`before its end, ${sightOf(cluster, last, before, null)}`, restored],
        // A membership change may take effect even after its request has timed out.
        effective: isEffect(last, before),
        ...(error === null ? {} : { stillInForce: true }),
        observed: { before, error },
      };
    },
  };
}

function sightOf(cluster: Cluster, stage: MemberNames, seen: readonly string[], error: string | null): string {
  const who = seen.length === 0 ? 'no member says' : `${seen.join(' ')} ${seen.length === 1 ? 'says' : 'say'}`;
  const asked = error === null ? '' : `, which could not be had in time (${error})`;
  return `${who} that this is committed: ${inWords(servingNodes(cluster), stage)}${asked}`;
}

function stagesIn(target: FaultTarget, cluster: Cluster): readonly MemberNames[] {
  const { stages } = target;
  if (Array.isArray(stages) && stages.length > 0 && stages.every((stage) => isMembership(stage, cluster)))
    return stages;
  throw notOfThisCluster(stages, cluster);
}

function isMembership(stage: unknown, cluster: Cluster): stage is MemberNames {
  const { voters, learners } = (stage ?? {}) as Partial<MemberNames>;
  return isNodes(voters, cluster) && voters.length > 0 && isNodes(learners, cluster);
}
