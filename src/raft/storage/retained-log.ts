// The part of the log that a snapshot covers, and that stays on disk for followers that are
// catching up. Without it, a follower whose snapshot takes longer to arrive than the leader takes
// to make the next one would get snapshot after snapshot.
//
// A link that can carry the writes at all delivers a snapshot before as many bytes are written. So
// the space for this log grows with the snapshot. A follower that needs more is given up, and gets
// a newer snapshot.

import { type Clock, sleep } from '../../base/ports/clock.ts';
import type { LogSlice } from '../protocol/events.ts';
import type { Entry } from '../protocol/messages.ts';
import { Sequence } from '../protocol/sequence.ts';
import type { SegmentCoverage } from './coverage.ts';
import type { Directory } from './directory.ts';
import { logFile } from './file-format.ts';
import { LogReplay } from './log-replay.ts';
import type { SegmentedLog } from './segmented-log.ts';
import { segmentNameOf } from './segments.ts';
import type { LogRange } from './storage.ts';

/** The committed entries of one segment, and the term of the entry before them if it is known. */
interface DecodedSegment {
  readonly prevLogTerm: number | null;
  readonly entries: Sequence<Entry>;
}

/** Decides how much of the log to keep, and reads it. Calls must not overlap. */
export class RetainedLog {
  /** The index after which the log is kept. It never decreases. */
  index = 0;
  readonly #clock: Clock;
  readonly #directory: Directory;
  readonly #log: SegmentedLog;
  readonly #coverage: SegmentCoverage;
  /** The most recently used first: one for each follower, and one for crossing into the next. */
  #cache: readonly DecodedSegment[] = [];
  #followerCount = 0;

  constructor(clock: Clock, directory: Directory, log: SegmentedLog, coverage: SegmentCoverage) {
    this.#clock = clock;
    this.#directory = directory;
    this.#log = log;
    this.#coverage = coverage;
  }

  /** Advances `index` after a snapshot. Returns those of the followers' indexes that are kept. */
  advance(snapshotIndex: number, catchUpIndexes: readonly number[], maxSegments: number): number[] {
    const kept = catchUpIndexes
      .filter((index) => index >= this.index && index < snapshotIndex)
      .filter((index) => this.#coverage.countBetween(index, snapshotIndex) <= maxSegments);
    this.index = Math.min(snapshotIndex, ...kept);
    this.#followerCount = kept.length;
    this.#cache = this.#cache.slice(0, kept.length);
    return kept;
  }

  /** See `Storage.readLog`. Throws `corrupt-log` if a segment is damaged. */
  async read({ prevLogIndex, maxEntries, stableIndex }: LogRange): Promise<LogSlice | null> {
    if (prevLogIndex < this.index) {
      return null;
    }
    const prevLogTerm = await this.#termAt(prevLogIndex, stableIndex);
    const { entries } = await this.#segmentWith(prevLogIndex + 1, stableIndex);
    return { prevLogTerm, entries: entries.slice(prevLogIndex + 1, Math.min(entries.last, prevLogIndex + maxEntries)) };
  }

  async #termAt(index: number, stableIndex: number): Promise<number> {
    const { entries, prevLogTerm } = await this.#segmentWith(index, stableIndex);
    return index < entries.first ? prevLogTerm! : entries.get(index).term;
  }

  async #segmentWith(index: number, stableIndex: number): Promise<DecodedSegment> {
    const segment = this.#cache.find((cached) => hasTermAt(cached, index)) ?? (await this.#decode(index, stableIndex));
    this.#cache = [segment, ...this.#cache.filter((cached) => cached !== segment).slice(0, this.#followerCount)];
    return segment;
  }

  async #decode(index: number, stableIndex: number): Promise<DecodedSegment> {
    const { number, lastIndex } = this.#coverage.locate(index);
    const path = this.#directory.pathOf(segmentNameOf(number));
    const file = await this.#log.readSegment(number);
    if (file === null) {
      throw logFile.corruptionError(path, 0, 'has disappeared');
    }
    const replay = new LogReplay();
    for (const _ of replay.addInSlices(number, path, file)) {
      await sleep(this.#clock, 0);
    }

    const { start, entries } = replay.image;
    const stable = entries.slice(0, Math.min(lastIndex, stableIndex) - start.index);
    const segment = { prevLogTerm: start.term, entries: Sequence.of(start.index + 1, stable) };
    if (!hasTermAt(segment, index)) {
      throw logFile.corruptionError(path, file.length, `has lost entry ${index}`);
    }
    return segment;
  }
}

/** A log that was restarted after a leader's snapshot has only the term of that entry. */
function hasTermAt({ prevLogTerm, entries }: DecodedSegment, index: number): boolean {
  const firstIndex = prevLogTerm === null ? entries.first : entries.first - 1;
  return index >= firstIndex && index <= entries.last;
}
