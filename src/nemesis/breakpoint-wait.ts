import { present } from '../base/assert.ts';
import { sleep, withTimeout } from '../base/ports/clock.ts';
import type { Breakpoint } from '../cluster/breakpoints.ts';
import type { Cluster } from '../cluster/cluster.ts';

/** A breakpoint, with callbacks that make a node reach it and that react when it does. */
export interface BreakpointWait extends Breakpoint {
  /** Starts the work that leads to the breakpoint, once that is set. A rejection is ignored. */
  readonly trigger?: (() => Promise<unknown>) | undefined;
  /**
   * Runs while the node is at the breakpoint: for up to 2 seconds in Docker, and until its first
   * `await` in a simulation.
   */
  readonly onReached?: (() => Promise<unknown>) | undefined;
}

const pollIntervalMs = 10;
/**
 * The longest wait for `onReached` before the thread is released. A thread that is held in a system
 * call cannot be paused, so a callback that waits for a pause would otherwise never finish.
 */
const maxHoldMs = 2000;

/** Resolves to the event that reached the breakpoint, or to null once `isOver` is true. */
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
