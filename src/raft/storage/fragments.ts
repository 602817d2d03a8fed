import { putU32, u32At } from '../../base/bytes.ts';
import { checksum } from '../checksum.ts';

/**
 * A log record is split into fragments so that no fragment crosses a sector boundary:
 *
 *   header checksum (u32) | data checksum (u32) | record number (u32) | data length (u16)
 *   | flags: first fragment (1), last fragment (2) (u8) | 1 (u8) | data
 *
 * If no fragment fits in the rest of a sector, it is padded with zeros.
 *
 * After a power failure, each sector of a write holds either its old or its new contents. The old contents are either zeros or beyond the end of the
 * file. This makes two cases distinguishable, even in the last record:
 * - *torn*: the fragment is all zeros to the end of the sector, or the file ends inside it. This is what a power failure causes.
 * - *damaged*: any other checksum mismatch.
 *
 * The header has its own checksum, so a flipped bit in the length cannot make a fragment look torn. That checksum also covers the segment number and
 * offset, so a misplaced sector counts as damaged.
 */
export const sectorBytes = 512;
const fragmentHeaderBytes = 16;

const beginsFlag = 1;
const endsFlag = 2;

export interface LogPlace {
  readonly segment: number;
  readonly offset: number;
}

/** Splits a record into fragments. `segment` and `offset` specify where they will be written. The record must not be empty. */
export function fragmented(record: Uint8Array, { segment, offset }: LogPlace, number: number): Uint8Array {
  const bytes = new Uint8Array(fragmentedLength(record.length, offset));
  let at = roomAt(offset) > fragmentHeaderBytes ? 0 : roomAt(offset);
  for (let taken = 0; taken < record.length; ) {
    const dataLength = Math.min(record.length - taken, roomAt(offset + at) - fragmentHeaderBytes);
    bytes.set(record.subarray(taken, taken + dataLength), at + fragmentHeaderBytes);
    putU32(bytes, at + 4, checksum(record, taken, taken + dataLength));
    putU32(bytes, at + 8, number);
    bytes[at + 12] = dataLength;
    bytes[at + 13] = dataLength >>> 8;
    bytes[at + 14] = (taken === 0 ? beginsFlag : 0) | (taken + dataLength === record.length ? endsFlag : 0);
    bytes[at + 15] = 1;
    putU32(bytes, at, headerSum(bytes, at, segment, offset + at));
    taken += dataLength;
    at += fragmentHeaderBytes + dataLength;
  }
  return bytes;
}

function fragmentedLength(recordLength: number, offset: number): number {
  const room = roomAt(offset);
  const first = Math.min(recordLength, Math.max(0, room - fragmentHeaderBytes));
  const rest = recordLength - first;
  const begun = first > 0 ? fragmentHeaderBytes + first : room;
  return begun + rest + fragmentHeaderBytes * Math.ceil(rest / (sectorBytes - fragmentHeaderBytes));
}

/** The number of bytes from `offset` to the end of its sector. */
function roomAt(offset: number): number {
  return sectorBytes - (offset % sectorBytes);
}

function headerSum(bytes: Uint8Array, at: number, segment: number, offset: number): number {
  // Mix the fragment's location into its checksum, so that a fragment in the wrong place fails the check. No two offsets in a segment produce the
  // same value, because multiplication by an odd number is invertible modulo 2^32.
  const place = Math.imul(segment, 0x9e3779b1) ^ Math.imul(offset, 0x85ebca6b);
  return (checksum(bytes, at + 4, at + fragmentHeaderBytes) ^ place) >>> 0;
}

/** Reads a log segment one fragment at a time. The fields describe the fragment most recently read by `next`. */
export class FragmentReader {
  readonly file: Uint8Array;
  readonly #segment: number;
  /** The offset in the segment at which `next` looks for a fragment. */
  position: number;
  start = 0;
  dataStart = 0;
  dataEnd = 0;
  number = 0;
  begins = false;
  ends = false;

  constructor(file: Uint8Array, { segment, offset }: LogPlace) {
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
    if (roomAt(this.start) <= fragmentHeaderBytes) {
      const end = Math.min(file.length, this.start + roomAt(this.start));
      if (!isZeros(file, this.start, end)) return 'damaged';
      this.start = end;
    }
    const at = this.start;
    if (at === file.length) return 'end';
    const sectorEnd = at + roomAt(at);
    const end = Math.min(file.length, sectorEnd);
    if (end - at < fragmentHeaderBytes) return 'torn';
    if (u32At(file, at) !== headerSum(file, at, this.#segment, at) || file[at + 15] !== 1) {
      return isZeros(file, at, end) ? 'torn' : 'damaged';
    }
    this.dataStart = at + fragmentHeaderBytes;
    this.dataEnd = this.dataStart + (file[at + 12] as number) + 256 * (file[at + 13] as number);
    this.number = u32At(file, at + 8);
    this.begins = ((file[at + 14] as number) & beginsFlag) !== 0;
    this.ends = ((file[at + 14] as number) & endsFlag) !== 0;
    if (this.dataEnd > sectorEnd) return 'damaged';
    if (this.dataEnd > file.length) return 'cut';
    if (u32At(file, at + 4) !== checksum(file, this.dataStart, this.dataEnd)) return 'damaged';
    this.position = this.dataEnd;
    return 'fragment';
  }

  /** Skips to the next sector. */
  skipSector(): void {
    this.position = Math.min(this.file.length, this.start + roomAt(this.start));
  }
}

function isZeros(bytes: Uint8Array, start: number, end: number): boolean {
  for (let at = start; at < end; at++) if (bytes[at] !== 0) return false;
  return true;
}
