import { deliveryOverheadBytes } from '../../raft/driver/application-queue.ts';
import { defaultLimits } from '../../raft/member.ts';
import type { State } from '../../raft/protocol/state.ts';
import { segmentNumbers } from '../../raft/storage/segments.ts';
import { snapshotIndices } from '../../raft/storage/snapshot-files.ts';
import type { ObservedStep } from '../../raft-rules/monitors/step-monitor.ts';
import type { StoredFiles } from '../../system/observer.ts';
import type { RaftSettings } from '../options.ts';
import { simulatedDirectory } from '../simulated-log.ts';
import { followersOf } from './followers.ts';

/**
 * Checks the bounds on one incarnation's memory and disk. They are counted in entries and files,
 * and not in time, so that they hold during any fault.
 */
export class ResourceMonitor {
  readonly #report: (problem: string) => void;
  readonly #disk: StoredFiles;
  readonly #snapshotEvery: number;
  /** So many unapplied messages exceed the limit even if they are empty. */
  readonly #maxUnapplied: number;
  /** Null until the state machine applies a message. It may skip those that it has stored. */
  #appliedPosition: number | null = null;
  #restoredPosition = 0;
  /** The entries that the node has taken in this term since it has had too many to apply. */
  #excessEntries = 0;
  #isSavingSnapshot = false;
  /** The committed position at which a snapshot became due, if none has begun since. */
  #duePosition: number | null = null;
  #highestIndex = 0;
  /** The lowest match index of any follower since the last snapshot. */
  #lowestMatch = Number.POSITIVE_INFINITY;
  /** The segments below `segment` have no entries after `index`. */
  #mark: { readonly segment: number; readonly index: number } | null = null;

  constructor({ compaction, limits }: RaftSettings, disk: StoredFiles, report: (problem: string) => void) {
    this.#report = report;
    this.#disk = disk;
    this.#snapshotEvery = compaction?.snapshotEvery ?? Number.POSITIVE_INFINITY;
    this.#maxUnapplied = (limits.maxUnappliedBytes ?? defaultLimits.maxUnappliedBytes) / deliveryOverheadBytes;
  }

  /** A lower bound on the committed messages that are waiting for the state machine. */
  unappliedIn({ applied: { position } }: State): number {
    return position - Math.max(this.#appliedPosition ?? position, this.#restoredPosition);
  }

  onApplied(position: number): void {
    this.#appliedPosition = position;
    if (this.#duePosition !== null && position > this.#duePosition + this.#snapshotEvery) {
      this.#report(`applies message ${position} without the snapshot that was due at ${this.#duePosition}`);
    }
  }

  onSnapshot(): void {
    this.#isSavingSnapshot = true;
    this.#duePosition = null;
  }

  stepped(step: ObservedStep): void {
    const { before, after, events } = step;
    this.#checkBackpressure(step);
    this.#highestIndex = Math.max(this.#highestIndex, before.log.last, after.log.last);
    for (const event of events) {
      if (event.type === 'snapshot-stored' && event.origin === 'local') {
        this.#isSavingSnapshot = false;
        this.#checkMemory(event.snapshot.index, after);
        this.#checkDisk(event.snapshot.index);
      } else if (event.type === 'snapshot-stored') {
        this.#restoredPosition = after.applied.position;
      }
    }

    // A follower's match index is lowest when the leader begins to track it.
    const hasNewFollowers = after.configurations !== before.configurations || after.role.name !== before.role.name;
    if (after.role.name === 'leader' && (hasNewFollowers || this.#lowestMatch === Number.POSITIVE_INFINITY)) {
      this.#lowestMatch = Math.min(this.#lowestMatch, ...followersOf(after).map(({ progress }) => progress.match));
    }
    this.#trackDueSnapshot(after);
  }

  #trackDueSnapshot({ commitIndex, snapshot, configurations, applied }: State): void {
    const knowsMembers = configurations[0]!.configuration.length > 0;
    const canSnapshot = knowsMembers && this.#appliedPosition !== null && !this.#isSavingSnapshot;
    const isDue = canSnapshot && commitIndex - (snapshot?.index ?? 0) >= this.#snapshotEvery;
    this.#duePosition = isDue ? (this.#duePosition ?? applied.position) : null;
  }

  #checkBackpressure({ before, after }: ObservedStep): void {
    const unapplied = this.unappliedIn(before);
    if (unapplied <= this.#maxUnapplied || after.term !== before.term || after.logStart.index > before.commitIndex) {
      this.#excessEntries = 0;
      return;
    }
    // One window may be on its way, and acknowledgements from before may release more.
    const { maxEntriesPerMessage, maxInflightMessages } = after.config;
    this.#excessEntries += after.log.last - before.log.last;
    if (this.#excessEntries > 3 * maxEntriesPerMessage * (maxInflightMessages + 2)) {
      this.#report(`has ${unapplied} messages to apply, and has taken ${this.#excessEntries} entries beyond its limit`);
    }
  }

  #checkMemory(snapshotIndex: number, { logStart, config }: State): void {
    const kept = snapshotIndex - logStart.index;
    if (kept > config.keptEntries) {
      this.#report(
        `keeps ${kept} entries in memory that its snapshot covers, although keptEntries is ${config.keptEntries}`,
      );
    }
  }

  /** Checks that the files are gone which neither this node nor a follower needs. */
  #checkDisk(snapshotIndex: number): void {
    const names = this.#disk.names(simulatedDirectory);
    const neededIndex = Math.min(snapshotIndex, this.#lowestMatch);
    this.#lowestMatch = Number.POSITIVE_INFINITY;

    // Two are kept, and one from the leader may just have got its name.
    const oldSnapshot = snapshotIndices(names)
      .slice(3)
      .find((index) => index < neededIndex);
    if (oldSnapshot !== undefined) {
      this.#report(`keeps the snapshot at entry ${oldSnapshot} on disk, although it has three newer ones`);
    }

    if (this.#mark !== null && neededIndex <= this.#mark.index) {
      return;
    }
    const segments = segmentNumbers(names);
    if (this.#mark !== null && segments[0]! < this.#mark.segment) {
      this.#report(`keeps log segment ${segments[0]} on disk, although no node needs an entry before ${neededIndex}`);
    }
    // The last segment may still be empty.
    this.#mark = { segment: segments.at(-2) ?? 0, index: this.#highestIndex };
  }
}
