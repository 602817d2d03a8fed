/** A growable list of 32-bit integers. */
export class IntList {
  #items: Int32Array<ArrayBuffer>;
  #length = 0;

  /** Creates an empty list with room for `capacity` items. */
  constructor(capacity = 16) {
    this.#items = new Int32Array(Math.max(1, capacity));
  }

  push(item: number): void {
    if (this.#length === this.#items.length) {
      const larger = new Int32Array(2 * this.#length);
      larger.set(this.#items);
      this.#items = larger;
    }
    this.#items[this.#length++] = item;
  }

  /** Removes and returns the last item. The list must not be empty. */
  pop(): number {
    return this.#items[--this.#length]!;
  }

  /** Shortens the list to `length` items. */
  truncate(length: number): void {
    this.#length = length;
  }

  get bytes(): number {
    return this.#items.length * 4;
  }

  get length(): number {
    return this.#length;
  }

  at(index: number): number {
    return this.#items[index]!;
  }

  set(index: number, item: number): void {
    this.#items[index] = item;
  }

  /** Returns a view of the items without copying them. The view is valid until the next push. */
  view(): Int32Array {
    return this.#items.subarray(0, this.#length);
  }
}
