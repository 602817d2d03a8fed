import { binarySearch } from '../../base/binary-search.ts';

/**
 * Maps each operation's index to its line number in the history file. Consecutive lines are stored
 * as one range, to save memory. For example, if operations 0 to 4 are on lines 1, 2, 3, 7 and 8,
 * there are two ranges: the line is `index + 1` from index 0, and `index + 4` from index 3.
 */
export class LineMap {
  /**
   * Line numbers are stored as ranges of operations in which `line - index` is constant. This array
   * holds each range's first index, and `#offsets` holds its `line - index`.
   */
  readonly #rangeStarts: number[] = [];
  readonly #offsets: number[] = [];

  /** Records an operation's line number. Must be called in index order. */
  add(index: number, line: number): void {
    if (this.#offsets.at(-1) === line - index) {
      return;
    }
    this.#rangeStarts.push(index);
    this.#offsets.push(line - index);
  }

  get(index: number): number {
    const next = binarySearch(0, this.#rangeStarts.length, (range) => this.#rangeStarts[range]! > index);
    return index + (this.#offsets[next - 1] ?? 1);
  }
}
