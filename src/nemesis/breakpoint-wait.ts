import { present } from '../base/assert.ts';
import { sleep } from '../base/ports/clock.ts';
import type { Breakpoint } from '../cluster/breakpoints.ts';
import type { Cluster } from '../cluster/cluster.ts';

/** A breakpoint, with the way to get a node there and the fault that awaits it. */
export interface BreakpointWait extends Breakpoint {
  /** Starts the work that leads to the breakpoint, once that is set. A rejection is ignored. */
  readonly trigger?: (() => Promise<unknown>) | undefined;
  /** Runs while the node is at the breakpoint. In a simulation, only until its first `await`. */
  readonly onReached?: (() => Promise<unknown>) | undefined;
}

const pollIntervalMs = 5;

/** Resolves to the event that reached the breakpoint, or to null once `isOver` is true. */
export async function waitForBreakpoint(
  { breakpoints, clock }: Cluster,
  node: string,
  { trigger, onReached, ...breakpoint }: BreakpointWait,
  isOver: () => boolean,
): Promise<string | null> {
  let reaction: Promise<unknown> | undefined;
  const react = async () => onReached?.();
  const watch = await present(breakpoints, 'the cluster has breakpoints').set(node, breakpoint, () => {
    reaction = react();
    // Its rejection is passed on below, but only after the next poll.
    reaction.catch(() => undefined);
  });

  try {
    trigger?.().catch(() => undefined);
    for (;;) {
      const [event = null] = await watch.take();
      if (event !== null || isOver()) {
        await reaction;
        return event;
      }
      await sleep(clock, pollIntervalMs);
    }
  } finally {
    await watch.end();
  }
}
