// Tracks which simulated process is running, and patches what all processes share.
//
// All simulated programs run on the harness's thread, in its realm (its set of built-in objects).
// Most of what they see is their own (globals.ts, modules/), but some things exist only once: the
// real `Date.now` and `Math.random`, and the events for uncaught errors, for example. Those are
// patched here to act for the current process. While no process is running, they behave as before,
// so the patches need never be undone.
//
// A *turn* of a process is one event, with the `process.nextTick` and promise callbacks that follow
// it.

import buffer from 'node:buffer';
import { Socket } from 'node:net';
import process from 'node:process';
import type { Clock } from '../../base/ports/clock.ts';
import type { EventLoop } from '../../base/ports/event-loop.ts';
import type { Random } from '../../base/random.ts';
import { callStack, isUserCode } from '../../base/subprocess/call-stack.ts';
import { addNodeLocator, heartbeat } from '../../base/subprocess/watchdog.ts';
import { type BuiltinChanges, patchReflection } from './builtin-changes.ts';
import { patchLocale, useTimeZone } from './locale.ts';

/** The events that Node emits for uncaught errors. */
export type ErrorOrigin = 'uncaughtException' | 'unhandledRejection';

/** The parts of a simulated process needed by the patched versions of Node's global functions. */
interface CurrentProcess {
  readonly name: string;
  readonly env: NodeJS.ProcessEnv;
  readonly machine: {
    readonly clock: Clock;
    readonly eventLoop: EventLoop;
    readonly warn?: ((message: string) => void) | undefined;
  };
  /**
   * The process's changes to built-in objects, such as adding `BigInt.prototype.toJSON`. So that no
   * other process sees them, they are applied for its turn, and collected and undone afterwards.
   */
  readonly builtinChanges: BuiltinChanges;
  readonly random: Random;
  readonly globals: Readonly<Record<string, unknown>> | null;
  handleUncaught(error: unknown, origin?: ErrorOrigin, promise?: unknown): void;
  emit(event: string, ...args: readonly unknown[]): boolean;
  endTurn(): void;
  warn(warning: Error): void;
  timeoutSignal(delayMs: number): AbortSignal;
  runInThreadPool<Value>(start: () => Promise<Value>): Promise<Value>;
  /** Records the program's attempts to use features that the simulator does not support. */
  readonly refusals: { callSite(): string; bypasses(error: Error): boolean; report(error: Error): void };
}

/**
 * The simulated process whose code is running, or null while the harness is running. It stays set
 * for a whole turn of Node's event loop, so the `process.nextTick` and promise callbacks that an
 * event triggers are attributed to the same process.
 */
let current: CurrentProcess | null = null;

function switchTo(next: CurrentProcess | null): void {
  current?.builtinChanges.undo();
  current = next;
  current?.builtinChanges.apply();
}

/** Ends the turn of the current process, and begins that of `next`. */
function beginTurn(next: CurrentProcess | null): void {
  current?.builtinChanges.collect();
  switchTo(next);
}

/**
 * Runs an event handler as the given simulated process. The process remains current afterwards, so
 * that its `process.nextTick` and promise callbacks are attributed to it too. The caller must call
 * the returned function once those have run.
 */
export function enterProcess(process: CurrentProcess, event: () => void): () => void {
  beginTurn(process);
  // Tell the watchdog that this thread is not blocked.
  heartbeat();
  useTimeZone(process.env);
  try {
    event();
  } catch (error) {
    try {
      process.handleUncaught(error);
    } catch (harnessError) {
      beginTurn(null);
      throw harnessError;
    }
  }
  return leaveProcess;
}

export function isCurrentProcess(process: object): boolean {
  return current === process;
}

/**
 * Returns the record of the unsupported features that the running program has tried to use
 * (refusals.ts), or undefined while the harness is running.
 */
export function currentRefusals(): CurrentProcess['refusals'] | undefined {
  return current?.refusals;
}

/** Runs code of the harness, such as a compiler, in the middle of a simulated process's turn. */
export function runAsHarness<Value>(call: () => Value): Value {
  const previous = current;
  switchTo(null);
  try {
    return call();
  } finally {
    switchTo(previous);
    heartbeat();
  }
}

/** Ends the turn of the current process. Code that runs from now on belongs to the harness. */
export function leaveProcess(): void {
  try {
    current?.endTurn();
  } finally {
    beginTurn(null);
  }
}

/**
 * The key of the method that cancels a simulated timer. The patched `clearTimeout`, `clearInterval`
 * and `clearImmediate` call this method instead of Node's originals. If Node's `clearImmediate`
 * received a simulated timer, it would decrement its count of real pending immediates and
 * eventually stop running them.
 */
export const stopTimer = Symbol('stop');

let isPatched = false;

/** Node's original `setImmediate`, saved before the global is replaced. */
const { setImmediate } = globalThis;

/**
 * Patches the few Node functions that all simulated programs on this thread share, such as
 * `Date.now` and `Math.random`. When a simulated program calls one, it uses that program's virtual
 * clock, seeded randomness and so on. For the harness and all other code, the behaviour is
 * unchanged.
 */
export function installPatches(): void {
  patchProcessMethods();
  if (isPatched) {
    return;
  }
  isPatched = true;
  patchProcessEmit();
  patchTimers();
  for (const name of ['process', 'performance', 'crypto', 'MessageChannel', 'BroadcastChannel']) {
    forwardGlobal(name);
  }
  forbidRealConnections();
  patchRealm(globalThis);
  addNodeLocator(() => current?.name);
  patchBlob();
  patchFile();
  patchReflection(() => current);
}

/**
 * Routes uncaught errors and warnings to the simulated process that caused them. Node emits them as
 * events on the real process.
 */
function patchProcessEmit(): void {
  const { emit } = process;
  const patchedEmit = (name: string | symbol, ...args: readonly unknown[]): boolean => {
    const owner = current;
    if (owner === null) {
      return Reflect.apply(emit, process, [name, ...args]);
    }

    if (name === 'rejectionHandled') {
      return owner.emit(name, ...args);
    }
    if (name === 'uncaughtExceptionMonitor') {
      return false;
    }
    if (name === 'warning') {
      owner.warn(args[0] as Error);
      return true;
    }
    if (name !== 'uncaughtException' && name !== 'unhandledRejection') {
      return Reflect.apply(emit, process, [name, ...args]);
    }

    // After an uncaught exception, Node postpones the remaining `process.nextTick` callbacks until
    // a `setImmediate` callback. Pause virtual time until they have run, so that they still count
    // as part of this event.
    const releaseClock = owner.machine.eventLoop.hold();
    setImmediate(() => void setImmediate(releaseClock));
    owner.handleUncaught(args[0], name, args[1]);
    return true;
  };
  process.emit = patchedEmit as typeof process.emit;
}

/**
 * Patches Node's real timers and `fetch` to forward a simulated program's calls to that
 * program's simulated versions. Programs normally see only their own globals (see
 * module-loader.ts), but some code reaches the real ones, for example via
 * `new Function('return this')()`.
 */
function patchTimers(): void {
  const { setTimeout, setInterval, fetch } = globalThis;
  const real = { setTimeout, setInterval, setImmediate, fetch };
  for (const name of ['setTimeout', 'setInterval', 'setImmediate', 'fetch'] as const) {
    const override = (...args: readonly unknown[]): unknown => {
      const target = current?.globals?.[name] ?? real[name];
      return Reflect.apply(target as () => unknown, globalThis, args);
    };
    Object.defineProperty(globalThis, name, {
      // Inherit the real function's properties, such as `util.promisify.custom`.
      value: Object.setPrototypeOf(override, real[name]),
      writable: true,
      configurable: true,
    });
  }

  for (const name of ['clearTimeout', 'clearInterval', 'clearImmediate'] as const) {
    const clear = globalThis[name] as (timer: unknown) => void;
    const override = (timer: { [stopTimer]?: () => void } | undefined): void => {
      if (timer?.[stopTimer] === undefined) {
        clear(timer);
      } else {
        timer[stopTimer]();
      }
    };
    Object.defineProperty(globalThis, name, { value: override, writable: true, configurable: true });
  }

  intercept(performance, 'now', () => (current === null ? undefined : current.machine.clock.nowNs() / 1e6));
  intercept(AbortSignal, 'timeout', (delayMs: number) => current?.timeoutSignal(delayMs));
}

/**
 * The methods of the real `process` that would touch the real machine. A program can reach them
 * without meaning to: `path.resolve` calls the real `process.cwd`, for example.
 */
const forwardedProcessMethods = [
  'getBuiltinModule',
  'binding',
  '_linkedBinding',
  'dlopen',
  'cwd',
  'chdir',
  'loadEnvFile',
  'exit',
  'reallyExit',
  'abort',
];

const processForwarders = new WeakSet<object>();

/**
 * Redirects a simulated program's calls on the real `process` to its own `process`. A method that
 * has been replaced since the last call is patched again. For example, testcontainers loads
 * graceful-fs, whose `process.cwd` returns a cached result.
 */
function patchProcessMethods(): void {
  for (const name of forwardedProcessMethods) {
    const realMethod = Reflect.get(process, name) as () => unknown;
    if (processForwarders.has(realMethod)) {
      continue;
    }
    const forwarder = (...args: readonly unknown[]): unknown => {
      const override = current?.globals?.['process'] as Record<string, () => unknown> | undefined;
      return Reflect.apply(override?.[name] ?? realMethod, process, args);
    };
    processForwarders.add(forwarder);
    Reflect.set(process, name, forwarder);
  }
}

/**
 * A simulated program must never open a real connection. This could happen if a system's clients
 * use a database driver that was loaded outside the simulation.
 */
function forbidRealConnections(): void {
  intercept(Socket.prototype, 'connect', (args: unknown) => {
    // The first argument is a port, an options object, or Node's internal `[options, callback]`.
    const [options] = Array.isArray(args) ? args : [args];
    const port = Number((options as { readonly port?: unknown } | null)?.port ?? options);
    // If the port is invalid, fall through to Node's implementation, which throws the usual error.
    if (current === null || !(port >= 0 && port < 65_536)) {
      return undefined;
    }
    throw new Error(
      'a simulated program tried to use the real network: pass the system as a module path, so that its packages load inside the simulation',
    );
  });
}

/**
 * Redefines a global so that a simulated program's code gets that program's version of it, while
 * harness code still gets the real one.
 */
function forwardGlobal(name: string): void {
  let real: unknown = Reflect.get(globalThis, name);
  const get = (): unknown => {
    const globals = current?.globals;
    if (!globals) {
      return real;
    }
    const [caller] = callStack(get, 1);
    return isUserCode(caller) ? globals[name] : real;
  };
  const set = (value: unknown): void => {
    real = value;
  };
  Object.defineProperty(globalThis, name, { configurable: true, get, set });
}

/**
 * Patches the clock, the randomness and the locale of a realm: the main one, or a context of
 * `node:vm`.
 */
export function patchRealm(realm: typeof globalThis): void {
  // A context may have been given objects of the main realm, which are patched already. They are
  // recognized by being instances of the main realm's `Object`.
  const needsPatch = (name: 'Date' | 'Math' | 'Intl' | 'Number' | 'String' | 'Temporal'): boolean =>
    realm[name] !== undefined && (realm === globalThis || !(realm[name] instanceof Object));
  if (needsPatch('Math')) {
    intercept(realm.Math, 'random', () => current?.random.fraction());
  }
  if (needsPatch('Temporal')) {
    patchTemporal(realm.Temporal);
  }
  if (!needsPatch('Date')) {
    return;
  }
  intercept(realm.Date, 'now', () => current?.machine.clock.wallMs());
  if (needsPatch('Intl') && needsPatch('Number') && needsPatch('String')) {
    patchLocale(realm, () => current);
  }
  Object.defineProperty(realm, 'Date', {
    value: patchDateClass(realm.Date),
    writable: true,
    enumerable: false,
    configurable: true,
  });
}

/** Makes `Temporal.Now` read the virtual clock. */
function patchTemporal({ Now, Instant }: typeof Temporal): void {
  const instant = () => current && Instant.fromEpochMilliseconds(Math.floor(current.machine.clock.wallMs()));
  const zoned = (zone: Temporal.TimeZoneLike = Now.timeZoneId()) => instant()?.toZonedDateTimeISO(zone);
  intercept(Now, 'instant', instant);
  intercept(Now, 'zonedDateTimeISO', zoned);
  intercept(Now, 'plainDateTimeISO', (zone?: Temporal.TimeZoneLike) => zoned(zone)?.toPlainDateTime());
  intercept(Now, 'plainDateISO', (zone?: Temporal.TimeZoneLike) => zoned(zone)?.toPlainDate());
  intercept(Now, 'plainTimeISO', (zone?: Temporal.TimeZoneLike) => zoned(zone)?.toPlainTime());
}

/**
 * Wraps a `Date` class so that it gets the current time from `Date.now`. Its instances are ordinary
 * dates.
 */
function patchDateClass(real: DateConstructor): DateConstructor {
  const { now } = real;
  const patched: DateConstructor = new Proxy(real, {
    apply: () => new real(now()).toString(),
    construct: (_, args, newTarget) => {
      const dateArgs = args.length === 0 ? [now()] : args;
      const isSubclass = newTarget !== patched;
      return Reflect.construct(real, dateArgs, isSubclass ? newTarget : real);
    },
  });
  real.prototype.constructor = patched;
  return patched;
}

/**
 * Pauses virtual time while a program reads a `Blob`, because Node completes such reads in later
 * event loop turns.
 */
function patchBlob(): void {
  const { prototype } = Blob;
  const { stream, arrayBuffer } = prototype;
  const replace = (name: string, value: (this: Blob) => unknown): void =>
    void Object.defineProperty(prototype, name, { value, writable: true, enumerable: true, configurable: true });
  const readAll = (blob: Blob, reader = current): Promise<ArrayBuffer> =>
    reader === null ? arrayBuffer.call(blob) : reader.runInThreadPool(() => arrayBuffer.call(blob));

  replace('arrayBuffer', function () {
    return readAll(this);
  });

  // Reimplement `text` and `bytes` rather than wrapping Node's versions. In some Node versions they
  // call the patched `arrayBuffer`. That inner read would be queued behind the outer one that is
  // waiting for it, causing a deadlock.
  replace('text', async function () {
    return new TextDecoder().decode(await readAll(this));
  });
  replace('bytes', async function () {
    return new Uint8Array(await readAll(this));
  });

  replace('stream', function () {
    const reader = current;
    if (reader === null) {
      return Reflect.apply(stream, this, []);
    }
    const pull = async (controller: ReadableByteStreamController): Promise<void> => {
      const content = await readAll(this, reader);
      if (content.byteLength > 0) {
        controller.enqueue(new Uint8Array(content));
      }
      controller.close();
      // A reader that brought its own buffer sees the end only once its request is answered.
      (controller.byobRequest as unknown as ReadableStreamBYOBRequest | null)?.respond(0);
    };
    return new ReadableStream({ type: 'bytes', pull });
  });
}

/** Makes `File` take its default `lastModified` from the virtual clock instead of the real one. */
function patchFile(): void {
  const patched = new Proxy(buffer.File, {
    construct: (real, args, newTarget) => {
      const [parts, name, options] = args;
      const dated = [
        parts,
        name,
        { type: options?.type, endings: options?.endings, lastModified: options?.lastModified ?? Date.now() },
      ];
      return Reflect.construct(real, current === null || args.length < 2 ? args : dated, newTarget);
    },
  });
  patched.prototype.constructor = patched;
  Object.assign(buffer, { File: patched });
  Object.assign(globalThis, { File: patched });
}

/** The names that are on the real `globalThis` only because of `shareGlobal`. */
export const sharedGlobalNames = new Set<PropertyKey>();

/**
 * Makes the bare identifier `name` work after a simulated program sets `globalThis[name]`. A
 * program's `globalThis` is its own object, but bare identifiers are looked up on the real one.
 * This adds an accessor there that forwards to the running program's value.
 */
export function shareGlobal(name: string): void {
  if (name in globalThis) {
    return;
  }
  sharedGlobalNames.add(name);
  Object.defineProperty(globalThis, name, {
    configurable: true,
    get: () => {
      const globals = current?.globals ?? {};
      return Object.hasOwn(globals, name) ? globals[name] : undefined;
    },
    set: (value: unknown) => {
      const property = { value, writable: true, enumerable: true, configurable: true };
      Object.defineProperty(current?.globals ?? globalThis, name, property);
    },
  });
}

/**
 * Patches a function to return the result of `override`. If `override` returns undefined, for
 * example because no simulated program is running, the call falls through to the real function.
 */
function intercept<Arg>(owner: object, name: string, override: (arg: Arg) => unknown): void {
  const real = Reflect.get(owner, name) as () => unknown;
  const value = function (this: unknown, ...args: [Arg]): unknown {
    return override(...args) ?? Reflect.apply(real, this, args);
  };
  Object.defineProperty(owner, name, { value, writable: true, configurable: true });
}
