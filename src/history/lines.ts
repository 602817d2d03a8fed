import { smallest } from '../base/binary-search.ts';
/** Stores each operation's line number. Uses little memory when most lines contain exactly one operation. */
export class Lines {
  /** The operation indices at which the offset between line number and index changes. `#distances` holds the corresponding offsets. */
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
