import type { Checkpoint, LoggedWrite } from './groups.ts';

/**
 * Determines which log segments a snapshot has made obsolete. For each segment, it tracks the index from which the log would still be complete if all
 * earlier segments were deleted. Once a snapshot reaches that index, the earlier segments are no longer needed.
 */
export class Coverage {
  readonly #segments: { readonly number: number; knownFrom: number }[] = [];

  /** Adds a new log segment once its first write group is durable. */
  begin(number: number, { lastIndex }: Checkpoint): void {
    this.#segments.push({ number, knownFrom: lastIndex + 1 });
  }

  /** Updates each segment's tracked index after a durable write that truncates or restarts the log. Other writes have no effect. */
  note({ restartAfter, truncateFrom }: LoggedWrite): void {
    if (restartAfter === null && truncateFrom === null) return;
    for (const segment of this.#segments) {
      // The log now restarts after `restartAfter`, so a snapshot up to that entry is enough to replace the earlier segments.
      if (restartAfter !== null) segment.knownFrom = restartAfter.index;
      if (truncateFrom !== null) segment.knownFrom = Math.min(segment.knownFrom, truncateFrom);
    }
  }

  /** Removes the segments made obsolete by a snapshot up to `index`, and returns their numbers. */
  dropBefore(index: number): number[] {
    const first = this.#segments.findLastIndex(({ knownFrom }) => knownFrom <= index);
    return this.#segments.splice(0, Math.max(0, first)).map(({ number }) => number);
  }
}
