import { setImmediate } from 'node:timers';
import type { HookedMachine } from '../../system/machine-hooks.ts';
import { leaveProcess } from '../nodejs/current.ts';

/**
 * Pauses virtual time while running work that takes real time. The work starts after the current
 * event, outside the simulated process. So it has real timers, and whatever else this thread does
 * meanwhile is not attributed to that process.
 */
export function runInRealTime<Value>(
  { clock, eventLoop }: Pick<HookedMachine, 'clock' | 'eventLoop'>,
  work: () => Promise<Value>,
): Promise<Value> {
  return clock.promise((resolve, reject) => {
    const releaseClock = eventLoop.hold();
    const settle = (outcome: () => void): void => {
      clock.setTimer(0, outcome);
      releaseClock();
    };
    setImmediate(() => {
      leaveProcess();
      work().then(
        (value) => settle(() => resolve(value)),
        (error: unknown) => settle(() => reject(error)),
      );
    });
  });
}
