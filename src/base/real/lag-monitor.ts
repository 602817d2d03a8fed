/** Measures how late timers fire in this process, which shows how overloaded the machine is. */
export interface LagMonitor {
  /** Returns the worst timer lag since the previous call, in milliseconds. */
  takeMaxLagMs(): number;
  stop(): void;
}

const periodMs = 50;

/** Starts measuring timer lag. Calls `onTick` about every 50 ms. */
export function startLagMonitor(onTick: () => void = () => undefined): LagMonitor {
  let dueMs = performance.now() + periodMs;
  let maxLagMs = 0;
  const sample = (): void => {
    maxLagMs = Math.max(maxLagMs, performance.now() - dueMs);
  };
  const tick = (): void => {
    sample();
    onTick();
    dueMs = performance.now() + periodMs;
    timer = setTimeout(tick, periodMs).unref();
  };
  let timer = setTimeout(tick, periodMs).unref();
  return {
    takeMaxLagMs: () => {
      // Take one more sample first, so that a timer that is overdue but has not fired yet is
      // included.
      sample();
      const lagMs = maxLagMs;
      maxLagMs = 0;
      return lagMs;
    },
    stop: () => clearTimeout(timer),
  };
}
