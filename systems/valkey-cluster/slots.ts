// Valkey Cluster divides its keys into hash slots, and assigns each slot to one shard.

export const slotCount = 16_384;

/** Both ends are included. */
export type SlotRange = readonly [first: number, last: number];

/** The CRC-16/XMODEM of a key, or of its hash tag: the text in its first braces, unless empty. */
export function slotOf(key: string): number {
  const tag = /^[^{]*\{([^}]+)\}/.exec(key)?.[1];
  let crc = 0;
  for (const byte of Buffer.from(tag ?? key)) {
    crc ^= byte << 8;
    for (let bit = 0; bit < 8; bit++) {
      crc = ((crc << 1) ^ (crc & 0x8000 ? 0x1021 : 0)) & 0xffff;
    }
  }
  return crc % slotCount;
}

export function includesKey(ranges: readonly SlotRange[], key: string): boolean {
  const slot = slotOf(key);
  return ranges.some(([first, last]) => first <= slot && slot <= last);
}

export function countSlots(ranges: readonly SlotRange[]): number {
  return ranges.reduce((sum, [first, last]) => sum + last - first + 1, 0);
}
