// Loads native add-ons (`.node` files) for a simulated program. Native code bypasses the simulated
// clock, disk and network, so only add-ons that do pure computation can be used.

import type fs from 'node:fs';
import { createRequire } from 'node:module';
import { basename } from 'node:path';
import { clearTimeout, setTimeout } from 'node:timers';
import { bindContext } from '../../../base/bind-context.ts';
import { packageOf } from '../call-sites.ts';
import { runAsHarness } from '../current.ts';
import { createPlaceholder, NotSimulatedError, refuse } from '../not-simulated.ts';
import { defineValue, type ModuleExports } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';
import { adaptPasswordHash, isPasswordHash } from './password-hashes.ts';
import { redirectSharpFiles } from './sharp.ts';
import type { NativeFunction, ProgramModules } from './types.ts';

/**
 * Well-known add-ons that use the disk, the network or other processes. They have no fallback in
 * JavaScript, and are refused even if the system lists them in `addOns`.
 */
const ioAddOns = {
  nameParts: ['sqlite', 'libsql', 'duckdb', 'rocksdb', 'prisma', 'kafka'],
  names: [
    'leveldown',
    'classic-level',
    '@lmdb/lmdb',
    'libpq',
    'oracledb',
    'couchbase',
    'zeromq',
    'grpc',
    'uWebSockets.js',
    'node-pty',
    'fs-ext',
    '@parcel/watcher',
    '@temporalio/core-bridge',
  ],
};

/**
 * How much real time a call may take. An add-on that takes longer is probably waiting for an event.
 */
const callTimeoutMs = 60_000;

/**
 * Loads a native add-on that only computes: a password hash, the image library sharp, or one in
 * `allowed`, which is the system's `addOns`. Throws `NotSimulatedError` for all others.
 */
export function loadAddOn(
  simProcess: SimProcess,
  modules: ProgramModules,
  file: string,
  allowed: readonly string[],
): unknown {
  // Binaries often have a package for each platform, such as `@node-rs/argon2-linux-x64-gnu`.
  const name = (packageOf(file) ?? basename(file, '.node')).replace(/[-/.](linux|darwin|win32|freebsd).*/, '');
  const subject = `the add-on ${name}`;
  const load = () => runAsHarness(() => createRequire(file)(file) as ModuleExports);
  const inVirtualTime = (exports: unknown) => new AddOnWrapper(simProcess, subject).wrap(exports) as ModuleExports;

  if (isPasswordHash(name)) {
    return inVirtualTime(adaptPasswordHash(simProcess, name, file, load()));
  }
  if (name === 'sharp' || name === '@img/sharp') {
    return redirectSharpFiles(inVirtualTime(load()), modules.require('node:fs') as typeof fs);
  }
  if (ioAddOns.names.includes(name) || ioAddOns.nameParts.some((part) => name.includes(part))) {
    return refuse(subject);
  }
  if (allowed.includes(name)) {
    simProcess.machine.warn?.(`${subject} ran outside the simulation, so no fault reached it`);
    return inVirtualTime(load());
  }

  const remedy = `If it only computes, add \`addOns: ['${name}']\` to the system. Otherwise use --backend docker.`;
  const error = new NotSimulatedError(subject, remedy);
  // If this error is already certain to fail the run, return a stub that does nothing. The program
  // then continues, and reveals what else it needs that cannot be simulated.
  if (simProcess.refusals.bypasses(error)) {
    return createPlaceholder();
  }
  // Record the error and throw it to the program, but do not end the run, because many packages try
  // an add-on and then fall back to JavaScript.
  simProcess.refusals.note(error);
  if (simProcess.isServing) {
    simProcess.machine.warn?.(`${error.message}, and the program went on without it`);
  }
  throw error;
}

/**
 * Gives one process its own copy of an add-on's exports. Virtual time stands still until each call
 * has settled its promise or called its callback.
 */
class AddOnWrapper {
  readonly #process: SimProcess;
  readonly #subject: string;
  readonly #copies = new Map<unknown, object>();
  /** The prototypes of the add-on's classes. */
  readonly #prototypes = new Set<unknown>();

  constructor(simProcess: SimProcess, subject: string) {
    this.#process = simProcess;
    this.#subject = subject;
  }

  /** Copies functions and plain objects, with all that they contain. Other values are shared. */
  wrap(real: unknown): unknown {
    const isFunction = typeof real === 'function';
    if (!isFunction && (!real || Object.getPrototypeOf(real) !== Object.prototype)) {
      return real;
    }
    if (this.#copies.has(real)) {
      return this.#copies.get(real);
    }

    const copy = isFunction ? this.#wrapFunction(real as NativeFunction) : {};
    this.#copies.set(real, copy);
    for (const name of Object.getOwnPropertyNames(real)) {
      if (!(name in copy)) {
        defineValue(copy, name, this.wrap((real as ModuleExports)[name]));
      }
    }
    return copy;
  }

  #wrapFunction(real: NativeFunction): object {
    const addOn = this;
    function wrapper(this: unknown, ...args: readonly unknown[]): unknown {
      if (new.target !== undefined) {
        return addOn.#wrapMethods(Reflect.construct(real, args, new.target));
      }
      return addOn.#call((...values) => Reflect.apply(real, this, values), args);
    }
    this.#prototypes.add(real.prototype);
    return Object.assign(wrapper, { prototype: real.prototype });
  }

  /**
   * Wraps the methods of a native object on the object itself, because all processes share its
   * prototype.
   */
  #wrapMethods(object: unknown): unknown {
    if (typeof object !== 'object' || object === null) {
      return object;
    }
    for (let owner = Object.getPrototypeOf(object); owner !== null; owner = Object.getPrototypeOf(owner)) {
      if (!this.#prototypes.has(owner)) {
        continue;
      }
      for (const [name, { value }] of Object.entries(Object.getOwnPropertyDescriptors(owner))) {
        const isMethod = name !== 'constructor' && typeof value === 'function';
        // Also skip a method that a subclass overrides, or that is wrapped already.
        if (!isMethod || Reflect.get(object, name) !== value) {
          continue;
        }
        Reflect.defineProperty(object, name, { value: this.wrap(value), writable: true, configurable: true });
      }
    }
    return object;
  }

  #call(real: NativeFunction, args: readonly unknown[]): unknown {
    const last = args.at(-1);
    const result =
      typeof last === 'function'
        ? this.#callWithCallback(real, args.slice(0, -1), last as NativeFunction)
        : real(...args);
    if (!(result instanceof Promise)) {
      return this.#wrapMethods(result);
    }
    return this.#waitFor(result).then((value) => this.#wrapMethods(value));
  }

  /**
   * Calls a native function that takes a callback. The add-on may invoke the callback
   * synchronously, or else once later. Any further invocation would come at an unpredictable real
   * time, which cannot be simulated, so it ends the run with an error.
   */
  #callWithCallback(real: NativeFunction, args: readonly unknown[], callback: NativeFunction): unknown {
    let stage: 'calling' | 'waiting' | 'over' = 'calling';
    let isSynchronous = false;
    const { promise: outcome, resolve: resolveOutcome } = Promise.withResolvers<readonly unknown[]>();

    const result = real(...args, (...values: readonly unknown[]): unknown => {
      switch (stage) {
        case 'calling':
          isSynchronous = true;
          return callback(...values);
        case 'waiting':
          stage = 'over';
          return resolveOutcome(values);
        case 'over':
          return this.#endRunBecauseOf('an event');
      }
    });
    if (isSynchronous || result instanceof Promise) {
      stage = 'over';
      return result;
    }

    stage = 'waiting';
    const done = bindContext(callback);
    // Use `nextTick`, so that an error in the callback becomes an uncaught exception instead of a
    // rejection.
    void this.#waitFor(outcome).then((values) => process.nextTick(done, ...values));
    return result;
  }

  #waitFor<Value>(work: Promise<Value>): Promise<Value> {
    // Avoid an unhandled rejection if `work` fails before the simulated thread pool, which may be
    // busy with earlier tasks, begins to await it.
    work.catch(() => undefined);
    return this.#process.runInThreadPool(() => this.#withRealTimeout(work));
  }

  #withRealTimeout<Value>(work: Promise<Value>): Promise<Value> {
    return new Promise((resolve, reject) => {
      const timer = setTimeout(() => {
        this.#endRunBecauseOf(`a call of over ${callTimeoutMs / 1000} s`);
        reject(new Error('timed out'));
      }, callTimeoutMs);
      void work.finally(() => clearTimeout(timer)).then(resolve, reject);
    });
  }

  #endRunBecauseOf(what: string): void {
    this.#process.schedule(0, () => this.#process.terminate(new NotSimulatedError(`${what} in ${this.#subject}`)));
  }
}
