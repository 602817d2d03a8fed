/**
 * The MurmurHash3 finalizer. Mixes the bits of a 32-bit integer so that similar inputs produce
 * unrelated outputs. Distinct inputs never collide.
 */
export function mixBits(value: number): number {
  let mixed = value;
  mixed ^= mixed >>> 16;
  mixed = Math.imul(mixed, 0x85ebca6b);
  mixed ^= mixed >>> 13;
  mixed = Math.imul(mixed, 0xc2b2ae35);
  return mixed ^ (mixed >>> 16);
}
