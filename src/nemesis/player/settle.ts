// Heals the faults of an episode, and waits until the cluster is whole again. If that fails, the
// cluster is stuck, and stays as it is for the checkers.

import { hasMembers } from '../../cluster/membership.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';
import type { ClusterView } from '../../cluster/view.ts';
import { earlyEnds } from '../../history/early-end.ts';
import { recordEvent } from '../../history/events.ts';
import { Roles } from './roles.ts';
import type { Stage } from './stage.ts';
import { logEndOf } from './watch.ts';

export async function healAndSettle(stage: Stage): Promise<void> {
  const { episode, countdown, watch, faults, roles, load } = stage;
  stage.leaderLostNs = null;
  if (episode.settlesSilently) {
    load.setSilent(true);
  }
  await load.awaitHealing(faults.healNodes());
  if (faults.with('members').length > 0 && watch.hasStatus) {
    await watch.until(async () => (await roles.findLeader()) !== undefined, watch.timeoutMs('progress'), 'slowing');
  }
  await restoreMembers(stage);

  if (episode.focus?.role === 'dependency' || episode.focus?.role === 'instance') {
    return awaitReconnection(stage);
  }
  const catchUp = countdown.isOver ? 'behind' : await awaitCatchUp(stage);
  // In some systems a read appends an entry, which could cure a node that is behind.
  if (episode.settlesSilently && catchUp !== 'behind') {
    await load.demandRead();
  }
  await endIfStuck(stage, catchUp === 'complete');
  load.setSilent(false);
}

export async function endIfStuck(stage: Stage, isCaughtUp: boolean): Promise<void> {
  if (!stage.countdown.isOver && (await stage.deps.staysStuck(isCaughtUp))) {
    stage.isStuck = true;
    stage.countdown.stop();
  }
}

/** Changes of members that were undone, or have failed, must not excuse the next outage. */
export async function endUndoneChanges(stage: Stage): Promise<void> {
  const { watch, faults, roles } = stage;
  // A slowed majority may lose its leader, and a failure to restore would end all episodes.
  const isStable = roles.hasMajority && !faults.nodesWith('slow').some((node) => roles.present.includes(node));
  if (faults.with('members').length > 0 && roles.voters.length === roles.nodes.length && isStable) {
    const areAnswered = await watch.until(() => !faults.isBusy, watch.timeoutMs('event'), 'fast');
    const leader = await roles.findLeader();
    const isUndone = leader !== undefined && hasMembers(leader, { voters: roles.nodes, learners: [] });
    if (areAnswered && isUndone && !faults.hasUnansweredChange) {
      await restoreMembers(stage);
    }
  }
}

async function restoreMembers(stage: Stage): Promise<void> {
  const { faults, roles, load } = stage;
  // Only a newer entry ensures that an old leader's change cannot be committed later.
  if (faults.hasIndeterminateChange || (await mayHaveHiddenChange(stage))) {
    await load.keepingSilence(() => load.awaitWrite());
    faults.hasIndeterminateChange = false;
  }
  for (const fault of faults.with('members')) {
    await load.awaitHealing(faults.heal(fault));
  }
  roles.voters = roles.nodes;
  if (faults.hasFailedToHeal) {
    giveUp(stage, 'a fault could not be healed');
  }
}

/**
 * Whether the leader shows no change, although another node may still hold one. A system may
 * acknowledge a change before it commits. Any later write either commits or overrules it.
 */
async function mayHaveHiddenChange({ deps, faults, roles }: Stage): Promise<boolean> {
  const hasWritten = deps.writes.acknowledged().some(({ beginNs }) => beginNs >= faults.lastChangeNs);
  if (faults.with('members').length === 0 || hasWritten) {
    return false;
  }
  // The known leader may not have noticed its successor yet.
  await roles.refresh();
  return roles.voters.length === roles.nodes.length;
}

/**
 * A correct driver that triples its delay after each attempt may sleep for twice as long as the
 * outage has lasted. Clients stay silent for that long, even beyond the end of the load, so that
 * no timeout of a check runs meanwhile. Then every node must acknowledge a write.
 */
async function awaitReconnection(stage: Stage): Promise<void> {
  const { deps, watch, faults, load } = stage;
  const outageNs = watch.nowNs() - (faults.all[0]?.startNs ?? watch.nowNs());
  await deps.grace(Math.ceil((2 * outageNs) / 1e6));
  load.setSilent(false);
  if (!(await watch.until(() => deps.writes.haveAllWritten(), deps.writes.timeoutMs))) {
    giveUp(stage, 'a node acknowledged no write');
  }
}

/**
 * - `complete`: all nodes were seen to follow one leader, and to commit its log.
 * - `behind`: some node has not got as far as the leader, or there is no leader.
 * - `unproven`: the leader has not committed its own log, or `status` shows no single leader.
 */
type CatchUp = 'complete' | 'behind' | 'unproven';

/** It waits for every group, because the next episode may take a replica from any of them. */
export async function awaitCatchUp(stage: Stage, isAbandoned = () => false): Promise<CatchUp> {
  const { episode, deps, watch } = stage;
  const { groups } = deps.cluster;
  const all = groups.all.map(({ name }) => followCatchUp(stage, groups.view(name)));
  let pending = all.filter(({ isVisible }) => isVisible);
  const haveCaughtUp = async (): Promise<boolean> => {
    const areDone = await Promise.all(pending.map((each) => each.poll()));
    pending = pending.filter((_, index) => !areDone[index]);
    return pending.length === 0 || isAbandoned();
  };
  const isCaughtUp = await watch.until(haveCaughtUp, watch.reactionTimeoutMs, 'slowing');

  // If nothing shows how far the nodes are, they get some time instead.
  if (all.some((each) => !each.showsCommits()) && !isAbandoned()) {
    if (!episode.settlesSilently) {
      await watch.forWritesAtEachNode();
    }
    await (episode.sweep === undefined ? watch.sleep(2) : awaitApplied(stage));
  }
  if (!isCaughtUp) {
    return 'behind';
  }
  return all.every((each) => each.isComplete()) ? 'complete' : 'unproven';
}

/**
 * A sweep has hundreds of strikes to make, so it cuts that time short. It waits once for each
 * fault, and only until the members of its group have applied as much as any had at first.
 */
async function awaitApplied(stage: Stage): Promise<void> {
  const { watch, faults } = stage;
  if (faults.all.length === stage.awaitedFaults) {
    return;
  }
  stage.awaitedFaults = faults.all.length;
  const readIndexes = async (): Promise<readonly number[]> =>
    (await watch.statuses(watch.nodes)).flatMap(({ applied }) => (typeof applied === 'object' ? applied.index : []));
  const goal = Math.max(0, ...(await readIndexes()));
  const haveApplied = async () => (await readIndexes()).filter((index) => index >= goal).length === watch.nodes.length;
  await (goal > 0 ? watch.until(haveApplied, watch.timeoutMs('event')) : watch.sleep(2));
}

/** Follows one group. `poll` resolves to whether it has caught up, as far as it can show that. */
function followCatchUp({ episode, deps, faults, ...stage }: Stage, view: ClusterView) {
  const roles = view === stage.view ? stage.roles : new Roles(deps.cluster, view, deps.writes, faults);
  let first: ReportedStatus | undefined;
  let goal = 0;
  const poll = async (): Promise<boolean> => {
    const { statuses, leader } = await roles.refresh();
    const { members, hasLeader } = deps.cluster.groups.get(view.group);
    if (!hasLeader || members.length === 0) {
      return statuses.length >= members.length;
    }
    if (leader === undefined || statuses.some((status) => status.isLeader && status !== leader)) {
      return false;
    }
    first = first?.term === leader.term ? first : leader;
    // Without writes, a new leader may never commit the entries that it has inherited.
    goal = Math.min(logEndOf(first) ?? 0, episode.settlesSilently ? (leader.commitIndex ?? 0) : Infinity);
    return statuses.filter(({ commitIndex = goal }) => commitIndex >= goal).length === roles.nodes.length;
  };
  return {
    isVisible: view.hasStatus && !view.hasSeveralLeaders,
    poll,
    showsCommits: () => first?.commitIndex !== undefined,
    isComplete: () => first !== undefined && goal >= (logEndOf(first) ?? 0),
  };
}

/** The final phases may cure the cluster, so a valid verdict must say why episodes are missing. */
function giveUp(stage: Stage, reason: string): void {
  if (!stage.countdown.isOver) {
    stage.isStuck = true;
    stage.countdown.stop();
    const sentence = `the faults ended early, because ${reason}`;
    recordEvent(stage.deps.record, 'not-tried', [{ sentence, topic: earlyEnds.stuck }]);
  }
}
