import type { NodeId } from '../../raft/protocol/messages.ts';
import type { Progress } from '../../raft/protocol/state.ts';
import type { ObservedStep } from '../../raft-rules/monitors/observed-step.ts';
import { followersOf } from './followers.ts';

/**
 * Checks that a leader sends a responsive follower at most one snapshot, and then continues with
 * log entries. The availability monitor checks that the follower makes progress. Together, the two
 * checks bound the time to catch up under steady writes.
 */
export class CatchUpMonitor {
  readonly #report: (problem: string) => void;
  /** The index of the snapshot that each follower is receiving, or has received. */
  readonly #snapshots = new Map<NodeId, number>();
  #commitIndex = 0;
  /**
   * A snapshot up to this index may be followed by a second one, because the leader has reported
   * `catch-up-abandoned`: it no longer keeps the log entries after that snapshot.
   */
  #abandonedIndex = 0;

  constructor(report: (problem: string) => void) {
    this.#report = report;
  }

  /** Called when the leader reports `catch-up-abandoned`. */
  onAbandoned(): void {
    this.#abandonedIndex = this.#commitIndex;
  }

  stepped({ before, after }: ObservedStep): void {
    this.#commitIndex = after.commitIndex;
    const hasSameFollowers = after.role.name === 'leader' && after.configurations === before.configurations;
    if (before.role.name !== 'leader' || !hasSameFollowers) {
      this.#snapshots.clear();
      return;
    }
    if (this.#snapshots.size === 0 && before.role.progress.every(({ mode }) => mode.name !== 'snapshot')) {
      return;
    }

    const previous = followersOf(before);
    for (const [index, { id, progress }] of followersOf(after).entries()) {
      this.#checkFollower(id, previous[index]!.progress, progress);
    }
  }

  #checkFollower(id: NodeId, before: Progress, { mode, match, missedQuorumChecks }: Progress): void {
    // A follower may need another snapshot if it has been silent for a whole election timeout, or
    // has lost entries that it had acknowledged.
    if (missedQuorumChecks > 1 || match < before.match) {
      this.#snapshots.delete(id);
      return;
    }
    if (mode.name !== 'snapshot') {
      return;
    }
    const { index } = mode.snapshot;
    const earlier = this.#snapshots.get(id) ?? index;
    if (earlier !== index && earlier > this.#abandonedIndex) {
      this.#report(
        `sends ${id} the snapshot at entry ${index}, although ${id} has kept responding since the one at ${earlier}`,
      );
    }
    // Track a transfer only once its second chunk is acknowledged. The first chunk may have been
    // sent while the follower was still down.
    if (before.mode.name === 'snapshot' && before.mode.offset > 0 && mode.offset > before.mode.offset) {
      this.#snapshots.set(id, index);
    }
  }
}
