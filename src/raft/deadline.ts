// The deadline of a call, which combines its timeout with its AbortSignal. Callers therefore need
// only one code path to handle both.

import type { Clock, Timer } from '../base/ports/clock.ts';

/**
 * The callbacks to run when each signal is aborted. They share one event listener, because Node.js
 * prints a warning if a signal has more than ten listeners.
 */
const callbacksBySignal = new WeakMap<AbortSignal, Set<() => void>>();

/**
 * Calls `onEnd` once, after `timeoutMs` or when `signal` is aborted. The call is asynchronous even
 * if the signal is already aborted.
 */
export function setDeadline(
  clock: Clock,
  timeoutMs: number,
  signal: AbortSignal | undefined,
  onEnd: () => void,
): Timer {
  if (signal === undefined) {
    return clock.setTimer(timeoutMs, onEnd);
  }
  const callbacks = callbacksBySignal.get(signal) ?? new Set();
  const cancel = (): void => {
    timer.cancel();
    if (callbacks.delete(end) && callbacks.size === 0) {
      signal.removeEventListener('abort', onAbort);
    }
  };
  const end = (): void => {
    cancel();
    onEnd();
  };
  const timer = clock.setTimer(signal.aborted ? 0 : timeoutMs, end);
  callbacksBySignal.set(signal, callbacks.add(end));
  signal.addEventListener('abort', onAbort);
  return { cancel };
}

function onAbort(this: AbortSignal): void {
  for (const end of callbacksBySignal.get(this) ?? []) {
    end();
  }
}
