// Detects the moments at which a fault can be triggered.
//
// In a *monitored* simulation, the system's observer sees inside the nodes, and `cluster.inspector`
// reports each trigger at once. Otherwise, triggers are inferred from changes in the nodes'
// statuses.

import type { CancellableSleep } from '../base/ports/clock.ts';
import { type Cluster, servingNodes } from '../cluster/cluster.ts';
import { isMonitored } from '../cluster/inspector.ts';
import type { NodeStatus } from '../system/node-status.ts';
import { type DenseTriggerKind, denseTriggerKinds, type Trigger } from '../system/observer.ts';

const pollIntervalMs = 10;

/**
 * Waits up to `timeoutMs` for one of `nodes` to report a trigger of a kind such as `snapshot`.
 * Resolves to that node, or to null on timeout.
 *
 * The first `skipCount` matching triggers are ignored, unless triggers have to be detected by
 * polling. The caller can cancel `sleeper` to end the wait early with null. This function always
 * cancels `sleeper` before it returns.
 */
export async function waitForTrigger(
  cluster: Cluster,
  kind: DenseTriggerKind,
  sleeper: CancellableSleep,
  timeoutMs: number,
  skipCount = 0,
  nodes = cluster.nodes,
): Promise<string | null> {
  let node: string | null = null;
  let remainingSkips = skipCount;
  const onTrigger = (triggerNode: string): void => {
    node ??= triggerNode;
    sleeper.cancel();
  };

  const unsubscribe = cluster.inspector?.onTrigger((trigger) => {
    if (trigger.kind !== kind || !nodes.includes(trigger.node)) {
      return;
    }
    if (remainingSkips > 0) {
      remainingSkips--;
    } else {
      onTrigger(trigger.node);
    }
  });
  if (!isMonitored(cluster)) {
    void pollForTrigger(cluster, nodes, kind, sleeper, onTrigger);
  }

  await sleeper.sleep(timeoutMs);
  sleeper.cancel();
  unsubscribe?.();
  return node;
}

/**
 * Detects triggers by polling the nodes' statuses, so each trigger is noticed a few milliseconds
 * late.
 */
async function pollForTrigger(
  cluster: Cluster,
  nodes: readonly string[],
  kind: DenseTriggerKind,
  sleeper: CancellableSleep,
  onTrigger: (node: string) => void,
): Promise<void> {
  const lastStatus = new Map<string, NodeStatus>();
  const poll = async (node: string): Promise<void> => {
    const current = await cluster.view.status(node, 'brief');
    const before = lastStatus.get(node);
    if (current === null) {
      return;
    }
    lastStatus.set(node, current);
    if (before !== undefined && triggerDetectors[kind](before, current)) {
      onTrigger(node);
    }
  };

  while (!sleeper.isCancelled) {
    await Promise.all(
      servingNodes(cluster)
        .filter((node) => nodes.includes(node))
        .map(poll),
    );
    await sleeper.sleep(pollIntervalMs);
  }
}

/**
 * For each kind of trigger, a predicate that reports whether a node reported that trigger between
 * two status readings. It returns false if the system does not report enough information.
 */
const triggerDetectors: Readonly<Record<DenseTriggerKind, (before: NodeStatus, current: NodeStatus) => boolean>> = {
  candidacy: (before, current) => current.leader === null && before.leader !== null,
  snapshot: (before, current) => (current.snapshotIndex ?? 0) > (before.snapshotIndex ?? 0),
  // A snapshot beyond the node's previous commit index suggests that the leader has sent it.
  'catch-up': (before, current) => (current.snapshotIndex ?? 0) > (before.commitIndex ?? Number.POSITIVE_INFINITY),
  start: (before, current) => (current.boot ?? 0) > (before.boot ?? 0),
  // Also compare the member counts, because a quick change begins and ends between two polls.
  'config-change': (before, current) =>
    before.membersCommitted !== false &&
    (current.membersCommitted === false || current.members?.length !== before.members?.length),
  elected: (before, current) => current.isLeader && (!before.isLeader || current.term !== before.term),
  append: (before, current) => (current.lastIndex ?? 0) > (before.lastIndex ?? Number.POSITIVE_INFINITY),
  truncation: (before, current) => (current.lastIndex ?? Number.POSITIVE_INFINITY) < (before.lastIndex ?? 0),
  // Statuses cannot tell the installation of a snapshot from `catch-up`, and do not show disk
  // syncs.
  install: () => false,
  sync: () => false,
};

/**
 * Reports the triggers and the leader of a simulated cluster, without sending requests of its own.
 * If the cluster is not monitored, it infers them from the statuses that the run reads anyway and
 * passes to `observe`.
 */
export class TriggerFeed {
  readonly #cluster: Cluster;
  readonly #statuses = new Map<string, NodeStatus>();
  readonly #listeners = new Set<(trigger: Trigger) => void>();
  #reportedLeader: string | null = null;

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  leader(): string | null {
    const inspectLeader = this.#cluster.inspector?.leader;
    return inspectLeader ? inspectLeader() : this.#reportedLeader;
  }

  /** Returns a function that removes the listener. */
  subscribe(listener: (trigger: Trigger) => void): () => void {
    const unsubscribe = this.#cluster.inspector?.onTrigger(listener);
    this.#listeners.add(listener);
    return () => {
      unsubscribe?.();
      this.#listeners.delete(listener);
    };
  }

  /** `status` is null if the node did not respond. */
  observe(node: string, status: NodeStatus | null): void {
    if (node === this.#reportedLeader && !status?.isLeader) {
      this.#reportedLeader = null;
    }
    if (status === null || isMonitored(this.#cluster)) {
      return;
    }

    const before = this.#statuses.get(node) ?? status;
    this.#statuses.set(node, status);
    // Skip `start`, which the simulator reports even if the cluster is not monitored.
    const kinds = denseTriggerKinds.filter((kind) => kind !== 'start' && triggerDetectors[kind](before, status));
    // A deposed leader may go on claiming to lead, so the newer claim wins.
    if (status.isLeader && (this.#reportedLeader === null || kinds.includes('elected'))) {
      this.#reportedLeader = node;
    }

    for (const listener of this.#listeners) {
      for (const kind of kinds) {
        listener({ kind, node });
      }
    }
  }
}
