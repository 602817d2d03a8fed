import type { Random } from '../../base/random.ts';
import type { SnapshotMeta } from '../protocol/messages.ts';
import { isCatchingUp, snapshotOf } from '../protocol/snapshots.ts';
import type { State } from '../protocol/state.ts';
import type { ApplicationQueue } from './application-queue.ts';
import type { DriverSettings } from './driver-ports.ts';
import type { SnapshotStore } from './snapshot-store.ts';

/**
 * How long a snapshot may be postponed while a follower is catching up, as a multiple of the
 * snapshot threshold. Once the log has grown this much, the node takes the snapshot anyway.
 */
const maxLogGrowth = 4;

/**
 * Takes a snapshot of the application once the entries or bytes since the last one reach a
 * configured threshold. A follower uses a random 50% to 100% of that threshold. All nodes have the
 * same log, so without this jitter they would all be busy taking snapshots at the same time.
 */
export class Compactor {
  readonly #settings: Pick<DriverSettings, 'snapshotEvery' | 'snapshotBytes'>;
  readonly #application: ApplicationQueue;
  readonly #snapshots: SnapshotStore;
  readonly #random: Random;
  #bytesSinceSnapshot = 0;
  /**
   * The log length that triggers this node's next snapshot as a follower, as a fraction of the
   * leader's threshold.
   */
  #followerThreshold: number;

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

  onDelivered(bytes: number): void {
    this.#bytesSinceSnapshot += bytes;
  }

  /** Takes a snapshot if one is due. Calls `onStored` once the snapshot is durable. */
  maybeCompact(state: State, onStored: (snapshot: SnapshotMeta) => void): void {
    const { snapshotEvery, snapshotBytes } = this.#settings;
    if (snapshotEvery === null || this.#application.paused || this.#snapshots.saving) {
      return;
    }

    // A growth of 1 means that the log has reached the configured number of entries or bytes.
    const entries = state.commitIndex - (state.snapshot?.index ?? 0);
    const growth = Math.max(entries / snapshotEvery, this.#bytesSinceSnapshot / snapshotBytes);
    // This node's snapshot threshold, as a fraction of the configured log length.
    const threshold = state.role.name === 'leader' ? 1 : this.#followerThreshold;
    if (growth < threshold) {
      return;
    }

    // Postpone the snapshot while a follower needs or is receiving the current one. A new snapshot
    // would compact away the entries that the follower needs next, forcing it to start over. The
    // postponement ends once the log reaches `maxLogGrowth` times the threshold.
    if (growth < maxLogGrowth && (isCatchingUp(state) || this.#snapshots.isSending)) {
      return;
    }

    const snapshot = snapshotOf(state);
    if (snapshot === null) {
      return;
    }
    const data = this.#application.snapshot();
    if (data === null) {
      return;
    }

    this.#bytesSinceSnapshot = 0;
    this.#followerThreshold = this.#randomThreshold();
    this.#snapshots.save(snapshot, data, () => onStored(snapshot));
  }
}
