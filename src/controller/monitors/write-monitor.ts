import type { Clock } from '../../base/ports/clock.ts';
import { faultEventOf } from '../../history/fault-events.ts';
import type { NewOperation } from '../../history/operation.ts';
import { isServed, type TraitTable } from '../../history/operation-traits.ts';
import type { AcknowledgedWrite, Write, WriteMonitor } from '../../nemesis/ports.ts';

/** Only this many recent writes are kept, which is enough because nemeses poll often. */
const maxKept = 200;
/** Writes count as stalled once this many have failed in a row. */
const failuresPerStall = 3;

/**
 * Tracks the clients' writes, for the nemeses that time their faults by them. Pass every operation
 * of the history to `observe`. `timeoutMs` is how long a nemesis may wait for all nodes to
 * acknowledge a write, and `traits` tells which operations are writes.
 */
export function createWriteMonitor(
  clock: Clock,
  nodes: readonly string[],
  timeoutMs: number,
  traits: TraitTable,
): WriteMonitor & {
  readonly observe: (operation: NewOperation) => void;
  /** Whether writes once succeeded, but now keep failing, or have hung since the last healing. */
  readonly areStalled: () => boolean;
} {
  // The nodes that have acknowledged no write since a fault was last healed.
  let pendingNodes = new Set(nodes);
  let healedNs = 0;
  let writeCount = 0;
  // When a write last succeeded, or was declined for a normal reason such as a failed comparison.
  let servedNs = 0;
  let failuresInRow = 0;
  const inFlight = new Map<NewOperation['process'], Write>();
  const acknowledged: AcknowledgedWrite[] = [];
  const indeterminate: Write[] = [];

  const complete = ({ type, node = '' }: NewOperation, write: Write): void => {
    const { startNs } = write;
    if (type === 'info') {
      keep(indeterminate, { node, startNs });
    } else if (type === 'ok') {
      writeCount++;
      keep(acknowledged, { node, startNs, endNs: clock.nowNs() });
      // A late response to a request from before the healing shows no recovery.
      if (startNs >= healedNs) {
        pendingNodes.delete(write.node);
      }
    }
  };

  const observe = (operation: NewOperation): void => {
    const { process, type, node = '' } = operation;
    const write = inFlight.get(process);
    if (process === 'nemesis') {
      const phase = faultEventOf(operation)?.phase;
      if (phase === 'healing' || phase === 'healed') {
        healedNs = clock.nowNs();
        pendingNodes = new Set(nodes);
      }
    } else if (type === 'invoke' && traits.isClusterWrite(operation)) {
      inFlight.set(process, { node, startNs: clock.nowNs() });
    } else if (write !== undefined) {
      inFlight.delete(process);
      complete(operation, write);
      if (isServed(traits.outcomeOf(operation))) {
        servedNs = clock.nowNs();
        failuresInRow = 0;
      } else {
        failuresInRow++;
      }
    }
  };

  return {
    timeoutMs,
    observe,
    areStalled: () =>
      writeCount > 0 && (failuresInRow >= failuresPerStall || (servedNs < healedNs && inFlight.size > 0)),
    acknowledgedWrites: () => writeCount,
    acknowledged: () => acknowledged,
    open: () => [...indeterminate, ...inFlight.values()],
    haveAllWritten: () => pendingNodes.size === 0,
  };
}

function keep<Item>(latest: Item[], item: Item): void {
  if (latest.push(item) > maxKept) {
    latest.shift();
  }
}
