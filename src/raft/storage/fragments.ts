import { readU32, writeU32 } from '../../base/bytes.ts';
import { checksum } from '../checksum.ts';

/**
 * A log record is split into fragments so that no fragment crosses a sector boundary:
 *
 *   header checksum (u32) | data checksum (u32) | record number (u32) | data length (u16)
 *   | flags: first fragment (1), last fragment (2) (u8) | 1 (u8) | data
 *
 * If no fragment fits in the rest of a sector, it is padded with zeros.
 *
 * After a power failure, each sector of a write holds either its old or its new contents. The old
 * contents are either zeros or beyond the end of the file. This makes two cases distinguishable,
 * even in the last record:
 * - *torn*: the fragment is all zeros to the end of the sector, or the file ends inside it. This is
 *   what a power failure causes.
 * - *damaged*: any other checksum mismatch.
 *
 * The header has its own checksum, so a flipped bit in the length cannot make a fragment look torn.
 * That checksum also covers the segment number and offset, so a misplaced sector counts as damaged.
 */
export const sectorBytes = 512;
const fragmentHeaderBytes = 16;

// The offsets of the header's fields, after its own checksum.
const dataChecksumOffset = 4;
const recordNumberOffset = 8;
const dataLengthOffset = 12;
const flagsOffset = 14;
/** This byte is always 1, so that a header of zeros is never valid. */
const markerOffset = 15;

const firstFragmentFlag = 1;
const lastFragmentFlag = 2;

export interface SegmentOffset {
  readonly segment: number;
  readonly offset: number;
}

/**
 * Splits a record into fragments. They will be written at `offset` in the log file with the number
 * `segment`. `number` is the record number for their headers. The record must not be empty.
 */
export function encodeFragments(record: Uint8Array, { segment, offset }: SegmentOffset, number: number): Uint8Array {
  const bytes = new Uint8Array(fragmentedLength(record.length, offset));
  const paddingBytes = bytesLeftInSector(offset) > fragmentHeaderBytes ? 0 : bytesLeftInSector(offset);
  let position = paddingBytes;
  for (let consumed = 0; consumed < record.length;) {
    const dataLength = Math.min(record.length - consumed, bytesLeftInSector(offset + position) - fragmentHeaderBytes);
    bytes.set(record.subarray(consumed, consumed + dataLength), position + fragmentHeaderBytes);

    writeU32(bytes, position + dataChecksumOffset, checksum(record, consumed, consumed + dataLength));
    writeU32(bytes, position + recordNumberOffset, number);
    bytes[position + dataLengthOffset] = dataLength;
    bytes[position + dataLengthOffset + 1] = dataLength >>> 8;
    const isFirst = consumed === 0;
    const isLast = consumed + dataLength === record.length;
    bytes[position + flagsOffset] = (isFirst ? firstFragmentFlag : 0) | (isLast ? lastFragmentFlag : 0);
    bytes[position + markerOffset] = 1;
    writeU32(bytes, position, headerChecksum(bytes, position, segment, offset + position));

    consumed += dataLength;
    position += fragmentHeaderBytes + dataLength;
  }
  return bytes;
}

/**
 * Returns the size of a record with its fragment headers and padding. For example, 600 bytes at
 * offset 400 become fragments with 96, 496 and 8 bytes of data, which take 648 bytes in all.
 */
function fragmentedLength(recordLength: number, offset: number): number {
  const freeBytes = bytesLeftInSector(offset);
  const firstDataBytes = Math.min(recordLength, Math.max(0, freeBytes - fragmentHeaderBytes));
  // If no data fits in the first sector, the rest of that sector is padding.
  const firstSectorBytes = firstDataBytes > 0 ? fragmentHeaderBytes + firstDataBytes : freeBytes;

  const laterDataBytes = recordLength - firstDataBytes;
  const laterFragments = Math.ceil(laterDataBytes / (sectorBytes - fragmentHeaderBytes));
  return firstSectorBytes + laterDataBytes + laterFragments * fragmentHeaderBytes;
}

/** The number of bytes from `offset` to the end of its sector. */
function bytesLeftInSector(offset: number): number {
  return sectorBytes - (offset % sectorBytes);
}

function headerChecksum(bytes: Uint8Array, position: number, segment: number, offset: number): number {
  // Mix the fragment's location into its checksum, so that a fragment in the wrong place fails the
  // check. No two offsets in a segment produce the same value, because multiplication by an odd
  // number is invertible modulo 2^32.
  const locationHash = Math.imul(segment, 0x9e3779b1) ^ Math.imul(offset, 0x85ebca6b);
  return (checksum(bytes, position + dataChecksumOffset, position + fragmentHeaderBytes) ^ locationHash) >>> 0;
}

/**
 * Reads a log segment one fragment at a time. The fields describe the fragment most recently read
 * by `next`.
 */
export class FragmentReader {
  readonly file: Uint8Array;
  readonly #segment: number;
  /** The offset in the segment at which `next` looks for a fragment. */
  position: number;
  /** The offset of the fragment's header. */
  start = 0;
  dataStart = 0;
  dataEnd = 0;
  /** The number of the record that the fragment belongs to. */
  number = 0;
  isFirst = false;
  isLast = false;

  constructor(file: Uint8Array, { segment, offset }: SegmentOffset) {
    this.file = file;
    this.#segment = segment;
    this.position = offset;
  }

  /**
   * Reads the next fragment and returns what it found:
   * - `fragment`: a complete, valid fragment.
   * - `cut`: a valid header, but the file ends inside the data.
   * - `torn`: the file ends inside the header, or the rest of the sector is all zeros.
   * - `damaged`: any other invalid bytes.
   * - `end`: the end of the file.
   */
  next(): 'fragment' | 'torn' | 'cut' | 'end' | 'damaged' {
    const { file } = this;
    this.start = this.position;

    // Skip the padding at the end of a sector.
    if (bytesLeftInSector(this.start) <= fragmentHeaderBytes) {
      const end = Math.min(file.length, this.start + bytesLeftInSector(this.start));
      if (!isZeros(file, this.start, end)) {
        return 'damaged';
      }
      this.start = end;
    }

    const position = this.start;
    if (position === file.length) {
      return 'end';
    }
    const sectorEnd = position + bytesLeftInSector(position);
    const end = Math.min(file.length, sectorEnd);
    if (end - position < fragmentHeaderBytes) {
      return 'torn';
    }
    const hasValidChecksum = readU32(file, position) === headerChecksum(file, position, this.#segment, position);
    if (!hasValidChecksum || file[position + markerOffset] !== 1) {
      return isZeros(file, position, end) ? 'torn' : 'damaged';
    }

    this.#readHeader();
    if (this.dataEnd > sectorEnd) {
      return 'damaged';
    }
    if (this.dataEnd > file.length) {
      return 'cut';
    }
    if (readU32(file, position + dataChecksumOffset) !== checksum(file, this.dataStart, this.dataEnd)) {
      return 'damaged';
    }
    this.position = this.dataEnd;
    return 'fragment';
  }

  #readHeader(): void {
    const { file, start } = this;
    const dataLength = file[start + dataLengthOffset]! + 256 * file[start + dataLengthOffset + 1]!;
    const flags = file[start + flagsOffset]!;
    this.dataStart = start + fragmentHeaderBytes;
    this.dataEnd = this.dataStart + dataLength;
    this.number = readU32(file, start + recordNumberOffset);
    this.isFirst = (flags & firstFragmentFlag) !== 0;
    this.isLast = (flags & lastFragmentFlag) !== 0;
  }

  /** Skips to the next sector. */
  skipSector(): void {
    this.position = Math.min(this.file.length, this.start + bytesLeftInSector(this.start));
  }
}

function isZeros(bytes: Uint8Array, start: number, end: number): boolean {
  for (let position = start; position < end; position++) {
    if (bytes[position] !== 0) {
      return false;
    }
  }
  return true;
}
