// Turns the tokens that edn.ts finds into JavaScript values: numbers, names, strings and maps.

import { stringify } from '../../base/stringify.ts';
import { isRecord } from '../../base/value-checks.ts';
import { type FileLocation, LocatedError } from '../located-error.ts';
import { parseJson } from './json.ts';

/**
 * An EDN value represented as a plain JavaScript value. Keywords and symbols become strings without
 * the colon. Lists become arrays, sets sorted arrays, and maps and records objects. Tags and
 * metadata are dropped. Integers beyond 2^53 become bigints, so distinct integers remain distinct.
 */
export type EdnValue =
  null | boolean | number | bigint | string | readonly EdnValue[] | { readonly [key: string]: EdnValue };

const characters: ReadonlyMap<string, string> = new Map([
  ['newline', '\n'],
  ['return', '\r'],
  ['space', ' '],
  ['tab', '\t'],
  ['formfeed', '\f'],
  ['backspace', '\b'],
]);

/**
 * The character denoted by an EDN character literal such as `\newline`. `name` excludes the
 * backslash.
 */
export function parseCharacter(name: string): string {
  const code = /^u([0-9a-fA-F]{4})$/.exec(name)?.[1];
  return code === undefined ? (characters.get(name) ?? name) : String.fromCharCode(Number.parseInt(code, 16));
}

/** EDN's symbolic numbers, such as `##Inf`. The keys omit the first `#`. */
export const symbolicNumbers: ReadonlyMap<string, number> = new Map([
  ['#Inf', Number.POSITIVE_INFINITY],
  ['#-Inf', Number.NEGATIVE_INFINITY],
  ['#NaN', Number.NaN],
]);

const literals: ReadonlyMap<string, EdnValue> = new Map<string, EdnValue>([
  ['nil', null],
  ['true', true],
  ['false', false],
]);

/** The value of a token that is neither a string nor a character. */
export function parseToken(token: string, location: FileLocation): EdnValue {
  const first = token[0]!;
  const isDigit = first >= '0' && first <= '9';
  // The common case: an integer of up to 15 digits is always exact as a number.
  if (isDigit && /^\d{1,15}$/.test(token)) {
    return Number(token);
  }
  if (isDigit || /^[+-]\d/.test(token)) {
    return parseNumber(token, location);
  }

  // A keyword, `:name` or `::name`.
  if (first === ':') {
    const name = token.slice(token.startsWith('::') ? 2 : 1);
    if (name === '') {
      throw new LocatedError(`expected a name after ${token}`, location);
    }
    return intern(name);
  }
  const literal = literals.get(token);
  return literal === undefined ? intern(token) : literal;
}

/** The value of a bare JSON token, which must be a number, `true`, `false` or `null`. */
export function parseJsonToken(token: string, location: FileLocation): EdnValue {
  try {
    return parseJson(token) as EdnValue;
  } catch {
    throw new LocatedError(`not JSON: ${token.slice(0, 40)}`, location);
  }
}

/** Interns a name. This saves memory, because a file repeats a few names many times. */
function intern(name: string): string {
  const interned = internedNames.get(name);
  if (interned !== undefined) {
    return interned;
  }
  const copy = copyString(name);
  if (internedNames.size < maxInternedNames) {
    internedNames.set(copy, copy);
  }
  return copy;
}

const internedNames = new Map<string, string>();
const maxInternedNames = 10_000;

/** V8 copies a slice up to this length. A longer one points into the original string. */
const maxCopiedSliceLength = 12;

/** Copies a string so that it does not retain the file chunk it was sliced from. */
export function copyString(text: string): string {
  return text.length <= maxCopiedSliceLength ? text : Buffer.from(text).toString();
}

/**
 * The value of a tagged form, `#tag form`. The tag is dropped. Jepsen's tests of independent keys
 * wrap a key and its value in a `Tuple` or `MapEntry` record, which becomes `[key, value]`.
 */
export function taggedValue(tag: string, form: EdnValue): EdnValue {
  if (!/(?:^|\.)(?:Tuple|MapEntry)$/.test(tag) || !isRecord(form)) {
    return form;
  }
  // The fields of such a record have several spellings.
  const { key, k, value, val, v } = form as { readonly [key: string]: EdnValue };
  const name = key ?? k;
  const entryValue = value ?? val ?? v;
  return name === undefined ? form : [name, entryValue ?? null];
}

function parseNumber(token: string, location: FileLocation): EdnValue {
  // An integer, in decimal or hexadecimal. Clojure marks a big one with N, and an exact one with M.
  const [, sign, digits] = /^([+-]?)(\d+|0[xX][0-9a-fA-F]+)(?:N|(?:\.0*)?M)?$/.exec(token) ?? [];
  if (digits !== undefined) {
    const exact = sign === '-' ? -BigInt(digits) : BigInt(digits);
    return Number.isSafeInteger(Number(exact)) ? Number(exact) : exact;
  }

  // A decimal number. An exact one with more than 15 digits stays a string, lest it be rounded.
  if (/^[+-]?\d+(\.\d*)?([eE][+-]?\d+)?M?$/.test(token)) {
    const text = token.replace(/^\+|M$/g, '').replace(/(\.\d*?)0+$/, '$1');
    return token.endsWith('M') && /[1-9](?:\.?\d){15}/.test(text) ? text : Number(text);
  }

  // A ratio such as 1/3 stays a string, because a number would round it.
  if (/^[+-]?\d+\/\d+$/.test(token)) {
    return token;
  }
  throw new LocatedError(`not a number: ${token.slice(0, 40)}`, location);
}

const escapes: Readonly<Record<string, string>> = { n: '\n', t: '\t', r: '\r', b: '\b', f: '\f' };

/** Unescapes a string literal. `raw` excludes the quotes. */
export function unescapeString(raw: string): string {
  if (!raw.includes('\\')) {
    return raw.length <= maxCopiedSliceLength ? intern(raw) : copyString(raw);
  }
  return raw.replace(/\\(?:u([0-9a-fA-F]{4})|([\s\S]))/g, (_, code: string | undefined, character: string) =>
    code === undefined ? (escapes[character] ?? character) : String.fromCharCode(Number.parseInt(code, 16)),
  );
}

/** Sorts the elements of a set, so that equal sets become equal arrays. */
export function buildSet(items: readonly EdnValue[]): EdnValue {
  // Sets of numbers are common and can be large, so sort them without converting them to text.
  if (items.every(Number.isFinite)) {
    return items.toSorted((a, b) => Number(a) - Number(b));
  }
  return items
    .map((item) => ({ item, text: stringify(item) }))
    .sort((a, b) => (a.text < b.text ? -1 : 1))
    .map(({ item }) => item);
}

/** Spells out the keys of `#:a{:b 1, :_/c 2}`, which is `{:a/b 1, :c 2}`. */
export function withNamespace(items: readonly EdnValue[], namespace: string): EdnValue[] {
  const qualify = (key: string) => (key.includes('/') ? key.replace(/^_\//, '') : `${namespace}/${key}`);
  return items.map((item, index) => (index % 2 === 0 && typeof item === 'string' ? qualify(item) : item));
}

/** Builds a map from alternating keys and values. */
export function buildMap(items: readonly EdnValue[], location: FileLocation): EdnValue {
  if (items.length % 2 === 1) {
    throw new LocatedError('the last key of a map has no value', location);
  }
  const map: Record<string, EdnValue> = {};
  for (let index = 0; index < items.length; index += 2) {
    const name = items[index]!;
    const key = typeof name === 'string' ? name : stringify(name);
    const value = items[index + 1]!;
    if (map[key] !== undefined && Object.hasOwn(map, key)) {
      throw new LocatedError(`duplicate map key ${key.slice(0, 40)}`, location);
    }
    // Plain assignment to `__proto__` would change the map's prototype.
    if (key === '__proto__') {
      Object.defineProperty(map, key, { enumerable: true, writable: true, configurable: true, value });
    } else {
      map[key] = value;
    }
  }
  return map;
}
