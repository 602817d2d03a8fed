import { smallest } from '../../base/binary-search.ts';
/** Stores each operation's line number. Uses little memory when most lines contain exactly one operation. */
export class Lines {
  /**
   * Line numbers are stored as ranges of operations in which `line - index` is constant. This array holds each range's first index, and `#distances`
   * holds its `line - index`.
   */
  readonly #firsts: number[] = [];
  readonly #distances: number[] = [];

  /** Records an operation's line number. Must be called in index order. */
  add(index: number, line: number): void {
    if (this.#distances.at(-1) === line - index) return;
    this.#firsts.push(index);
    this.#distances.push(line - index);
  }

  of(index: number): number {
    const next = smallest(0, this.#firsts.length, (at) => (this.#firsts[at] as number) > index);
    return index + (this.#distances[next - 1] ?? 1);
  }
}
