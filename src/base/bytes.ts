import { AssertionError } from './assert.ts';
import { ChaosError } from './errors.ts';

/**
 * Encodes wire frames and log records. Integers are fixed-width and little-endian.
 *
 * To encode many small messages, reuse one writer with a large capacity. Each call to `finish` then
 * returns a view into the same buffer. This is faster because allocating a buffer costs more than
 * writing a frame.
 */
export class ByteWriter {
  readonly #capacity: number;
  #buffer: Uint8Array;
  /**
   * The bytes written since the last `finish` occupy [`#start`, `#end`) in the buffer. Earlier
   * bytes have been returned to the caller and never change.
   */
  #start = 0;
  #end = 0;

  constructor(capacity = 256) {
    this.#capacity = capacity;
    this.#buffer = new Uint8Array(capacity);
  }

  /**
   * The number of bytes written since the last `finish`, which is also the offset of the next byte
   * in the result.
   */
  get length(): number {
    return this.#end - this.#start;
  }

  /** Discards the bytes written since the last `finish`. */
  clear(): this {
    this.#end = this.#start;
    return this;
  }

  u8(value: number): this {
    checkUnsigned(value, 0xff);
    const offset = this.#reserve(1);
    this.#buffer[offset] = value;
    return this;
  }

  u32(value: number): this {
    checkUnsigned(value, 0xffffffff);
    const offset = this.#reserve(4);
    writeU32(this.#buffer, offset, value);
    return this;
  }

  /** Writes a non-negative safe integer in eight bytes. */
  u53(value: number): this {
    checkUnsigned(value, Number.MAX_SAFE_INTEGER);
    const offset = this.#reserve(8);
    writeU32(this.#buffer, offset, value);
    writeU32(this.#buffer, offset + 4, Math.floor(value / u32Range));
    return this;
  }

  /** Writes bytes without a length prefix. The reader must know the length. */
  raw(bytes: Uint8Array): this {
    const offset = this.#reserve(bytes.length);
    this.#buffer.set(bytes, offset);
    return this;
  }

  /** Writes bytes with a u32 length prefix. */
  bytes(bytes: Uint8Array): this {
    return this.u32(bytes.length).raw(bytes);
  }

  /**
   * Writes a string as UTF-8, without a length prefix. Throws `malformed` on a lone surrogate,
   * which UTF-8 cannot encode.
   */
  text(text: string): this {
    if (!text.isWellFormed()) {
      throw malformed('cannot encode a string with a lone surrogate as UTF-8');
    }
    const offset = this.#reserve(maxUtf8BytesPerUnit * text.length);
    this.#end = offset + utf8Encoder.encodeInto(text, this.#buffer.subarray(offset)).written;
    return this;
  }

  /** Writes a string as UTF-8, prefixed with its byte length (u32). */
  string(text: string): this {
    const position = this.length;
    this.u32(0).text(text);
    writeU32(this.#buffer, this.#start + position, this.length - position - 4);
    return this;
  }

  /**
   * Returns the bytes written since the last `finish`, without copying them. The writer never
   * modifies them again, so the caller may keep them.
   */
  finish(): Uint8Array {
    const bytes = this.#buffer.subarray(this.#start, this.#end);
    this.#start = this.#end;
    return bytes;
  }

  /**
   * Reserves `count` bytes and returns their offset. This may reallocate the buffer, so read
   * `#buffer` only after the call.
   */
  #reserve(count: number): number {
    if (this.#end + count > this.#buffer.length) {
      this.#grow(count);
    }
    const offset = this.#end;
    this.#end += count;
    return offset;
  }

  #grow(count: number): void {
    const pending = this.#buffer.subarray(this.#start, this.#end);
    this.#buffer = new Uint8Array(Math.max(this.#capacity, 2 * pending.length + count));
    this.#buffer.set(pending);
    this.#start = 0;
    this.#end = pending.length;
  }
}

/**
 * Returns a copy of `view` if it covers less than half of its buffer, so that the buffer can be
 * garbage-collected. Otherwise returns `view` itself.
 */
export function unpinned(view: Uint8Array): Uint8Array {
  return view.buffer.byteLength > 2 * view.length ? new Uint8Array(view) : view;
}

/**
 * Decodes the output of a ByteWriter. The input is untrusted: a read past the end, an out-of-range
 * integer or invalid UTF-8 throws a ChaosError with code `malformed`.
 */
export class ByteReader {
  readonly #source: Uint8Array;
  #offset: number;
  readonly #end: number;

  /** Creates a reader over the range [start, end) of `source`. */
  constructor(source: Uint8Array, start = 0, end = source.length) {
    this.#source = source;
    this.#offset = start;
    this.#end = end;
  }

  /** The number of unread bytes. */
  get remaining(): number {
    return this.#end - this.#offset;
  }

  u8(): number {
    return byteAt(this.#source, this.#advance(1));
  }

  u32(): number {
    return readU32(this.#source, this.#advance(4));
  }

  u53(): number {
    const offset = this.#advance(8);
    const high = readU32(this.#source, offset + 4);
    if (high > u53HighMax) {
      throw malformed(`integer exceeds 2^53 at byte ${offset}`);
    }
    const low = readU32(this.#source, offset);
    // Skip the multiplication for values below 2^32. It would yield a floating-point number, and V8
    // would then heap-allocate every Raft term and log index derived from that number.
    return high === 0 ? low : high * u32Range + low;
  }

  /**
   * Reads a length (u32), then that many bytes. Returns a view, so the source must not change
   * afterwards.
   */
  bytes(): Uint8Array {
    const count = this.u32();
    const offset = this.#advance(count);
    return this.#source.subarray(offset, offset + count);
  }

  /** A view of all remaining bytes. */
  rest(): Uint8Array {
    return this.#source.subarray(this.#advance(this.remaining), this.#end);
  }

  /** Reads a UTF-8 string prefixed with its byte length (u32). */
  string(): string {
    return this.text(this.u32());
  }

  /** Decodes the next `count` bytes as UTF-8. `count` defaults to all remaining bytes. */
  text(count = this.remaining): string {
    const offset = this.#advance(count);
    return decodeShortAscii(this.#source, offset, offset + count) ?? decodeUtf8(this.#source, offset, offset + count);
  }

  /** Throws `malformed` unless every byte has been read. */
  finish(): void {
    if (this.remaining > 0) {
      throw malformed(`${this.remaining} unexpected trailing bytes at offset ${this.#offset}`);
    }
  }

  #advance(count: number): number {
    checkUnsigned(count, Number.MAX_SAFE_INTEGER);
    if (count > this.remaining) {
      throw malformed(`expected ${count} bytes at offset ${this.#offset}, but only ${this.remaining} remain`);
    }
    const offset = this.#offset;
    this.#offset += count;
    return offset;
  }
}

const u32Range = 0x1_0000_0000;
const u53HighMax = 0x1f_ffff;
const maxUtf8BytesPerUnit = 3;
const maxShortStringBytes = 16;
const asciiMax = 0x7f;
const utf8Encoder = new TextEncoder();
// Preserves a leading byte order mark (`ignoreBOM: true`) so that strings round-trip exactly.
const utf8Decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

function byteAt(bytes: Uint8Array, offset: number): number {
  return bytes[offset]!;
}

/**
 * Decodes a short ASCII string, or returns null for any other input. For short strings, the
 * overhead of calling TextDecoder exceeds the cost of decoding.
 */
function decodeShortAscii(bytes: Uint8Array, start: number, end: number): string | null {
  if (end - start > maxShortStringBytes) {
    return null;
  }
  let text = '';
  for (let offset = start; offset < end; offset++) {
    const unit = byteAt(bytes, offset);
    if (unit > asciiMax) {
      return null;
    }
    text += String.fromCharCode(unit);
  }
  return text;
}

function decodeUtf8(bytes: Uint8Array, start: number, end: number): string {
  try {
    return utf8Decoder.decode(bytes.subarray(start, end));
  } catch {
    throw malformed(`invalid UTF-8 in the string at byte ${start}`);
  }
}

/** Reads the u32 at offset `offset`, without a bounds check. */
export function readU32(bytes: Uint8Array, offset: number): number {
  const low = byteAt(bytes, offset) | (byteAt(bytes, offset + 1) << 8) | (byteAt(bytes, offset + 2) << 16);
  return (low | (byteAt(bytes, offset + 3) << 24)) >>> 0;
}

/**
 * Overwrites four bytes with the low 32 bits of `value`. Used to fill in a length prefix after the
 * content has been written.
 */
export function writeU32(bytes: Uint8Array, offset: number, value: number): void {
  bytes[offset] = value;
  bytes[offset + 1] = value >>> 8;
  bytes[offset + 2] = value >>> 16;
  bytes[offset + 3] = value >>> 24;
}

function malformed(message: string): ChaosError {
  return new ChaosError('malformed', message);
}

function checkUnsigned(value: number, max: number): void {
  if (!(Number.isInteger(value) && value >= 0 && value <= max)) {
    throw new AssertionError(`expected an integer from 0 to ${max}, got ${value}`);
  }
}

/** Copies all parts into one new array. */
export function concatBytes(parts: readonly Uint8Array[]): Uint8Array {
  const [only] = parts;
  // Call `Uint8Array`'s `slice` explicitly to get a copy. The part may be a `Buffer`, whose own
  // `slice` returns a view.
  if (only !== undefined && parts.length === 1) {
    return Uint8Array.prototype.slice.call(only);
  }
  const bytes = new Uint8Array(totalLength(parts));
  let offset = 0;
  for (const part of parts) {
    bytes.set(part, offset);
    offset += part.length;
  }
  return bytes;
}

export function totalLength(parts: readonly Uint8Array[]): number {
  return parts.reduce((length, part) => length + part.length, 0);
}
