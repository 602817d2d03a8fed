import { present } from '../base/assert.ts';
import { sleep, withTimeout } from '../base/ports/clock.ts';
import type { Breakpoint } from '../cluster/breakpoints.ts';
import type { Cluster } from '../cluster/cluster.ts';

/**
 * A breakpoint stops a node at a disk operation or a line of output, such as `sync *.wal`. This
 * type adds callbacks that make the node reach the breakpoint, and that react when it does.
 */
export interface BreakpointWait extends Breakpoint {
  /**
   * Starts the work that leads to the breakpoint, after the breakpoint has been set. A rejection is
   * ignored.
   */
  readonly trigger?: (() => Promise<unknown>) | undefined;
  /**
   * Called when the node reaches the breakpoint. In Docker, the node is held there until this
   * callback resolves, for at most 2 seconds. In a simulation, it is held until the first `await`.
   */
  readonly onReached?: (() => Promise<unknown>) | undefined;
}

const pollIntervalMs = 10;
/**
 * The longest time for which the node's thread is held at the breakpoint. Without a limit, an
 * `onReached` that pauses the node would deadlock, because a thread cannot be paused while it is
 * held in a system call.
 */
const maxHoldMs = 2000;

/**
 * Sets a breakpoint on a node. Resolves to the event at which the node stopped, or to null once
 * `isOver` is true.
 */
export async function waitForBreakpoint(
  { breakpoints, clock }: Cluster,
  node: string,
  { trigger, onReached, ...breakpoint }: BreakpointWait,
  isOver: () => boolean,
): Promise<string | null> {
  let reaction: Promise<unknown> = Promise.resolve();
  const react = async () => onReached?.();
  const watch = await present(breakpoints, 'the cluster has breakpoints').set(node, breakpoint, () => {
    reaction = react();
    // Avoid an unhandled rejection. The error is thrown when `reaction` is awaited below.
    reaction.catch(() => undefined);
  });

  let event: string | undefined;
  try {
    trigger?.().catch(() => undefined);
    while (event === undefined && !isOver()) {
      await sleep(clock, pollIntervalMs);
      [event] = await watch.take();
    }
    await withTimeout(clock, maxHoldMs, reaction).catch(() => undefined);
  } finally {
    await watch.end();
  }
  await reaction;
  return event ?? null;
}
