// The *retained log* is the part of the log that a snapshot covers, but that stays on disk for
// followers that are catching up. Without it, a slow follower could receive snapshot after
// snapshot, because the leader would compact its log again during each transfer.
//
// The size limit of the retained log grows with the snapshot's size. If a follower's connection can
// keep up with new writes at all, the log grows by less than the snapshot's size during a transfer.
// A follower that needs more log than the limit allows gets a newer snapshot instead.
//
// A *segment* is one file of the log. `SegmentCoverage` knows which entries each segment holds.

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
  /**
   * An LRU cache of decoded segments, most recently used first. It holds one segment per lagging
   * follower, and one more for reads at a segment boundary.
   */
  #cache: readonly DecodedSegment[] = [];
  #followerCount = 0;

  constructor(clock: Clock, directory: Directory, log: SegmentedLog, coverage: SegmentCoverage) {
    this.#clock = clock;
    this.#directory = directory;
    this.#log = log;
    this.#coverage = coverage;
  }

  /**
   * Advances `index` after a snapshot. Each of `catchUpIndexes` says that a follower needs the
   * entries after that index. They are kept if they still exist, and if at most `maxSegments`
   * segments lie between that index and the snapshot. Returns the indexes whose entries are kept.
   */
  advance(snapshotIndex: number, catchUpIndexes: readonly number[], maxSegments: number): number[] {
    const kept = catchUpIndexes
      .filter((index) => index >= this.index && index < snapshotIndex)
      .filter((index) => this.#coverage.countBetween(index, snapshotIndex) <= maxSegments);
    this.index = Math.min(snapshotIndex, ...kept);
    this.#followerCount = kept.length;
    this.#cache = this.#cache.slice(0, kept.length);
    return kept;
  }

  /**
   * Reads up to `maxEntries` entries after `prevLogIndex`, or returns null if they are no longer
   * kept. Only entries up to `stableIndex` are read and cached, because those are committed and
   * durable. Throws `corrupt-log` if a segment is damaged.
   */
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

/**
 * Whether the segment knows the term of the entry at `index`. If the log was reset after a leader's
 * snapshot, the segment also knows the term of the entry just before its first one.
 */
function hasTermAt({ prevLogTerm, entries }: DecodedSegment, index: number): boolean {
  const firstIndex = prevLogTerm === null ? entries.first : entries.first - 1;
  return index >= firstIndex && index <= entries.last;
}
