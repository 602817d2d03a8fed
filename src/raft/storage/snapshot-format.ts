import { ByteReader, ByteWriter, readU32, writeU32 } from '../../base/bytes.ts';
import { ChaosError } from '../../base/errors.ts';
import { checksum } from '../checksum.ts';
import { snapshotMeta } from '../codec/entries.ts';
import type { SnapshotMeta } from '../protocol/messages.ts';
import type { Directory, OpenFile } from './directory.ts';
import { checkPreamble, preambleBytes, snapshotFile, writePreamble } from './file-format.ts';
import type { SnapshotChunk } from './storage.ts';

/**
 * The header of a snapshot file. The file layout is:
 *
 *   preamble | header length (u32) | checksum of the length (u32)
 *   | header: data length (u53), chunk length (u32), snapshot meta | checksum of the header (u32)
 *   | data chunks: checksum (u32), bytes; the last chunk may be shorter
 *
 * The preamble identifies the file's type and format version. A u53 is a JavaScript safe integer.
 * Each chunk's checksum also covers the chunk number, so swapped chunks are detected.
 */
export interface SnapshotHeader {
  readonly snapshot: SnapshotMeta;
  readonly dataBytes: number;
  readonly chunkBytes: number;
}

export const checksumBytes = 4;
/** The offset of the header in a snapshot file. The preceding bytes include the header's length. */
const headerStart = preambleBytes + 4 + checksumBytes;

/**
 * Encodes everything in a snapshot file that precedes the chunks. The encoded size is the same for
 * any `dataBytes`, so a writer can reserve the space before it knows the data length.
 */
export function encodeHeader({ snapshot, dataBytes, chunkBytes }: SnapshotHeader): Uint8Array {
  const writer = new ByteWriter(1024);
  writePreamble(writer, snapshotFile);
  writer.u32(0).u32(0).u53(dataBytes).u32(chunkBytes);
  snapshotMeta.write(writer, snapshot);
  const end = writer.length;
  const bytes = writer.u32(0).finish();

  // Fill in the three fields that were written as zeros: the length and the two checksums.
  writeU32(bytes, preambleBytes, end - headerStart);
  writeU32(bytes, preambleBytes + 4, checksum(bytes, preambleBytes, preambleBytes + 4));
  writeU32(bytes, end, checksum(bytes, headerStart, end));
  return bytes;
}

/**
 * Returns the offset of the first chunk in a snapshot file. `bytes` must hold at least the first
 * `headerStart` bytes of the file.
 */
function firstChunkOffset(path: string, bytes: Uint8Array): number {
  checkPreamble(snapshotFile, path, bytes);
  const expectedChecksum = checksum(bytes, preambleBytes, preambleBytes + 4);
  if (bytes.length < headerStart || readU32(bytes, preambleBytes + 4) !== expectedChecksum) {
    throw snapshotFile.corruptionError(path, preambleBytes, 'has a corrupt header');
  }
  return headerStart + readU32(bytes, preambleBytes) + checksumBytes;
}

/** Decodes a snapshot file header written by `encodeHeader`. */
function decodeHeader(path: string, bytes: Uint8Array): SnapshotHeader {
  const end = firstChunkOffset(path, bytes) - checksumBytes;
  if (bytes.length !== end + checksumBytes || readU32(bytes, end) !== checksum(bytes, headerStart, end)) {
    throw snapshotFile.corruptionError(path, headerStart, 'has a corrupt header');
  }
  try {
    const reader = new ByteReader(bytes, headerStart, end);
    const dataBytes = reader.u53();
    const chunkBytes = reader.u32();
    const snapshot = snapshotMeta.read(reader);
    reader.finish();
    return { snapshot, dataBytes, chunkBytes };
  } catch (error) {
    if (!(error instanceof ChaosError)) {
      throw error;
    }
    throw snapshotFile.corruptionError(path, headerStart, `has an unreadable header: ${error.message}`);
  }
}

/**
 * Returns a chunk's byte offset relative to the end of the header. If `chunk` is one past the last
 * chunk, this is the offset of the end of the file.
 */
function chunkOffset({ dataBytes, chunkBytes }: SnapshotHeader, chunk: number): number {
  const before = Math.min(dataBytes, chunk * chunkBytes);
  return before + checksumBytes * Math.min(chunk, chunkCount(dataBytes, chunkBytes));
}

function chunkCount(dataBytes: number, chunkBytes: number): number {
  return Math.ceil(dataBytes / chunkBytes);
}

/** Writes a chunk's checksum into the first bytes of the chunk. */
export function sealChunk(bytes: Uint8Array, chunk: number): void {
  writeU32(bytes, 0, mixChunkNumber(checksum(bytes, checksumBytes), chunk));
}

/**
 * Verifies chunks `first` through `end - 1` and returns their data. `bytes` holds the encoded
 * chunks, read from the file at `offset`.
 */
function decodeChunks(
  path: string,
  header: SnapshotHeader,
  chunks: { readonly first: number; readonly end: number; readonly offset: number; readonly bytes: Uint8Array },
): Uint8Array {
  const { bytes } = chunks;
  const baseOffset = chunkOffset(header, chunks.first);
  const encodedBytes = chunkOffset(header, chunks.end) - baseOffset;
  const count = chunks.end - chunks.first;
  const data = new Uint8Array(encodedBytes - count * checksumBytes);

  let filled = 0;
  for (let chunk = chunks.first; chunk < chunks.end; chunk++) {
    // These are offsets in `bytes`.
    const checksumStart = chunkOffset(header, chunk) - baseOffset;
    const dataStart = checksumStart + checksumBytes;
    const dataEnd = chunkOffset(header, chunk + 1) - baseOffset;

    const isTruncated = dataEnd > bytes.length;
    if (isTruncated || readU32(bytes, checksumStart) !== mixChunkNumber(checksum(bytes, dataStart, dataEnd), chunk)) {
      throw snapshotFile.corruptionError(path, chunks.offset + checksumStart, 'has a checksum mismatch');
    }
    data.set(bytes.subarray(dataStart, dataEnd), filled);
    filled += dataEnd - dataStart;
  }
  return data;
}

/**
 * Makes a checksum depend on the chunk's number. Multiplying by an odd number is reversible modulo
 * 2^32, so the same data gets a different checksum in each chunk.
 */
function mixChunkNumber(dataChecksum: number, chunk: number): number {
  return (dataChecksum ^ Math.imul(chunk, 0x9e3779b1)) >>> 0;
}

/** The number of bytes that `check` reads at a time. */
const verifyBatchBytes = 1024 * 1024;

/** Reads a snapshot file, and verifies the checksum of everything that it reads. */
export class SnapshotReader {
  readonly #file: OpenFile;
  readonly #path: string;
  readonly #header: SnapshotHeader;
  /** The offset of the first chunk in the file. */
  readonly #headerBytes: number;

  private constructor(file: OpenFile, path: string, header: SnapshotHeader, headerBytes: number) {
    this.#file = file;
    this.#path = path;
    this.#header = header;
    this.#headerBytes = headerBytes;
  }

  /** Opens an existing snapshot file. Throws if its header is damaged. */
  static async open(directory: Directory, name: string, index: number): Promise<SnapshotReader> {
    const path = directory.pathOf(name);
    const file = await directory.open(name, 'read');
    return await file.closeOnError(async () => {
      const headerBytes = firstChunkOffset(path, await file.read(0, headerStart));
      const header = decodeHeader(path, await file.read(0, headerBytes));
      if (header.snapshot.index !== index) {
        throw snapshotFile.corruptionError(path, 0, `has unexpected snapshot index ${header.snapshot.index}`);
      }
      return new SnapshotReader(file, path, header, headerBytes);
    });
  }

  get snapshot(): SnapshotMeta {
    return this.#header.snapshot;
  }

  /** Reads the whole snapshot file. Throws if any part of it is damaged. */
  async check(): Promise<void> {
    const { dataBytes, chunkBytes } = this.#header;
    const count = chunkCount(dataBytes, chunkBytes);
    const step = Math.max(1, Math.floor(verifyBatchBytes / chunkBytes));
    for (let first = 0; first < count; first += step) {
      await this.#readChunks(first, Math.min(count, first + step));
    }

    const end = this.#headerBytes + chunkOffset(this.#header, count);
    const trailing = await this.#file.read(end, 1);
    if (trailing.length > 0) {
      throw snapshotFile.corruptionError(this.#path, end, 'has bytes after its last chunk');
    }
  }

  /** Reads up to `maxBytes` of snapshot data, starting at `offset`. */
  async read(offset: number, maxBytes: number): Promise<SnapshotChunk> {
    const { dataBytes, chunkBytes } = this.#header;
    const endOffset = Math.min(dataBytes, offset + maxBytes);

    // Only whole chunks can be verified, so read all that overlap the range, and then cut it out.
    const firstChunk = Math.floor(offset / chunkBytes);
    const endChunk = Math.max(firstChunk, chunkCount(endOffset, chunkBytes));
    const data = await this.#readChunks(firstChunk, endChunk);
    const dataOffset = firstChunk * chunkBytes;
    return { data: data.subarray(offset - dataOffset, endOffset - dataOffset), last: endOffset === dataBytes };
  }

  close(): Promise<void> {
    return this.#file.close();
  }

  async #readChunks(first: number, end: number): Promise<Uint8Array> {
    const offset = this.#headerBytes + chunkOffset(this.#header, first);
    const length = this.#headerBytes + chunkOffset(this.#header, end) - offset;
    const bytes = await this.#file.read(offset, length);
    return decodeChunks(this.#path, this.#header, { first, end, offset, bytes });
  }
}
