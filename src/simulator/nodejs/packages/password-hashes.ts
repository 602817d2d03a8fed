// Adapts the native add-ons for bcrypt and Argon2. They draw salts from the real machine, which
// would make runs differ, and they are slow by design. So salts come from a counter, and results
// are cached.

import { createHash } from 'node:crypto';
import { type ModuleExports, overrideModule } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';
import type { NativeFunction } from './types.ts';

/** Changes a native function so that it takes its salt from `nextSalt`. */
type Salter = (real: NativeFunction, nextSalt: (password?: unknown) => Buffer) => NativeFunction;

const saltInOptions: Salter =
  (real, nextSalt) =>
  (password, options, ...rest) => {
    const given = (options ?? {}) as ModuleExports;
    return real(password, { ...given, salt: given['salt'] ?? nextSalt(password) }, ...rest);
  };

const saltAsArgument: Salter =
  (real, nextSalt) =>
  (password, cost, salt, ...rest) =>
    real(password, cost, salt ?? nextSalt(password), ...rest);

/** For bcrypt's `gen_salt`, which formats a salt from the random bytes in its third argument. */
const saltAsSeed: Salter =
  (real, nextSalt) =>
  (version, cost, _seed, ...rest) =>
    real(version, cost, nextSalt(), ...rest);

/**
 * Replaces the 22 random characters of a result such as `$2b$10$...`. Hexadecimal digits are valid
 * in bcrypt's Base64, but only a few characters may end a salt; `e` is one of them.
 */
const saltInResult: Salter =
  (real, nextSalt) =>
  (...args) => {
    const salt = `${nextSalt().toString('hex').slice(0, 21)}e`;
    const replace = (result: unknown): string => String(result).replace(/[^$]{22}/, salt);
    const result = real(...args);
    return result instanceof Promise ? result.then(replace) : replace(result);
  };

/** The add-ons that hash passwords, and their functions that need a salt. */
const salters: Readonly<Record<string, Readonly<Record<string, Salter>>>> = {
  argon2: {},
  bcrypt: { gen_salt: saltAsSeed, gen_salt_sync: saltAsSeed },
  '@node-rs/argon2': {
    hash: saltInOptions,
    hashSync: saltInOptions,
    hashRaw: saltInOptions,
    hashRawSync: saltInOptions,
  },
  '@node-rs/bcrypt': {
    hash: saltAsArgument,
    hashSync: saltAsArgument,
    genSalt: saltInResult,
    genSaltSync: saltInResult,
  },
};

export function isPasswordHash(addOn: string): boolean {
  return Object.hasOwn(salters, addOn);
}

/**
 * Makes an add-on's hashes deterministic, and computes each only once for all runs on this thread:
 * they are slow by design.
 */
export function adaptPasswordHash(simProcess: SimProcess, addOn: string, file: string, real: ModuleExports): object {
  const overrides: ModuleExports = {};
  for (const [name, value] of Object.entries(real)) {
    if (!/^(hash|verify|encrypt|compare|gen)/.test(name)) {
      continue;
    }
    const cached = memoize(`${file} ${name}`, value as NativeFunction);
    const salter = salters[addOn]?.[name];
    overrides[name] = salter === undefined ? cached : salter(cached, saltsOf(simProcess));
  }
  return overrideModule(real, overrides);
}

/**
 * Gives the package argon2 counter-based salts too. It draws its salts in JavaScript, so they are
 * already deterministic, but they would differ between seeds and so miss the cache.
 */
export function saltArgon2(simProcess: SimProcess, argon2: ModuleExports): ModuleExports {
  return Object.assign(argon2, { hash: saltInOptions(argon2['hash'] as NativeFunction, saltsOf(simProcess)) });
}

/**
 * How many salts each password has had in a run. The outer key is `machine.random`, which
 * identifies the run because all its machines share that object.
 */
const saltCounts = new WeakMap<object, Map<string, number>>();

/**
 * Returns a function that generates salts. They are unique within a run but independent of its
 * seed, so that all runs of a swarm can share cached hashes.
 */
function saltsOf({ machine }: SimProcess): (password?: unknown) => Buffer {
  const counts = saltCounts.getOrInsertComputed(machine.random, () => new Map<string, number>());
  return (password) => {
    const count = (counts.get(String(password)) ?? 0) + 1;
    counts.set(String(password), count);
    return createHash('sha256').update(`${count} ${password}`).digest().subarray(0, 16);
  };
}

const maxCachedResults = 50_000;
const results = new Map<string, unknown>();

/**
 * Caches the results of a pure function, whether it returns them, promises them or passes them to a
 * callback.
 */
function memoize(id: string, real: NativeFunction): NativeFunction {
  const copy = (value: unknown): unknown => (Buffer.isBuffer(value) ? Buffer.from(value) : structuredClone(value));
  return (...given) => {
    // Drop abort signals, because real timing would decide whether an abort reaches the add-on's
    // thread in time. Hashing takes no simulated time, so it always finishes before any abort.
    const args = given.map((value) => (value instanceof AbortSignal ? undefined : value));
    const key = createHash('sha256')
      .update(JSON.stringify([id, args]))
      .digest('base64');
    if (results.size >= maxCachedResults) {
      results.clear();
    }

    const callback = args.at(-1);
    if (typeof callback !== 'function') {
      const result = results.getOrInsertComputed(key, () => real(...args));
      return result instanceof Promise ? result.then(copy) : copy(result);
    }

    // Cache a promise of the arguments that the add-on passes to its callback.
    const inputs = args.slice(0, -1);
    const start = () => new Promise((resolve) => real(...inputs, (...values: unknown[]) => resolve(values)));
    const outcome = results.getOrInsertComputed(key, start) as Promise<readonly unknown[]>;
    void outcome.then(([error, value]) => callback(error, copy(value)), callback as NativeFunction);
    return undefined;
  };
}
