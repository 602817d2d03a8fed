// The final SIGTERM. A fault may leave something behind that no request notices, but that blocks
// the next deployment, such as a connection that never returns to its pool. So the signal goes to
// the processes that lived through the faults, before the final restart replaces them.
//
// This phase runs only in simulations, which can see whether a program has a SIGTERM handler. From
// the outside, every real Node.js process appears to have one.

import { sleep } from '../../../base/ports/clock.ts';
import { servingNodes, terminationGraceMs } from '../../../cluster/cluster.ts';
import { beginEvent, endEvent, recordEvent } from '../../../history/events.ts';
import type { LiveRun } from '../inputs.ts';
import { awaitPendingWork } from './hangs.ts';

/** Records each exit after a SIGTERM, whether a fault or the final phase has sent it. */
export function recordShutdowns({ cluster, record }: LiveRun): void {
  cluster.inspector?.onShutdown((shutdown) => recordEvent(record, 'shutdown', shutdown, { node: shutdown.node }));
}

/**
 * Waits for pending work, which a restart would end, and then sends SIGTERM. `resume` starts the
 * nodes again. Resolves to whether the run goes on.
 */
export async function drainAndShutDown(run: LiveRun, resume: () => Promise<boolean>): Promise<boolean> {
  const hasWorkEnded = await awaitPendingWork(run);
  const wasShutDown = await shutDownGracefully(run);
  return hasWorkEnded && (!wasShutDown || (await resume()));
}

/** Stops the nodes of a service that handle SIGTERM. Resolves to whether there were any. */
async function shutDownGracefully({ cluster, record, interrupt }: LiveRun): Promise<boolean> {
  const { inspector, clock } = cluster;
  // Skip nodes with unanswered requests, because a graceful shutdown may rightly wait for those.
  // Requests that never end are reported separately, as `hangs`.
  const busy = inspector?.pendingWork().map(({ node }) => node) ?? [];
  const nodes = servingNodes(cluster).filter((node) => inspector?.handlesSigterm(node) && !busy.includes(node));
  if (interrupt.requested || nodes.length === 0) {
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
