import { assert } from '../../base/assert.ts';
import { asChaosError, type ChaosError, type Outcome } from '../../base/errors.ts';
import type { Write } from '../protocol/events.ts';
import type { Coverage } from './coverage.ts';
import type { Directory } from './directory.ts';
import type { DurableMark } from './durable-mark.ts';
import { fragmented } from './fragments.ts';
import { type Checkpoint, encodeGroup, sealGroup } from './groups.ts';
import type { LogReplay, ResumedLog } from './log-replay.ts';
import { makeSegment, type OpenSegment, segmentHeaderBytes, segmentNameOf } from './segments.ts';
import type { StorageEvents } from './storage.ts';
import type { Work } from './work.ts';

export interface OpenedLog {
  readonly replay: LogReplay;
  readonly resumed: ResumedLog;
  readonly mark: DurableMark;
}

/**
 * The write side of the log. Writes that arrive while the disk is busy are batched into a group and synced together (group commit). A failed write is
 * never retried, because the contents of the disk are unknown after a failed fdatasync. Instead, the log reports `failed` and accepts no more writes.
 *
 * The next segment is created in the background once the current one is half full. The group that fills a segment is marked as the segment's last
 * group, so switching segments needs no extra write.
 *
 * Segments are not preallocated with zeros. Preallocation would make syncs 25% faster, but a torn write would be indistinguishable from corruption,
 * and every startup would have to read the zeros.
 */
export class SegmentedLog {
  readonly #directory: Directory;
  readonly #segmentBytes: number;
  readonly #work: Work;
  readonly #events: StorageEvents;
  readonly #coverage: Coverage;
  readonly #mark: DurableMark;
  #current: OpenSegment;
  #next: OpenSegment | null;
  #making = false;
  #nextGroup: number;
  /** The state of the log after all groups so far, including the one currently being written. */
  #reached: Checkpoint;
  #waiting: Write[] = [];
  #busy = false;
  #stopped = false;

  constructor(directory: Directory, segmentBytes: number, found: OpenedLog, work: Work, events: StorageEvents) {
    this.#directory = directory;
    this.#segmentBytes = segmentBytes;
    this.#work = work;
    this.#events = events;
    this.#coverage = found.replay.coverage;
    this.#reached = found.replay.image.checkpoint;
    this.#current = found.resumed.current;
    this.#next = found.resumed.next;
    this.#nextGroup = found.resumed.nextGroup;
    this.#mark = found.mark;
    this.#mark.advance({ segment: this.#current.number, offset: this.#current.end });
  }

  append(write: Write): void {
    if (this.#stopped) return;
    this.#waiting.push(write);
    if (!this.#busy) this.#commitGroup();
  }

  /** Deletes the segments covered by a durable snapshot at `index`. */
  async dropCovered(index: number): Promise<void> {
    for (const number of this.#coverage.dropBefore(index)) await this.#directory.remove(segmentNameOf(number));
  }

  /**
   * Stops accepting writes and reporting events. Disk operations that are already in progress run to completion, and the storage still waits for them
   * before it closes.
   */
  stop(): void {
    this.#stopped = true;
  }

  /** Closes the log files. Must not be called while an operation is in progress. */
  async close(): Promise<void> {
    this.stop();
    for (const segment of [this.#current, this.#next]) await segment?.file.close();
  }

  #commitGroup(): void {
    if (this.#waiting.length === 0 || this.#stopped) return;
    const current = this.#current;
    const checkpoint = current.end === segmentHeaderBytes ? this.#reached : null;
    const { bytes: group, count } = encodeGroup(this.#waiting, checkpoint);
    const writes = this.#waiting.splice(0, count);
    const seals = this.#next !== null && current.end + group.length >= this.#segmentBytes;
    if (seals) sealGroup(group);
    for (const write of writes) this.#reached = reachedBy(this.#reached, write);
    const place = { segment: current.number, offset: current.end };
    const bytes = fragmented(group, place, this.#nextGroup);
    this.#busy = true;
    const finish = this.#work.begin();
    const succeeded = (outcome: Outcome<void>): boolean => {
      if (!outcome.ok) this.#fail(outcome.error);
      if (this.#stopped) finish();
      return !this.#stopped;
    };
    current.file.port.writeDurably(current.end, bytes, (written) => {
      if (!succeeded(written)) return;
      if (checkpoint !== null) this.#coverage.begin(current.number, checkpoint);
      for (const write of writes) this.#coverage.note(write);
      current.end += bytes.length;
      this.#mark.advance({ segment: current.number, offset: current.end });
      this.#nextGroup = (this.#nextGroup + 1) >>> 0;
      if (seals) this.#switchSegment();
      this.#prepareNextSegment();
      this.#busy = false;
      this.#events.durable((writes.at(-1) as Write).write);
      if (!this.#busy) this.#commitGroup();
      finish();
    });
  }

  #switchSegment(): void {
    assert(this.#next !== null, 'a segment is sealed only when the next one exists');
    const finish = this.#work.begin();
    this.#current.file.port.close((closed) => {
      if (!closed.ok) this.#fail(closed.error);
      finish();
    });
    this.#current = this.#next;
    this.#next = null;
  }

  #prepareNextSegment(): void {
    const { end } = this.#current;
    // Only the last segment may be empty, and the header alone fills half of a small one.
    if (this.#next !== null || this.#making || end < this.#segmentBytes / 2 || end === segmentHeaderBytes) return;
    this.#making = true;
    const finish = this.#work.begin();
    makeSegment(this.#directory, this.#current.number + 1).then(
      (segment) => {
        this.#making = false;
        this.#next = segment;
        finish();
      },
      (error: unknown) => {
        this.#fail(asChaosError(error, 'the next segment of the log'));
        finish();
      },
    );
  }

  #fail(error: ChaosError): void {
    if (this.#stopped) return;
    this.#stopped = true;
    this.#events.failed(error);
  }
}

function reachedBy(
  { lastIndex }: Checkpoint,
  { term, votedFor, restartAfter, truncateFrom, entries }: Write,
): Checkpoint {
  const kept = truncateFrom !== null ? truncateFrom - 1 : (restartAfter?.index ?? lastIndex);
  return { term, votedFor, lastIndex: kept + entries.length };
}
