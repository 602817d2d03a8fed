import { freemem } from 'node:os';
import { heapLimitBytes } from '../../base/real/heap-limit.ts';
import type { Budget } from '../../checker/budget.ts';

/**
 * Time and memory limits for a checker's search. The memory limit defaults to three quarters of
 * free memory.
 */
export interface ResourceLimits {
  readonly memoryBytes?: number;
  readonly timeMs?: number | undefined;
}

export function createBudget({ memoryBytes, timeMs }: ResourceLimits): Budget {
  // The clock starts at the first deadline check, so time spent reading the history does not count.
  let deadlineMs: number | null = null;
  return {
    timeMs,
    deadlineReached: () => {
      if (timeMs === undefined) {
        return false;
      }
      deadlineMs ??= performance.now() + timeMs;
      return performance.now() > deadlineMs;
    },
    memoryBytes: memoryBytes ?? 0.75 * freeMemoryBytes(),
    heapBytes: 0.5 * heapLimitBytes(),
  };
}

/** The free memory on the machine or in the current container, whichever is less. */
export function freeMemoryBytes(): number {
  const limitBytes = process.constrainedMemory();
  const freeBytes = freemem();
  return limitBytes > 0 ? Math.min(freeBytes, Math.max(0, limitBytes - process.memoryUsage.rss())) : freeBytes;
}
