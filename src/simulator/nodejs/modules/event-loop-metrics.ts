// Simulates the event loop metrics of `node:perf_hooks`. They show a loop that is always idle,
// because computation takes no virtual time. Empty stubs would not do: load-shedding middleware may
// treat an empty histogram as a sign that the loop is blocked.

import { createHistogram, type EventLoopUtilization } from 'node:perf_hooks';
import type { Clock } from '../../../base/ports/clock.ts';

/**
 * As in Node.js, `first` and `second` are earlier results. The result covers the time since
 * `first`, or the time from `second` to `first` if both are given.
 */
export function eventLoopUtilization(
  clock: Clock,
  first?: EventLoopUtilization,
  second?: EventLoopUtilization,
): EventLoopUtilization {
  const idle = first && second ? first.idle - second.idle : clock.nowNs() / 1e6 - (first?.idle ?? 0);
  return { idle, active: 0, utilization: 0 };
}

/**
 * Returns a histogram of event loop delays. Node.js samples the time between the ticks of a timer,
 * which in an idle loop equals `resolution`. A timer would slow down the simulation of long waits,
 * so here the missing samples are added whenever the histogram is accessed.
 */
export function monitorEventLoopDelay(clock: Clock, { resolution = 10 } = {}): object {
  if (!Number.isInteger(resolution) || resolution < 1) {
    const message = `The value of "options.resolution" must be a positive integer. Received ${resolution}`;
    throw Object.assign(new RangeError(message), { code: 'ERR_OUT_OF_RANGE' });
  }
  const intervalNs = resolution * 1e6;
  // Infinity while sampling is disabled.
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
