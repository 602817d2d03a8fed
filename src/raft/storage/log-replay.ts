// Reads the log at startup, and reopens it for writing. The log has these levels:
//
//   segment    one file (segments.ts); its last group *seals* it
//   group      the writes that were synced together, as one numbered record (groups.ts)
//   fragment   the part of a record that lies in one sector (fragments.ts)
//
// Replaying all writes in order gives a `LogImage`: the term, the vote and the entries. If a crash
// left the last group partly written (*torn*), it was never acknowledged, and is dropped. Any other
// damage may have lost acknowledged data, and is an error.
//
// The first group of a segment has a *checkpoint*: the term, the vote and the last index at that
// point. It lets the replay begin there once the earlier segments have been deleted.

import { ByteWriter } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import type { Entry, NodeId, SnapshotMeta } from '../protocol/messages.ts';
import type { LogStart } from '../protocol/state.ts';
import { SegmentCoverage } from './coverage.ts';
import type { Directory } from './directory.ts';
import { logFile } from './file-format.ts';
import { FragmentReader } from './fragments.ts';
import { type Checkpoint, decodeGroup, type LoggedWrite, type WriteGroup } from './groups.ts';
import {
  checkSegmentHeader,
  createSegment,
  type OpenSegment,
  segmentHeaderBytes,
  segmentNameOf,
  segmentNumbers,
} from './segments.ts';

interface ReplayedSegment {
  readonly number: number;
  readonly path: string;
  /** The offset just past the segment's last complete group. The next group is written here. */
  readonly end: number;
  /** The size, in bytes, of any incomplete group after `end`. */
  readonly tornBytes: number;
  /** The offset and bytes of the last complete group, or null if there is none. */
  readonly last: { readonly start: number; readonly bytes: Uint8Array } | null;
  /** Whether the last group seals the segment, meaning that the log continues in the next one. */
  readonly sealed: boolean;
}

interface GroupLocation {
  readonly segmentNumber: number;
  readonly path: string;
  readonly offset: number;
}

/**
 * The buffer in which a group is reassembled from its fragments. It is small because decoded
 * entries are views into it, so a single retained entry keeps the whole buffer from being garbage
 * collected.
 */
const groupWriter = new ByteWriter(64 * 1024);

/** `addInSlices` yields each time that it has replayed about this many bytes. */
const sliceBytes = 256 * 1024;

/**
 * Reads a log's segments in ascending order. A power failure can tear only the last group, because
 * each group is durable before the next one is written. Throws `corrupt-log` on any other damage.
 */
export class LogReplay {
  image = new LogImage();
  readonly segments: ReplayedSegment[] = [];
  /** Tracks which entries each segment holds, to tell which segments a snapshot makes obsolete. */
  readonly coverage = new SegmentCoverage();
  /**
   * The sequence number of the last group read so far, modulo 2^32. It is null before the first
   * group if earlier segments have been deleted, because the numbering could then start anywhere.
   */
  lastGroup: number | null = 0;

  /** Replays the next segment. */
  add(number: number, path: string, file: Uint8Array): void {
    Array.from(this.addInSlices(number, path, file));
  }

  /** Like `add`, but yields now and then, so that a running node can send its heartbeats. */
  *addInSlices(number: number, path: string, file: Uint8Array): Generator<void> {
    checkSegmentHeader(path, number, file);
    if (this.segments.length === 0 && number > 1) {
      this.lastGroup = null;
    }

    const reader = new FragmentReader(file, { segment: number, offset: segmentHeaderBytes });
    let groupStart: number | null = null;
    let end = segmentHeaderBytes;
    let sealed = false;
    while (!sealed) {
      const bytes = this.#readGroup(reader, path);
      if (bytes === null) {
        break;
      }
      const group = decodeGroupOrThrow(bytes, path, end);
      this.#apply(group, { segmentNumber: number, path, offset: end });
      sealed = group.sealsSegment;
      groupStart = end;
      end = reader.position;
      if (Math.floor(end / sliceBytes) > Math.floor(groupStart / sliceBytes)) {
        yield;
      }
    }

    const last = groupStart === null ? null : { start: groupStart, bytes: file.slice(groupStart, end) };
    this.#appendSegment({ number, path, end, tornBytes: file.length - end, last, sealed });
  }

  /** Throws if the first or the last segment of the log is missing. */
  finish(): void {
    const first = this.segments[0];
    const last = this.segments.at(-1);
    if (first !== undefined && first.last === null && first.number > 1) {
      throw logFile.corruptionError(first.path, first.end, 'has no record, and the segment before it is missing');
    }
    if (last?.sealed) {
      throw logFile.corruptionError(last.path, last.end, 'is sealed, but the next log segment is missing');
    }
  }

  /** Reads the next complete group, and advances `lastGroup`. Returns null if there is none. */
  #readGroup(reader: FragmentReader, path: string): Uint8Array | null {
    const expected = this.lastGroup === null ? null : groupNumberAfter(this.lastGroup);
    groupWriter.clear();
    for (;;) {
      const fragmentStatus = reader.next();
      switch (fragmentStatus) {
        case 'damaged':
          throw checksumError(reader, path);
        case 'torn':
        case 'cut':
          checkTail(reader, path, expected, fragmentStatus);
          return null;
        case 'end':
          return null;
        case 'fragment':
          break;
      }

      const hasExpectedNumber = expected === null || reader.number === expected;
      const mustBeFirst = groupWriter.length === 0;
      if (!hasExpectedNumber || reader.isFirst !== mustBeFirst) {
        throw logFile.corruptionError(path, reader.start, `has a fragment of record ${reader.number} out of order`);
      }
      groupWriter.raw(reader.file.subarray(reader.dataStart, reader.dataEnd));
      if (reader.isLast) {
        this.lastGroup = reader.number;
        return groupWriter.finish();
      }
    }
  }

  #apply({ checkpoint, writes }: WriteGroup, { segmentNumber, path, offset }: GroupLocation): void {
    const isFirstInSegment = offset === segmentHeaderBytes;
    const hasCheckpoint = checkpoint !== null;
    if (hasCheckpoint !== isFirstInSegment) {
      throw logFile.corruptionError(path, offset, 'must have a checkpoint in its first record and in no other');
    }

    if (checkpoint !== null) {
      if (this.segments.length === 0) {
        this.image = LogImage.after(checkpoint);
      } else if (!this.image.matches(checkpoint)) {
        throw logFile.corruptionError(path, offset, 'does not continue the previous log segment');
      }
      this.coverage.addSegment(segmentNumber, checkpoint);
    }

    for (const write of writes) {
      this.image.apply(write);
      this.coverage.recordWrite(write);
    }
  }

  #appendSegment(segment: ReplayedSegment): void {
    const previousSegment = this.segments.at(-1);
    if (segment.sealed && segment.tornBytes > 0) {
      throw logFile.corruptionError(segment.path, segment.end, 'has bytes after its last record');
    }
    // A segment that is followed by another must normally be sealed, that is, end with a group
    // marked as its last. The exception is an empty next segment, which is created ahead of time.
    const isEmpty = segment.last === null && segment.tornBytes === 0;
    const isPreallocated = isEmpty && previousSegment?.last !== null;
    if (previousSegment !== undefined && !previousSegment.sealed && !isPreallocated) {
      throw logFile.corruptionError(previousSegment.path, previousSegment.end, 'is unsealed, but not the last segment');
    }
    this.segments.push(segment);
  }
}

/**
 * Checks the rest of a segment after a torn fragment. Only fragments of the same group may follow,
 * and they may be torn as well. `first` is the status of that fragment: `cut` if the file ends
 * inside its data, and `torn` if its header is incomplete or the rest of its sector is zeros.
 */
function checkTail(reader: FragmentReader, path: string, group: number | null, first: 'torn' | 'cut'): void {
  let fragmentStatus: ReturnType<FragmentReader['next']> = first;
  while (fragmentStatus !== 'end') {
    if (fragmentStatus === 'damaged') {
      throw checksumError(reader, path);
    }
    if (fragmentStatus === 'torn') {
      reader.skipSector();
    } else if (group !== null && reader.number !== group) {
      throw logFile.corruptionError(path, reader.start, 'has a record after a torn write');
    }
    if (fragmentStatus === 'cut') {
      return;
    }
    fragmentStatus = reader.next();
  }
}

/** Group numbers wrap around at 2^32. */
function groupNumberAfter(number: number): number {
  return (number + 1) >>> 0;
}

function checksumError(reader: FragmentReader, path: string): ChaosError {
  return logFile.corruptionError(path, reader.start, 'has a checksum mismatch');
}

function decodeGroupOrThrow(bytes: Uint8Array, path: string, offset: number): WriteGroup {
  try {
    return decodeGroup(bytes);
  } catch (error) {
    if (!(error instanceof ChaosError)) {
      throw error;
    }
    throw logFile.corruptionError(path, offset, `has an unreadable record: ${error.message}`);
  }
}

/** The term, vote and entries that result from replaying all writes in the log. */
class LogImage {
  term = 0;
  votedFor: NodeId | null = null;
  /** The index and term of the entry just before the first one. The term is null if unknown. */
  start: { readonly index: number; readonly term: number | null } = { index: 0, term: 0 };
  entries: Entry[] = [];

  /**
   * Creates the log state at the start of a segment from that segment's checkpoint. Needed when the
   * earlier segments have been deleted.
   */
  static after({ term, votedFor, lastIndex }: Checkpoint): LogImage {
    const image = new LogImage();
    image.term = term;
    image.votedFor = votedFor;
    if (lastIndex > 0) {
      image.start = { index: lastIndex, term: null };
    }
    return image;
  }

  get checkpoint(): Checkpoint {
    return { term: this.term, votedFor: this.votedFor, lastIndex: this.start.index + this.entries.length };
  }

  matches({ term, votedFor, lastIndex }: Checkpoint): boolean {
    return term === this.term && votedFor === this.votedFor && lastIndex === this.checkpoint.lastIndex;
  }

  apply({ term, votedFor, restartAfter, truncateFrom, entries }: LoggedWrite): void {
    this.term = term;
    this.votedFor = votedFor;
    if (restartAfter !== null) {
      this.#restart(restartAfter);
    }
    if (truncateFrom !== null) {
      this.#truncate(truncateFrom);
    }
    for (const entry of entries) {
      this.entries.push(entry);
    }
  }

  /**
   * Returns the entries after the snapshot, or all entries if there is no snapshot. May instead
   * return:
   * - `stale`: the log lacks the snapshot's last entry or has a different entry at that index, so
   *   none of its entries follow the snapshot.
   * - `gap`: entries between the snapshot and the log are missing or may be missing.
   */
  entriesAfter(snapshot: SnapshotMeta | null): Entry[] | 'stale' | 'gap' {
    const { index, term } = snapshot ?? { index: 0, term: 0 };
    const offset = index - this.start.index;
    if (offset < 0) {
      return 'gap';
    }
    if (offset > this.entries.length) {
      return 'stale';
    }

    const localTerm = offset === 0 ? this.start.term : this.entries[offset - 1]!.term;
    if (localTerm === null) {
      return 'gap';
    }
    if (localTerm !== term) {
      return 'stale';
    }
    return offset === 0 ? this.entries : this.entries.slice(offset);
  }

  /** Frees the entries before `index`. */
  dropBefore(index: number): void {
    const dropped = this.entries.splice(0, index - 1 - this.start.index);
    if (dropped.length > 0) {
      this.start = { index: this.start.index + dropped.length, term: dropped.at(-1)!.term };
    }
  }

  /** Empties the log, which continues after an entry that a snapshot covers. */
  #restart(after: LogStart): void {
    this.start = after;
    this.entries = [];
  }

  #truncate(from: number): void {
    const retainedCount = from - 1 - this.start.index;
    this.entries.length = Math.min(this.entries.length, Math.max(0, retainedCount));
    if (retainedCount < 0) {
      // The log now ends in a segment that has been deleted, so its last term is unknown.
      this.start = { index: from - 1, term: null };
    }
  }
}

/** A log that has been replayed and is open for writing. */
export interface ResumedLog {
  readonly current: OpenSegment;
  /** The empty next segment if it was created before the node restarted, otherwise null. */
  readonly next: OpenSegment | null;
  readonly nextGroup: number;
}

/**
 * Returns the segment numbers that make up the log: the highest one and all consecutive numbers
 * below it. For example, segments 2, 5, 6 and 7 yield 5, 6 and 7. Segments before a gap had already
 * been deleted, but a power failure can undo a deletion.
 */
export function liveSegmentNumbers(names: readonly string[]): number[] {
  const numbers = segmentNumbers(names);
  const first = numbers.findLastIndex((number, index) => numbers[index - 1] !== number - 1);
  return numbers.slice(Math.max(0, first));
}

/**
 * Replays the log. Entries before `firstIndex` are discarded as they are read, because the whole
 * log may not fit in memory.
 */
export async function readLog(directory: Directory, names: readonly string[], firstIndex = 0): Promise<LogReplay> {
  const replay = new LogReplay();
  for (const number of liveSegmentNumbers(names)) {
    const name = segmentNameOf(number);
    const path = directory.pathOf(name);
    const file = await directory.read(name);
    if (file === null) {
      throw logFile.corruptionError(path, 0, 'disappeared while the log was read');
    }
    replay.add(number, path, file);
    replay.image.dropBefore(firstIndex);
  }
  replay.finish();
  return replay;
}

/**
 * Makes the replayed log durable and opens it for writing. Only the end of the log needs attention,
 * because every group but the last is already durable:
 * - The last group is rewritten and synced, because it may exist only in the page cache. A sync
 *   alone is not enough: after a failed sync, the kernel may have marked the unwritten pages clean.
 * - The file is truncated after the last group, even if it seems to end there already. The previous
 *   run may have truncated it without making the truncation durable.
 */
export async function resumeLog(directory: Directory, { segments, lastGroup }: LogReplay): Promise<ResumedLog> {
  const nextGroup = groupNumberAfter(lastGroup ?? 0);
  const newest = segments.at(-1);
  if (newest === undefined) {
    return { current: await createSegment(directory, 1), next: null, nextGroup };
  }

  // If the last segment is empty, the last group is in the one before it. Writing continues there,
  // unless that segment is sealed.
  const previousSegment = newest.last === null ? segments.at(-2) : undefined;
  if (previousSegment === undefined) {
    return { current: await reopenSegment(directory, newest), next: null, nextGroup };
  }
  const previous = await reopenSegment(directory, previousSegment);
  const empty = await previous.file.closeOnError(() => reopenSegment(directory, newest));
  if (!previousSegment.sealed) {
    return { current: previous, next: empty, nextGroup };
  }
  await previous.file.close();
  return { current: empty, next: null, nextGroup };
}

async function reopenSegment(directory: Directory, { number, end, last }: ReplayedSegment): Promise<OpenSegment> {
  const file = await directory.open(segmentNameOf(number));
  return await file.closeOnError(async () => {
    await file.truncate(end);
    if (last !== null) {
      await file.write(last.start, last.bytes);
    }
    await file.sync();
    return { number, file, end };
  });
}
