import { present } from '../../base/assert.ts';
import type { Checkpoint, LoggedWrite } from './groups.ts';

/**
 * Determines which log segments can be deleted after a snapshot.
 *
 * For each segment, it tracks the first log index that can be recovered without any earlier
 * segment. This is normally the segment's first entry. For example, if segment 3 starts at entry
 * 500, a snapshot that includes entry 500 makes segments 1 and 2 obsolete.
 */
export class SegmentCoverage {
  readonly #segments: { readonly number: number; firstIndex: number }[] = [];

  /**
   * Adds a new log segment once its first record is durable. That record's checkpoint has the log's
   * last index before the segment began.
   */
  addSegment(number: number, { lastIndex }: Checkpoint): void {
    this.#segments.push({ number, firstIndex: lastIndex + 1 });
  }

  /**
   * Accounts for a durable write that truncates or resets the log. Such a write discards entries in
   * earlier segments, which changes the snapshot index at which those segments can be deleted.
   * Plain appends have no effect.
   */
  recordWrite({ restartAfter, truncateFrom }: LoggedWrite): void {
    if (restartAfter === null && truncateFrom === null) {
      return;
    }
    for (const segment of this.#segments) {
      // This write discards the whole log and restarts it after the entry `restartAfter`. Once a
      // snapshot includes that entry, the earlier segments are no longer needed.
      if (restartAfter !== null) {
        segment.firstIndex = restartAfter.index;
      }
      if (truncateFrom !== null) {
        segment.firstIndex = Math.min(segment.firstIndex, truncateFrom);
      }
    }
  }

  /**
   * Returns the number of the segment that holds the current version of the entry at `index`.
   * `lastIndex` is that segment's last valid entry; any entries after it were overwritten in a
   * later segment.
   */
  locate(index: number): { readonly number: number; readonly lastIndex: number } {
    const offset = this.#segments.findLastIndex(({ firstIndex }) => firstIndex <= index);
    const { number } = present(this.#segments[offset], () => `a segment must have entry ${index}`);
    return { number, lastIndex: (this.#segments[offset + 1]?.firstIndex ?? Number.POSITIVE_INFINITY) - 1 };
  }

  /** Counts the segments that become obsolete when the snapshot index moves from `from` to `to`. */
  countBetween(from: number, to: number): number {
    return this.#segments.filter(({ firstIndex }) => firstIndex > from && firstIndex <= to).length;
  }

  /** Removes the segments made obsolete by a snapshot up to `index`, and returns their numbers. */
  dropBefore(index: number): number[] {
    const first = this.#segments.findLastIndex(({ firstIndex }) => firstIndex <= index);
    return this.#segments.splice(0, Math.max(0, first)).map(({ number }) => number);
  }
}
