import { type Cluster, servingNodes } from '../cluster/cluster.ts';
import {
  awaitMembership,
  changeMembership,
  isMajority,
  type MemberNames,
  membersReporting,
  restoreMembership,
} from '../cluster/membership.ts';
import { choicesIn, Rotation } from './choices.ts';
import { inWords, membershipShapes, notVoting, stagesOf } from './memberships.ts';
import type { Fault, FaultTarget, NemesisKind } from './nemesis.ts';
import { isNodes, leavesQuorum, NodeTargets, nodesOption, notOfThisCluster, type Target } from './targets.ts';

const targets = ['one', 'minority', 'majority', 'leader'] as const satisfies readonly Target[];

/** The timeout for each membership change, in milliseconds. The request is retried while there is no leader or another change is in progress. */
const changePatienceMs = 5000;
const seeingPatienceMs = 2000;
/** How long the cluster tries to add members that are down, in milliseconds. */
const absencePatienceMs = 1000;
/** The timeout for restoring all nodes to voters, in milliseconds. Quorum loss caused by other faults usually ends sooner than this. */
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
 * Creates a fault that requests each membership in `stages`, in order. A node counts as hit if it is not a voter in some stage.
 *
 * The fault leaves a quorum only if the unaffected nodes form a majority of all nodes. In that case they also form a majority of the voters at every
 * stage, and in both halves of a joint configuration.
 */
function faultOf(shape: string, stages: readonly MemberNames[], cluster: Cluster): Fault {
  const nodes = servingNodes(cluster);
  const hit = notVoting(nodes, stages);
  const last = stages.at(-1) as MemberNames;
  /** The nodes that stay down for the entire fault, even while they are being added back to the cluster. */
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
