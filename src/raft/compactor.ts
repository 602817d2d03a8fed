import type { Random } from '../base/random.ts';
import type { ApplicationQueue } from './application-queue.ts';
import type { DriverSettings } from './driver-ports.ts';
import type { SnapshotMeta } from './protocol/messages.ts';
import { isCatchingUp, snapshotOf } from './protocol/snapshots.ts';
import type { State } from './protocol/state.ts';
import type { SnapshotStore } from './snapshot-store.ts';

/** The factor by which the log may exceed its usual length while a follower is catching up. Snapshots are postponed until this limit is reached. */
const mostGrowth = 4;

/**
 * Snapshots the application once the log has grown enough. Each follower does so at a random point before the leader would. Without this jitter, all
 * nodes would be busy taking snapshots at the same time, because they have the same log.
 */
export class Compactor {
  readonly #settings: Pick<DriverSettings, 'snapshotEvery' | 'snapshotBytes'>;
  readonly #application: ApplicationQueue;
  readonly #snapshots: SnapshotStore;
  readonly #random: Random;
  #bytesSinceSnapshot = 0;
  /** The log length that triggers this node's next snapshot as a follower, as a fraction of the leader's threshold. */
  #followersGrowth: number;

  constructor(settings: DriverSettings, random: Random, application: ApplicationQueue, snapshots: SnapshotStore) {
    this.#settings = settings;
    this.#application = application;
    this.#snapshots = snapshots;
    this.#random = random.fork('snapshots');
    this.#followersGrowth = this.#drawGrowth();
  }

  #drawGrowth(): number {
    return (1 + this.#random.fraction()) / 2;
  }

  delivered(bytes: number): void {
    this.#bytesSinceSnapshot += bytes;
  }

  /** Takes a snapshot if one is due. Calls `stored` once the snapshot is durable. */
  compact(state: State, stored: (snapshot: SnapshotMeta) => void): void {
    const { snapshotEvery, snapshotBytes } = this.#settings;
    if (snapshotEvery === null || this.#application.paused || this.#snapshots.saving) return;
    const entries = state.commitIndex - (state.snapshot?.index ?? 0);
    const growth = Math.max(entries / snapshotEvery, this.#bytesSinceSnapshot / snapshotBytes);
    // This node's snapshot threshold, as a fraction of the configured log length.
    const usual = state.role.name === 'leader' ? 1 : this.#followersGrowth;
    if (growth < usual) return;
    // Do not take a new snapshot while one is being sent to a follower, because the log must keep the entries that follow the snapshot being sent.
    if (growth < mostGrowth && (isCatchingUp(state) || this.#snapshots.sends)) return;
    const snapshot = snapshotOf(state);
    if (snapshot === null) return;
    const taken = this.#application.snapshot();
    if (taken === null) return;
    this.#bytesSinceSnapshot = 0;
    this.#followersGrowth = this.#drawGrowth();
    this.#snapshots.save(snapshot, taken, () => stored(snapshot));
  }
}
