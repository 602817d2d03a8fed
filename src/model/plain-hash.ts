// Hashing and equality of plain data, by content.
//
// A hash has 64 bits, computed as two 32-bit halves because JavaScript has no fast 64-bit integers.
// It need not resist attacks, but collisions must be rare: a search takes states with equal hashes
// to be the same. Changing a constant here changes the fingerprints by which links to the model
// explorer's pages identify states.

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
 * An arbitrary constant for each type, so that similar values such as 0, false, '' and [] hash
 * differently.
 */
const seeds = {
  true: 0x3c6ef372,
  false: 0x1b873593,
  null: 0x510e527f,
  integer: 0x428a2f98,
  float: 0x71374491,
  array: 0x6a09e667,
  bytes: 0x2545f491,
  objectHigh: 0x5be0cd19,
  objectLow: 0x1f83d9ab,
  stringHigh: 0xbb67ae85,
  stringLow: 0x3c6ef372,
  wordLow: 0x632be5ab,
};

// Odd multipliers that spread bits well, from well-known hash functions.
const goldenRatio = 0x9e3779b1;
const murmurFirst = 0x85ebca6b;
const murmurSecond = 0xc2b2ae35;
const xxhashPrime = 0x27d4eb2f;
const fnvPrime = 0x01000193;

/**
 * The two halves of the most recently computed hash. They are module-level variables because
 * returning a pair would allocate an object for every nested value.
 */
let high = 0;
let low = 0;

/** Hashes a value into `high` and `low`. */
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
      hashWord(value ? seeds.true : seeds.false);
      return;
    default:
      assert(typeof value === 'object', () => `a ${typeof value} is not plain data`);
      if (value === null) {
        hashWord(seeds.null);
      } else if (Array.isArray(value)) {
        hashItems(value, seeds.array);
      } else if (value instanceof Uint8Array) {
        hashItems(value, seeds.bytes);
      } else {
        const prototype: unknown = Object.getPrototypeOf(value);
        assert(prototype === Object.prototype || prototype === null, 'a class instance is not plain data');
        hashFields(value as Fields);
      }
  }
}

function hashNumber(value: number): void {
  const isInt32 = (value | 0) === value && !Object.is(value, -0);
  if (isInt32) {
    hashWord(value ^ seeds.integer);
    return;
  }
  float[0] = value;
  high = mixBits(floatWords[0]! ^ seeds.float);
  low = mixBits(floatWords[1]! + high);
}

function hashItems(items: ArrayLike<unknown>, seed: number): void {
  let runningHigh = seed ^ items.length;
  let runningLow = Math.imul(seed, goldenRatio);
  for (let index = 0; index < items.length; index++) {
    hashValue(items[index]);
    runningHigh = Math.imul(runningHigh ^ high, murmurFirst) + (runningHigh >>> 15);
    runningLow = Math.imul(runningLow ^ low, murmurSecond) + (runningLow >>> 13);
  }
  combineHalves(runningHigh, runningLow);
}

function hashFields(fields: Fields): void {
  let runningHigh = seeds.objectHigh;
  let runningLow = seeds.objectLow;
  for (const key in fields) {
    const part = fields[key];
    if (part === undefined) {
      continue;
    }
    const name = hashString(key);
    hashValue(part);
    // Sum the field hashes so that the result is independent of key order.
    runningHigh = (runningHigh + mixBits(Math.imul(high, goldenRatio) ^ name[0]!)) | 0;
    runningLow = (runningLow + mixBits(Math.imul(low, murmurFirst) ^ name[1]!)) | 0;
  }
  combineHalves(runningHigh, runningLow);
}

/** Sets `high` and `low` so that each depends on both running halves. */
function combineHalves(runningHigh: number, runningLow: number): void {
  high = mixBits(runningHigh ^ Math.imul(runningLow, xxhashPrime));
  low = mixBits(runningLow + high);
}

function hashWord(word: number): void {
  high = mixBits(word);
  low = mixBits(high + seeds.wordLow);
}

/** Returns a string's hash. Hashes are cached, because states mostly repeat the same few names. */
function hashString(text: string): Fingerprint {
  const cached = stringHashes.get(text);
  if (cached !== undefined) {
    return cached;
  }

  let runningHigh = seeds.stringHigh ^ text.length;
  let runningLow = seeds.stringLow;
  for (let index = 0; index < text.length; index++) {
    runningHigh = Math.imul(runningHigh ^ text.charCodeAt(index), fnvPrime);
    runningLow = Math.imul((runningLow << 5) ^ (runningLow >>> 27) ^ text.charCodeAt(index), goldenRatio);
  }
  const hash = Int32Array.of(0, 0);
  finalizeHash(runningHigh, runningLow, hash);

  if (stringHashes.size >= maxCachedStrings) {
    stringHashes.clear();
  }
  stringHashes.set(text, hash);
  return hash;
}

const stringHashes = new Map<string, Fingerprint>();
const maxCachedStrings = 10_000;

/** Two views of the same memory, to get at the bits of a number. */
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

/** Whether `b` has all fields of `a`, and no more. A field that is undefined counts as absent. */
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
