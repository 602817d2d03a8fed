// Detects the moments at which a fault can be triggered.
//
// In a *monitored* simulation, the system's observer sees inside the nodes, and `cluster.inspector`
// reports each trigger at once. Otherwise, triggers are inferred from changes in the nodes'
// statuses.

import { type TriggerKind, triggerKinds } from '../history/episode.ts';
import type { NodeStatus } from '../system/node-status.ts';
import type { Trigger } from '../system/observer.ts';
import { type Inspector, isMonitored } from './inspector.ts';

/**
 * For each kind of trigger, a predicate that reports whether a node reported that trigger between
 * two status readings. It returns false if the system does not report enough information.
 */
export const triggerDetectors: Readonly<Record<TriggerKind, (before: NodeStatus, current: NodeStatus) => boolean>> = {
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
 * Reports triggers and the leader without sending requests. Unless the cluster is monitored, it
 * infers them from the statuses that are passed to `observe`.
 */
export class TriggerFeed {
  readonly #inspector: Inspector | null;
  readonly #statuses = new Map<string, NodeStatus>();
  readonly #listeners = new Set<(trigger: Trigger) => void>();
  #reportedLeader: string | null = null;

  constructor(inspector: Inspector | null) {
    this.#inspector = inspector;
  }

  leader(): string | null {
    const inspectLeader = this.#inspector?.leader;
    return inspectLeader ? inspectLeader() : this.#reportedLeader;
  }

  /** Returns a function that removes the listener. */
  subscribe(listener: (trigger: Trigger) => void): () => void {
    const unsubscribe = this.#inspector?.onTrigger(listener);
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
    if (status === null || isMonitored({ inspector: this.#inspector })) {
      return;
    }

    const before = this.#statuses.get(node);
    this.#statuses.set(node, status);
    // A simulator reports `start` even if the cluster is not monitored.
    const isInferred = (kind: TriggerKind): boolean => kind !== 'start' || this.#inspector === null;
    const kinds = triggerKinds.filter((kind) => before && isInferred(kind) && triggerDetectors[kind](before, status));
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
