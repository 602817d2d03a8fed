import { ByteReader, ByteWriter, putU32, u32At } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import { checksum } from '../checksum.ts';
import { snapshotMeta } from '../codec/entries.ts';
import type { SnapshotMeta } from '../protocol/messages.ts';
import type { Directory, OpenFile } from './directory.ts';
import { checkPreamble, preambleBytes, snapshotFile, writePreamble } from './file-format.ts';
import type { SnapshotPiece } from './storage.ts';

/**
 * The head of a snapshot file. The file layout is:
 *
 *   preamble | head length (u32) | checksum of the length (u32)
 *   | head: data length (u53), chunk length (u32), snapshot meta | checksum of the head (u32)
 *   | data chunks: checksum (u32), bytes; the last chunk may be shorter
 *
 * Each chunk's checksum also covers the chunk number, so swapped chunks are detected.
 */
export interface SnapshotHead {
  readonly snapshot: SnapshotMeta;
  readonly dataBytes: number;
  readonly chunkBytes: number;
}

export const sumBytes = 4;
/** The offset of the head in a snapshot file. The preceding bytes include the head's length. */
const headLengthEnd = preambleBytes + 4 + sumBytes;

/**
 * Encodes everything in a snapshot file that precedes the chunks. The encoded size is the same for any `dataBytes`, so a writer can reserve the space
 * before it knows the data length.
 */
export function encodeHead({ snapshot, dataBytes, chunkBytes }: SnapshotHead): Uint8Array {
  const writer = new ByteWriter(1024);
  writePreamble(writer, snapshotFile);
  writer.u32(0).u32(0).u53(dataBytes).u32(chunkBytes);
  snapshotMeta.write(writer, snapshot);
  const end = writer.length;
  const bytes = writer.u32(0).finish();
  putU32(bytes, preambleBytes, end - headLengthEnd);
  putU32(bytes, preambleBytes + 4, checksum(bytes, preambleBytes, preambleBytes + 4));
  putU32(bytes, end, checksum(bytes, headLengthEnd, end));
  return bytes;
}

/** Returns the offset of the first chunk in a snapshot file. `bytes` must hold at least the first `headLengthEnd` bytes of the file. */
function headEnd(path: string, bytes: Uint8Array): number {
  checkPreamble(snapshotFile, path, bytes);
  const sum = checksum(bytes, preambleBytes, preambleBytes + 4);
  if (bytes.length < headLengthEnd || u32At(bytes, preambleBytes + 4) !== sum) {
    throw snapshotFile.damaged(path, preambleBytes, 'has a damaged header');
  }
  return headLengthEnd + u32At(bytes, preambleBytes) + sumBytes;
}

/** Decodes a snapshot file head written by `encodeHead`. */
function decodeHead(path: string, bytes: Uint8Array): SnapshotHead {
  const end = headEnd(path, bytes) - sumBytes;
  if (bytes.length !== end + sumBytes || u32At(bytes, end) !== checksum(bytes, headLengthEnd, end)) {
    throw snapshotFile.damaged(path, headLengthEnd, 'has a damaged header');
  }
  try {
    const reader = new ByteReader(bytes, headLengthEnd, end);
    const [dataBytes, chunkBytes] = [reader.u53(), reader.u32()];
    const snapshot = snapshotMeta.read(reader);
    reader.finish();
    return { snapshot, dataBytes, chunkBytes };
  } catch (error) {
    if (!(error instanceof ChaosError)) throw error;
    throw snapshotFile.damaged(path, headLengthEnd, `has an unreadable header: ${error.message}`);
  }
}

/**
 * Returns a chunk's byte offset relative to the end of the head. If `chunk` is one past the last chunk, this is the offset of the end of the file.
 */
function chunkOffset({ dataBytes, chunkBytes }: SnapshotHead, chunk: number): number {
  const before = Math.min(dataBytes, chunk * chunkBytes);
  return before + sumBytes * Math.min(chunk, chunkCount(dataBytes, chunkBytes));
}

function chunkCount(dataBytes: number, chunkBytes: number): number {
  return Math.ceil(dataBytes / chunkBytes);
}

/** Writes a chunk's checksum into the first bytes of the chunk. */
export function sealChunk(bytes: Uint8Array, chunk: number): void {
  putU32(bytes, 0, numbered(checksum(bytes, sumBytes), chunk));
}

/** Verifies chunks `first` through `end - 1` and returns their data. `bytes` holds the encoded chunks, read from the file at `offset`. */
function decodeChunks(
  path: string,
  head: SnapshotHead,
  chunks: { readonly first: number; readonly end: number; readonly offset: number; readonly bytes: Uint8Array },
): Uint8Array {
  const start = chunkOffset(head, chunks.first);
  const data = new Uint8Array(chunkOffset(head, chunks.end) - start - sumBytes * (chunks.end - chunks.first));
  let filled = 0;
  for (let chunk = chunks.first; chunk < chunks.end; chunk++) {
    const at = chunkOffset(head, chunk) - start;
    const end = chunkOffset(head, chunk + 1) - start;
    const { bytes, offset } = chunks;
    if (end > bytes.length || u32At(bytes, at) !== numbered(checksum(bytes, at + sumBytes, end), chunk)) {
      throw snapshotFile.damaged(path, offset + at, 'has a wrong checksum');
    }
    data.set(bytes.subarray(at + sumBytes, end), filled);
    filled += end - at - sumBytes;
  }
  return data;
}

function numbered(sum: number, chunk: number): number {
  return (sum ^ Math.imul(chunk, 0x9e3779b1)) >>> 0;
}

/** The number of bytes that `check` reads at a time. */
const checkedAtOnceBytes = 1024 * 1024;

export class SnapshotReader {
  readonly #file: OpenFile;
  readonly #path: string;
  readonly #head: SnapshotHead;
  /** The offset of the first chunk in the file. */
  readonly #headBytes: number;

  private constructor(file: OpenFile, path: string, head: SnapshotHead, headBytes: number) {
    this.#file = file;
    this.#path = path;
    this.#head = head;
    this.#headBytes = headBytes;
  }

  /** Opens an existing snapshot file. Throws if its head is damaged. */
  static async open(directory: Directory, name: string, index: number): Promise<SnapshotReader> {
    const path = directory.pathOf(name);
    const file = await directory.open(name, 'read');
    return await file.orClosed(async () => {
      const headBytes = headEnd(path, await file.read(0, headLengthEnd));
      const head = decodeHead(path, await file.read(0, headBytes));
      if (head.snapshot.index !== index) throw snapshotFile.damaged(path, 0, `is of index ${head.snapshot.index}`);
      return new SnapshotReader(file, path, head, headBytes);
    });
  }

  get snapshot(): SnapshotMeta {
    return this.#head.snapshot;
  }

  /** Reads the whole snapshot file. Throws if any part of it is damaged. */
  async check(): Promise<void> {
    const { dataBytes, chunkBytes } = this.#head;
    const count = chunkCount(dataBytes, chunkBytes);
    const step = Math.max(1, Math.floor(checkedAtOnceBytes / chunkBytes));
    for (let first = 0; first < count; first += step) await this.#chunks(first, Math.min(count, first + step));
    const end = this.#headBytes + chunkOffset(this.#head, count);
    const behind = await this.#file.read(end, 1);
    if (behind.length > 0) throw snapshotFile.damaged(this.#path, end, 'has bytes after its last chunk');
  }

  /** Reads up to `maxBytes` of snapshot data, starting at `offset`. */
  async read(offset: number, maxBytes: number): Promise<SnapshotPiece> {
    const { dataBytes, chunkBytes } = this.#head;
    const end = Math.min(dataBytes, offset + maxBytes);
    const first = Math.floor(offset / chunkBytes);
    const data = await this.#chunks(first, Math.max(first, chunkCount(end, chunkBytes)));
    const start = offset - first * chunkBytes;
    return { data: data.subarray(start, start + end - offset), last: end === dataBytes };
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #chunks(first: number, end: number): Promise<Uint8Array> {
    const offset = this.#headBytes + chunkOffset(this.#head, first);
    const length = this.#headBytes + chunkOffset(this.#head, end) - offset;
    const bytes = await this.#file.read(offset, length);
    return decodeChunks(this.#path, this.#head, { first, end, offset, bytes });
  }
}
