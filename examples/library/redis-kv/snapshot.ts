import type { Store } from './store.ts';

/**
 * Writes a snapshot in little-endian format: a magic string, the store's time (f64) and the number
 * of entries (u32). Each entry has the lengths of its key and value (u32), the deadline (f64, 0 for
 * none), the key and the value.
 */
export function writeSnapshot(store: Store): Uint8Array {
  const bytes = Buffer.allocUnsafe(sizeOf(store));
  let offset = bytes.write(magic, 0, 'latin1');
  offset = bytes.writeDoubleLE(store.timeMs, offset);
  offset = bytes.writeUInt32LE(store.size, offset);
  for (const [key, value, deadlineMs] of store.entries()) {
    offset = bytes.writeUInt32LE(key.length, offset);
    offset = bytes.writeUInt32LE(value.length, offset);
    offset = bytes.writeDoubleLE(deadlineMs ?? 0, offset);
    offset += bytes.write(key, offset, 'latin1');
    offset += bytes.write(value, offset, 'latin1');
  }
  return bytes;
}

/** Replaces the content of the store with a snapshot. */
export function readSnapshot(snapshot: Uint8Array, store: Store): void {
  const bytes = Buffer.from(snapshot.buffer, snapshot.byteOffset, snapshot.length);
  let offset = 0;
  /** Moves forward by `length` bytes, and returns the position before. */
  const advance = (length: number): number => {
    offset += length;
    return offset - length;
  };
  const text = (length: number): string => bytes.toString('latin1', advance(length), offset);
  const u32 = (): number => bytes.readUInt32LE(advance(4));
  const f64 = (): number => bytes.readDoubleLE(advance(8));
  if (text(magic.length) !== magic) {
    throw new Error('not a redis-kv snapshot, or an unsupported version');
  }
  store.reset(f64());
  const entries = u32();
  for (let entry = 0; entry < entries; entry++) {
    const keyLength = u32();
    const valueLength = u32();
    const deadlineMs = f64();
    store.put(text(keyLength), text(valueLength), deadlineMs === 0 ? null : deadlineMs);
  }
}

const magic = 'RKV2';
const headerBytes = magic.length + 8 + 4;
const entryBytes = 4 + 4 + 8;

function sizeOf(store: Store): number {
  let size = headerBytes;
  for (const [key, value] of store.entries()) {
    size += entryBytes + key.length + value.length;
  }
  return size;
}
