import { assert } from '../assert.ts';
import type { Clock, Timer } from '../ports/clock.ts';

/**
 * The machine's real clock. Time is measured from boot, so it is shared by all processes and
 * containers on the machine. Timers never fire early.
 */
export function realClock(): Clock {
  return {
    nowNs,
    wallMs: Date.now,
    setTimer: setRealTimer,
    soon: (callback) => void setImmediate(callback),
    promise: (executor) => new Promise(executor),
  };
}

const nsPerMs = 1e6;
const maxTimeoutMs = 0x7fff_ffff;

/** Nanoseconds since boot. After 104 days the value exceeds 2^53 and loses nanosecond precision. */
function nowNs(): number {
  const time = process.hrtime();
  return time[0] * 1e9 + time[1];
}

/**
 * Sets a timer that never fires early. `setTimeout` can fire a millisecond early and is limited to
 * 24 days, so it is rearmed until the timer is due.
 */
function setRealTimer(delayMs: number, fire: () => void): Timer {
  assert(Number.isFinite(delayMs) && delayMs >= 0, () => `timer delay must be finite and non-negative: ${delayMs}`);
  const dueNs = nowNs() + delayMs * nsPerMs;
  const armTimer = (waitMs: number): NodeJS.Timeout => setTimeout(fireIfDue, Math.min(Math.ceil(waitMs), maxTimeoutMs));
  const fireIfDue = (): void => {
    const remainingNs = dueNs - nowNs();
    if (remainingNs <= 0) {
      fire();
    } else {
      timeout = armTimer(remainingNs / nsPerMs);
    }
  };
  let timeout = armTimer(delayMs);
  return { cancel: () => clearTimeout(timeout) };
}
