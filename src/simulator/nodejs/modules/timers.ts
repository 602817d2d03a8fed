import { AsyncResource } from 'node:async_hooks';
import { promisify } from 'node:util';
import type { Timer } from '../../../base/ports/clock.ts';
import { stopTimer } from '../current.ts';
import type { SimProcess } from '../sim-process.ts';

/** The longest delay that Node accepts. It treats longer ones as 1 ms. */
export const maxTimerDelayMs = 2 ** 31 - 1;

export type SimTimeout = Timeout;

type TimerCallback = (...args: unknown[]) => void;

/** Implementations of `node:timers` and `node:timers/promises` that run on virtual time. */
export interface SimTimers {
  setTimeout(callback: TimerCallback, delayMs?: number, ...args: unknown[]): Timeout;
  setInterval(callback: TimerCallback, delayMs?: number, ...args: unknown[]): Timeout;
  setImmediate(callback: TimerCallback, ...args: unknown[]): Immediate;
  clearTimeout(timer: unknown): void;
  clearInterval(timer: unknown): void;
  clearImmediate(immediate: unknown): void;
  readonly promises: object;
}

interface TimeoutOptions {
  readonly id: number;
  readonly callback: TimerCallback;
  readonly delayMs: unknown;
  readonly args: readonly unknown[];
  readonly repeats: boolean;
}

/**
 * The object returned by `setTimeout`. The underscore-prefixed fields mirror those of Node's
 * `Timeout`, because other code reads them.
 */
class Timeout {
  readonly _idleTimeout: number;
  // The timer's callback. Node calls this field `_onTimeout`, but that name must be avoided here.
  // Node's own `clearTimeout` treats any object with that field as a real timer.
  readonly #callback: TimerCallback;
  _destroyed = false;
  readonly #process: SimProcess;
  readonly #args: readonly unknown[];
  readonly #repeats: boolean;
  readonly #asyncResource = new AsyncResource('Timeout');
  readonly #timersById: Map<number, Timeout>;
  readonly #id: number;
  #timer: Timer | null = null;
  #isReferenced = true;

  constructor(
    process: SimProcess,
    timersById: Map<number, Timeout>,
    { id, callback, delayMs, args, repeats }: TimeoutOptions,
  ) {
    validateCallback(callback);
    const requestedMs = Number(delayMs);
    this._idleTimeout = requestedMs >= 1 && requestedMs <= maxTimerDelayMs ? Math.trunc(requestedMs) : 1;
    this.#callback = callback;
    this.#process = process;
    this.#timersById = timersById;
    this.#id = id;
    this.#args = args;
    this.#repeats = repeats;
    // Record which line of the program created this timer.
    process.callSites?.remember(this);
    this.#start();
  }

  refresh(): this {
    if (!this._destroyed) {
      this.#start();
    }
    return this;
  }

  ref(): this {
    this.#isReferenced = true;
    if (this.#timer !== null) {
      this.#process.refHandle(this);
    }
    return this;
  }

  unref(): this {
    this.#isReferenced = false;
    this.#process.unrefHandle(this);
    return this;
  }

  hasRef(): boolean {
    return this.#isReferenced;
  }

  /** The simulator patches Node's real `clearTimeout` to call this for a simulated timer. */
  [stopTimer](): void {
    this.close();
  }

  close(): this {
    this.#timer?.cancel();
    this.#timer = null;
    this.#process.unrefHandle(this);
    this._destroyed = true;
    this.#timersById.delete(this.#id);
    return this;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /**
   * Returns the timer's numeric ID. Programs may store the ID instead of the object and use it to
   * clear the timer later.
   */
  [Symbol.toPrimitive](): number {
    this.#timersById.set(this.#id, this);
    return this.#id;
  }

  #start(): void {
    this.#timer?.cancel();
    this.#timer = this.#process.machine.clock.setTimer(this._idleTimeout, () => this.#fire());
    if (this.#isReferenced) {
      this.#process.refHandle(this);
    }
  }

  #fire(): void {
    this.#process.phase = 'timers';
    this.#timer = null;
    this.#process.unrefHandle(this);
    if (!this.#repeats) {
      this.#timersById.delete(this.#id);
    }
    try {
      this.#asyncResource.runInAsyncScope(this.#callback, this, ...this.#args);
    } finally {
      // Reschedule an interval only after its callback has run, so that timers set by the callback
      // fire first.
      if (this.#repeats && !this._destroyed && this.#timer === null) {
        this.#start();
      }
    }
  }
}

/** An object with a socket-style idle timeout. */
export interface IdleTimeoutTarget {
  timeout?: number | undefined;
  emit(name: 'timeout'): boolean;
  on(name: string, listener: () => void): unknown;
  once(name: string, listener: () => void): unknown;
  off(name: string, listener: () => void): unknown;
}

/** A socket's idle timer. Emits `timeout` on the socket after a period of inactivity. */
export class IdleTimer {
  readonly #owner: IdleTimeoutTarget;
  readonly #timers: SimTimers;
  #timer: SimTimeout | null = null;

  constructor(owner: IdleTimeoutTarget, timers: SimTimers) {
    this.#owner = owner;
    this.#timers = timers;
    owner.on('close', () => this.stop());
  }

  /** Sets the idle timeout, like `socket.setTimeout`. */
  set(delayMs: number, done?: () => void): void {
    this.stop();
    this.#owner.timeout = delayMs;
    if (delayMs > 0) {
      this.#timer = this.#timers.setTimeout(() => this.#owner.emit('timeout'), delayMs).unref();
    }
    if (done === undefined) {
      return;
    }
    if (delayMs > 0) {
      this.#owner.once('timeout', done);
    } else {
      this.#owner.off('timeout', done);
    }
  }

  refresh(): void {
    this.#timer?.refresh();
  }

  stop(): void {
    this.#timer?.close();
    this.#timer = null;
  }
}

/** The object that `setImmediate` returns. */
class Immediate {
  readonly #asyncResource = new AsyncResource('Immediate');
  #callback: TimerCallback | null;
  readonly #args: readonly unknown[];

  constructor(callback: TimerCallback, args: readonly unknown[]) {
    this.#callback = callback;
    this.#args = args;
  }

  run(): void {
    if (this.#callback !== null) {
      this.#asyncResource.runInAsyncScope(this.#callback, undefined, ...this.#args);
    }
  }

  [stopTimer](): void {
    this.#callback = null;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  hasRef(): boolean {
    return this.#callback !== null;
  }
}

/**
 * The pending `setImmediate` callbacks. Those added by another immediate wait for the next turn of
 * the event loop. Each runs as a separate event of the simulator, so that `process.nextTick`
 * callbacks and promise continuations run between them.
 */
class ImmediateQueue {
  readonly #process: SimProcess;
  #thisTurn: (() => void)[] = [];
  #nextTurn: (() => void)[] = [];

  constructor(process: SimProcess) {
    this.#process = process;
  }

  add(immediate: Immediate): void {
    const wasEmpty = this.#thisTurn.length === 0 && this.#nextTurn.length === 0;
    this.#nextTurn.push(this.#process.continuation(() => immediate.run()));
    if (wasEmpty) {
      this.#process.scheduleInPhase('immediates', this.#runNext);
    }
  }

  readonly #runNext = (): void => {
    this.#process.phase = 'immediates';
    if (this.#thisTurn.length === 0) {
      this.#thisTurn = this.#nextTurn;
      this.#nextTurn = [];
    }
    const run = this.#thisTurn.shift();

    // Schedule the next callback first, because the current one may throw.
    if (this.#thisTurn.length > 0) {
      this.#process.schedule(0, this.#runNext);
    } else if (this.#nextTurn.length > 0) {
      this.#process.scheduleInPhase('immediates', this.#runNext);
    }
    run?.();
  };
}

/**
 * Throws if the callback is not a function. `queueMicrotask` is called only to get Node's error.
 */
function validateCallback(callback: unknown): void {
  if (typeof callback !== 'function') {
    queueMicrotask(callback as never);
  }
}

export function createTimersModule(process: SimProcess): SimTimers {
  const timersById = new Map<number, Timeout>();
  let lastId = 0;
  const start = (options: Omit<TimeoutOptions, 'id'>): Timeout => {
    lastId += 1;
    return new Timeout(process, timersById, { id: lastId, ...options });
  };
  const setTimeout = (callback: TimerCallback, delayMs?: number, ...args: unknown[]) =>
    start({ callback, delayMs, args, repeats: false });
  const setInterval = (callback: TimerCallback, delayMs?: number, ...args: unknown[]) =>
    start({ callback, delayMs, args, repeats: true });
  const clearTimeout = (handle: unknown): void => {
    if (handle instanceof Timeout) {
      handle.close();
    } else if (handle !== null && handle !== undefined) {
      timersById.get(Number(handle))?.close();
    }
  };

  const immediates = new ImmediateQueue(process);
  const setImmediate = (callback: TimerCallback, ...args: unknown[]): Immediate => {
    validateCallback(callback);
    const immediate = new Immediate(callback, args);
    immediates.add(immediate);
    return immediate;
  };
  const clearImmediate = (handle: unknown): void => {
    if (handle instanceof Immediate) {
      handle[stopTimer]();
    }
  };

  const promises = createPromiseTimers({ setTimeout, clearTimeout, setImmediate, clearImmediate });
  Object.defineProperty(setTimeout, promisify.custom, { value: promises.setTimeout });
  Object.defineProperty(setImmediate, promisify.custom, { value: promises.setImmediate });
  return {
    setTimeout,
    clearTimeout,
    setInterval,
    clearInterval: clearTimeout,
    setImmediate,
    clearImmediate,
    promises,
  };
}

interface TimerOptions {
  readonly signal?: AbortSignal;
  readonly ref?: boolean;
}

/** Builds `node:timers/promises` on top of the callback-based timer functions. */
function createPromiseTimers(
  timers: Pick<SimTimers, 'setTimeout' | 'clearTimeout' | 'setImmediate' | 'clearImmediate'>,
) {
  const setTimeout = <Value>(delayMs?: number, value?: Value, options?: TimerOptions) =>
    waitForTimer((fire) => timers.setTimeout(fire, delayMs), timers.clearTimeout, value, options);
  const setImmediate = <Value>(value?: Value, options?: TimerOptions) =>
    waitForTimer((fire) => timers.setImmediate(fire), timers.clearImmediate, value, options);
  return {
    setTimeout,
    setImmediate,
    setInterval: async function* <Value>(delayMs?: number, value?: Value, options?: TimerOptions) {
      for (;;) {
        yield await setTimeout(delayMs, value, options);
      }
    },
    scheduler: {
      wait: (delayMs: number, options?: TimerOptions) => setTimeout(delayMs, undefined, options),
      yield: () => setImmediate(),
    },
  };
}

/**
 * Starts a timer, and resolves to `value` when it fires. If `signal` aborts first, stops the timer
 * and rejects.
 */
function waitForTimer<Value, Handle extends { unref(): unknown }>(
  start: (fire: () => void) => Handle,
  stop: (handle: Handle) => void,
  value: Value,
  { signal, ref = true }: TimerOptions = {},
): Promise<Value> {
  return new Promise((resolve, reject) => {
    if (signal?.aborted === true) {
      reject(abortError(signal));
      return;
    }

    const abort = (): void => {
      stop(handle);
      reject(abortError(signal));
    };
    const handle = start(() => {
      signal?.removeEventListener('abort', abort);
      resolve(value);
    });
    if (!ref) {
      handle.unref();
    }
    signal?.addEventListener('abort', abort, { once: true });
  });
}

function abortError(signal: AbortSignal | undefined): Error {
  const error = new Error('The operation was aborted', { cause: signal?.reason });
  return Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' });
}
