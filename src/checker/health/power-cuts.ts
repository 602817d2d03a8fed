// Tells what the power cuts of a history have discarded.

import { abbreviate, formatList, plural } from '../../base/format.ts';
import type { DiscardedChange } from '../../base/ports/conditions.ts';
import { eventsOf } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { FaultRecord, PowerCutLoss } from '../verdict.ts';

/** A database may have hundreds of unsynced files. The history lists them all. */
const maxNamedChanges = 8;

/**
 * Returns each node's last power cut that discarded something by `shownNs`, oldest first. If that
 * time is unknown, the cuts of the whole run count.
 */
export function lastLosses(
  faults: readonly FaultRecord[],
  events: readonly Operation[],
  shownNs = Number.POSITIVE_INFINITY,
): PowerCutLoss[] {
  const cuts = [
    ...faults,
    ...eventsOf(events, 'final-power-cut').map(({ time = 0, value }) => ({
      startTime: time,
      injectedTime: time,
      discarded: value,
    })),
  ];
  const losses = cuts
    .filter(({ startTime }) => startTime <= shownNs)
    .flatMap(({ startTime, injectedTime = startTime, discarded = {} }) =>
      Object.entries(discarded).map(([node, changes]) => ({ node, timeNs: injectedTime, changes })),
    )
    .filter(({ changes }) => changes.length > 0);
  return losses.filter((loss) => loss === losses.findLast(({ node }) => node === loss.node));
}

/** Such as `n2 lost the rename of /data/new to /data/snapshot and 2 writes to /data/wal`. */
export function describeLoss(node: string, changes: readonly DiscardedChange[]): string {
  return `${node} lost ${formatList(abbreviate(changes, maxNamedChanges, describeChange)) || 'nothing'}`;
}

function describeChange(change: DiscardedChange): string {
  const { path, count } = change;
  const counted = (noun: string): string => (count === 1 ? `the ${noun}` : plural(count, noun));
  switch (change.operation) {
    case 'write':
      return `${plural(count, 'write')} to ${path}`;
    case 'torn-write':
      return `parts of ${plural(count, 'write')} to ${path}`;
    case 'truncate':
      return `${counted('truncation')} of ${path}`;
    case 'create':
      return `${counted('creation')} of ${path}`;
    case 'remove':
      return `${counted('removal')} of ${path}`;
    case 'rename':
      return `${counted('rename')} of ${path} to ${change.newPath}`;
  }
}
