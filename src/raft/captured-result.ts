// A result of `apply` or of a query may be a part of the state. Its caller gets it only after the
// lock is released, when later messages may have changed it. So it is captured under the lock.
//
// Plain data is copied. An instance of another class cannot be, because its private fields are out
// of reach: `structuredClone` would silently drop them and its methods. The caller gets the
// instance itself, provided that its public fields are still the same, at any depth.

import { Buffer } from 'node:buffer';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '../base/errors.ts';

/** A primitive stands for itself, so that it costs nothing. */
export type Captured<Value> = Value | CapturedObject;

/** Never throws: a value that cannot be read fails only the caller that waits for it. */
export function capture<Value>(value: Value): Captured<Value> {
  return isObject(value) ? new CapturedObject(value) : value;
}

/** Returns the value as it was at `capture`, or throws what `toError` makes of the reason. */
export function capturedValue<Value>(captured: Captured<Value>, toError: (reason: string) => Error): Value {
  if (!(captured instanceof CapturedObject)) {
    return captured;
  }
  const problem = captured.problem();
  if (problem !== null) {
    throw toError(problem);
  }
  return captured.copy as Value;
}

class CapturedObject {
  readonly copy: unknown;
  readonly #instances: { readonly instance: object; readonly fields: unknown }[] = [];
  readonly #failure: string | null = null;

  constructor(value: object) {
    try {
      const found = new Set<object>();
      const onInstance = (instance: object) => found.add(instance);
      this.copy = copyPlainData(value, onInstance);
      // This loop also visits the instances within instances, which it adds meanwhile.
      for (const instance of found) {
        this.#instances.push({ instance, fields: copyPlainData(fieldsOf(instance), onInstance) });
      }
    } catch (error) {
      this.#failure = unreadable(error);
    }
  }

  problem(): string | null {
    try {
      const changed = this.#instances.find(({ instance, fields }) => !isDeepStrictEqual(fieldsOf(instance), fields));
      if (changed === undefined) {
        return this.#failure;
      }
      const name = changed.instance.constructor?.name || 'a class';
      return `an instance of ${name} has changed since it was returned, and only plain data can be copied`;
    } catch (error) {
      return unreadable(error);
    }
  }
}

function unreadable(error: unknown): string {
  return `it could not be read: ${messageOf(error)}`;
}

function fieldsOf(instance: object): unknown {
  return [{ ...instance }, instance instanceof Map || instance instanceof Set ? [...instance] : null];
}

/**
 * Keeps cycles and shared parts. Functions and instances of other classes are not copied, and the
 * latter are reported. It does not recurse, because a linked list may be deeper than the stack.
 */
function copyPlainData(root: unknown, onInstance: (instance: object) => void): unknown {
  const copies = new Map<object, object>();
  const copyOf = (value: unknown): unknown => {
    if (!isObject(value)) {
      return value;
    }
    return copies.getOrInsertComputed(value, beginCopy);
  };

  const rootCopy = copyOf(root);
  // This loop also visits the entries that `copyOf` adds meanwhile.
  for (const [original, copy] of copies) {
    if (copy === original) {
      onInstance(original);
    } else if (copy instanceof Map) {
      for (const [key, value] of original as Map<unknown, unknown>) {
        copy.set(copyOf(key), copyOf(value));
      }
    } else if (copy instanceof Set) {
      for (const value of original as Set<unknown>) {
        copy.add(copyOf(value));
      }
    } else if (!ArrayBuffer.isView(copy)) {
      // An array may have named fields too, as the result of `match` does.
      const isArray = Array.isArray(copy);
      const [from, to] = [isArray ? original : copy, copy] as [Record<string, unknown>, Record<string, unknown>];
      for (const key of Object.keys(from)) {
        to[key] = copyOf(from[key]);
      }
    }
  }
  return rootCopy;
}

const typedArrayPrototype: unknown = Object.getPrototypeOf(Uint8Array.prototype);

/** Returns a copy whose children are yet to be copied, or the value itself if it is not plain. */
function beginCopy(value: object): object {
  const prototype: object | null = Object.getPrototypeOf(value);
  switch (prototype) {
    case Object.prototype:
      return { ...value };
    case null:
      return Object.assign(Object.create(null), value);
    case Array.prototype:
      return new Array((value as unknown[]).length);
    case Map.prototype:
      return new Map();
    case Set.prototype:
      return new Set();
    case Date.prototype:
      return new Date(value as Date);
    case DataView.prototype: {
      const { buffer, byteOffset, byteLength } = value as DataView;
      return new DataView(buffer.slice(byteOffset, byteOffset + byteLength));
    }
    case Buffer.prototype:
      return Buffer.from(value as Buffer);
    default:
      return prototype === ArrayBuffer.prototype || Object.getPrototypeOf(prototype) === typedArrayPrototype
        ? (value as Uint8Array).slice()
        : value;
  }
}

function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}
