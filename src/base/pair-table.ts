/**
 * A fast map from pairs of 32-bit integers to nonzero integers, with no per-entry allocation.
 *
 * It is a hash table with linear probing. Each slot is three words, `first`, `second` and `value`,
 * and a value of 0 marks an empty slot.
 */
export class PairTable {
  #table: Int32Array;
  /** The number of slots minus one, which turns a hash into a slot. */
  #mask: number;
  #size = 0;

  /**
   * `slots` is the initial number of slots and must be a power of two. The table grows when it is
   * half full.
   */
  constructor(slots = 1 << 15) {
    this.#table = new Int32Array(entryWords * slots);
    this.#mask = slots - 1;
  }

  get bytes(): number {
    return this.#table.byteLength;
  }

  get size(): number {
    return this.#size;
  }

  /** Returns the value for a pair, or 0 if the pair is not in the table. */
  get(first: number, second: number): number {
    const table = this.#table;
    for (let slot = hash(first, second) & this.#mask; ; slot = (slot + 1) & this.#mask) {
      const offset = entryWords * slot;
      const value = table[offset + 2]!;
      if (value === 0) {
        return 0;
      }
      if (table[offset] === first && table[offset + 1] === second) {
        return value;
      }
    }
  }

  /** Adds a pair, which must not be in the table yet. */
  add(first: number, second: number, value: number): void {
    this.#size++;
    if (2 * this.#size > this.#mask) {
      this.#grow();
    }
    this.#insert(first, second, value);
  }

  #insert(first: number, second: number, value: number): void {
    let slot = hash(first, second) & this.#mask;
    while (this.#table[entryWords * slot + 2] !== 0) {
      slot = (slot + 1) & this.#mask;
    }
    this.#table[entryWords * slot] = first;
    this.#table[entryWords * slot + 1] = second;
    this.#table[entryWords * slot + 2] = value;
  }

  #grow(): void {
    const old = this.#table;
    this.#table = new Int32Array(2 * old.length);
    this.#mask = 2 * this.#mask + 1;
    for (let offset = 0; offset < old.length; offset += entryWords) {
      if (old[offset + 2] !== 0) {
        this.#insert(old[offset]!, old[offset + 1]!, old[offset + 2]!);
      }
    }
  }
}

const entryWords = 3;

function hash(first: number, second: number): number {
  const mixed = Math.imul(first, 0x9e3779b1) ^ Math.imul(second, 0x85ebca77);
  return mixed ^ (mixed >>> 15);
}
