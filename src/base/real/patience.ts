import { availableParallelism, loadavg } from 'node:os';
import type { Deadline } from '../ports/clock.ts';

/** The maximum factor by which a deadline is extended on an overloaded machine. */
const mostPatience = 10;
const lookMs = 250;

/**
 * Creates a deadline for waiting on something that the harness has started, such as a container or a thread. On an overloaded machine, the timeout is
 * multiplied by the load average per CPU, up to a factor of 10.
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

/** The one-minute load average per CPU, clamped to the range from 1 to 10. */
export function slowdownByLoad(): number {
  const [processes = 0] = loadavg();
  return Math.min(mostPatience, Math.max(1, processes / availableParallelism()));
}
