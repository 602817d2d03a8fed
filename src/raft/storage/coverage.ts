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

  /** Adds a new log segment once its first write group is durable. */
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

  /** Removes the segments made obsolete by a snapshot up to `index`, and returns their numbers. */
  dropBefore(index: number): number[] {
    const first = this.#segments.findLastIndex(({ firstIndex }) => firstIndex <= index);
    return this.#segments.splice(0, Math.max(0, first)).map(({ number }) => number);
  }
}
