import type { CancellableSleep } from '../base/ports/clock.ts';
import { type Cluster, servingNodes } from '../cluster/cluster.ts';
import { nodeStatus } from '../cluster/status.ts';
import type { NodeStatus } from '../system/definition.ts';
import type { StepKind } from '../system/observer.ts';

const statusTimeoutMs = 300;
const pauseMs = 10;

/**
 * Waits up to `withinMs` for a node to take a step of the given kind, such as `snapshot`. Resolves to that node, or to null on timeout.
 *
 * The first `passed` matching steps are ignored, unless steps have to be detected by polling. The caller can cancel `waiting` to end the wait early
 * with null. This function always cancels `waiting` before it returns.
 */
export async function untilStep(
  cluster: Cluster,
  kind: StepKind,
  waiting: CancellableSleep,
  withinMs: number,
  passed = 0,
): Promise<string | null> {
  let node: string | null = null;
  let left = passed;
  const taken = (by: string): void => {
    node ??= by;
    waiting.cancel();
  };
  const forget = cluster.onStep?.((step) => {
    if (step.kind === kind && left-- <= 0) taken(step.node);
  });
  if (forget === undefined) void lookForStep(cluster, kind, waiting, taken);
  await waiting.sleep(withinMs);
  waiting.cancel();
  forget?.();
  return node;
}

/** Detects steps by polling the nodes' statuses, so each step is noticed a few milliseconds late. */
async function lookForStep(
  cluster: Cluster,
  kind: StepKind,
  waiting: CancellableSleep,
  taken: (node: string) => void,
): Promise<void> {
  const known = new Map<string, NodeStatus>();
  const look = async (node: string): Promise<void> => {
    const now = await nodeStatus(cluster, node, statusTimeoutMs);
    const before = known.get(node);
    if (now === null) return;
    known.set(node, now);
    if (before !== undefined && isBetween[kind](before, now)) taken(node);
  };
  while (!waiting.isCancelled) {
    await Promise.all(servingNodes(cluster).map(look));
    await waiting.sleep(pauseMs);
  }
}

/**
 * For each kind of step, a predicate that reports whether a node took that step between two status readings. It returns false if the system does not
 * report enough information.
 */
const isBetween: Readonly<Record<StepKind, (before: NodeStatus, now: NodeStatus) => boolean>> = {
  candidacy: (before, now) => now.leader === null && before.leader !== null,
  snapshot: (before, now) => (now.snapshotIndex ?? 0) > (before.snapshotIndex ?? 0),
  'catch-up': (before, now) => (now.snapshotIndex ?? 0) > (before.commitIndex ?? Number.POSITIVE_INFINITY),
  start: (before, now) => (now.boot ?? 0) > (before.boot ?? 0),
  change: (before, now) => now.membersCommitted === false && before.membersCommitted !== false,
};
