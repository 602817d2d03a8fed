// Settles the cluster after an episode. If a fault leaves the cluster stuck, the next fault
// often hides that bug by causing a restart or an election.

import { deadlineAfter, sleep } from '../../base/ports/clock.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import { wholeCluster } from '../../cluster/reports.ts';
import { earlyEnds } from '../../history/early-end.ts';
import { recordEvent } from '../../history/events.ts';
import type { Run } from '../run-state.ts';
import { groupsAreLed } from '../settle/groups-serve.ts';
import { commitIndexesAdvance, leaderCommitsItsLog, membersAgree } from '../settle/replicas.ts';
import { type Condition, type Poll, settle } from '../settle/settle.ts';

const pollMs = 100;
const maxWaitUnderLoadMs = 500;

/**
 * Waits until each group has a leader that commits its log, lagging followers advance, the nodes
 * agree on the members, and writes succeed. Resolves to true if that times out, and nothing such as
 * another fault explains it. `isCaughtUp` says that the caller has seen all members of the group in
 * focus commit one leader's log.
 */
export async function staysStuck(run: Run, isCaughtUp: boolean): Promise<boolean> {
  const { cluster, clients } = run;
  const hadFault = run.faults.track();
  const isDisturbed = (): boolean =>
    hadFault() ||
    run.faults.mayHaveCorruptedFiles ||
    run.crashes.exitedNodes.length > 0 ||
    run.isDecided ||
    run.interrupt.requested ||
    run.hasWorkloadFailed;
  if (isDisturbed()) {
    return false;
  }

  // Pause the load after a short wait. More writes could also hide a stuck follower, for example by
  // causing a new snapshot to be sent.
  const grace = deadlineAfter(cluster.clock, maxWaitUnderLoadMs);
  const findExcuse = () => (isDisturbed() ? 'interrupted' : undefined);
  const pauseLoad = () => {
    if (grace.isExpired() && !clients.areOnlyReading) {
      clients.restrict({ nodes: [] });
    }
    return findExcuse();
  };
  const isStuckOn = async (condition: Condition, onGaps = findExcuse) =>
    (await settle(run, [condition], { isInterim: true, onGaps })).outcome === 'stuck';

  const isUnseen = (group: string) => !isCaughtUp || group !== cluster.view.group;
  const hasUnseen = cluster.groups.all.some(({ name }) => isUnseen(name));
  let isStuck = run.cluster.groups.hasNamed && (await isStuckOn({ ...groupsAreLed(run), check: null }));
  isStuck ||= hasUnseen && (await isStuckOn(leaderCommitsItsLog(run, isUnseen), pauseLoad));
  isStuck ||= hasUnseen && (await isStuckOn(commitIndexesAdvance(run, isUnseen), pauseLoad));
  isStuck ||= await isStuckOn(membersAgree(run, servingNodes(cluster), isDisturbed), pauseLoad);
  clients.restrict(null);
  isStuck ||= await isStuckOn(writesSucceed(run, isCaughtUp));
  if (isStuck) {
    run.isStuck = true;
    const sentence = 'the faults ended early, because the cluster did not recover from one';
    recordEvent(run.record, 'not-tried', [{ sentence, topic: earlyEnds.stuck }]);
  }
  return isStuck;
}

/**
 * The clients' writes are served, and all nodes respond. An outage only ends the faults: the check
 * `progress` and the recovery after the faults judge it.
 */
function writesSucceed({ cluster, options, writes }: Run, isCaughtUp: boolean): Condition {
  const nodesToAsk = isCaughtUp || cluster.system.status === undefined ? [] : servingNodes(cluster);
  const poll = async (): Promise<Poll> => {
    const haveAllResponded =
      (await cluster.groups.view(wholeCluster).statuses(nodesToAsk)).length === nodesToAsk.length;
    const gaps = haveAllResponded && !writes.areStalled() ? [] : [{ sentence: 'Writes or status requests fail.' }];
    return { gaps, evidence: 'certain', awaited: 'writes to succeed again' };
  };
  const timeoutMs = Math.max(options.recoveryTimeoutMs, options.system.failoverMs ?? 0);
  return { name: 'writes', check: null, timeoutMs, poll, pause: () => sleep(cluster.clock, pollMs) };
}
