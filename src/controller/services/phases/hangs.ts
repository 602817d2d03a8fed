// Every request to a simulated service must end, and so must every cron job. Clients give up after
// seconds, so only a long wait tells a slow handler from one that hangs.

import { sleep } from '../../../base/ports/clock.ts';
import { recordEvent } from '../../../history/events.ts';
import { longWaitMs } from '../../../system/dependencies.ts';
import type { LiveRun, ServiceSpec } from '../inputs.ts';

/**
 * The shorter wait that applies if every node with hanging work has a half-open connection. Node's
 * default TCP keep-alive closes such a connection within this time. These hangs cause only a
 * warning, so waiting longer is not worthwhile.
 */
const halfOpenTimeoutMs = 75_000;
const minPauseMs = 10;
/**
 * The lower bound of the normal wait. After a long outage, TCP may take two minutes to retransmit,
 * and a request that waits for that does not hang.
 */
const minTimeoutMs = 150_000;
/**
 * If the wait takes longer than this, the run does not read the system's data again. Data with a
 * time to live may have expired meanwhile, and would look lost.
 */
const maxHarmlessWaitMs = 10_000;

/** The longest time for which `awaitPendingWork` waits. */
export function hangTimeoutMsOf({ system }: ServiceSpec): number {
  return Math.max(minTimeoutMs, system.convergenceMs ?? longWaitMs);
}

/**
 * Waits for pending requests and cron jobs, and records a `hangs` event if some never end. Resolves
 * to whether all of them ended within `maxHarmlessWaitMs`.
 */
export async function awaitPendingWork(run: LiveRun): Promise<boolean> {
  const { cluster, options, interrupt } = run;
  const work = cluster.inspector?.pendingWork() ?? [];
  if (work.length === 0) {
    return true;
  }

  run.context.onPhase('quiet time');
  let waitedMs = 0;
  while (!interrupt.requested) {
    const hangs = work
      .filter((each) => each.isPending())
      .map(({ node, request, startNs }) => ({
        node,
        request,
        ageNs: cluster.clock.nowNs() - startNs,
        halfOpen: cluster.inspector?.findHalfOpenConnection(node),
      }));
    if (hangs.length === 0) {
      return waitedMs <= maxHarmlessWaitMs;
    }

    const areAllHalfOpen = hangs.every(({ halfOpen }) => halfOpen !== undefined);
    const remainingMs = (areAllHalfOpen ? halfOpenTimeoutMs : hangTimeoutMsOf(options)) - waitedMs;
    if (remainingMs <= 0) {
      recordEvent(run.record, 'hangs', { waitedMs, hangs });
      return false;
    }

    const pauseMs = Math.min(remainingMs, Math.max(minPauseMs, Math.ceil(waitedMs / 4)));
    await sleep(cluster.clock, pauseMs);
    waitedMs += pauseMs;
  }
  return false;
}
