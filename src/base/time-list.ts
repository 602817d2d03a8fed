/**
 * A growable list of times or durations. It is stored outside the JavaScript heap, because V8 lets
 * garbage accumulate in proportion to the heap's size.
 */
export class TimeList {
  #items = new Float64Array(8);
  #length = 0;

  push(time: number): void {
    if (this.#length === this.#items.length) {
      const larger = new Float64Array(2 * this.#length);
      larger.set(this.#items);
      this.#items = larger;
    }
    this.#items[this.#length++] = time;
  }

  get length(): number {
    return this.#length;
  }

  /**
   * Sets the time at an index, and extends the list if necessary. `at` returns undefined for any
   * index that this skips.
   */
  set(index: number, time: number): void {
    while (this.#length <= index) {
      this.push(Number.NaN);
    }
    this.#items[index] = time;
  }

  at(index: number): number | undefined {
    const time = this.#items[index];
    return index < this.#length && !Number.isNaN(time) ? time : undefined;
  }

  /** Sorts the list in place. Returns a view of it, which is valid until the next push. */
  sort(): Float64Array {
    return this.#items.subarray(0, this.#length).sort();
  }
}
