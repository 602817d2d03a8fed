import { binarySearch } from '../../base/binary-search.ts';

/**
 * Stores each operation's line number. Uses little memory when most lines contain exactly one
 * operation: lines 1, 2, 3, 7 and 8 are two ranges, one from index 0 with the offset 1, and one
 * from index 3 with the offset 4.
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
