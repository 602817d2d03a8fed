import { formatElapsed, plural } from '../../base/format.ts';
import type { CheckerResult } from '../../checker/verdict.ts';
import { AnomalyCollector } from '../../checker/verdict.ts';
import type { Operation } from '../../history/operation.ts';
import type { LockClient } from '../../system/typed-clients.ts';
import type { Workload } from '../workload.ts';
import { holdMs, LockRun, lock, lockOptions, markAbandonedLocks } from './lock.ts';

/**
 * Jepsen's lock-set workload. While holding a lock, each owner reads a set and writes it back with
 * one more element. If two owners held the lock at once, an element would be lost.
 *
 * The set is never actually stored, so any lock service can be tested. Instead, the checker treats
 * each successful `acquire` as a read of the set, and each `release` as the write.
 */
export const lockSet: Workload<LockClient> = {
  name: 'lock-set',
  summary: 'updates sets under locks, sometimes holding them longer than a lease; checks for lost updates',
  client: 'lock',
  options: lockOptions,
  start: (context) => new LockRun(context, holdDurationMs),
  operations: lock.operations,
  traits: { ...lock.traits },
  optionalGuarantees: ['global-versions'],
  checkers: {
    ...lock.checkers,
    'lost-updates': (history, { isPrefix }) => checkLostUpdates(markAbandonedLocks(history, isPrefix)),
  },
};

/**
 * Every fourth acquisition holds its lock for a long time, cycling through these durations in
 * milliseconds. The longest exceeds most services' leases, so that a lease can expire while the
 * lock is still in use.
 */
const longHoldsMs = [1000, 3000, 7000, 15_000];
const longHoldInterval = 4;

function holdDurationMs(acquired: number): number {
  if (acquired % longHoldInterval !== 0) {
    return holdMs;
  }
  return longHoldsMs[(acquired / longHoldInterval) % longHoldsMs.length]!;
}

/**
 * The state of a lock-protected set. `writes` lists all writes so far. `reads` records how many
 * writes had happened when each owner read the set. Any later writes are lost when that owner
 * writes the set back.
 */
interface GuardedSet {
  readonly writes: Operation[];
  readonly reads: Map<unknown, { readonly operation: Operation; readonly writes: number }>;
}

function checkLostUpdates(history: readonly Operation[]): CheckerResult {
  const sets = new Map<Operation['key'], GuardedSet>();
  const anomalies = new AnomalyCollector();
  const lostWrites = new Set<Operation>();
  let updates = 0;

  for (const operation of history) {
    // `key` names the lock, and `value` its owner.
    const { type, f, key, value } = operation;
    const { writes, reads } = sets.getOrInsertComputed(key, () => ({ writes: [], reads: new Map() }));
    if (f === 'acquire' && type === 'ok') {
      reads.set(value, { operation, writes: writes.length });
    }
    const read = f === 'release' && type === 'invoke' ? reads.get(value) : undefined;
    if (read === undefined) {
      continue;
    }

    for (const lost of writes.slice(read.writes).filter((write) => !lostWrites.has(write))) {
      lostWrites.add(lost);
      anomalies.add('lost-update', operation.index, () => ({
        sentence:
          `${value} read the set of ${key} at ${formatTime(read.operation)} and wrote it back at ${formatTime(operation)}: ` +
          `the element that ${lost.value} had written at ${formatTime(lost)} is lost.`,
        operations: [read.operation.index, lost.index, operation.index],
      }));
    }
    writes.push(operation);
    reads.delete(value);
    updates++;
  }

  return anomalies.verdict({ updates }, () =>
    updates === 0
      ? ['unknown', 'no client acquired a lock']
      : [true, `none of ${plural(updates, 'update')} under locks was lost`],
  );
}

function formatTime({ time = 0 }: Operation): string {
  return formatElapsed(time);
}
