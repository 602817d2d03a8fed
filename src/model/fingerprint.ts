import { mixBits } from '../base/mix-bits.ts';

/**
 * A 64-bit state hash, stored as two 32-bit integers with the high half first. Functions write into
 * an array supplied by the caller, so that arrays can be reused.
 */
export type Fingerprint = Int32Array;

export function newFingerprint(): Fingerprint {
  return new Int32Array(2);
}

/** Formats a fingerprint as 16 hexadecimal digits, for display and for links. */
export function formatFingerprint(high: number, low: number): string {
  return hex(high) + hex(low);
}

/** Finalizes a hash by mixing it so that every output bit depends on every input bit. */
export function finalizeHash(high: number, low: number, into: Fingerprint): void {
  const first = mixBits(high ^ Math.imul(low, 0x27d4eb2f));
  const second = mixBits(low + first);
  into[0] = first ^ mixBits(second);
  into[1] = second;
}

/** Mixes `salt` into a fingerprint. A salt of 0 leaves the fingerprint unchanged. */
export function addSalt(fingerprint: Fingerprint, salt: number): void {
  if (salt !== 0) {
    finalizeHash(fingerprint[0]! ^ mixBits(salt), fingerprint[1]!, fingerprint);
  }
}

function hex(half: number): string {
  return (half >>> 0).toString(16).padStart(8, '0');
}
