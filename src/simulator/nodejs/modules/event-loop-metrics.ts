// Computation takes no virtual time, so a simulated event loop is always idle. Load shedders read
// these metrics, and some take an empty histogram for a loop that is blocked.

import { createHistogram, type EventLoopUtilization } from 'node:perf_hooks';
import type { Clock } from '../../../base/ports/clock.ts';

export function eventLoopUtilization(
  clock: Clock,
  first?: EventLoopUtilization,
  second?: EventLoopUtilization,
): EventLoopUtilization {
  const idle = first && second ? first.idle - second.idle : clock.nowNs() / 1e6 - (first?.idle ?? 0);
  return { idle, active: 0, utilization: 0 };
}

/**
 * Node.js records the time between the ticks of a timer, which in an idle loop is `resolution`.
 * Here, each access adds the samples that are due, because a timer would slow down long waits.
 */
export function monitorEventLoopDelay(clock: Clock, { resolution = 10 } = {}): object {
  if (!Number.isInteger(resolution) || resolution < 1) {
    const message = `The value of "options.resolution" must be a positive integer. Received ${resolution}`;
    throw Object.assign(new RangeError(message), { code: 'ERR_OUT_OF_RANGE' });
  }
  const intervalNs = resolution * 1e6;
  let nextSampleNs = Infinity;
  const setEnabled = (isEnabled: boolean): boolean => {
    if (isEnabled === Number.isFinite(nextSampleNs)) {
      return false;
    }
    nextSampleNs = isEnabled ? clock.nowNs() + intervalNs : Infinity;
    return true;
  };

  const switches = { enable: () => setEnabled(true), disable: () => setEnabled(false) };
  return new Proxy(Object.assign(createHistogram(), switches), {
    get(histogram, name) {
      for (const nowNs = clock.nowNs(); nextSampleNs <= nowNs; nextSampleNs += intervalNs) {
        histogram.record(intervalNs);
      }
      return Reflect.get(histogram, name);
    },
  });
}
