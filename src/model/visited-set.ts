import { assert } from '../base/assert.ts';
import type { Fingerprint } from './fingerprint.ts';

/**
 * The set of visited states. Each 16-byte entry holds a state's fingerprint and the fingerprint of
 * its predecessor on the path that first reached it. The set lives in shared memory, and threads
 * insert into it concurrently without locks.
 *
 * The table is divided into fixed-size segments, selected by the fingerprint's high half. Each
 * segment is an open-addressing hash table. The table grows by doubling the number of segments:
 * segment i moves half of its entries to segment i + n, so the old and new tables never have to
 * coexist. Segments are 42% to 84% full, so a state costs at most 39 bytes once the initial
 * segments have filled up.
 */
export class VisitedSet {
  #segments: readonly Int32Array[] = [];
  /** Selects the bits of a fingerprint's high half that give its segment. */
  #mask = 0;

  /**
   * Creates a visited set backed by the given shared memory. Pass another thread's `segments` to
   * share its entries.
   */
  constructor(segments: readonly SharedArrayBuffer[]) {
    this.useSegments(segments);
  }

  static empty(): VisitedSet {
    return new VisitedSet(Array.from({ length: initialSegments }, () => new SharedArrayBuffer(segmentBytes)));
  }

  /**
   * Switches to the hash table's new shared memory segments after another thread has grown the
   * table.
   */
  useSegments(segments: readonly SharedArrayBuffer[]): void {
    this.#segments = segments.map((segment) => new Int32Array(segment));
    this.#mask = segments.length - 1;
  }

  /** The set's shared memory, for passing to other threads. */
  get segments(): SharedArrayBuffer[] {
    return this.#segments.map((segment) => segment.buffer as SharedArrayBuffer);
  }

  get bytes(): number {
    return this.#segments.length * segmentBytes;
  }

  /**
   * Whether the set must grow, because a segment is at least 84% full. The remaining room absorbs
   * the insertions that threads make before they notice.
   */
  get isFull(): boolean {
    return this.#segments.some((segment) => countOf(segment) >= fullCount);
  }

  /**
   * Inserts a state along with its parent's fingerprint, which is (0, 0) for an initial state.
   * Returns whether the state is new.
   */
  insert(fingerprint: Fingerprint, parentHigh: number, parentLow: number): boolean {
    const high = nonZero(fingerprint[0]!);
    const low = nonZero(fingerprint[1]!);
    const segment = this.#segments[high & this.#mask]!;

    let offset = slotOf(low);
    for (let probes = 0; probes < slots; probes++) {
      let storedHigh = segment[offset]!;
      if (storedHigh === 0) {
        // Claim the empty slot by atomically writing the fingerprint's high half. The thread that
        // succeeds writes the parent, then the low half. A nonzero low half tells other threads
        // that the entry is complete.
        storedHigh = Atomics.compareExchange(segment, offset, 0, high);
        if (storedHigh === 0) {
          segment[offset + parentHighWord] = parentHigh;
          segment[offset + parentLowWord] = parentLow;
          Atomics.store(segment, offset + lowWord, low);
          Atomics.add(segment, countOffset, 1);
          return true;
        }
      }

      if (storedHigh === high && lowHalf(segment, offset) === low) {
        return false;
      }
      offset = nextSlot(offset);
    }
    assert(false, 'the hash table of visited states is full');
  }

  /**
   * Looks up a state's parent and writes the parent's fingerprint to `parent`, or (0, 0) for an
   * initial state. Returns false if the state is not in the set.
   */
  parentOf(fingerprint: Fingerprint, parent: Fingerprint): boolean {
    const high = nonZero(fingerprint[0]!);
    const low = nonZero(fingerprint[1]!);
    const segment = this.#segments[high & this.#mask]!;

    let offset = slotOf(low);
    for (let probes = 0; probes < slots && segment[offset] !== 0; probes++) {
      if (segment[offset] === high && segment[offset + lowWord] === low) {
        parent[0] = segment[offset + parentHighWord]!;
        parent[1] = segment[offset + parentLowWord]!;
        return true;
      }
      offset = nextSlot(offset);
    }
    return false;
  }

  /**
   * Doubles the number of segments. Requires exclusive access to the set. Every other thread must
   * call `useSegments` afterwards.
   */
  grow(): void {
    const count = this.#segments.length;
    const added = this.#segments.map(() => new Int32Array(new SharedArrayBuffer(segmentBytes)));
    const old = new Int32Array(countOffset);
    for (const [i, segment] of this.#segments.entries()) {
      old.set(segment.subarray(0, countOffset));
      splitSegment(old, segment, added[i]!, count);
    }
    this.#segments = [...this.#segments, ...added];
    this.#mask = 2 * count - 1;
  }
}

// A slot has four 32-bit words. The first is the fingerprint's high half, or 0 if the slot is
// empty.
const lowWord = 1;
const parentHighWord = 2;
const parentLowWord = 3;
const slotWords = 4;

/** The number of slots in a segment. */
const slots = 2 ** 16;
/**
 * The initial number of segments, enough for 200,000 states. A one-second search finds about that
 * many, and growing the set would noticeably slow down such short searches.
 */
const initialSegments = 4;
const fullCount = Math.floor(slots * 0.84);
const lastSlot = slotWords * (slots - 1);
/**
 * The index of the 32-bit word that counts the used slots in a hash table segment. It follows the
 * slots.
 */
const countOffset = slotWords * slots;
const segmentBytes = (countOffset + slotWords) * Int32Array.BYTES_PER_ELEMENT;

/**
 * Redistributes one segment's entries when the set grows. `old` is a copy of the segment's
 * contents. An entry moves to `added` if `bit` is set in its fingerprint, and otherwise goes back
 * into `segment`.
 */
function splitSegment(old: Int32Array, segment: Int32Array, added: Int32Array, bit: number): void {
  segment.fill(0);
  for (let from = 0; from < countOffset; from += slotWords) {
    const high = old[from]!;
    if (high === 0) {
      continue;
    }

    const target = (high & bit) === 0 ? segment : added;
    let offset = slotOf(old[from + lowWord]!);
    while (target[offset] !== 0) {
      offset = nextSlot(offset);
    }
    for (let word = 0; word < slotWords; word++) {
      target[offset + word] = old[from + word]!;
    }
    target[countOffset] = target[countOffset]! + 1;
  }
}

/**
 * Returns the low half of a slot's fingerprint. Spins if another thread is still writing the entry.
 */
function lowHalf(segment: Int32Array, offset: number): number {
  let low = segment[offset + lowWord]!;
  while (low === 0) {
    low = Atomics.load(segment, offset + lowWord);
  }
  return low;
}

/** Returns the offset of the slot at which the probing for a fingerprint starts. */
function slotOf(low: number): number {
  return slotWords * (low & (slots - 1));
}

function nextSlot(offset: number): number {
  return offset === lastSlot ? 0 : offset + slotWords;
}

function countOf(segment: Int32Array): number {
  return Atomics.load(segment, countOffset);
}

/**
 * Converts half of a fingerprint to its stored form. Maps 0 to 1, because 0 marks an empty slot.
 */
function nonZero(half: number): number {
  return half === 0 ? 1 : half;
}
