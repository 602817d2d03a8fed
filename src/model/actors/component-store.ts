import { assert } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { PairTable } from '../../base/pair-table.ts';
import { newFingerprint } from '../fingerprint.ts';
import { hashPlain } from '../plain-hash.ts';
import { decodePlain, encodePlain } from '../plain-values.ts';

/**
 * Stores the *parts* (components) that make up the model checker's states. A part is a node's local
 * state, a message in flight, or the history. Each is stored once under a one-based ID, and a state
 * is a list of these IDs (Holzmann's collapse compression in SPIN).
 *
 * All threads share the store and its IDs. Reads are lock-free. Inserts take a lock, but they are
 * rare because states outnumber parts by thousands to one.
 *
 * Two parts with the same 64-bit content hash are treated as equal. Comparing their contents would
 * gain nothing: state fingerprints are sums of these hashes, so a search would confuse states with
 * colliding parts anyway.
 *
 * The store reserves enough memory for the maximum number of parts. The operating system commits
 * that memory only as it is used.
 */
export class ComponentStore {
  readonly #memory: ComponentMemory;
  readonly #control: Int32Array;
  readonly #index: Int32Array;
  readonly #records: Int32Array;
  readonly #bytes: Uint8Array;
  readonly #hash = newFingerprint();
  /** This thread's cache of decoded parts, by ID. */
  #values: unknown[] = [];
  #cachedCount = 0;
  /**
   * A thread-local map from content hash to part ID, which is faster than the index in shared
   * memory. When the store is first shared with another thread or reaches 10,000 parts, the parts
   * move to shared memory and this becomes null.
   */
  #localIndex: PairTable | null = null;

  constructor(memory: ComponentMemory) {
    this.#memory = memory;
    this.#control = new Int32Array(memory.control);
    this.#index = new Int32Array(memory.index);
    this.#records = new Int32Array(memory.records);
    this.#bytes = new Uint8Array(memory.bytes);
  }

  static empty(): ComponentStore {
    const store = new ComponentStore({
      control: sharedWords(Object.keys(control).length),
      index: sharedWords(indexSlots),
      records: sharedWords(recordWords * (maxParts + 1)),
      bytes: new SharedArrayBuffer(maxBytes),
    });
    store.#localIndex = new PairTable();
    return store;
  }

  /** The store's shared memory. Another thread can use it to create a store with the same parts. */
  get memory(): ComponentMemory {
    this.#publish();
    return this.#memory;
  }

  get size(): number {
    return Atomics.load(this.#control, control.count);
  }

  /** Returns the ID of a part. A new part is stored under the next free ID. */
  idOf(value: unknown): number {
    hashPlain(value, this.#hash);
    const high = this.#hash[0]!;
    const low = this.#hash[1]!;
    const existingId = this.#find(high, low);
    if (existingId !== 0) {
      return existingId;
    }

    if (this.size >= maxUnpublishedParts) {
      this.#publish();
    }
    const bytes = this.#localIndex === null ? encodePlain(value) : null;

    this.#lock();
    try {
      // Another thread may have added the same value before this thread acquired the lock.
      const id = this.#find(high, low) || this.#add(bytes, high, low);
      this.#cache(id, value);
      return id;
    } finally {
      this.#unlock();
    }
  }

  /** Returns the part with the given ID. Callers must not modify it. */
  value(id: number): unknown {
    const cached = this.#values[id];
    if (cached !== undefined) {
      return cached;
    }

    const recordStart = recordWords * id;
    const offset = this.#records[recordStart + record.offset]!;
    const length = this.#records[recordStart + record.length]!;
    // Copy the bytes, because text decoders reject shared memory.
    const value = decodePlain(this.#bytes.slice(offset, offset + length));
    this.#cache(id, value);
    return value;
  }

  /** Returns the high 32 bits of a part's content hash, which is stable across runs. */
  high(id: number): number {
    return this.#records[recordWords * id + record.high]!;
  }

  low(id: number): number {
    return this.#records[recordWords * id + record.low]!;
  }

  /** Returns the ID of the part with this hash, or 0 if there is none. */
  #find(high: number, low: number): number {
    if (this.#localIndex !== null) {
      return this.#localIndex.get(high, low);
    }
    for (let slot = low & (indexSlots - 1); ; slot = (slot + 1) & (indexSlots - 1)) {
      const id = Atomics.load(this.#index, slot);
      if (id === 0) {
        return 0;
      }
      if (this.high(id) === high && this.low(id) === low) {
        return id;
      }
    }
  }

  /** Adds a part, with the lock held. `bytes` is null while the store is private to this thread. */
  #add(bytes: Uint8Array | null, high: number, low: number): number {
    const id = this.size + 1;
    if (id > maxParts) {
      throw tooLargeError();
    }

    this.#records[recordWords * id + record.high] = high;
    this.#records[recordWords * id + record.low] = low;
    if (bytes === null) {
      this.#localIndex?.add(high, low, id);
    } else {
      this.#write(id, bytes);
    }
    Atomics.store(this.#control, control.count, id);
    return id;
  }

  /** Writes a part's encoding to shared memory, and enters it in the shared index. */
  #write(id: number, bytes: Uint8Array): void {
    const offset = this.#control[control.used]!;
    if (offset + bytes.length > maxBytes) {
      throw tooLargeError();
    }

    this.#bytes.set(bytes, offset);
    this.#control[control.used] = offset + bytes.length;
    this.#records[recordWords * id + record.offset] = offset;
    this.#records[recordWords * id + record.length] = bytes.length;

    let slot = this.low(id) & (indexSlots - 1);
    while (this.#index[slot] !== 0) {
      slot = (slot + 1) & (indexSlots - 1);
    }
    // Write the value's ID last. Other threads read the index without locking and must never see a
    // partly written value.
    Atomics.store(this.#index, slot, id);
  }

  /** Moves the parts of a private store to shared memory. */
  #publish(): void {
    if (this.#localIndex === null) {
      return;
    }
    this.#localIndex = null;
    for (let id = 1; id <= this.size; id++) {
      this.#write(id, encodePlain(this.#values[id]));
    }
  }

  #cache(id: number, value: unknown): void {
    if (++this.#cachedCount > maxCachedParts) {
      this.#values = [];
      this.#cachedCount = 1;
    }
    this.#values[id] = value;
  }

  #lock(): void {
    while (Atomics.compareExchange(this.#control, control.lock, 0, 1) !== 0) {
      Atomics.wait(this.#control, control.lock, 1, 1);
    }
  }

  #unlock(): void {
    assert(Atomics.exchange(this.#control, control.lock, 0) === 1, 'the lock must be held');
    Atomics.notify(this.#control, control.lock, 1);
  }
}

/** The shared memory of a store of state parts. */
export interface ComponentMemory {
  /** The lock, the number of parts, and the number of `bytes` in use. */
  readonly control: SharedArrayBuffer;
  /** An open-addressing hash table of part IDs, in which 0 marks an empty slot. */
  readonly index: SharedArrayBuffer;
  /** For each ID, the part's offset and length in `bytes`, and its hash. */
  readonly records: SharedArrayBuffer;
  /** The encoded parts, one after another. */
  readonly bytes: SharedArrayBuffer;
}

const maxParts = 2 ** 22;
const indexSlots = 2 ** 23;
const maxBytes = 2 ** 30;
/**
 * The maximum number of decoded values that a thread caches. Past this limit, the thread clears its
 * cache and decodes values again on demand.
 */
const maxCachedParts = 300_000;
/**
 * The maximum number of parts that a store keeps private to one thread. It is small
 * enough that moving them all to shared memory takes less than a second.
 */
const maxUnpublishedParts = 10_000;

// The positions of the 32-bit words in `control`, and in each of the `records`.
const control = { lock: 0, count: 1, used: 2 } as const;
const record = { offset: 0, length: 1, high: 2, low: 3 } as const;
const recordWords = 4;

function sharedWords(count: number): SharedArrayBuffer {
  return new SharedArrayBuffer(count * Int32Array.BYTES_PER_ELEMENT);
}

function tooLargeError(): ChaosError {
  return new ChaosError('model-too-large', `the model has more than ${maxParts} local states and messages`, {
    remedy: 'Choose a smaller scope: fewer terms, broadcasts or crashes, or a lower depth.',
  });
}
