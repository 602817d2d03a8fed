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
  cluster: Cluster,
  node: string,
  { onReached, ...wait }: BreakpointWait,
  isOver: () => boolean,
): Promise<string | null> {
  const reached = await waitForAnyBreakpoint(
    cluster,
    [node],
    { ...wait, onReached: async () => onReached?.() },
    isOver,
  );
  return reached?.event ?? null;
}

interface SharedWait extends Omit<BreakpointWait, 'onReached'> {
  /** The addresses to which a `send` counts. */
  readonly peers?: readonly string[];
  readonly onReached: (node: string, event: string) => Promise<unknown>;
}

/** Like `waitForBreakpoint`, for the first of several nodes. The others then go on at once. */
export async function waitForAnyBreakpoint(
  { breakpoints, clock }: Cluster,
  nodes: readonly string[],
  { trigger, onReached, peers, ...breakpoint }: SharedWait,
  isOver: () => boolean,
): Promise<{ readonly node: string; readonly event: string } | null> {
  const first: { reached?: { node: string; event: string }; reaction?: Promise<unknown> } = {};
  const react = (node: string, event: string): void => {
    if (first.reached === undefined) {
      first.reached = { node, event };
      first.reaction = Promise.try(onReached, node, event);
      // Avoid an unhandled rejection. The error is thrown when the reaction is awaited below.
      first.reaction.catch(() => undefined);
    }
  };
  const { set } = present(breakpoints, 'the cluster has breakpoints');
  const watches = new Map(
    await Promise.all(
      nodes.map(async (node) => [node, await set(node, breakpoint, (event) => react(node, event), peers)] as const),
    ),
  );
  const end = (isEnded: (node: string) => boolean) =>
    Promise.all([...watches].map(([node, watch]) => isEnded(node) && watches.delete(node) && watch.end()));

  try {
    trigger?.().catch(() => undefined);
    do {
      await sleep(clock, nodes.length * pollIntervalMs);
      await Promise.all(watches.values().map((watch) => watch.take()));
    } while (first.reached === undefined && !isOver());
    await end((node) => node !== first.reached?.node);
    await withTimeout(clock, maxHoldMs, Promise.resolve(first.reaction)).catch(() => undefined);
  } finally {
    await end(() => true);
  }
  await first.reaction;
  return first.reached ?? null;
}
