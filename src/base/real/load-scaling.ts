import { availableParallelism, loadavg } from 'node:os';
import type { Deadline } from '../ports/clock.ts';

/** The maximum factor by which a deadline is extended on an overloaded machine. */
const maxLoadFactor = 10;
const pollIntervalMs = 250;

/**
 * Creates a deadline for waiting on something that the harness has started, such as a container or
 * a thread. On an overloaded machine, the timeout is multiplied by the load average per CPU, up to
 * a factor of 10.
 */
export function loadScaledDeadline(timeoutMs: number, slowdown = loadFactor): Deadline {
  let remainingMs = timeoutMs;
  let lastCheckMs = performance.now();
  return {
    isExpired: () => {
      const nowMs = performance.now();
      remainingMs -= (nowMs - lastCheckMs) / slowdown();
      lastCheckMs = nowMs;
      return remainingMs <= 0;
    },
  };
}

/**
 * Calls `expire` after `timeoutMs`, or later if the machine is overloaded. Returns a function that
 * cancels the call.
 */
export function loadScaledTimeout(timeoutMs: number, expire: () => void, slowdown = loadFactor): () => void {
  const deadline = loadScaledDeadline(timeoutMs, slowdown);
  const poll = (): void => {
    if (deadline.isExpired()) {
      expire();
    } else {
      timer = setTimeout(poll, Math.min(timeoutMs, pollIntervalMs));
    }
  };
  let timer = setTimeout(poll, Math.min(timeoutMs, pollIntervalMs));
  return () => clearTimeout(timer);
}

/**
 * Waits for `promise`. Rejects with the result of `createError` after `timeoutMs`, or later if the
 * machine is overloaded.
 */
export function withLoadScaledTimeout<T>(timeoutMs: number, promise: Promise<T>, createError: () => Error): Promise<T> {
  return new Promise((resolve, reject) => {
    const cancelTimeout = loadScaledTimeout(timeoutMs, () => reject(createError()));
    promise.finally(cancelTimeout).then(resolve, reject);
  });
}

/** The one-minute load average per CPU, clamped to the range from 1 to 10. */
export function loadFactor(): number {
  // Windows reports no load average. A late timeout does less harm than a spurious one.
  if (process.platform === 'win32') {
    return maxLoadFactor;
  }
  const [load = 0] = loadavg();
  return Math.min(maxLoadFactor, Math.max(1, load / availableParallelism()));
}
