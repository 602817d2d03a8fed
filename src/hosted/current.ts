import { Socket } from 'node:net';
import type { Clock } from '../base/clock.ts';
import type { EventLoop } from '../base/event-loop.ts';
import type { Random } from '../base/random.ts';

/** The events that Node emits for uncaught errors. */
export type ErrorOrigin = 'uncaughtException' | 'unhandledRejection';

/** The parts of a simulated process needed by the patched versions of Node's global functions. */
interface Entered {
  readonly machine: { readonly clock: Clock; readonly eventLoop: EventLoop };
  readonly random: Random;
  readonly globals: Readonly<Record<string, unknown>> | null;
  uncaught(error: unknown, origin?: ErrorOrigin, promise?: unknown): void;
  emit(event: string, ...values: readonly unknown[]): boolean;
  endTurn(): void;
  warn(warning: Error): void;
  abortAfter(delayMs: number): AbortSignal;
  inThread<Value>(start: () => Promise<Value>): Promise<Value>;
  refused(error: Error): void;
}

/**
 * The currently running simulated process, or null while the harness is running. It stays the same for a whole turn of Node's event loop, so all
 * ticks and promise continuations in that turn belong to it.
 */
let current: Entered | null = null;

/** Makes a process current and runs one of its events. Returns a function that ends the process's event loop turn. */
export function enter(process: Entered, event: () => void): () => void {
  current = process;
  try {
    event();
  } catch (error) {
    try {
      process.uncaught(error);
    } catch (harnessError) {
      current = null;
      throw harnessError;
    }
  }
  return leave;
}

/** Reports that the running program has called a function that is not simulated. */
export function reportRefusal(error: Error): void {
  current?.refused(error);
}

function leave(): void {
  try {
    current?.endTurn();
  } finally {
    current = null;
  }
}

/**
 * The key of the method that clears a simulated timer. Such a timer must never be passed to Node's own `clearImmediate`. Node would undercount its
 * pending `setImmediate` callbacks and stop running them.
 */
export const stopTimer = Symbol('stop');

let isTakenOver = false;

/** Node's original `setImmediate`, saved before the global is replaced. */
const { setImmediate } = globalThis;

/**
 * Patches the few Node functions that all programs on this thread share. Each patched function acts on behalf of the simulated program that calls it.
 * For the harness and all other code, the behaviour is unchanged.
 */
export function takeOver(): void {
  if (isTakenOver) return;
  isTakenOver = true;
  takeOverErrors();
  takeOverGlobals();
  takeOverBlobs();
}

/** Routes uncaught errors and warnings to the simulated process that caused them. Node emits them as events on the real process. */
function takeOverErrors(): void {
  const { emit } = process;
  const own = (name: string | symbol, ...values: readonly unknown[]): boolean => {
    const guilty = current;
    if (guilty !== null && name === 'rejectionHandled') return guilty.emit(name, ...values);
    if (guilty !== null && name === 'uncaughtExceptionMonitor') return false;
    if (guilty !== null && name === 'warning') {
      guilty.warn(values[0] as Error);
      return true;
    }
    if (guilty === null || (name !== 'uncaughtException' && name !== 'unhandledRejection')) {
      return Reflect.apply(emit, process, [name, ...values]);
    }
    // Pause virtual time until Node has run the remaining `process.nextTick` callbacks. After an uncaught exception, Node defers them to a
    // `setImmediate` callback.
    const goOn = guilty.machine.eventLoop.hold();
    setImmediate(() => void setImmediate(goOn));
    guilty.uncaught(values[0], name, values[1]);
    return true;
  };
  process.emit = own as typeof process.emit;
}

/**
 * Makes Node's real global functions act on behalf of the simulated program that calls them. Programs have their own globals (see
 * program-modules.ts), but some code reaches the real ones, for example via `new Function('return this')()`.
 */
function takeOverGlobals(): void {
  const { setTimeout, setInterval, fetch } = globalThis;
  const real = { setTimeout, setInterval, setImmediate, fetch };
  for (const name of ['setTimeout', 'setInterval', 'setImmediate', 'fetch'] as const) {
    const own = (...values: readonly unknown[]): unknown =>
      Reflect.apply((current?.globals?.[name] ?? real[name]) as () => unknown, globalThis, values);
    Object.defineProperty(globalThis, name, {
      value: Object.setPrototypeOf(own, real[name]),
      writable: true,
      configurable: true,
    });
  }
  // These methods of the real `process` would touch the real machine. Redirect calls from a simulated program to that program's own versions.
  for (const name of ['getBuiltinModule', 'binding', '_linkedBinding', 'dlopen', 'chdir', 'loadEnvFile']) {
    const onReal = Reflect.get(process, name) as () => unknown;
    Reflect.set(process, name, (...values: readonly unknown[]): unknown => {
      const own = current?.globals?.['process'] as Record<string, () => unknown> | undefined;
      return Reflect.apply(own?.[name] ?? onReal, process, values);
    });
  }
  for (const name of ['clearTimeout', 'clearInterval', 'clearImmediate'] as const) {
    const clear = globalThis[name] as (timer: unknown) => void;
    const own = (timer: { [stopTimer]?: () => void } | undefined): void => {
      if (timer?.[stopTimer] === undefined) clear(timer);
      else timer[stopTimer]();
    };
    Object.defineProperty(globalThis, name, { value: own, writable: true, configurable: true });
  }
  dispatch(Date, 'now', () => current?.machine.clock.wallMs());
  dispatch(Math, 'random', () => current?.random.fraction());
  dispatch(performance, 'now', () => (current === null ? undefined : current.machine.clock.nowNs() / 1e6));
  dispatch(AbortSignal, 'timeout', (delayMs) => current?.abortAfter(delayMs));
  // A simulated program must never open a real connection. This could happen if a system's clients use a database driver that was loaded outside the
  // simulation.
  dispatch(Socket.prototype, 'connect', (given: unknown) => {
    const [options] = Array.isArray(given) ? given : [given];
    const port = Number((options as { readonly port?: unknown } | null)?.port ?? options);
    // If the port is invalid, fall through to Node's implementation, which throws the usual error.
    if (current === null || !(port >= 0 && port < 65_536)) return undefined;
    throw new Error(
      'a simulated program would reach the real network: give the path of the module that defines the system, so that its packages are loaded again',
    );
  });
}

/** Pauses virtual time while a program reads a `Blob`, because Node completes such reads in later event loop turns. */
function takeOverBlobs(): void {
  const { prototype } = Blob;
  const { stream, arrayBuffer } = prototype;
  const replace = (name: string, value: (this: Blob) => unknown): void =>
    void Object.defineProperty(prototype, name, { value, writable: true, enumerable: true, configurable: true });
  const wholeOf = (blob: Blob): Promise<ArrayBuffer> => {
    const read = (): Promise<ArrayBuffer> => Reflect.apply(arrayBuffer, blob, []) as Promise<ArrayBuffer>;
    return current === null ? read() : current.inThread(read);
  };
  replace('arrayBuffer', function () {
    return wholeOf(this);
  });
  // Reimplement these methods rather than wrapping them. In some Node versions they call `arrayBuffer`, which would deadlock.
  replace('text', async function () {
    return new TextDecoder().decode(await wholeOf(this));
  });
  if ('bytes' in prototype) {
    replace('bytes', async function () {
      return new Uint8Array(await wholeOf(this));
    });
  }
  replace('stream', function () {
    const reader = current;
    if (reader === null) return Reflect.apply(stream, this, []);
    const pull = async (controller: ReadableByteStreamController): Promise<void> => {
      const content = await reader.inThread(() => Reflect.apply(arrayBuffer, this, []) as Promise<ArrayBuffer>);
      if (content.byteLength > 0) controller.enqueue(new Uint8Array(content));
      controller.close();
      (controller.byobRequest as unknown as ReadableStreamBYOBRequest | null)?.respond(0);
    };
    return new ReadableStream({ type: 'bytes', pull });
  });
}

/** Makes a global that a program has set through `globalThis` accessible by its bare name. Each program sees its own value. */
export function shareGlobal(name: string): void {
  if (name in globalThis) return;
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
 * Patches a function to return the result of `own`. If `own` returns undefined, for example because no simulated program is running, the call falls
 * through to the real function.
 */
function dispatch(owner: object, name: string, own: (given: number) => unknown): void {
  const real = Reflect.get(owner, name) as () => unknown;
  const value = function (this: unknown, ...given: [number]): unknown {
    return own(...given) ?? Reflect.apply(real, this, given);
  };
  Object.defineProperty(owner, name, { value, writable: true, configurable: true });
}
