import type { Random } from '../../base/random.ts';
import type { SnapshotMeta } from '../protocol/messages.ts';
import { snapshotOf } from '../protocol/snapshots.ts';
import type { State } from '../protocol/state.ts';
import type { ApplicationQueue } from './application-queue.ts';
import type { DriverSettings } from './driver-ports.ts';
import type { SnapshotStore } from './snapshot-store.ts';

/**
 * Takes a snapshot of the application once the entries or bytes since the last one reach a
 * configured threshold. A follower uses a random 50% to 100% of that threshold. All nodes have the
 * same log, so without this jitter they would all be busy taking snapshots at the same time.
 */
export class Compactor {
  readonly #settings: DriverSettings;
  readonly #application: ApplicationQueue;
  readonly #snapshots: SnapshotStore;
  readonly #random: Random;
  /**
   * Whether a snapshot is due, but the application has yet to apply the messages that it covers.
   */
  #isQueued = false;
  /**
   * The log length that triggers this node's next snapshot as a follower, as a fraction of the
   * leader's threshold.
   */
  #followerThreshold: number;
  /** Whatever the thresholds are, a snapshot is due until one covers this index. */
  requestedIndex = 0;

  constructor(settings: DriverSettings, random: Random, application: ApplicationQueue, snapshots: SnapshotStore) {
    this.#settings = settings;
    this.#application = application;
    this.#snapshots = snapshots;
    this.#random = random.fork('snapshots');
    this.#followerThreshold = this.#randomThreshold();
  }

  #randomThreshold(): number {
    return (1 + this.#random.fraction()) / 2;
  }

  /** Whether the node must take no new entries until a snapshot has shortened its log. */
  isLogFull(state: State): boolean {
    return this.#isBusy(state) && bytesSinceSnapshot(state) > this.#settings.maxCommittedBytes;
  }

  /**
   * Whether the previous compaction is unfinished: its snapshot is queued or being saved, or the
   * disk has yet to write some of the entries that it removed from the log. Those entries still
   * take up memory, although they no longer count toward the log's size.
   */
  #isBusy({ durableIndex, logStart }: State): boolean {
    return durableIndex < logStart.index || this.#isQueued || this.#snapshots.saving;
  }

  #isDue(state: State): boolean {
    const { snapshotEvery, snapshotBytes, fixedIntervalEntries, maxCommittedBytes } = this.#settings;
    const lastIndex = state.snapshot?.index ?? 0;
    const isRequested = lastIndex < this.requestedIndex;
    if (isRequested || snapshotEvery === null) {
      return isRequested;
    }

    const scale = Math.max(1, lastIndex / fixedIntervalEntries);
    // The log must have room for the entries that arrive while the snapshot is saved.
    const dueBytes = Math.min(scale * snapshotBytes, maxCommittedBytes / 2);
    // A growth of 1 means that the log has reached the configured number of entries or bytes.
    const entries = state.commitIndex - lastIndex;
    const growth = Math.max(entries / (scale * snapshotEvery), bytesSinceSnapshot(state) / dueBytes);
    // This node's snapshot threshold, as a fraction of the configured log length.
    const threshold = state.role.name === 'leader' ? 1 : this.#followerThreshold;
    return growth >= threshold;
  }

  /** Takes a snapshot if one is due. Calls `onStored` once the snapshot is durable. */
  maybeCompact(state: State, onStored: (snapshot: SnapshotMeta) => void): void {
    const snapshot = !this.#isBusy(state) && this.#isDue(state) ? snapshotOf(state) : null;
    if (snapshot === null) {
      return;
    }

    // Queue the snapshot behind the messages that it covers. Waiting until the queue is empty would
    // not work, because a slow application may never catch up.
    this.#isQueued = true;
    this.#application.snapshot((data) => {
      this.#isQueued = false;
      if (data === null) {
        return;
      }
      this.#followerThreshold = this.#randomThreshold();
      this.#snapshots.save(snapshot, data, () => onStored(snapshot));
    });
  }
}

function bytesSinceSnapshot({ log, snapshot, commitIndex }: State): number {
  return log.bytesBetween(snapshot?.index ?? 0, commitIndex);
}
