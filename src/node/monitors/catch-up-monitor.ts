import type { NodeId } from '../../raft/protocol/messages.ts';
import type { Progress } from '../../raft/protocol/state.ts';
import type { ObservedStep } from '../../raft-rules/monitors/step-monitor.ts';
import { followersOf } from './followers.ts';

/**
 * Checks that a follower that keeps responding gets one snapshot from a leader, and then the log.
 * Together with the rule `stalled`, this bounds the time to catch up under steady writes.
 */
export class CatchUpMonitor {
  readonly #report: (problem: string) => void;
  /** The index of the snapshot that each follower is receiving, or has received. */
  readonly #snapshots = new Map<NodeId, number>();
  #commitIndex = 0;
  /** Snapshots up to this index may be in vain, because the leader has given notice of that. */
  #abandonedIndex = 0;

  constructor(report: (problem: string) => void) {
    this.#report = report;
  }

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
    // The first chunk does not count. It may have been sent before the follower came back.
    if (before.mode.name === 'snapshot' && before.mode.offset > 0 && mode.offset > before.mode.offset) {
      this.#snapshots.set(id, index);
    }
  }
}
