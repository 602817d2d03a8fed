import { assert } from '../../base/assert.ts';
import { asChaosError, type ChaosError } from '../../base/errors.ts';
import type { Write } from '../protocol/events.ts';
import type { SegmentCoverage } from './coverage.ts';
import type { Directory } from './directory.ts';
import type { DurableMark } from './durable-mark.ts';
import { encodeFragments } from './fragments.ts';
import { type Checkpoint, encodeGroup, sealGroup } from './groups.ts';
import type { JobQueue } from './job-queue.ts';
import type { LogReplay, ResumedLog } from './log-replay.ts';
import { createSegment, type OpenSegment, segmentHeaderBytes, segmentNameOf } from './segments.ts';
import type { StorageEvents } from './storage.ts';

export interface OpenedLog {
  /** What was read from the log's files, called segments, at startup. */
  readonly replay: LogReplay;
  /** The open segments, and the place at which writing continues. */
  readonly resumed: ResumedLog;
  /** Records in a separate file how far the log is synced, so that truncation can be detected. */
  readonly mark: DurableMark;
}

/**
 * The write side of the log. Writes that arrive while the disk is busy are batched into a group and
 * synced together (group commit). A failed write is never retried, because the contents of the disk
 * are unknown after a failed fdatasync. Instead, the log calls `onFailure` and accepts no more
 * writes.
 *
 * The next segment is created in the background once the current one is half full. The group that
 * fills a segment is marked as the segment's last group, which *seals* the segment. So switching
 * segments needs no extra write.
 *
 * Segments are not preallocated with zeros. Preallocation would make syncs 25% faster, but a torn
 * write would be indistinguishable from corruption, and every startup would have to read the zeros.
 */
export class SegmentedLog {
  readonly #directory: Directory;
  readonly #segmentBytes: number;
  /** Counts the disk operations in progress, so that the storage can wait for them. */
  readonly #jobs: JobQueue;
  readonly #events: StorageEvents;
  /** Tracks each segment's first log index, to tell which segments a snapshot makes obsolete. */
  readonly #coverage: SegmentCoverage;
  readonly #mark: DurableMark;
  #current: OpenSegment;
  #next: OpenSegment | null;
  #isCreatingSegment = false;
  #nextGroup: number;
  /**
   * The term, vote and last index after all groups so far, including the group being written. Each
   * segment begins with such a checkpoint, so that it can be read after earlier ones are deleted.
   */
  #checkpoint: Checkpoint;
  #waiting: Write[] = [];
  #busy = false;
  #stopped = false;

  constructor(directory: Directory, segmentBytes: number, opened: OpenedLog, jobs: JobQueue, events: StorageEvents) {
    this.#directory = directory;
    this.#segmentBytes = segmentBytes;
    this.#jobs = jobs;
    this.#events = events;
    this.#coverage = opened.replay.coverage;
    this.#checkpoint = opened.replay.image.checkpoint;
    this.#current = opened.resumed.current;
    this.#next = opened.resumed.next;
    this.#nextGroup = opened.resumed.nextGroup;
    this.#mark = opened.mark;
    this.#mark.advance({ segment: this.#current.number, offset: this.#current.end });
  }

  append(write: Write): void {
    if (this.#stopped) {
      return;
    }
    this.#waiting.push(write);
    if (!this.#busy) {
      this.#commitGroup();
    }
  }

  /** Reads a segment's file, without any group that is still being written. */
  async readSegment(number: number): Promise<Uint8Array | null> {
    const end = number === this.#current.number ? this.#current.end : undefined;
    const file = await this.#directory.read(segmentNameOf(number));
    return file?.subarray(0, end) ?? null;
  }

  /** Deletes the segments covered by a durable snapshot at `index`. */
  async dropCovered(index: number): Promise<void> {
    for (const number of this.#coverage.dropBefore(index)) {
      await this.#directory.remove(segmentNameOf(number));
    }
  }

  /**
   * Stops accepting writes and reporting events. Disk operations that are already in progress run
   * to completion, and the storage still waits for them before it closes.
   */
  stop(): void {
    this.#stopped = true;
  }

  /** Closes the log files. Must not be called while an operation is in progress. */
  async close(): Promise<void> {
    this.stop();
    for (const segment of [this.#current, this.#next]) {
      await segment?.file.close();
    }
  }

  /** Writes and syncs the waiting writes as one group, and then starts on the next group. */
  #commitGroup(): void {
    if (this.#waiting.length === 0 || this.#stopped) {
      return;
    }

    const current = this.#current;
    const isFirstInSegment = current.end === segmentHeaderBytes;
    const checkpoint = isFirstInSegment ? this.#checkpoint : null;
    const { bytes: group, count } = encodeGroup(this.#waiting, checkpoint);
    const writes = this.#waiting.splice(0, count);
    const seals = this.#next !== null && current.end + group.length >= this.#segmentBytes;
    if (seals) {
      sealGroup(group);
    }
    for (const write of writes) {
      this.#checkpoint = advanceCheckpoint(this.#checkpoint, write);
    }

    const location = { segment: current.number, offset: current.end };
    const bytes = encodeFragments(group, location, this.#nextGroup);
    this.#busy = true;
    const finishJob = this.#jobs.begin();
    current.file.port.writeDurably(current.end, bytes, (outcome) => {
      if (!outcome.ok) {
        this.#fail(outcome.error);
      }
      if (this.#stopped) {
        finishJob();
        return;
      }

      this.#recordDurableGroup(checkpoint, writes, bytes.length);

      if (seals) {
        this.#switchSegment();
      }
      this.#prepareNextSegment();

      // The listener may append a write, which starts the next group by itself.
      this.#busy = false;
      this.#events.onDurable(writes.at(-1)!.write);
      if (!this.#busy) {
        this.#commitGroup();
      }
      finishJob();
    });
  }

  /** Moves the end of the log past a group that has been written to the current segment. */
  #recordDurableGroup(checkpoint: Checkpoint | null, writes: readonly Write[], groupBytes: number): void {
    const current = this.#current;
    if (checkpoint !== null) {
      this.#coverage.addSegment(current.number, checkpoint);
    }
    for (const write of writes) {
      this.#coverage.recordWrite(write);
    }
    current.end += groupBytes;
    this.#mark.advance({ segment: current.number, offset: current.end });
    // Group numbers wrap around at 2^32.
    this.#nextGroup = (this.#nextGroup + 1) >>> 0;
  }

  #switchSegment(): void {
    assert(this.#next !== null, 'a log segment may be sealed only after the next one exists');
    const finishJob = this.#jobs.begin();
    this.#current.file.port.close((closeResult) => {
      if (!closeResult.ok) {
        this.#fail(closeResult.error);
      }
      finishJob();
    });
    this.#current = this.#next;
    this.#next = null;
  }

  #prepareNextSegment(): void {
    const { end } = this.#current;
    // Create the next segment once the current one is half full and has a record. The header alone
    // can fill half of a tiny segment, but only the log's last segment may be empty.
    if (this.#next !== null || this.#isCreatingSegment || end < this.#segmentBytes / 2 || end === segmentHeaderBytes) {
      return;
    }

    this.#isCreatingSegment = true;
    const finishJob = this.#jobs.begin();
    createSegment(this.#directory, this.#current.number + 1).then(
      (segment) => {
        this.#isCreatingSegment = false;
        this.#next = segment;
        finishJob();
      },
      (error: unknown) => {
        this.#fail(asChaosError(error, 'the next segment of the log'));
        finishJob();
      },
    );
  }

  #fail(error: ChaosError): void {
    if (this.#stopped) {
      return;
    }
    this.#stopped = true;
    this.#events.onFailure(error);
  }
}

/**
 * Returns the checkpoint after a write. Before it appends its entries, a write may truncate the
 * log, or clear it and continue after a snapshot's last entry (`restartAfter`).
 */
function advanceCheckpoint(
  { lastIndex }: Checkpoint,
  { term, votedFor, restartAfter, truncateFrom, entries }: Write,
): Checkpoint {
  const lastRetained = truncateFrom !== null ? truncateFrom - 1 : (restartAfter?.index ?? lastIndex);
  return { term, votedFor, lastIndex: lastRetained + entries.length };
}
