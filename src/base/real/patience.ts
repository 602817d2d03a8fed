import { availableParallelism, loadavg } from 'node:os';
import type { Deadline } from '../clock.ts';

/** The maximum factor by which a deadline is extended on an overloaded machine. */
const mostPatience = 10;
const lookMs = 250;

/**
 * Creates a deadline for the harness's helpers, such as containers and threads. On an overloaded machine, the deadline stretches in proportion to the
 * number of processes waiting for a CPU.
 */
export function patientDeadline(timeoutMs: number, slowdown = slowdownByLoad): Deadline {
  let leftMs = timeoutMs;
  let lookedMs = performance.now();
  return {
    isOver: () => {
      const nowMs = performance.now();
      leftMs -= (nowMs - lookedMs) / slowdown();
      lookedMs = nowMs;
      return leftMs <= 0;
    },
  };
}

/** Calls `expire` after `timeoutMs`, or later if the machine is overloaded. Returns a function that cancels the call. */
export function patientTimeout(timeoutMs: number, expire: () => void, slowdown = slowdownByLoad): () => void {
  const deadline = patientDeadline(timeoutMs, slowdown);
  const look = (): void => {
    if (deadline.isOver()) expire();
    else timer = setTimeout(look, Math.min(timeoutMs, lookMs));
  };
  let timer = setTimeout(look, Math.min(timeoutMs, lookMs));
  return () => clearTimeout(timer);
}

/** The one-minute load average per CPU, clamped to the range from 1 to `mostPatience`. */
function slowdownByLoad(): number {
  const [processes = 0] = loadavg();
  return Math.min(mostPatience, Math.max(1, processes / availableParallelism()));
}
