import { crc32 } from 'node:zlib';

/**
 * Returns the CRC-32 of the bytes from `start` (inclusive) to `end` (exclusive). To continue a
 * running checksum, pass it as `initialValue`.
 */
export function checksum(bytes: Uint8Array, start = 0, end = bytes.length, initialValue = 0): number {
  return crc32(bytes.subarray(start, end), initialValue);
}
