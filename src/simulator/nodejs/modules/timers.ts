import { AsyncResource } from 'node:async_hooks';
import { promisify } from 'node:util';
import type { Timer } from '../../../base/ports/clock.ts';
import { stopTimer } from '../current.ts';
import type { HostedProcess } from '../hosted-process.ts';

/** The longest delay that Node accepts. It treats longer ones as 1 ms. */
export const longestDelayMs = 2 ** 31 - 1;

export type HostedTimeout = Timeout;

type Action = (...values: unknown[]) => void;

/** Implementations of `node:timers` and `node:timers/promises` that run on virtual time. */
export interface HostedTimers {
  setTimeout(action: Action, delayMs?: number, ...values: unknown[]): Timeout;
  setInterval(action: Action, delayMs?: number, ...values: unknown[]): Timeout;
  setImmediate(action: Action, ...values: unknown[]): object;
  clearTimeout(timer: unknown): void;
  clearInterval(timer: unknown): void;
  clearImmediate(immediate: unknown): void;
  readonly promises: object;
}

/** The object returned by `setTimeout`. The underscore-prefixed fields mirror those of Node's `Timeout`, because other code reads them. */
class Timeout {
  readonly _idleTimeout: number;
  // The timer's callback. Node calls this field `_onTimeout`, but that name must be avoided here. Node's own `clearTimeout` treats any object with
  // that field as a real timer.
  readonly #action: Action;
  _destroyed = false;
  readonly #process: HostedProcess;
  readonly #values: readonly unknown[];
  readonly #repeats: boolean;
  readonly #scope = new AsyncResource('Timeout');
  readonly #known: Map<number, Timeout>;
  readonly #id: number;
  #timer: Timer | null = null;
  #isReferenced = true;

  constructor(
    process: HostedProcess,
    known: Map<number, Timeout>,
    id: number,
    action: Action,
    delayMs: unknown,
    values: readonly unknown[],
    repeats: boolean,
  ) {
    checkCallback(action);
    const asked = Number(delayMs);
    this._idleTimeout = asked >= 1 && asked <= longestDelayMs ? Math.trunc(asked) : 1;
    this.#action = action;
    this.#process = process;
    this.#known = known;
    this.#id = id;
    this.#values = values;
    this.#repeats = repeats;
    this.#start();
  }

  refresh(): this {
    if (!this._destroyed) this.#start();
    return this;
  }

  ref(): this {
    this.#isReferenced = true;
    if (this.#timer !== null) this.#process.waitFor(this);
    return this;
  }

  unref(): this {
    this.#isReferenced = false;
    this.#process.forget(this);
    return this;
  }

  hasRef(): boolean {
    return this.#isReferenced;
  }

  [stopTimer](): void {
    this.close();
  }

  close(): this {
    this.#timer?.cancel();
    this.#timer = null;
    this.#process.forget(this);
    this._destroyed = true;
    this.#known.delete(this.#id);
    return this;
  }

  [Symbol.dispose](): void {
    this.close();
  }

  /** Returns the timer's numeric ID. Programs may store the ID instead of the object and use it to clear the timer later. */
  [Symbol.toPrimitive](): number {
    this.#known.set(this.#id, this);
    return this.#id;
  }

  #start(): void {
    this.#timer?.cancel();
    this.#timer = this.#process.machine.clock.setTimer(this._idleTimeout, () => this.#fire());
    if (this.#isReferenced) this.#process.waitFor(this);
  }

  #fire(): void {
    this.#process.phase = 'timers';
    this.#timer = null;
    this.#process.forget(this);
    if (!this.#repeats) this.#known.delete(this.#id);
    try {
      this.#scope.runInAsyncScope(this.#action, this, ...this.#values);
    } finally {
      // Reschedule an interval only after its callback has run, so that timers set by the callback fire first.
      if (this.#repeats && !this._destroyed && this.#timer === null) this.#start();
    }
  }
}

/** An object with a socket-style idle timeout. */
export interface Idler {
  timeout?: number | undefined;
  emit(name: 'timeout'): boolean;
  on(name: string, listener: () => void): unknown;
  once(name: string, listener: () => void): unknown;
  off(name: string, listener: () => void): unknown;
}

/** A socket's idle timer. Emits `timeout` on the socket after a period of inactivity. */
export class IdleTimer {
  readonly #owner: Idler;
  readonly #timers: HostedTimers;
  #timer: HostedTimeout | null = null;

  constructor(owner: Idler, timers: HostedTimers) {
    this.#owner = owner;
    this.#timers = timers;
    owner.on('close', () => this.stop());
  }

  /** Sets the idle timeout, like `socket.setTimeout`. */
  set(delayMs: number, done?: () => void): void {
    this.stop();
    this.#owner.timeout = delayMs;
    if (delayMs > 0) this.#timer = this.#timers.setTimeout(() => this.#owner.emit('timeout'), delayMs).unref();
    if (done !== undefined) this.#owner[delayMs > 0 ? 'once' : 'off']('timeout', done);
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
  readonly #scope = new AsyncResource('Immediate');
  #action: Action | null;
  readonly #values: readonly unknown[];

  constructor(action: Action, values: readonly unknown[]) {
    this.#action = action;
    this.#values = values;
  }

  run(): void {
    if (this.#action !== null) this.#scope.runInAsyncScope(this.#action, undefined, ...this.#values);
  }

  [stopTimer](): void {
    this.clear();
  }

  clear(): void {
    this.#action = null;
  }

  ref(): this {
    return this;
  }

  unref(): this {
    return this;
  }

  hasRef(): boolean {
    return this.#action !== null;
  }
}

/** Throws Node's own error if the callback is not a function. */
function checkCallback(action: unknown): void {
  if (typeof action !== 'function') queueMicrotask(action as never);
}

export function hostedTimers(process: HostedProcess): HostedTimers {
  const known = new Map<number, Timeout>();
  let count = 0;
  const start = (repeats: boolean, action: Action, delayMs: unknown, values: readonly unknown[]): Timeout => {
    count += 1;
    return new Timeout(process, known, count, action, delayMs, values, repeats);
  };
  const setTimeout = (action: Action, delayMs?: number, ...values: unknown[]) => start(false, action, delayMs, values);
  const setInterval = (action: Action, delayMs?: number, ...values: unknown[]) => start(true, action, delayMs, values);
  const clearTimeout = (given: unknown): void => {
    if (given instanceof Timeout) given.close();
    else if (given !== null && given !== undefined) known.get(Number(given))?.close();
  };

  /**
   * The `setImmediate` callbacks still pending in this turn of the event loop. Each runs as a separate event, so that `process.nextTick` callbacks
   * and promise continuations run between them.
   */
  let present: Immediate[] = [];
  let next: Immediate[] = [];
  const runNext = (): void => {
    process.phase = 'immediates';
    if (present.length === 0) [present, next] = [next, present];
    const immediate = present.shift();
    if (present.length > 0) process.later(0, runNext);
    else if (next.length > 0) process.inPhase('immediates', runNext);
    immediate?.run();
  };
  const setImmediate = (action: Action, ...values: unknown[]): Immediate => {
    checkCallback(action);
    const immediate = new Immediate(action, values);
    next.push(immediate);
    if (next.length === 1 && present.length === 0) process.inPhase('immediates', runNext);
    return immediate;
  };
  const clearImmediate = (given: unknown): void => {
    if (given instanceof Immediate) given.clear();
  };

  const promises = promisedTimers({ setTimeout, clearTimeout, setImmediate, clearImmediate });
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
}

/** Builds `node:timers/promises` on top of the callback-based timer functions. */
function promisedTimers(timers: Pick<HostedTimers, 'setTimeout' | 'clearTimeout' | 'setImmediate' | 'clearImmediate'>) {
  const wait = <Value, Handle>(
    start: (fire: () => void) => Handle,
    stop: (handle: Handle) => void,
    value: Value,
    { signal }: TimerOptions = {},
  ): Promise<Value> =>
    new Promise((resolve, reject) => {
      const abort = (): void => {
        stop(handle);
        reject(abortError(signal));
      };
      if (signal?.aborted === true) {
        reject(abortError(signal));
        return;
      }
      const handle = start(() => {
        signal?.removeEventListener('abort', abort);
        resolve(value);
      });
      signal?.addEventListener('abort', abort, { once: true });
    });
  const setTimeout = <Value>(delayMs?: number, value?: Value, options?: TimerOptions) =>
    wait((fire) => timers.setTimeout(fire, delayMs), timers.clearTimeout, value, options);
  const setImmediate = <Value>(value?: Value, options?: TimerOptions) =>
    wait((fire) => timers.setImmediate(fire), timers.clearImmediate, value, options);
  return {
    setTimeout,
    setImmediate,
    setInterval: async function* <Value>(delayMs?: number, value?: Value, options?: TimerOptions) {
      for (;;) yield await setTimeout(delayMs, value, options);
    },
    scheduler: {
      wait: (delayMs: number, options?: TimerOptions) => setTimeout(delayMs, undefined, options),
      yield: () => setImmediate(),
    },
  };
}

function abortError(signal: AbortSignal | undefined): Error {
  const error = new Error('The operation was aborted', { cause: signal?.reason });
  return Object.assign(error, { name: 'AbortError', code: 'ABORT_ERR' });
}
