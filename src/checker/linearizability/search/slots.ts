/**
 * Whether a set of open calls contains the call in the given slot. A slot is a small integer that
 * identifies an open call. The set is a bitset of 32-bit words.
 */
export function hasSlot(set: Int32Array, slot: number): boolean {
  return ((set[slot >> 5]! >>> (slot & 31)) & 1) === 1;
}

export function addSlot(set: Int32Array, slot: number): void {
  set[slot >> 5] = set[slot >> 5]! | (1 << (slot & 31));
}

export function removeSlot(set: Int32Array, slot: number): void {
  set[slot >> 5] = set[slot >> 5]! & ~(1 << (slot & 31));
}

/** Returns the index of the lowest set bit. `word` must not be 0. */
export function lowestSetBit(word: number): number {
  return 31 - Math.clz32(word & -word);
}
