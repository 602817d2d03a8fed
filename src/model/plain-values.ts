// Plain data consists of null, booleans, numbers, strings, `Uint8Array`s, and arrays and objects of
// plain data. The model checker can compare, hash and store it, and pass it between threads. This
// file encodes it; `plain-hash.ts` compares and hashes it.

import { assert } from '../base/assert.ts';
import { ByteReader, ByteWriter } from '../base/bytes.ts';

/**
 * Encodes a value as bytes. Two values have the same encoding if and only if they are equal. Object
 * key order is ignored, and a key whose value is undefined is treated as absent.
 */
export function encodePlain(value: unknown): Uint8Array {
  write(value);
  return writer.finish();
}

export function decodePlain(bytes: Uint8Array): unknown {
  const reader = new ByteReader(bytes);
  const value = read(reader);
  reader.finish();
  return value;
}

/** Encodes a value as 32-bit integers: the byte length, followed by the packed bytes. */
export function packPlain(value: unknown): number[] {
  const bytes = encodePlain(value);
  const words = [bytes.length];
  for (let offset = 0; offset < bytes.length; offset += 4) {
    words.push(
      byteAt(bytes, offset) |
        (byteAt(bytes, offset + 1) << 8) |
        (byteAt(bytes, offset + 2) << 16) |
        (byteAt(bytes, offset + 3) << 24),
    );
  }
  return words;
}

export function unpackPlain(words: readonly number[]): unknown {
  const bytes = new Uint8Array(words[0]!);
  for (let offset = 0; offset < bytes.length; offset++) {
    const word = words[1 + (offset >>> 2)]!;
    const byteInWord = offset & 3;
    bytes[offset] = word >>> (8 * byteInWord);
  }
  return decodePlain(bytes);
}

/** One buffer serves all calls of `encodePlain`. */
const writer = new ByteWriter(1024);

const tags = { null: 0, false: 1, true: 2, integer: 3, number: 4, string: 5, bytes: 6, array: 7, object: 8 } as const;
/**
 * Each encoded value starts with a tag byte. Tags below this constant identify the value's type. A
 * higher or equal tag is a complete value, the small integer `tag - firstInlineTag`.
 */
const firstInlineTag = 16;

function write(value: unknown): void {
  if (value === null) {
    writer.u8(tags.null);
  } else if (typeof value === 'boolean') {
    writer.u8(value ? tags.true : tags.false);
  } else if (typeof value === 'number') {
    writeNumber(value);
  } else if (typeof value === 'string') {
    writer.u8(tags.string).bytes(encodeString(value));
  } else if (value instanceof Uint8Array) {
    writer.u8(tags.bytes).bytes(value);
  } else if (Array.isArray(value)) {
    writeArray(value);
  } else {
    writeObject(value);
  }
}

/**
 * Returns a string's encoded bytes. Encodings are cached, because states mostly repeat the same few
 * names.
 */
function encodeString(text: string): Uint8Array {
  return encodedStrings.getOrInsertComputed(text, () => {
    if (encodedStrings.size >= maxCachedStrings) {
      encodedStrings.clear();
    }
    return new ByteWriter().text(text).finish().slice();
  });
}

const encodedStrings = new Map<string, Uint8Array>();
const maxCachedStrings = 10_000;

function writeNumber(value: number): void {
  if (Number.isSafeInteger(value) && value >= 0 && !Object.is(value, -0)) {
    if (value < 256 - firstInlineTag) {
      writer.u8(firstInlineTag + value);
    } else {
      writer.u8(tags.integer).u53(value);
    }
  } else {
    writer.u8(tags.number).string(Object.is(value, -0) ? '-0' : String(value));
  }
}

function writeArray(items: readonly unknown[]): void {
  writer.u8(tags.array).u32(items.length);
  for (const item of items) {
    write(item);
  }
}

function writeObject(value: unknown): void {
  assert(typeof value === 'object' && value !== null, () => `a ${typeof value} is not plain data`);
  const prototype: unknown = Object.getPrototypeOf(value);
  assert(prototype === Object.prototype || prototype === null, 'a class instance is not plain data');

  const entries = Object.entries(value).filter(([, part]) => part !== undefined);
  entries.sort(([a], [b]) => (a < b ? -1 : 1));
  writer.u8(tags.object).u32(entries.length);
  for (const [key, part] of entries) {
    writer.bytes(encodeString(key));
    write(part);
  }
}

function read(reader: ByteReader): unknown {
  const tag = reader.u8();
  if (tag >= firstInlineTag) {
    return tag - firstInlineTag;
  }

  switch (tag) {
    case tags.null:
      return null;
    case tags.false:
      return false;
    case tags.true:
      return true;
    case tags.integer:
      return reader.u53();
    case tags.number:
      return Number(reader.string());
    case tags.string:
      return reader.string();
    case tags.bytes:
      return reader.bytes().slice();
    case tags.array:
      return Array.from({ length: reader.u32() }, () => read(reader));
    default: {
      assert(tag === tags.object, () => `unknown tag ${tag}`);
      const value: Record<string, unknown> = {};
      for (let remaining = reader.u32(); remaining > 0; remaining--) {
        const key = reader.string();
        value[key] = read(reader);
      }
      return value;
    }
  }
}

function byteAt(bytes: Uint8Array, offset: number): number {
  return bytes[offset] ?? 0;
}
