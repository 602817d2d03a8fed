// A timeout shows only that an operation took longer than `--op-timeout`, which no system promises.
// So it counts against the system only if operations of its kind (`f`) are known to be faster: one
// was served, and none had timed out before the first fault. `CallMonitor` applies the same rule
// during a run.

import { formatList } from '../../base/format.ts';
import { lastEvent } from '../../history/events.ts';
import type { History } from '../../history/history.ts';
import { isServed } from '../../history/operation-traits.ts';
import { noticedFaults } from './excuses.ts';
import { requestsOf } from './failed-requests.ts';

/** Returns a test of whether the operation `f`, as seen at a time, may be slow by design. */
export function slownessTest(history: History): (f: string, timeNs: number) => boolean {
  const loadIndex = lastEvent(history, 'first-operations')?.index ?? -1;
  const firstFaultNs = noticedFaults(history)[0]?.startTime ?? Infinity;
  const served = new Set<string>();
  const firstTimeoutNs = new Map<string, number>();
  for (const { invocation, completion, outcome, endNs } of requestsOf(history)) {
    if (isServed(outcome)) {
      served.add(invocation.f);
    } else if (completion.error?.code === 'timeout' && invocation.index > loadIndex && endNs < firstFaultNs) {
      firstTimeoutNs.getOrInsert(invocation.f, endNs);
    }
  }
  return (f, timeNs) => !served.has(f) || (firstTimeoutNs.get(f) ?? Infinity) < timeNs;
}

/** Says why the timeouts of these operations prove nothing, and what to do. */
export function describeSlowness(names: readonly string[]): string {
  return `${formatList([...new Set(names)].sort())} may just take longer than --op-timeout: raise it`;
}
