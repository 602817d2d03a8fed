// Membership faults. A fault takes the cluster through a list of stages, each of which names the
// voters and learners. A node *confirms* a stage by reporting that membership as committed, which
// is the evidence that the fault took effect. The fault's *shape* decides what happens:
//
// - `remove`, `demote` and `replace` do that to the targeted nodes.
// - `churn` changes the entire membership several times.
// - `offline` removes and kills nodes, and adds them back while they are still down.
// - `concurrent` sends changes to all nodes at once.
// - `absent` cuts nodes off during several changes.
// - `wipe` brings one node back with an empty disk. It has no stages: see replacement.ts.

import * as v from 'valibot';
import { nowMs, sleep } from '../../base/ports/clock.ts';
import { type Cluster, servingNodes } from '../../cluster/cluster.ts';
import {
  awaitMembership,
  changeMembership,
  hasMembers,
  isMajority,
  type MemberNames,
  membersReporting,
  requestMembership,
  restoreMembership,
  wasDeclined,
} from '../../cluster/membership.ts';
import { actionLogOf } from '../actions/action-log.ts';
import { defineKind, type Fault, type NemesisOptions, type NemesisSpec, type RunOutline } from '../nemesis.ts';
import { allowedChoices, randomChoiceOption, refuseIf, ShuffledCycle } from '../options.ts';
import { hitting, nodeChooser, nodeList, nodeOf, nodesOption, type Target } from '../targets.ts';
import {
  allMembershipShapes,
  describeChanges,
  describeMembership,
  type MembershipShape,
  membershipShapes,
  membershipStages,
  nonVoters,
} from './membership-shapes.ts';
import { takingVotes } from './missing-copies.ts';
import { cutLinks, split } from './partition-shapes.ts';
import { createReplacement } from './replacement.ts';
import { sendSingleRequest } from './single-request.ts';

const targets = ['one', 'minority', 'majority', 'leader'] as const satisfies readonly Target[];
const allShapes = ['wipe', ...allMembershipShapes] as const;

/**
 * The timeout for each membership change, in milliseconds. The request is retried while there is no
 * leader or another change is in progress.
 */
const changeTimeoutMs = 5000;
const confirmTimeoutMs = 2000;
/**
 * How long to keep trying to add removed nodes back to the cluster while they are still down, in
 * milliseconds. The nodes are restarted afterwards.
 */
const offlineAddTimeoutMs = 1000;
/**
 * The timeout for making every node a voter again when the fault ends, in milliseconds. This needs
 * a quorum, so the timeout is longer than other faults usually keep a majority down.
 */
const healTimeoutMs = 30_000;

/**
 * The nemesis that removes nodes from the cluster or demotes them to learners. All nodes become
 * voters again when the fault ends.
 */
export const membership = defineKind({
  name: 'membership',
  needsLeader: true,
  impact: 'planned-change',
  summary: 'removes nodes from the cluster, replaces them or makes them learners; all become voters again afterwards',
  options: {
    target: `which nodes to target: ${targets.join(', ')} (default: each of these, in random order); at least one voter always remains`,
    ...nodesOption,
    shape: `one of ${allShapes.join(', ')} (default: each shape that the system's actions allow, except the last two, in random order); wipe brings a node back with an empty disk, and replace swaps voters that keep their data`,
  },
  participle: 'removed or demoted',
  whyNotSharded: () => 'its actions change the members of the whole cluster',
  traits: () => ({ changesMembers: true }),
  validate,
  target: (cluster) => {
    const stage = v.object({ voters: nodeList(cluster), learners: nodeList(cluster, 0) });
    const stages: v.GenericSchema<readonly MemberNames[]> = v.pipe(v.array(stage), v.nonEmpty());
    return v.variant('shape', [
      v.object({ shape: v.literal('wipe'), nodes: nodeList(cluster), isRunning: v.boolean() }),
      v.object({ shape: v.picklist(allMembershipShapes), stages, via: v.optional(nodeOf(cluster)) }),
    ]);
  },
  create: (options, context) => {
    const { random } = context;
    const named = allowedChoices(options, 'shape', allShapes, []);
    const choose = nodeChooser(options, 'membership', context, { allowed: targets });
    let shapes: ShuffledCycle<(typeof allShapes)[number]> | undefined;
    return async (cluster, first) => {
      shapes ??= new ShuffledCycle(named.length > 0 ? named : defaultShapes(cluster, options), random);
      const shape = shapes.next();
      const { target, nodes, ...note } = await choose(cluster, first);
      if (shape === 'wipe') {
        return { shape, nodes: nodes.slice(0, 1), isRunning: random.fraction() < 0.5, ...note };
      }
      const all = servingNodes(cluster);
      // At least one voter must remain.
      const excluded = nodes.slice(0, all.length - 1);
      return { shape, target, stages: membershipStages(shape, all, excluded, random), ...note };
    };
  },
  needsMultipleNodes: true,
  features: ({ shape }) => (shape === 'absent' ? ['packet-filter'] : []),
  missingField: ({ actions }) =>
    actions?.changeMembers || actions?.removeMember ? null : 'actions.changeMembers or actions.removeMember',
  createFault: (target, cluster) => {
    if (target.shape === 'wipe') {
      return createReplacement(target.nodes[0]!, target.isRunning, cluster);
    }
    const { shape, stages, via } = target;
    const fault =
      via === undefined ? createFault(shape, stages, cluster) : createSingleChange(stages[0]!, via, cluster);
    return takingVotes(fault, cluster);
  },
  randomOptions: (random) => ({
    ...randomChoiceOption(random, 'target', targets),
    ...randomChoiceOption(random, 'shape', membershipShapes),
  }),
});

function validate(spec: NemesisSpec, { system: { actions }, nodes }: RunOutline): void {
  const { shape } = spec.options;
  const needed = shape === 'wipe' ? 'removeMember' : 'changeMembers';
  refuseIf(spec, shape !== undefined && actions?.[needed] === undefined, `needs actions.${needed}`);
  const onlyWipes = shape === 'wipe' || actions?.changeMembers === undefined;
  refuseIf(spec, onlyWipes && nodes.length < 3, 'needs at least three nodes to replace one');
  refuseIf(spec, onlyWipes && !allowsOneTarget(spec.options), 'can replace only one node at a time');
}

/** Whether the options let a fault hit a single node, which the shape `wipe` requires. */
function allowsOneTarget(options: NemesisOptions): boolean {
  return !options['nodes']?.includes('+') && ['one', 'leader'].includes(options['target'] ?? 'one');
}

function defaultShapes(cluster: Cluster, options: NemesisOptions): readonly (typeof allShapes)[number][] {
  const { changeMembers, removeMember } = cluster.system.actions ?? {};
  const canWipe = removeMember !== undefined && servingNodes(cluster).length >= 3 && allowsOneTarget(options);
  const shapes = changeMembers === undefined ? [] : membershipShapes;
  return canWipe ? ['wipe', ...shapes] : shapes;
}

/** Which nodes report a stage as committed. */
interface Confirmation {
  readonly stage: MemberNames;
  readonly confirmedBy: readonly string[];
  /** Why the request for this stage failed, if it did. */
  readonly error?: string | undefined;
  /** Whether that failure is a refusal that the system declares to be normal. */
  readonly isDeclined?: boolean;
}

/**
 * Creates a fault that changes the cluster's membership to each one in `stages`, in order. A node
 * counts as affected if any stage removes or demotes it.
 *
 * The fault counts as leaving a quorum only if the unaffected nodes are a majority of all nodes.
 * They vote in every stage, so they are then also a majority of each stage's voters. This covers
 * both halves of each joint configuration too.
 */
function createFault(shape: MembershipShape, stages: readonly MemberNames[], cluster: Cluster): Fault {
  const nodes = servingNodes(cluster);
  const hit = nonVoters(nodes, stages);
  const lastStage = stages.at(-1)!;
  /**
   * The nodes that are killed once they have been removed. They stay down during the first attempt
   * to add them back. Empty unless the shape is `offline`.
   */
  const offline = shape === 'offline' ? hit : [];
  /**
   * The memberships that were already in effect before this fault. Observing one of them does not
   * prove that the fault had an effect.
   */
  const preexisting: MemberNames[] = [];
  const provesEffect = ({ stage, confirmedBy }: Confirmation): boolean =>
    isMajority(confirmedBy, stage) && !preexisting.includes(stage);

  const description = `${shape}: ${stages.map((stage) => describeMembership(nodes, stage)).join(shape === 'concurrent' ? '; ' : '; then ')}`;
  return {
    description,
    title: describeChanges(shape, nodes, stages),
    effects: [{ kind: 'reconfigured', nodes: hit }],
    ...hitting(cluster, hit),

    inject: async (name) => {
      for (const stage of stages) {
        if (isMajority(await membersReporting(cluster, stage), stage)) {
          preexisting.push(stage);
        }
      }

      const confirmations = await (operators[shape] ?? changeInTurn)(cluster, stages, name);
      for (const { stage, error } of confirmations.filter((each) => each.error !== undefined || provesEffect(each))) {
        actionLogOf(cluster).changes.push({
          hasLearners: stage.learners.length > 0,
          hasSucceeded: error === undefined,
        });
      }
      await Promise.all(offline.map((node) => cluster.kill(node)));
      return {
        evidence: confirmations.map((confirmation) => describeConfirmation(nodes, confirmation)),
        effective: confirmations.some(provesEffect),
        observed: { confirmedBy: confirmations.map(({ confirmedBy }) => confirmedBy) },
      };
    },

    heal: async () => {
      const before: Confirmation = { stage: lastStage, confirmedBy: await membersReporting(cluster, lastStage) };
      const error = await restoreVoters(cluster, offline);
      return {
        evidence: [`before healing, ${describeConfirmation(nodes, before)}`, describeRestoration(error)],
        // A membership change may take effect even after its request has timed out.
        effective: provesEffect(before),
        stillActive: error === null ? undefined : true,
        observed: { before: before.confirmedBy, error },
      };
    },
  };
}

/** Makes all nodes voters, and restarts the `offline` ones. Resolves to the error, or to null. */
async function restoreVoters(cluster: Cluster, offline: readonly string[]): Promise<string | null> {
  if (offline.length > 0) {
    await restoreMembership(cluster, offlineAddTimeoutMs * cluster.timeScale);
  }
  await Promise.all(offline.map((node) => cluster.restart(node)));
  const result = await restoreMembership(cluster, healTimeoutMs * cluster.timeScale);
  return result.ok ? null : result.error.message;
}

/**
 * Creates a fault that sends the node `via` a single request for these members. If another node
 * leads by the time of healing, and the change has not taken effect, healing does not ask to
 * restore the voters. `via` should then discard its uncommitted change by itself, and a new
 * membership entry would hide a bug in which it fails to do so.
 */
function createSingleChange(stage: MemberNames, via: string, cluster: Cluster): Fault {
  const all = { voters: servingNodes(cluster), learners: [] };
  const fault = createFault(stage.learners.length > 0 ? 'demote' : 'remove', [stage], cluster);
  const confirmMs = confirmTimeoutMs * cluster.timeScale;
  /** If `via` has accepted the request, it may be working on it without reporting it until then. */
  let appliedByMs: number | undefined;

  /** Returns the nodes that report no change, if they are a majority and include the leader. */
  const findWitnesses = async (): Promise<readonly string[] | null> => {
    const statuses = await cluster.groups.whole.recentStatuses(all.voters);
    const isWitness = (node: string): boolean =>
      node !== via || nowMs(cluster.clock) > (appliedByMs ?? Number.POSITIVE_INFINITY);
    const witnesses = statuses
      .filter((status) => isWitness(status.node) && hasMembers(status, all))
      .map(({ node }) => node);
    const [leader] = statuses.filter(({ isLeader }) => isLeader).sort((a, b) => b.term - a.term);
    return leader !== undefined && witnesses.includes(leader.node) && isMajority(witnesses, all) ? witnesses : null;
  };

  return {
    ...fault,
    title: `ask ${via} to change the members (${describeMembership(all.voters, stage)})`,
    inject: async () => {
      const evidence = await sendSingleRequest(cluster, () => requestOnce(cluster, via, stage));
      if (evidence.observed['error'] === null) {
        appliedByMs = nowMs(cluster.clock) + confirmMs;
      }
      return evidence;
    },
    heal: async (name) => {
      let witnesses = await findWitnesses();
      // `via` may have forwarded the request to a leader that does not report the change yet. If
      // the request failed, other faults may have held up that leader until now.
      const remainingMs = appliedByMs === undefined ? confirmMs : appliedByMs - nowMs(cluster.clock);
      if (witnesses !== null && fault.hit.length > 0 && remainingMs > 0) {
        await sleep(cluster.clock, remainingMs);
        witnesses = await findWitnesses();
      }
      if (witnesses === null) {
        return fault.heal(name);
      }
      const evidence = [`all nodes are voters according to ${witnesses.join(' ')}`];
      return { evidence, effective: false, observed: { error: null } };
    },
  };
}

/** A way to request the stages. Shapes that `operators` does not list use `changeInTurn`. */
type Operator = (cluster: Cluster, stages: readonly MemberNames[], fault: string) => Promise<Confirmation[]>;

const operators: Readonly<Record<string, Operator>> = { concurrent: changeConcurrently, absent: changeInAbsence };

export async function changeInTurn(cluster: Cluster, stages: readonly MemberNames[]): Promise<Confirmation[]> {
  const confirmations: Confirmation[] = [];
  for (const stage of stages) {
    const changed = await changeMembership(cluster, stage, changeTimeoutMs * cluster.timeScale);
    // Wait even if the request failed, because one that timed out may still take effect. If it did
    // so after healing, the removed node would be blamed for lagging.
    const confirmedBy = await awaitMembership(cluster, stage, confirmTimeoutMs * cluster.timeScale);
    confirmations.push({
      stage,
      confirmedBy,
      error: changed.ok ? undefined : changed.error.message,
      isDeclined: wasDeclined(changed),
    });
  }
  return confirmations;
}

/**
 * Asks `node` for a membership, without retrying. If the request fails only after a long time, it
 * may have timed out and may still take effect, so this waits a while for that to happen.
 */
async function requestOnce(cluster: Cluster, node: string, stage: MemberNames) {
  const waitMs = confirmTimeoutMs * cluster.timeScale;
  const startMs = nowMs(cluster.clock);
  const outcome = await requestMembership(cluster, node, stage);
  if (!outcome.ok && nowMs(cluster.clock) - startMs >= waitMs) {
    await awaitMembership(cluster, stage, waitMs);
  }
  return outcome;
}

/** Distributes the stages among all nodes, leader or not, and sends the requests in parallel. */
async function changeConcurrently(cluster: Cluster, stages: readonly MemberNames[]): Promise<Confirmation[]> {
  const nodes = servingNodes(cluster);
  const confirmations: Confirmation[] = [];
  await Promise.all(
    nodes.map(async (node, nodeIndex) => {
      for (const stage of stages.filter((_, index) => index % nodes.length === nodeIndex)) {
        const changed = await requestOnce(cluster, node, stage);
        const confirmedBy = await membersReporting(cluster, stage);
        confirmations.push({ stage, confirmedBy, error: changed.ok ? undefined : changed.error.message });
      }
    }),
  );
  return confirmations;
}

/**
 * Cuts off the learners of the first stage, and goes through all stages without them. As the
 * partition heals, sends each of those nodes the requests for all stages, which are now outdated.
 */
async function changeInAbsence(
  cluster: Cluster,
  stages: readonly MemberNames[],
  fault: string,
): Promise<Confirmation[]> {
  const absent = stages[0]!.learners;
  await cluster.partitions.cut(fault, cutLinks('halves', split(cluster.nodes, absent)));
  const confirmations = await changeInTurn(cluster, stages);
  const repeated = absent.flatMap((node) => stages.map((stage) => requestOnce(cluster, node, stage)));
  await Promise.all([...repeated, cluster.partitions.heal(fault)]);
  return confirmations;
}

function describeConfirmation(nodes: readonly string[], { stage, confirmedBy, error }: Confirmation): string {
  const failure = error === undefined ? '' : ` (change failed: ${error})`;
  const witnesses = confirmedBy.join(' ') || 'no member';
  return `committed according to ${witnesses}: ${describeMembership(nodes, stage)}${failure}`;
}

function describeRestoration(error: string | null): string {
  return error === null
    ? 'a majority confirms that all nodes are voters again'
    : `failed to restore all voters: ${error}`;
}
