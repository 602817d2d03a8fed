// Hides a simulated process's changes to built-in objects, such as `BigInt.prototype.toJSON`, from
// all other processes.
//
// All processes share one JavaScript realm, because Node's own modules create their arrays and
// errors in it. They run one at a time, in turns. A process's changes are applied when its turn
// begins, and undone when it ends.
//
// JavaScript does not report assignments, so changes are found by comparing properties before and
// after a turn. Comparing all built-in objects would be too slow, so only these are compared:
//
// - the most common built-in objects, if the process loads a module in this turn;
// - objects that the process passes to a function such as `Object.defineProperty`;
// - properties that the process has changed before, or that its own source assigns by name.
//
// Any other change goes unnoticed, and is visible to all processes.
//
// A change to an existing property is swapped in and out at each turn. Doing that with a new
// property would be slow, so an `AddedProperty` installs an accessor instead, which reads and
// writes the running process's own value.

import { EventEmitter } from 'node:events';
import { ClientRequest, IncomingMessage, OutgoingMessage } from 'node:http';
import { Duplex, PassThrough, Readable, Stream, Transform, Writable } from 'node:stream';
import { AddedProperty } from './added-property.ts';

// Save the original functions, because the global ones are patched below, and programs may replace
// them.
const { defineProperty, deleteProperty, getOwnPropertyDescriptor, ownKeys } = Reflect;

const globalObjectNames = [
  ...['Object', 'Function', 'Array', 'String', 'Number', 'Boolean', 'BigInt', 'Symbol', 'Date', 'RegExp', 'Promise'],
  ...['Map', 'Set', 'WeakMap', 'WeakSet', 'Error', 'TypeError', 'RangeError', 'SyntaxError', 'AggregateError'],
  ...['JSON', 'Reflect', 'Intl', 'ArrayBuffer', 'Uint8Array', 'Buffer', 'URL', 'URLSearchParams', 'AbortSignal'],
  ...['AbortController', 'EventTarget', 'Iterator'],
].filter((name) => name in globalThis);

const nodeClasses = [EventEmitter, Stream, Readable, Writable, Duplex, IncomingMessage, OutgoingMessage, ClientRequest];

const webClasses = [Blob, ReadableStream, WritableStream, TransformStream, TextDecoder, TextEncoder, DOMException];

// The most common built-in objects, and all known ones. `patchReflection` fills both sets, because
// they must contain the simulator's replacement for `Date`, which does not exist yet when this
// module loads.
const commonBuiltins = new Set<object>();
const builtins = new Set<object>();

/** Undefined if the property is absent. */
type Descriptor = PropertyDescriptor | undefined;

/**
 * Each process starts with Node's default. The harness's own value depends on what it has loaded:
 * Babel raises it when it first compiles a module, which may be in the middle of a run.
 */
const defaultStackTraceLimit: Descriptor = { value: 10, writable: true, enumerable: true, configurable: true };

interface Property {
  readonly owner: object;
  readonly key: PropertyKey;
}

interface TrackedProperty extends Property {
  /** The version that other processes see, which is restored when the turn ends. */
  shared: Descriptor;
  /** The process's version, or null if it has not changed the property. */
  own: Descriptor | null;
  /** The process keeps its version even while it equals the shared one, which may yet change. */
  readonly isPrivate?: true;
}

/** The changes that are in effect, or null while the harness is running. */
let applied: BuiltinChanges | null = null;
/**
 * The new properties that live processes have added. Changes to existing properties are kept in
 * each process's `#tracked` instead.
 */
let addedProperties: AddedProperty<BuiltinChanges>[] = [];

/** The changes of one process. Calls of `apply` and `undo` must alternate. */
export class BuiltinChanges {
  /** The built-in objects that the process has tried to freeze or seal. */
  readonly locked = new Set<object>();
  // The existing properties that are compared after every turn. These two are always included,
  // because packages assign them at any time.
  readonly #tracked: TrackedProperty[] = [
    { owner: Error, key: 'stackTraceLimit', shared: undefined, own: defaultStackTraceLimit, isPrivate: true },
    { owner: Error, key: 'prepareStackTrace', shared: undefined, own: null },
  ];
  /** The objects to compare at the end of this turn, each with a snapshot of its properties. */
  readonly #snapshots = new Map<object, Map<PropertyKey, Descriptor>>();
  readonly #isProgram: boolean;
  #hasEnded = false;
  /** Whether the process has loaded a module in this turn. */
  #isLoading = false;

  /**
   * `isProgram` is true if the process runs a program under test. In that case, properties that
   * other processes have added are removed during this process's turns, so that even the `in`
   * operator cannot see them. That is slow, so for clients and databases such properties merely
   * read as undefined.
   */
  constructor({ isProgram }: { readonly isProgram: boolean }) {
    this.#isProgram = isProgram;
  }

  apply(): void {
    applied = this;
    for (const property of addedProperties) {
      // An object that will be compared with its snapshot must show the property as this process
      // defined it, and not the accessor.
      if (this.#snapshots.has(property.owner)) {
        property.showOriginal(this);
      } else if (property.isDefinedBy(this)) {
        property.showAccessor();
      } else if (this.#isProgram) {
        property.hide();
      }
    }
    for (const property of this.#tracked) {
      property.shared = getOwnPropertyDescriptor(property.owner, property.key);
      if (property.own !== null && !isSame(property.own, property.shared)) {
        write(property, property.own);
      }
    }
  }

  undo(): void {
    applied = null;
    for (const property of addedProperties) {
      property.save(this);
    }
    for (const property of this.#tracked) {
      const actual = getOwnPropertyDescriptor(property.owner, property.key);
      const isChanged = !isSame(actual, property.shared);
      property.own = isChanged || property.isPrivate ? actual : null;
      if (isChanged) {
        write(property, property.shared);
      }
    }
    if (this.#hasEnded) {
      this.end();
    }
  }

  /**
   * Call this when the process ends, which may be in the middle of its turn. In that case, the
   * cleanup waits until `undo`.
   */
  end(): void {
    this.#hasEnded = true;
    if (applied !== this) {
      // `release` returns true if no other process uses the property.
      addedProperties = addedProperties.filter((property) => !property.release(this));
    }
  }

  /** Call this before a module runs, with the properties that its source assigns. */
  watchModule(assigned: readonly Property[]): void {
    if (!this.#isLoading) {
      this.#isLoading = true;
      for (const owner of commonBuiltins) {
        this.watch(owner);
      }
    }
    for (const { owner, key } of assigned) {
      this.#track(owner, key, this.#snapshots.get(owner)?.get(key));
    }
  }

  /**
   * Takes a snapshot of `owner`, so that changes to it during the rest of this turn are attributed
   * to this process.
   */
  watch(owner: object): void {
    this.#snapshots.getOrInsertComputed(owner, () => {
      for (const property of addedProperties.filter((each) => each.owner === owner)) {
        property.showOriginal(this);
      }
      const snapshot = new Map<PropertyKey, Descriptor>();
      for (const key of ownKeys(owner)) {
        snapshot.set(key, getOwnPropertyDescriptor(owner, key));
      }
      return snapshot;
    });
  }

  /** Finds the changes to the watched objects. Call this at the end of a turn, before `undo`. */
  collect(): void {
    if (this.#snapshots.size === 0) {
      return;
    }
    for (const [owner, snapshot] of this.#snapshots) {
      for (const [key, before] of snapshot) {
        if (!isSame(before, getOwnPropertyDescriptor(owner, key))) {
          this.#track(owner, key, before);
        }
      }
      for (const added of ownKeys(owner).filter((key) => !snapshot.has(key))) {
        this.#track(owner, added, undefined);
      }
    }
    this.#snapshots.clear();
    this.#isLoading = false;
  }

  /** Keeps a property separate for this process from now on. `shared` is its unchanged version. */
  #track(owner: object, key: PropertyKey, shared: Descriptor): void {
    const matches = (property: Property): boolean => property.owner === owner && property.key === key;
    if (this.#tracked.some(matches)) {
      return;
    }
    if (shared === undefined && !addedProperties.some(matches)) {
      addedProperties.push(new AddedProperty(owner, key, getApplied));
    }
    const added = addedProperties.find(matches);
    if (added === undefined) {
      this.#tracked.push({ owner, key, shared, own: null });
    } else {
      added.retain(this);
    }
  }
}

function getApplied(): BuiltinChanges | null {
  return applied;
}

function write({ owner, key }: Property, descriptor: Descriptor): void {
  if (descriptor === undefined) {
    deleteProperty(owner, key);
  } else {
    defineProperty(owner, key, descriptor);
  }
}

function isSame(a: Descriptor, b: Descriptor): boolean {
  if (a === undefined || b === undefined) {
    return a === b;
  }
  const hasSameFlags = a.writable === b.writable && a.enumerable === b.enumerable;
  return hasSameFlags && Object.is(a.value, b.value) && a.get === b.get && a.set === b.set;
}

/** Matches `JSON.parse =`, `Array.prototype['last'] ??=` and `(BigInt.prototype as X).toJSON =`. */
const assignment = new RegExp(
  String.raw`\b(${globalObjectNames.join('|')})(\.prototype)?(?: as [^;=]{1,80}?\)|\))?(?:\.|\[['"])([\w$]+)(?:['"]\])?\s*(?:\?\?|\|\|)?=(?!=)`,
  'g',
);

/**
 * The properties of built-in objects that a source text seems to assign. False positives are
 * harmless.
 */
export function findAssignedBuiltins(source: string): readonly Property[] {
  return [...source.matchAll(assignment)]
    .map(([, name = '', prototype, key = '']) => {
      const global = Reflect.get(globalThis, name) as { readonly prototype: object };
      return { owner: prototype === undefined ? global : global.prototype, key };
    })
    .filter(({ owner }) => builtins.has(owner));
}

/** Returns the simulated process whose code is running, or null. */
type GetProcess = () => {
  readonly builtinChanges: BuiltinChanges;
  readonly machine: { readonly warn?: ((message: string) => void) | undefined };
} | null;

/**
 * Patches the functions that change objects, so that a process's changes to built-in objects are
 * noticed and can be undone.
 */
export function patchReflection(currentProcess: GetProcess): void {
  const typedArray = Object.getPrototypeOf(Uint8Array);
  for (const owner of [...globalObjectNames.map((name) => Reflect.get(globalThis, name)), typedArray, ...nodeClasses]) {
    commonBuiltins.add(owner).add(owner.prototype ?? owner);
  }
  // Getters are skipped, because Node uses them to load some globals lazily.
  const classes = [globalThis, Intl]
    .flatMap((namespace) => Object.values(Object.getOwnPropertyDescriptors(namespace as object)))
    .flatMap(({ value }) => (typeof value === 'function' ? [value] : []));
  for (const owner of [...commonBuiltins, ...classes, ...webClasses, Transform, PassThrough]) {
    builtins.add(owner).add(owner.prototype ?? owner);
  }

  const watchIfBuiltin = (owner: object): boolean => {
    const process = currentProcess();
    if (process === null || !builtins.has(owner)) {
      return false;
    }
    process.builtinChanges.watch(owner);
    return true;
  };

  const { assign, defineProperties } = Object;
  for (const namespace of [Object, Reflect]) {
    const define: (owner: object, key: PropertyKey, descriptor: PropertyDescriptor) => unknown =
      namespace.defineProperty;
    assign(namespace, {
      defineProperty: (owner: object, key: PropertyKey, descriptor: PropertyDescriptor) =>
        define(owner, key, watchIfBuiltin(owner) ? undoable({ owner, key }, descriptor) : descriptor),
    });
  }
  assign(Object, {
    assign: (owner: object, source: unknown, ...others: readonly unknown[]) => {
      watchIfBuiltin(owner);
      return assign(owner, source, ...others);
    },
    defineProperties: (owner: object, descriptors: PropertyDescriptorMap) => {
      if (!watchIfBuiltin(owner)) {
        return defineProperties(owner, descriptors);
      }
      const entries = ownKeys({ ...descriptors }).map((key) => [key, undoable({ owner, key }, descriptors[key]!)]);
      return defineProperties(owner, Object.fromEntries(entries));
    },
  });
  patchLocking(currentProcess);
}

/** Makes a descriptor configurable where possible, so that the change can be undone. */
function undoable({ owner, key }: Property, descriptor: PropertyDescriptor): PropertyDescriptor {
  const isPermanent = getOwnPropertyDescriptor(owner, key)?.configurable === false;
  return isPermanent ? descriptor : { ...descriptor, configurable: true };
}

/**
 * Makes `Object.freeze` and similar functions skip built-in objects when a simulated process calls
 * them, because their effect cannot be undone.
 */
function patchLocking(currentProcess: GetProcess): void {
  for (const name of ['freeze', 'seal', 'preventExtensions'] as const) {
    const lock: (owner: object) => object = Object[name];
    Reflect.set(Object, name, (owner: object) => {
      const process = currentProcess();
      if (process === null || !builtins.has(owner)) {
        return lock(owner);
      }
      process.machine.warn?.(`Object.${name} had no effect on built-in objects, such as Object.prototype`);
      process.builtinChanges.locked.add(owner);
      return owner;
    });
  }

  // Still report such objects as frozen, or a recursive deep freeze would never terminate.
  for (const name of ['isFrozen', 'isSealed'] as const) {
    const isLocked = Object[name];
    Object[name] = (owner: object) => isLocked(owner) || currentProcess()?.builtinChanges.locked.has(owner) === true;
  }
}
