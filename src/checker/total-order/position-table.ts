/**
 * Maps log positions to numbers, with -1 for unset positions. Positions up to the message count are
 * stored in an array. Higher positions never occur in a correct history, and are stored in a map.
 */
export class PositionTable {
  readonly #dense: Int32Array;
  readonly #sparse = new Map<number, number>();

  constructor(messages: number) {
    this.#dense = new Int32Array(messages + 1).fill(-1);
  }

  get(position: number): number {
    return position < this.#dense.length ? this.#dense[position]! : (this.#sparse.get(position) ?? -1);
  }

  set(position: number, value: number): void {
    if (position < this.#dense.length) {
      this.#dense[position] = value;
    } else {
      this.#sparse.set(position, value);
    }
  }

  /** Sets all positions from `first` to `last`, inclusive. */
  fill(first: number, last: number, value: number): void {
    this.#dense.fill(value, first, Math.min(last + 1, this.#dense.length));
    for (let position = Math.max(first, this.#dense.length); position <= last; position++) {
      this.#sparse.set(position, value);
    }
  }
}
