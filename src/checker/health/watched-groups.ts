// A fault that is aimed at a shard tests nothing unless clients use that shard meanwhile. The
// history's `group` events say which shard holds each key.

import { binarySearch } from '../../base/binary-search.ts';
import { eventsOf, isEventEnd } from '../../history/events.ts';
import { GroupTable } from '../../history/group-table.ts';
import type { History } from '../../history/history.ts';
import { traitsOf } from '../../history/operation-traits.ts';
import type { Period } from './excuses.ts';
import { extractFaults } from './faults.ts';

/**
 * Returns a test of whether a request in a period may have needed a group. That is always so for a
 * group without `holds`, and if no key has a known holder, as with a workload that names none.
 */
export function watchTest(history: History): (group: string | undefined, period: Period) => boolean {
  const groups = eventsOf(history, 'group').map(({ value }) => value);
  if (groups.every(({ gained = [] }) => gained.length === 0)) {
    return () => true;
  }

  const requestsNs = new Map(groups.filter(({ claimsKeys }) => claimsKeys).map(({ name }) => [name, [] as number[]]));
  const traits = traitsOf(history);
  const table = new GroupTable();
  for (const operation of history) {
    if (isEventEnd(operation, 'group')) {
      table.apply(operation.value);
    } else if (operation.type === 'invoke' && operation.process !== 'nemesis') {
      for (const holder of traits.keysOf(operation).flatMap((key) => table.holdersOf(key))) {
        requestsNs.get(holder)?.push(operation.time ?? 0);
      }
    }
  }

  return (group, { beginNs, endNs }) => {
    const times = group === undefined ? undefined : requestsNs.get(group);
    if (times === undefined) {
      return true;
    }
    const first = times[binarySearch(0, times.length, (i) => times[i]! >= beginNs)];
    return first !== undefined && first <= endNs;
  };
}

/** The groups that faults were aimed at, and that got no request during any of those. */
export function unwatchedGroups(history: History): string[] {
  const isWatched = watchTest(history);
  return [...Map.groupBy(extractFaults(history), ({ group }) => group)].flatMap(([group, faults]) => {
    const periods = faults.map(({ startTime, endTime = Infinity }) => ({ beginNs: startTime, endNs: endTime }));
    return group === undefined || periods.some((period) => isWatched(group, period)) ? [] : group;
  });
}
