import { assert } from '../../base/assert.ts';

/**
 * An immutable sequence whose indices start at `first`. Appending is cheap because old and new
 * versions share a backing array, and each version sees only its own range. The array is copied
 * only when appending to an old version.
 */
export class Sequence<T> {
  readonly first: number;
  readonly length: number;
  readonly #shared: T[];
  readonly #offset: number;

  private constructor(shared: T[], offset: number, first: number, length: number) {
    this.#shared = shared;
    this.#offset = offset;
    this.first = first;
    this.length = length;
  }

  /** Creates a sequence from these items, with indices starting at `first`. */
  static of<T>(first: number, items: readonly T[] = []): Sequence<T> {
    return new Sequence([...items], 0, first, items.length);
  }

  /** The index of the last item, or `first - 1` if the sequence is empty. */
  get last(): number {
    return this.first + this.length - 1;
  }

  get(index: number): T {
    assert(
      index >= this.first && index <= this.last,
      () => `index ${index} is out of range ${this.first}..${this.last}`,
    );
    return this.#shared[this.#offset + index - this.first] as T;
  }

  append(items: readonly T[]): Sequence<T> {
    if (items.length === 0) {
      return this;
    }
    const isNewest = this.#offset + this.length === this.#shared.length;
    const shared = isNewest ? this.#shared : this.#shared.slice(this.#offset, this.#offset + this.length);
    for (const item of items) {
      shared.push(item);
    }
    return new Sequence(shared, isNewest ? this.#offset : 0, this.first, this.length + items.length);
  }

  /** Returns a sequence of the items before `index`. */
  truncate(index: number): Sequence<T> {
    assert(
      index >= this.first && index <= this.last + 1,
      () => `cannot truncate at ${index}: the range is ${this.first}..${this.last}`,
    );
    return new Sequence(this.#shared, this.#offset, this.first, index - this.first);
  }

  /**
   * Returns a sequence of the items at and after `index`, with their indices unchanged. Dropped
   * items are freed once they outnumber the remaining ones.
   */
  dropBefore(index: number): Sequence<T> {
    if (index <= this.first) {
      return this;
    }
    assert(index <= this.last + 1, () => `cannot drop before ${index}: the range is ${this.first}..${this.last}`);
    const start = this.#offset + index - this.first;
    const length = this.last + 1 - index;
    if (start <= length) {
      return new Sequence(this.#shared, start, index, length);
    }
    return new Sequence(this.#shared.slice(start, start + length), 0, index, length);
  }

  /** The items from `from` to `to`, inclusive. */
  slice(from: number, to: number): T[] {
    if (to < from) {
      return [];
    }
    assert(
      from >= this.first && to <= this.last,
      () => `slice ${from}..${to} is out of range ${this.first}..${this.last}`,
    );
    const start = this.#offset + from - this.first;
    return this.#shared.slice(start, start + to - from + 1);
  }
}
