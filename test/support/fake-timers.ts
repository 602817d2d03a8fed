import { vi } from 'vitest';

/**
 * Advances fake time until `work` has settled. Running all timers might never end, because test
 * files share a process, and a timer of an earlier one may keep setting itself again.
 */
export async function advanceUntilSettled(work: Promise<unknown>): Promise<void> {
  let isSettled = false;
  void Promise.allSettled([work]).then(() => {
    isSettled = true;
  });
  while (!isSettled) {
    await vi.advanceTimersByTimeAsync(1000);
  }
}
