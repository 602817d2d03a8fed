import { deliveryOverheadBytes } from '../../raft/driver/application-queue.ts';
import { defaultLimits, type NodeLimits } from '../../raft/member.ts';
import { payloadBytesOf } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';
import { segmentNumbers } from '../../raft/storage/segments.ts';
import { snapshotFileName, snapshotIndices } from '../../raft/storage/snapshot-files.ts';
import { installsSnapshot, type ObservedStep } from '../../raft-rules/monitors/observed-step.ts';
import type { StoredFiles } from '../../system/observer.ts';
import type { RaftSettings } from '../options.ts';
import { simulatedDirectory } from '../simulated-log.ts';
import { followersOf } from './followers.ts';

/**
 * Records that the log files (segments) numbered below `segment` have no entries after `index`.
 * They must be deleted once no node needs the entries up to `index`.
 */
interface SegmentMark {
  readonly segment: number;
  readonly index: number;
}

/**
 * Checks that a node's memory and disk usage stay within their limits. The limits are in entries,
 * bytes and files, and not in time, so they hold during any fault. Each start of a node gets a new
 * monitor.
 */
export class ResourceMonitor {
  readonly #report: (problem: string) => void;
  readonly #disk: StoredFiles;
  readonly #limits: NodeLimits;
  #snapshotEvery = Number.POSITIVE_INFINITY;
  #snapshotBytes = Number.POSITIVE_INFINITY;
  /** The total payload size of the committed entries that no snapshot covers yet. */
  #uncoveredBytes = 0;
  /** More unapplied messages than this exceed `maxUnappliedBytes`, even if they are all empty. */
  readonly #maxUnapplied: number;
  /**
   * The position of the last applied message. It is null until the state machine applies one,
   * because a state machine with its own storage skips the messages that it already has.
   */
  #appliedPosition: number | null = null;
  /** The number of committed messages when the last snapshot from a leader was stored. */
  #restoredPosition = 0;
  /** The number of entries that the node has appended in this term while over `#maxUnapplied`. */
  #excessEntries = 0;
  #isSavingSnapshot = false;
  /** The message position at which a snapshot became due. Null if none is due, or it has begun. */
  #duePosition: number | null = null;
  /** The highest index that the log has had, even if it was truncated since. */
  #highestIndex = 0;
  #isBackingUp = false;
  /** The lowest match index of any follower since the last snapshot. */
  #lowestMatch = Number.POSITIVE_INFINITY;
  /**
   * The segments before this mark must be gone once a snapshot and all followers have passed its
   * index. When that has been checked, the mark moves to the current end of the log.
   */
  #mark: SegmentMark | null = null;
  /**
   * Once a snapshot has passed this mark's index, the segments before the mark are kept only for
   * lagging followers, and must fit the limit in `#checkCatchUpSpace`.
   */
  #coveredMark: SegmentMark | null = null;

  constructor({ limits }: RaftSettings, disk: StoredFiles, report: (problem: string) => void) {
    this.#report = report;
    this.#disk = disk;
    this.#limits = { ...defaultLimits, ...limits };
    this.#maxUnapplied = this.#limits.maxUnappliedBytes / deliveryOverheadBytes;
  }

  onConfigured(compaction: RaftSettings['compaction']): void {
    this.#snapshotEvery = compaction?.snapshotEvery ?? Number.POSITIVE_INFINITY;
    this.#snapshotBytes = compaction?.snapshotBytes ?? Number.POSITIVE_INFINITY;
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

  onBackingUp(hasBegun: boolean): void {
    this.#isBackingUp = hasBegun;
  }

  stepped(step: ObservedStep): void {
    const { before, after, events } = step;
    this.#checkBackpressure(step);
    this.#checkUnwritten(step);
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

    // A backup in progress may keep old files, so treat it as a follower that needs everything.
    if (this.#isBackingUp) {
      this.#lowestMatch = 0;
    }
    // Take the minimum over all steps, because a match index falls if a disk is rolled back.
    for (const { progress } of followersOf(after)) {
      this.#lowestMatch = Math.min(this.#lowestMatch, progress.match);
    }
    this.#uncoveredBytes =
      after.snapshot === before.snapshot
        ? this.#uncoveredBytes + bytesBetween(after, before.commitIndex, after.commitIndex)
        : bytesBetween(after, after.snapshot?.index ?? 0, after.commitIndex);
    this.#trackDueSnapshot(after);
  }

  /**
   * Updates `#duePosition`. As in the library, no snapshot is due while the previous compaction is
   * unfinished: its snapshot is being saved, or entries that it dropped are not yet durable.
   */
  #trackDueSnapshot({ commitIndex, snapshot, configurations, applied, durableIndex, logStart }: State): void {
    const knowsMembers = configurations[0]!.configuration.length > 0;
    const canSnapshot = knowsMembers && this.#appliedPosition !== null && !this.#isSavingSnapshot;
    const entries = commitIndex - (snapshot?.index ?? 0);
    const scale = Math.max(1, (snapshot?.index ?? 0) / this.#limits.fixedIntervalEntries);
    const isDue =
      canSnapshot &&
      durableIndex >= logStart.index &&
      (entries >= scale * this.#snapshotEvery || this.#uncoveredBytes >= scale * this.#snapshotBytes);
    this.#duePosition = isDue ? (this.#duePosition ?? applied.position) : null;
  }

  /**
   * Checks that a node stops taking entries while its state machine is too far behind. The count
   * starts over in a new term, and when a snapshot from the leader moves the start of the log.
   */
  #checkBackpressure({ before, after }: ObservedStep): void {
    const unapplied = this.unappliedIn(before);
    if (unapplied <= this.#maxUnapplied || after.term !== before.term || installsSnapshot(before, after)) {
      this.#excessEntries = 0;
      return;
    }
    const added = after.role.name === 'leader' ? after.log.slice(before.log.last + 1, after.log.last) : [];
    if (added.some(({ kind }) => kind === 'message')) {
      this.#report(
        `accepts a message as leader, although its backlog of ${unapplied} unapplied messages exceeds its limit`,
      );
    }

    // A follower may exceed its limit by a few full pipelines of entries: some are already in
    // flight, and its earlier acknowledgements let the leader send more.
    const { maxEntriesPerMessage, maxInflightMessages } = after.config;
    this.#excessEntries += after.log.last - before.log.last;
    if (this.#excessEntries > 3 * maxEntriesPerMessage * (maxInflightMessages + 2)) {
      this.#report(`has ${unapplied} messages to apply, and has taken ${this.#excessEntries} entries beyond its limit`);
    }
  }

  /**
   * Checks that a leader accepts no message while it holds too many bytes in memory. There are two
   * limits: on committed entries that cannot be dropped until the snapshot in progress is saved,
   * and on entries that are not yet both committed and durable on the leader.
   */
  #checkUnwritten({ before, after }: ObservedStep): void {
    const { log, role, commitIndex, durableIndex, config } = after;
    const hasAccepted =
      role.name === 'leader' && after.term === before.term && bytesBetween(after, before.log.last, log.last) > 0;
    const isLogFull = this.#uncoveredBytes > 2 * this.#snapshotBytes + 4 * this.#limits.maxUnappliedBytes;
    if (hasAccepted && isLogFull && this.#isSavingSnapshot && after.snapshot === before.snapshot) {
      this.#report(`accepts a message as leader, although ${this.#uncoveredBytes} bytes wait for its snapshot`);
    }
    const bytes = hasAccepted ? bytesBetween(after, Math.min(commitIndex, durableIndex), before.log.last) : 0;
    if (bytes > config.maxUncommittedBytes) {
      this.#report(
        `accepts a message as leader, although ${bytes} bytes wait for a majority or its disk, which is over its limit`,
      );
    }
  }

  #checkMemory(snapshotIndex: number, state: State): void {
    const { logStart, config } = state;
    const keptBytes = bytesBetween(state, logStart.index, snapshotIndex);
    if (keptBytes > config.keptBytes) {
      this.#report(
        `keeps ${keptBytes} bytes in memory that its snapshot covers, although keptBytes is ${config.keptBytes}`,
      );
    }
    const kept = snapshotIndex - logStart.index;
    if (kept > config.keptEntries) {
      this.#report(
        `keeps ${kept} entries in memory that its snapshot covers, although keptEntries is ${config.keptEntries}`,
      );
    }
  }

  /** Checks that the node has deleted the files that neither it nor a follower needs. */
  #checkDisk(snapshotIndex: number): void {
    const names = this.#disk.names(simulatedDirectory);
    const neededIndex = Math.min(snapshotIndex, this.#lowestMatch);
    this.#lowestMatch = Number.POSITIVE_INFINITY;

    // Allow three snapshots: the node keeps two, and may just have received one from the leader.
    const oldSnapshot = snapshotIndices(names)
      .slice(3)
      .find((index) => index < neededIndex);
    if (oldSnapshot !== undefined) {
      this.#report(`keeps the snapshot at entry ${oldSnapshot} on disk, although it has three newer ones`);
    }

    const segments = segmentNumbers(names);
    this.#checkCatchUpSpace(snapshotIndex, segments);
    if (this.#mark !== null && neededIndex <= this.#mark.index) {
      return;
    }
    if (this.#mark !== null && segments[0]! < this.#mark.segment) {
      this.#report(`keeps log segment ${segments[0]} on disk, although no node needs an entry before ${neededIndex}`);
    }
    this.#mark = this.#newMark(segments);
  }

  /**
   * Checks that the log kept for lagging followers takes at most `catchUpBytes` plus twice the
   * snapshot's size, however far behind they are.
   */
  #checkCatchUpSpace(snapshotIndex: number, segments: readonly number[]): void {
    const { segment, index } = this.#coveredMark ?? { segment: 0, index: 0 };
    if (snapshotIndex <= index) {
      return;
    }
    this.#coveredMark = this.#newMark(segments);
    const excessBytes = (segment - segments[0]!) * this.#limits.segmentBytes - this.#limits.catchUpBytes;
    const snapshot =
      excessBytes > 0 ? this.#disk.content(`${simulatedDirectory}/${snapshotFileName(snapshotIndex)}`) : null;
    if (snapshot !== null && excessBytes > 2 * snapshot.length) {
      this.#report(`keeps ${segment - segments[0]!} log segments that its snapshot covers, which is over its limit`);
    }
  }

  #newMark(segments: readonly number[]): SegmentMark {
    // Use the second-to-last segment, because the last one may be empty, created ahead of time.
    return { segment: segments.at(-2) ?? 0, index: this.#highestIndex };
  }
}

/** Sums the payload sizes of the in-memory entries after `afterIndex`, up to `lastIndex`. */
function bytesBetween({ log }: State, afterIndex: number, lastIndex: number): number {
  let bytes = 0;
  for (let index = Math.max(afterIndex + 1, log.first); index <= lastIndex; index++) {
    bytes += payloadBytesOf(log.get(index));
  }
  return bytes;
}
