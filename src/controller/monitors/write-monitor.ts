import { faultEventOf } from '../../history/fault-events.ts';
import type { NewOperation } from '../../history/operation.ts';
import type { TraitTable } from '../../history/operation-traits.ts';
import type { WriteMonitor } from '../../nemesis/ports.ts';

/** Tracks whether all of `nodes` have acknowledged a write since the last fault was healed. */
export function createWriteMonitor(
  nodes: readonly string[],
  timeoutMs: number,
  traits: TraitTable,
): WriteMonitor & { readonly observe: (operation: NewOperation) => void } {
  let pendingNodes = new Set<string | undefined>(nodes);
  /**
   * The node asked by each process whose current operation began after the last fault was healed. A
   * late response to an earlier one does not count.
   */
  const inFlight = new Map<NewOperation['process'], string | undefined>();
  let writeCount = 0;

  const observe = (operation: NewOperation): void => {
    const { process, type, node } = operation;
    if (process === 'nemesis') {
      const phase = faultEventOf(operation)?.phase;
      if (phase === 'healing' || phase === 'healed') {
        inFlight.clear();
        pendingNodes = new Set(nodes);
      }
    } else if (type === 'invoke' && pendingNodes.size > 0) {
      inFlight.set(process, node);
    } else if (type === 'ok' && traits.isClusterWrite(operation)) {
      writeCount++;
      pendingNodes.delete(inFlight.get(process));
    }
  };

  return { timeoutMs, observe, acknowledgedWrites: () => writeCount, haveAllWritten: () => pendingNodes.size === 0 };
}
