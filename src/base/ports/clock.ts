import type { Callback } from '../errors.ts';

/** A timer that can be cancelled. Cancelling it again, or after it has fired, does nothing. */
export interface Timer {
  cancel(): void;
}

/**
 * Provides the current time and timers. All code uses this interface to wait and to read the time,
 * so a simulation can control time.
 */
export interface Clock {
  /** Monotonic time in integer nanoseconds since an arbitrary origin. */
  nowNs(): number;
  /**
   * Wall-clock time in milliseconds since the Unix epoch. It may jump, so use it only for labels,
   * never to measure durations.
   */
  wallMs(): number;
  /** Calls `fire` once, `delayMs` milliseconds from now, unless cancelled. */
  setTimer(delayMs: number, fire: () => void): Timer;
  /**
   * Calls `callback` once, after everything that is ready to run now. Used to handle several events
   * as one batch.
   */
  soon(callback: () => void): void;
  /**
   * Creates a promise to be settled from a clock, disk or network callback. In a simulation,
   * virtual time does not advance until the code awaiting the promise has resumed. `new Promise`
   * gives no such guarantee, so simulated code must use this method.
   */
  promise<T>(executor: (resolve: (value: T) => void, reject: (reason: unknown) => void) => void): Promise<T>;
}

/** Monotonic time in fractional milliseconds since an arbitrary origin. */
export function nowMs(clock: Clock): number {
  return clock.nowNs() / 1e6;
}

export function sleep(clock: Clock, delayMs: number): Promise<void> {
  return clock.promise((resolve) => void clock.setTimer(delayMs, () => resolve()));
}

/**
 * Wraps a callback-style call in a promise. Use it where speed does not matter, such as during
 * startup. Hot paths use callbacks, which are faster.
 */
export function toPromise<T>(clock: Clock, call: (done: Callback<T>) => void): Promise<T> {
  return clock.promise((resolve, reject) => {
    call((outcome) => (outcome.ok ? resolve(outcome.value) : reject(outcome.error)));
  });
}

/** Rejects if `promise` does not settle within `timeoutMs`. Guards against user code that hangs. */
export function withTimeout<T>(clock: Clock, timeoutMs: number, promise: Promise<T>): Promise<T> {
  return clock.promise((resolve, reject) => {
    const timer = clock.setTimer(timeoutMs, () => reject(new Error(`timed out after ${timeoutMs} ms`)));
    promise.then(resolve, reject).finally(() => timer.cancel());
  });
}

/** A sleep that another part of the program can cut short. */
export interface CancellableSleep {
  /**
   * Whether `cancel` has been called. Once it has, all pending and future sleeps resolve
   * immediately.
   */
  readonly isCancelled: boolean;
  sleep(durationMs: number): Promise<void>;
  cancel(): void;
}

export function cancellableSleep(clock: Clock): CancellableSleep {
  const sleepers = new Set<() => void>();
  let isCancelled = false;

  return {
    get isCancelled() {
      return isCancelled;
    },

    sleep: async (durationMs) => {
      if (isCancelled) {
        return;
      }
      await clock.promise<void>((resolve) => {
        const wake = (): void => {
          timer.cancel();
          sleepers.delete(wake);
          resolve();
        };
        const timer = clock.setTimer(durationMs, wake);
        sleepers.add(wake);
      });
    },

    cancel: () => {
      isCancelled = true;
      for (const wake of [...sleepers]) {
        wake();
      }
    },
  };
}

/**
 * Converts a delay from integer nanoseconds to milliseconds for `setTimer`. Clocks round delays up
 * to whole nanoseconds, so floating-point error could turn 100 ns into 101 ns. Subtracting half a
 * nanosecond first prevents that.
 */
export function toDelayMs(delayNs: number): number {
  return Math.max(0, delayNs - 0.5) / 1e6;
}

export function deadlineAfter(clock: Clock, durationMs: number): Deadline {
  const endNs = clock.nowNs() + durationMs * 1e6;
  return { isExpired: () => clock.nowNs() >= endNs };
}

/**
 * Calls `poll` every `intervalMs` until it returns a non-null value, and resolves to that value.
 * Resolves to null once the deadline has passed. `poll` is called at least once.
 */
export async function pollUntil<Result>(
  clock: Clock,
  intervalMs: number,
  deadline: Deadline,
  poll: () => Promise<Result | null>,
): Promise<Result | null> {
  for (;;) {
    const result = await poll();
    if (result !== null || deadline.isExpired()) {
      return result;
    }
    await sleep(clock, intervalMs);
  }
}

/**
 * The point at which to stop waiting. A deadline may be extended while the machine is overloaded,
 * so callers must check `isExpired` each time.
 */
export interface Deadline {
  isExpired(): boolean;
}
