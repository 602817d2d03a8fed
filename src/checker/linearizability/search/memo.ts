// The visited set of the linearizability search.

import { mixBits } from '../../../base/mix-bits.ts';

/** Entries are stored in chunks of this many, so that growing never copies them. */
const chunkEntries = 1 << 8;

// An entry stores one configuration as 32-bit words. It begins with three words, whose offsets
// follow. Then come two bitsets: the calls that must take effect (required), and those that may
// (optional).
const positionWord = 0;
const stateWord = 1;
/** The link to the next entry in the same bucket. */
const nextWord = 2;
const headWords = 3;

/** A link to an entry is its number plus 1, so that a new, zeroed table is empty. */
const noLink = 0;

/**
 * Records the configurations that a search has visited, so that it does not explore them again. A
 * configuration consists of the position in the history, the object's state, the open calls that
 * must take effect, and the open calls that may.
 *
 * Configuration A *covers* B if they are the same except that A has additional optional calls. A
 * then offers every choice that B does, so if A leads to no solution, B can be skipped.
 */
export class Memo {
  readonly #setWords: number;
  readonly #entryWords: number;
  readonly #chunks: Int32Array[] = [];
  /**
   * A hash table of configurations. Configurations that differ only in their optional calls share a
   * bucket and form a linked list. A bucket holds the link to the list's first entry.
   */
  #table = new Int32Array(1 << 8);
  #entryCount = 0;
  #usedBuckets = 0;

  /** `setWords` is the number of words in a set of calls. */
  constructor(setWords: number) {
    this.#setWords = setWords;
    this.#entryWords = headWords + 2 * setWords;
  }

  /** Memory usage in bytes, including the extra space needed while the table is resized. */
  get bytes(): number {
    const entryWords = this.#chunks.length * chunkEntries * this.#entryWords;
    // Count the table three times, because resizing allocates a second table of twice the size.
    const tableWords = 3 * this.#table.length;
    return (entryWords + tableWords) * Int32Array.BYTES_PER_ELEMENT;
  }

  /**
   * Adds a configuration, unless the same one was already visited with the same optional calls or a
   * superset of them. Returns whether it was added.
   */
  add(position: number, state: number, required: Int32Array, optional: Int32Array): boolean {
    const mask = this.#table.length - 1;
    let bucket = hashOf(position, state, required) & mask;

    // Probe linearly, up to an empty bucket or the one with the same position, state and required
    // calls.
    for (;;) {
      const head = this.#table[bucket]!;
      if (head === noLink) {
        this.#table[bucket] = this.#append(position, state, required, optional, noLink) + 1;
        this.#usedBuckets++;
        if (this.#usedBuckets * 2 > this.#table.length) {
          this.#grow();
        }
        return true;
      }
      if (this.#sameKey(head - 1, position, state, required)) {
        if (this.#chainCovers(head, optional)) {
          return false;
        }
        this.#table[bucket] = this.#append(position, state, required, optional, head) + 1;
        return true;
      }
      bucket = (bucket + 1) & mask;
    }
  }

  #chunkOf(entry: number): Int32Array {
    return this.#chunks[Math.floor(entry / chunkEntries)]!;
  }

  /** Returns the index of an entry's first word in its chunk. */
  #startOf(entry: number): number {
    return (entry % chunkEntries) * this.#entryWords;
  }

  #sameKey(entry: number, position: number, state: number, required: Int32Array): boolean {
    const chunk = this.#chunkOf(entry);
    const start = this.#startOf(entry);
    if (chunk[start + positionWord] !== position || chunk[start + stateWord] !== state) {
      return false;
    }
    for (let word = 0; word < this.#setWords; word++) {
      if (chunk[start + headWords + word] !== required[word]) {
        return false;
      }
    }
    return true;
  }

  /** Whether some entry in a bucket's list has all of these optional calls. */
  #chainCovers(head: number, optional: Int32Array): boolean {
    let next = head;
    while (next !== noLink) {
      const chunk = this.#chunkOf(next - 1);
      const start = this.#startOf(next - 1);
      const setOffset = start + headWords + this.#setWords;

      if (this.#isSubset(optional, chunk, setOffset)) {
        return true;
      }
      next = chunk[start + nextWord]!;
    }
    return false;
  }

  /** Whether every call in `set` is also in the set that is stored in `chunk` from `offset` on. */
  #isSubset(set: Int32Array, chunk: Int32Array, offset: number): boolean {
    for (let word = 0; word < this.#setWords; word++) {
      const extraCalls = set[word]! & ~chunk[offset + word]!;
      if (extraCalls !== 0) {
        return false;
      }
    }
    return true;
  }

  #append(position: number, state: number, required: Int32Array, optional: Int32Array, next: number): number {
    const entry = this.#entryCount++;
    const start = this.#startOf(entry);
    if (start === 0) {
      this.#chunks.push(new Int32Array(chunkEntries * this.#entryWords));
    }

    const chunk = this.#chunkOf(entry);
    chunk[start + positionWord] = position;
    chunk[start + stateWord] = state;
    chunk[start + nextWord] = next;
    chunk.set(required, start + headWords);
    chunk.set(optional, start + headWords + this.#setWords);
    return entry;
  }

  #grow(): void {
    const oldTable = this.#table;
    const mask = oldTable.length * 2 - 1;
    this.#table = new Int32Array(oldTable.length * 2);
    for (const head of oldTable) {
      if (head === noLink) {
        continue;
      }

      const chunk = this.#chunkOf(head - 1);
      const start = this.#startOf(head - 1);
      const required = chunk.subarray(start + headWords, start + headWords + this.#setWords);
      let bucket = hashOf(chunk[start + positionWord]!, chunk[start + stateWord]!, required) & mask;
      while (this.#table[bucket] !== noLink) {
        bucket = (bucket + 1) & mask;
      }
      this.#table[bucket] = head;
    }
  }
}

/** Hashes a configuration with the 32-bit MurmurHash3 mixing function. */
function hashOf(position: number, state: number, required: Int32Array): number {
  let hash = mix(mix(0x9747b28c, position), state);
  for (let word = 0; word < required.length; word++) {
    hash = mix(hash, required[word]!);
  }
  return mixBits(hash) >>> 0;
}

function mix(hash: number, word: number): number {
  let mixed = Math.imul(word, 0xcc9e2d51);
  mixed = Math.imul((mixed << 15) | (mixed >>> 17), 0x1b873593);
  const combined = hash ^ mixed;
  return (Math.imul((combined << 13) | (combined >>> 19), 5) + 0xe6546b64) | 0;
}
