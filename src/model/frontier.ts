// The frontier of a search, packed into blocks of integers. It may hold millions of states, which
// as objects would burden the garbage collector and could not pass between threads without copying.

import { assert } from '../base/assert.ts';

/**
 * A state that has been reached but not yet expanded. Entries are packed into shared memory blocks,
 * each owned by one thread at a time. A packed entry consists of these 32-bit words:
 *
 * - the length of the encoded state
 * - `high` and `low`, the two halves of the state's key in the set of visited states
 * - `depth` and `pending`, combined in one word
 * - the encoded state
 */
export interface FrontierEntry {
  /** The encoded state. */
  words: readonly number[];
  high: number;
  low: number;
  /** The length of the path to this state, in states. An initial state has depth 1. */
  depth: number;
  /** A bitmask of the `eventually` properties that have not yet held on the path to this state. */
  pending: number;
}

/** The number of bits for `pending`. The rest of its word holds `depth`. */
export const maxEventuallyProperties = 8;
const pendingMask = (1 << maxEventuallyProperties) - 1;
const headerWords = 4;
const blockWords = 2 ** 16;
/**
 * The index of the first entry in a block. The preceding 32-bit word holds the number of words in
 * use.
 */
const firstEntry = 1;

/** Packs unexpanded states into shared memory blocks, and emits each block when it fills up. */
export class FrontierWriter {
  readonly #emit: (block: SharedArrayBuffer) => void;
  #block: Int32Array | null = null;
  #used = firstEntry;

  constructor(emit: (block: SharedArrayBuffer) => void) {
    this.#emit = emit;
  }

  push({ words, high, low, depth, pending }: FrontierEntry): void {
    const entryWords = headerWords + words.length;
    if (this.#block !== null && this.#used + entryWords > this.#block.length) {
      this.flush();
    }
    this.#block ??= new Int32Array(new SharedArrayBuffer(4 * Math.max(blockWords, firstEntry + entryWords)));

    const block = this.#block;
    let offset = this.#used;
    block[offset++] = words.length;
    block[offset++] = high;
    block[offset++] = low;
    block[offset++] = (depth << maxEventuallyProperties) | pending;
    for (let i = 0; i < words.length; i++) {
      block[offset++] = words[i]!;
    }
    this.#used = offset;
  }

  /** Emits the last, partially filled block. */
  flush(): void {
    if (this.#block === null) {
      return;
    }
    this.#block[0] = this.#used;
    this.#emit(this.#block.buffer as SharedArrayBuffer);
    this.#block = null;
    this.#used = firstEntry;
  }
}

/** Unpacks the entries of a block that a `FrontierWriter` has emitted, in order. */
export class FrontierReader {
  readonly #block: Int32Array;
  /** The index of the next entry in the block. Another reader can resume from this index. */
  position: number;

  constructor(block: SharedArrayBuffer, offset = firstEntry) {
    this.#block = new Int32Array(block);
    this.position = offset;
  }

  get done(): boolean {
    return this.position >= this.#block[0]!;
  }

  next(): FrontierEntry {
    assert(!this.done, 'the search frontier must not be empty');
    const block = this.#block;
    let offset = this.position;
    const length = block[offset]!;
    const high = block[offset + 1]!;
    const low = block[offset + 2]!;
    const depthAndPending = block[offset + 3]!;

    offset += headerWords;
    const words: number[] = [];
    for (let i = 0; i < length; i++) {
      words.push(block[offset++]!);
    }
    this.position = offset;

    const pending = depthAndPending & pendingMask;
    return { words, high, low, depth: depthAndPending >>> maxEventuallyProperties, pending };
  }
}
