// The final SIGTERM. A fault may leave something behind that no request notices, but that blocks
// the next deployment, such as a connection that never returns to its pool. So the signal goes to
// the processes that lived through the faults, before the final restart replaces them.
//
// This phase runs only in simulations, which can see whether a program has a SIGTERM handler. From
// the outside, every real Node.js process appears to have one.

import { sleep } from '../../base/ports/clock.ts';
import { servingNodes, terminationGraceMs } from '../../cluster/cluster.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import type { Run } from '../run-state.ts';
import { closingLoad, finalRestart } from './finish.ts';
import { awaitPendingWork } from './hangs.ts';

/** The final phase that waits for pending work, which a restart would end, and then sends SIGTERM. */
export async function drainAndShutDown(run: Run): Promise<boolean> {
  const work = run.cluster.inspector?.pendingWork() ?? [];
  const hasWorkEnded = work.length === 0 || (await awaitPendingWork(run, work));
  const wasShutDown = await shutDownGracefully(run);
  if (!hasWorkEnded || !wasShutDown) {
    return hasWorkEnded;
  }

  // The shutdown may have flushed data that a kill would lose. So start the nodes and write again,
  // before the final restart kills them.
  const hasRestarted = await finalRestart(run, { wasShutDown });
  return hasRestarted && (run.ending.kind !== 'whole' || (await closingLoad(run)));
}

/** Stops the nodes of a service that handle SIGTERM. Resolves to whether there were any. */
async function shutDownGracefully(run: Run): Promise<boolean> {
  const { cluster, record } = run;
  const { inspector, clock } = cluster;
  // The ending `reads` marks a minimized run that stops right after its final reads.
  const isWanted = run.options.system.kind === 'service' && run.ending.kind !== 'reads' && !run.interrupt.requested;
  // Skip nodes with unanswered requests, because a graceful shutdown may rightly wait for those.
  // Requests that never end are reported separately, as `hangs`.
  const busy = inspector?.pendingWork().map(({ node }) => node) ?? [];
  const nodes = servingNodes(cluster).filter((node) => inspector?.handlesSigterm(node) && !busy.includes(node));
  if (!isWanted || nodes.length === 0) {
    return false;
  }

  beginEvent(record, 'final-shutdown', nodes);
  // A node that outlasts the grace period is killed. Just before that, note which nodes have a TCP
  // connection that is half-open or awaits a retransmission, as it may explain the delay.
  let withStalledConnection: string[] = [];
  const beforeKill = clock.setTimer(terminationGraceMs - 1, () => {
    withStalledConnection = nodes.filter((node) => inspector?.hasStalledConnection(node));
  });
  await Promise.all(nodes.map((node) => cluster.terminate(node)));
  beforeKill.cancel();
  // Yield to the event loop, so that the last node's `shutdown` event is recorded first.
  await sleep(clock, 0);
  endEvent(record, 'final-shutdown', { withStalledConnection });
  return true;
}
