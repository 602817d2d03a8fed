// Checks that the cluster recovers between two paced faults. If a fault leaves the cluster stuck,
// the next fault often hides that bug by causing a restart or an election. So the next fault waits
// until the cluster makes progress.

import { deadlineAfter, pollUntil } from '../../base/ports/clock.ts';
import { formatList } from '../../checker/verdict.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import { recordEvent } from '../../history/events.ts';
import type { Run } from '../run-state.ts';
import { compareMembers, fetchCommitIndexes, repeatWhileBehind, replicationTimeoutMsOf } from './convergence.ts';

const pollMs = 100;
const maxWaitUnderLoadMs = 500;

/**
 * Waits until lagging followers advance, the nodes agree on the members, and writes succeed.
 * Resolves to true if that times out, and nothing such as another fault explains it. `isCaughtUp`
 * says that the caller has already seen all nodes catch up with one leader.
 */
export async function staysStuck(run: Run, isCaughtUp: boolean): Promise<boolean> {
  const hadFault = run.activeFaults.track();
  // Whether a lack of progress would prove nothing. Each wait below then ends without a failure.
  const isExcused = (): boolean =>
    hadFault() ||
    run.damagedNodes.size > 0 ||
    run.crashes.exitedNodes.length > 0 ||
    run.interrupt.requested ||
    run.hasWorkloadFailed;
  if (isExcused()) {
    return false;
  }

  // Pause the load after a short wait. More writes could also hide a stuck follower, for example by
  // causing a new snapshot to be sent.
  const grace = deadlineAfter(run.cluster.clock, maxWaitUnderLoadMs);
  const onWait = (): void => {
    if (grace.isExpired() && !run.clients.areOnlyReading) {
      // Allow requests to no node, until `restrict(null)` lifts the restriction.
      run.clients.restrict({ nodes: [] });
    }
  };
  const haveAdvanced = isCaughtUp || (await awaitFollowers(run, onWait, isExcused));
  const membersAgree = haveAdvanced && (await compareMembers(run, servingNodes(run.cluster), { onWait, isExcused }));
  run.clients.restrict(null);

  const hasRecovered = membersAgree && (await awaitAvailability(run, isCaughtUp, isExcused));
  if (!hasRecovered) {
    recordEvent(run.record, 'not-tried', ['the faults ended early, because the cluster did not recover from one']);
  }
  return !hasRecovered;
}

/**
 * Waits until writes are served and all nodes respond, and resolves to false on timeout. It records
 * no event, because the progress and recovery checkers judge the outage from the history.
 */
async function awaitAvailability(run: Run, isCaughtUp: boolean, isExcused: () => boolean): Promise<boolean> {
  const { cluster, options, writes } = run;
  const nodesToAsk = isCaughtUp || cluster.system.status === undefined ? [] : servingNodes(cluster);
  const deadline = run.machine.deadline(Math.max(options.recoveryTimeoutMs, options.system.failoverMs ?? 0));
  const result = await pollUntil(cluster.clock, pollMs, deadline, async () => {
    const statuses = await Promise.all(nodesToAsk.map((node) => cluster.view.status(node)));
    return isExcused() || (!writes.areStalled() && !statuses.includes(null)) || null;
  });
  return result !== null;
}

/**
 * Waits until each node that is behind the leader has advanced its commit index. On timeout,
 * records a `commit-lag` event and resolves to false.
 */
async function awaitFollowers(run: Run, onWait: () => void, isExcused: () => boolean): Promise<boolean> {
  const goal = (await run.cluster.view.leaderStatus())?.commitIndex ?? 0;
  const initial = await fetchCommitIndexes(run, servingNodes(run.cluster));
  let behind = [...initial].filter(([, index]) => index < goal);
  const names = () => behind.map(([node]) => node);

  const timeoutMs = replicationTimeoutMsOf(run.options);
  const describeWait = () => `${formatList(names())} to reach commit index ${goal}`;
  const outcome = await repeatWhileBehind(run, timeoutMs, describeWait, async () => {
    onWait();
    const indexes = await fetchCommitIndexes(run, names());
    behind = behind.filter(([node, index]) => indexes.get(node) === index);
    // The wait ends when `missing` is 0. A rising `progress` would extend the timeout.
    return isExcused() ? null : { missing: behind.length, progress: 0 };
  });
  if (outcome === 'timeout') {
    recordEvent(run.record, 'commit-lag', { outcome, timeoutMs, goal, behind: Object.fromEntries(behind) });
  }
  return outcome !== 'timeout';
}
