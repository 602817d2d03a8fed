/** Measures how late timers fire in this process, which shows how overloaded the machine is. */
export interface LatenessMeter {
  /** Returns the worst timer lag since the previous call, in milliseconds. */
  takeWorstMs(): number;
  stop(): void;
}

const periodMs = 50;

/** Starts measuring timer lag. Calls `onTick` about every 50 ms. */
export function latenessMeter(onTick: () => void = () => undefined): LatenessMeter {
  let dueMs = performance.now() + periodMs;
  let worstMs = 0;
  const look = (): void => {
    worstMs = Math.max(worstMs, performance.now() - dueMs);
  };
  const tick = (): void => {
    look();
    onTick();
    dueMs = performance.now() + periodMs;
    timer = setTimeout(tick, periodMs).unref();
  };
  let timer = setTimeout(tick, periodMs).unref();
  return {
    takeWorstMs: () => {
      // Take one more sample first, so that a timer that is overdue but has not fired yet is included.
      look();
      const taken = worstMs;
      worstMs = 0;
      return taken;
    },
    stop: () => clearTimeout(timer),
  };
}
