/**
 * Finds the items whose intervals overlap a given one, in logarithmic time for each item found.
 * Intervals include both ends, which may be infinite.
 *
 * This is an interval tree without pointers. The items are sorted by their beginnings, and the root
 * of each range is its middle.
 */
export class IntervalIndex<Item> {
  readonly #items: readonly Item[];
  readonly #begins: Float64Array;
  readonly #ends: Float64Array;
  readonly #order: readonly number[];
  /** The latest end in the range of each root. */
  readonly #maxEnds: Float64Array;

  constructor(items: readonly Item[], intervalOf: (item: Item) => readonly [begin: number, end: number]) {
    this.#items = items;
    this.#begins = new Float64Array(items.length);
    this.#ends = new Float64Array(items.length);
    this.#maxEnds = new Float64Array(items.length);
    items.forEach((item, index) => {
      [this.#begins[index], this.#ends[index]] = intervalOf(item);
    });
    this.#order = items.map((_, index) => index).sort((a, b) => this.#begins[a]! - this.#begins[b]!);
    this.#build(0, items.length);
  }

  /** Returns the items in their original order. */
  overlapping(from: number, to: number): Item[] {
    return this.indices(from, to).map((index) => this.#items[index]!);
  }

  /** Like `overlapping`, but returns positions in the original list. */
  indices(from: number, to: number): number[] {
    const found: number[] = [];
    this.findLast(from, to, (_, index) => {
      found.push(index);
      return false;
    });
    return found.sort((a, b) => a - b);
  }

  has(from: number, to: number): boolean {
    return this.findLast(from, to, () => true) !== undefined;
  }

  /** Of the overlapping items that pass the test, returns the one that begins last. */
  findLast(from: number, to: number, test: (item: Item, index: number) => boolean): Item | undefined {
    const search = (low: number, high: number): Item | undefined => {
      const root = (low + high) >>> 1;
      if (low >= high || this.#maxEnds[root]! < from) {
        return undefined;
      }
      const index = this.#order[root]!;
      if (this.#begins[index]! > to) {
        return search(low, root);
      }
      const item = this.#items[index]!;
      return search(root + 1, high) ?? (this.#ends[index]! >= from && test(item, index) ? item : search(low, root));
    };
    return search(0, this.#items.length);
  }

  #build(low: number, high: number): number {
    if (low >= high) {
      return Number.NEGATIVE_INFINITY;
    }
    const root = (low + high) >>> 1;
    const maxEnd = Math.max(this.#ends[this.#order[root]!]!, this.#build(low, root), this.#build(root + 1, high));
    this.#maxEnds[root] = maxEnd;
    return maxEnd;
  }
}
