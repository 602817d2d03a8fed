// Encodes the results of a state machine as JSON. Whatever JSON would change or lose becomes a pair
// of a tag and its content: `[1n]` is `["array",[["bigint","1"]]]`.
//
// `v8.serialize` is not suitable. Its bytes depend on the version of Node.js and on how the engine
// happens to store a value, and it silently turns class instances into plain objects.

import { Buffer } from 'node:buffer';

type Tree =
  | null
  | boolean
  | number
  | string
  | readonly ['undefined']
  | readonly ['number' | 'bigint' | 'date' | 'bytes' | 'buffer', string]
  | readonly ['array' | 'set', readonly Tree[]]
  | readonly ['object' | 'map', readonly (readonly [Tree, Tree])[]];

/**
 * Encodes a value as JSON. Returns null if the value contains a function, a symbol, a cycle or an
 * instance of a class that is not in `plainClasses`.
 */
export function encodePlainData(value: unknown): string | null {
  try {
    return JSON.stringify(toTree(value));
  } catch {
    return null;
  }
}

export function decodePlainData(text: string): unknown {
  return fromTree(JSON.parse(text) as Tree);
}

function toTree(value: unknown): Tree {
  switch (typeof value) {
    case 'boolean':
    case 'string':
      return value;
    case 'number':
      if (Object.is(value, -0)) {
        return ['number', '-0'];
      }
      return Number.isFinite(value) ? value : ['number', String(value)];
    case 'bigint':
      return ['bigint', String(value)];
    case 'undefined':
      return ['undefined'];
    default:
      return value === null ? null : objectToTree(value as object);
  }
}

/**
 * The supported classes. They are compared by name, so that objects and arrays from another realm
 * (a `vm` context, as in some test runners) are accepted too.
 */
const plainClasses = ['Object', 'Array', 'Uint8Array', 'Buffer', 'Map', 'Set', 'Date'];

function objectToTree(value: object): Tree {
  const prototype: object | null = Object.getPrototypeOf(value);
  const hasExtraKeys = Array.isArray(value) && Object.keys(value).length > value.length;
  if (hasExtraKeys || (prototype !== null && !plainClasses.includes(prototype.constructor.name))) {
    throw new TypeError('not plain data');
  }

  if (Array.isArray(value)) {
    return ['array', Array.from(value, toTree)];
  }
  if (value instanceof Uint8Array) {
    return [Buffer.isBuffer(value) ? 'buffer' : 'bytes', Buffer.from(value).toString('base64')];
  }
  if (value instanceof Map) {
    return ['map', mapPairs([...value], toTree)];
  }
  if (value instanceof Set) {
    return ['set', Array.from(value, toTree)];
  }
  if (value instanceof Date) {
    return ['date', String(value.getTime())];
  }

  // Reject a Map, Set or similar object from another realm. It fails the `instanceof` checks above,
  // and would lose its contents if it were encoded as a plain object.
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) {
    throw new TypeError('not plain data');
  }
  return ['object', mapPairs(Object.entries(value), toTree)];
}

function fromTree(tree: Tree): unknown {
  if (typeof tree !== 'object' || tree === null) {
    return tree;
  }
  switch (tree[0]) {
    case 'undefined':
      return undefined;
    case 'number':
      return Number(tree[1]);
    case 'bigint':
      return BigInt(tree[1]);
    case 'date':
      return new Date(Number(tree[1]));
    case 'bytes':
      return new Uint8Array(Buffer.from(tree[1], 'base64'));
    case 'buffer':
      return Buffer.from(tree[1], 'base64');
    case 'array':
      return tree[1].map(fromTree);
    case 'set':
      return new Set(tree[1].map(fromTree));
    case 'map':
      return new Map(mapPairs(tree[1], fromTree));
    case 'object':
      return Object.fromEntries(mapPairs(tree[1], fromTree));
  }
}

function mapPairs<From, To>(pairs: readonly (readonly [From, From])[], convert: (value: From) => To): [To, To][] {
  return pairs.map(([key, value]) => [convert(key), convert(value)]);
}
