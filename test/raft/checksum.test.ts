import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { checksum } from '../../src/raft/checksum.ts';

describe('the checksum', () => {
  it('has the published check value of CRC-32', () => {
    expect(checksum(new TextEncoder().encode('123456789'))).toBe(0xcbf43926);
    expect(checksum(new Uint8Array(0))).toBe(0);
  });

  it('is the same for the whole and for consecutive parts', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), fc.nat(200), (bytes, cut) => {
        const end = Math.min(cut, bytes.length);
        const byByte = bytes.reduce((sum, _, at) => checksum(bytes, at, at + 1, sum), 0);
        expect(checksum(bytes)).toBe(byByte);
        expect(checksum(bytes, end, bytes.length, checksum(bytes, 0, end))).toBe(byByte);
      }),
    );
  });
});
