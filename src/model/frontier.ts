import { assert } from '../base/assert.ts';

/**
 * A state that has been reached but not yet expanded. Entries are packed into shared memory blocks, each owned by one thread at a time. A packed
 * entry consists of these 32-bit words:
 *
 * - the length of the encoded state
 * - `high` and `low`, the state's key in the visited set
 * - `depth` and `waiting`, combined in one word
 * - the encoded state
 */
export interface FrontierEntry {
  words: readonly number[];
  high: number;
  low: number;
  /** The length of the path to this state, in states. An initial state has depth 1. */
  depth: number;
  /** A bitmask of the `eventually` properties that have not yet held on the path to this state. */
  waiting: number;
}

export const mostEventually = 8;
const waitingMask = (1 << mostEventually) - 1;
const headerWords = 4;
const blockWords = 2 ** 16;
/** The index of the first entry in a block. The preceding word holds the number of words in use. */
const firstEntry = 1;

/** Writes entries into blocks and emits each block when it fills up. */
export class FrontierWriter {
  readonly #emit: (block: SharedArrayBuffer) => void;
  #block: Int32Array | null = null;
  #used = firstEntry;

  constructor(emit: (block: SharedArrayBuffer) => void) {
    this.#emit = emit;
  }

  push({ words, high, low, depth, waiting }: FrontierEntry): void {
    const needed = headerWords + words.length;
    if (this.#block !== null && this.#used + needed > this.#block.length) this.flush();
    this.#block ??= new Int32Array(new SharedArrayBuffer(4 * Math.max(blockWords, firstEntry + needed)));
    const block = this.#block;
    let at = this.#used;
    block[at++] = words.length;
    block[at++] = high;
    block[at++] = low;
    block[at++] = (depth << mostEventually) | waiting;
    for (let i = 0; i < words.length; i++) block[at++] = words[i] as number;
    this.#used = at;
  }

  /** Emits the last, partially filled block. */
  flush(): void {
    if (this.#block === null) return;
    this.#block[0] = this.#used;
    this.#emit(this.#block.buffer as SharedArrayBuffer);
    this.#block = null;
    this.#used = firstEntry;
  }
}

export class FrontierReader {
  readonly #block: Int32Array;
  #at: number;

  constructor(block: SharedArrayBuffer, at = firstEntry) {
    this.#block = new Int32Array(block);
    this.#at = at;
  }

  /** The index of the next entry in the block. Another reader can resume from this index. */
  get position(): number {
    return this.#at;
  }

  get done(): boolean {
    return this.#at >= (this.#block[0] as number);
  }

  next(): FrontierEntry {
    assert(!this.done, 'there is an entry left');
    const block = this.#block;
    let at = this.#at;
    const length = block[at] as number;
    const high = block[at + 1] as number;
    const low = block[at + 2] as number;
    const depthAndWaiting = block[at + 3] as number;
    at += headerWords;
    const words: number[] = [];
    for (let i = 0; i < length; i++) words.push(block[at++] as number);
    this.#at = at;
    const waiting = depthAndWaiting & waitingMask;
    return { words, high, low, depth: depthAndWaiting >>> mostEventually, waiting };
  }
}
