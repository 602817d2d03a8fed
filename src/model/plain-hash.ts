import { assert } from '../base/assert.ts';
import { mixBits } from '../base/mix-bits.ts';
import { type Fingerprint, finalizeHash } from './fingerprint.ts';

/**
 * Computes a content hash of plain data (plain-values.ts). The hash is stable across runs and
 * machines, and is independent of object key order.
 */
export function hashPlain(value: unknown, into: Fingerprint): void {
  hashValue(value);
  into[0] = high;
  into[1] = low;
}

/** Whether two plain values have the same content. */
export function equalPlain(a: unknown, b: unknown): boolean {
  // Treat 0 and -0 as different, because they hash differently.
  if (a === b) {
    return a !== 0 || Object.is(a, b);
  }
  if (typeof a !== 'object' || typeof b !== 'object' || a === null || b === null) {
    return Object.is(a, b);
  }
  if (Array.isArray(a)) {
    return Array.isArray(b) && equalItems(a, b);
  }
  if (a instanceof Uint8Array) {
    return b instanceof Uint8Array && equalItems(a, b);
  }
  if (Array.isArray(b) || b instanceof Uint8Array) {
    return false;
  }
  return equalFields(a as Fields, b as Fields);
}

type Fields = Readonly<Record<string, unknown>>;

/**
 * The two halves of the most recently computed hash. They are module-level variables because
 * returning a pair would allocate an object for every nested value.
 */
let high = 0;
let low = 0;

function hashValue(value: unknown): void {
  switch (typeof value) {
    case 'number':
      hashNumber(value);
      return;
    case 'string': {
      const hash = hashString(value);
      high = hash[0]!;
      low = hash[1]!;
      return;
    }
    case 'boolean':
      hashWord(value ? 0x3c6ef372 : 0x1b873593);
      return;
    default:
      assert(typeof value === 'object', () => `a ${typeof value} is not plain data`);
      if (value === null) {
        hashWord(0x510e527f);
      } else if (Array.isArray(value)) {
        hashItems(value, 0x6a09e667);
      } else if (value instanceof Uint8Array) {
        hashItems(value, 0x2545f491);
      } else {
        const prototype: unknown = Object.getPrototypeOf(value);
        assert(prototype === Object.prototype || prototype === null, 'a class instance is not plain data');
        hashFields(value as Fields);
      }
  }
}

function hashNumber(value: number): void {
  if ((value | 0) === value && !Object.is(value, -0)) {
    hashWord(value ^ 0x428a2f98);
    return;
  }
  float[0] = value;
  high = mixBits(floatWords[0]! ^ 0x71374491);
  low = mixBits(floatWords[1]! + high);
}

function hashItems(items: ArrayLike<unknown>, seed: number): void {
  let h = seed ^ items.length;
  let l = Math.imul(seed, 0x9e3779b1);
  for (let index = 0; index < items.length; index++) {
    hashValue(items[index]);
    h = Math.imul(h ^ high, 0x85ebca6b) + (h >>> 15);
    l = Math.imul(l ^ low, 0xc2b2ae35) + (l >>> 13);
  }
  high = mixBits(h ^ Math.imul(l, 0x27d4eb2f));
  low = mixBits(l + high);
}

function hashFields(fields: Fields): void {
  let h = 0x5be0cd19;
  let l = 0x1f83d9ab;
  for (const key in fields) {
    const part = fields[key];
    if (part === undefined) {
      continue;
    }
    const name = hashString(key);
    hashValue(part);
    // Sum the field hashes so that the result is independent of key order.
    h = (h + mixBits(Math.imul(high, 0x9e3779b1) ^ name[0]!)) | 0;
    l = (l + mixBits(Math.imul(low, 0x85ebca6b) ^ name[1]!)) | 0;
  }
  high = mixBits(h ^ Math.imul(l, 0x27d4eb2f));
  low = mixBits(l + high);
}

function hashWord(word: number): void {
  high = mixBits(word);
  low = mixBits(high + 0x632be5ab);
}

/** Returns a string's hash. Hashes are cached, because states mostly repeat the same few names. */
function hashString(text: string): Fingerprint {
  const cached = stringHashes.get(text);
  if (cached !== undefined) {
    return cached;
  }
  let h = 0xbb67ae85 ^ text.length;
  let l = 0x3c6ef372;
  for (let index = 0; index < text.length; index++) {
    h = Math.imul(h ^ text.charCodeAt(index), 0x01000193);
    l = Math.imul((l << 5) ^ (l >>> 27) ^ text.charCodeAt(index), 0x9e3779b1);
  }
  const hash = Int32Array.of(0, 0);
  finalizeHash(h, l, hash);
  if (stringHashes.size >= maxCachedStrings) {
    stringHashes.clear();
  }
  stringHashes.set(text, hash);
  return hash;
}

const stringHashes = new Map<string, Fingerprint>();
const maxCachedStrings = 10_000;
const float = new Float64Array(1);
const floatWords = new Int32Array(float.buffer);

function equalItems(a: ArrayLike<unknown>, b: ArrayLike<unknown>): boolean {
  if (a.length !== b.length) {
    return false;
  }
  for (let index = 0; index < a.length; index++) {
    if (!equalPlain(a[index], b[index])) {
      return false;
    }
  }
  return true;
}

function equalFields(a: Fields, b: Fields): boolean {
  let fieldCountDiff = 0;
  for (const key in a) {
    if (a[key] === undefined) {
      continue;
    }
    if (!equalPlain(a[key], b[key])) {
      return false;
    }
    fieldCountDiff++;
  }
  for (const key in b) {
    if (b[key] !== undefined) {
      fieldCountDiff--;
    }
  }
  return fieldCountDiff === 0;
}
