// Sets of open calls, which have been invoked but which the linearizability search has not yet
// placed in its order. A *slot* is a small integer that identifies an open call (see
// `timeline.ts`), and a set is a bitset: slot `s` is bit `s & 31` of word `s >> 5`.
//
// To visit a set without allocating, take each word's `lowestSlot`, and continue with
// `withoutLowestBit` until no bit is left.

export function hasSlot(set: Int32Array, slot: number): boolean {
  return ((set[slot >> 5]! >>> (slot & 31)) & 1) === 1;
}

export function addSlot(set: Int32Array, slot: number): void {
  set[slot >> 5]! |= 1 << (slot & 31);
}

export function removeSlot(set: Int32Array, slot: number): void {
  set[slot >> 5]! &= ~(1 << (slot & 31));
}

/**
 * Returns the lowest slot among `bits`, which come from word number `word` of a set and must not be
 * 0.
 */
export function lowestSlot(word: number, bits: number): number {
  const lowestBit = 31 - Math.clz32(bits & -bits);
  return word * 32 + lowestBit;
}

export function withoutLowestBit(bits: number): number {
  return bits & (bits - 1);
}
