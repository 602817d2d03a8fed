import type { NewOperation } from '../../history/operation.ts';
import type { WriteMonitor } from '../../nemesis/rounds.ts';

/** Tracks whether all of `nodes` have acknowledged a write since the last fault was healed. */
export function createWriteMonitor(
  nodes: readonly string[],
  timeoutMs: number,
): WriteMonitor & { readonly observe: (operation: NewOperation) => void } {
  const pendingNodes = new Set<string | undefined>(nodes);
  /**
   * The node asked by each process whose current operation began after the last fault was healed. A
   * late response to an earlier one does not count.
   */
  const inFlight = new Map<NewOperation['process'], string | undefined>();
  let writeCount = 0;
  return {
    timeoutMs,
    acknowledgedWrites: () => writeCount,
    haveAllWritten: () => pendingNodes.size === 0,
    observe: (operation) => {
      const { process, type, f, node } = operation;
      if (type === 'ok' && isWriteOperation(operation)) {
        writeCount++;
      }
      if (process === 'nemesis') {
        if (!f.startsWith('stop-')) {
          return;
        }
        inFlight.clear();
        for (const name of nodes) {
          pendingNodes.add(name);
        }
      } else if (pendingNodes.size === 0) {
        return;
      } else if (type === 'invoke') {
        inFlight.set(process, node);
      } else if (type === 'ok' && isWriteOperation(operation)) {
        pendingNodes.delete(inFlight.get(process));
      }
    },
  };
}

export function isWriteOperation({ f, value }: { readonly f: string; readonly value?: unknown }): boolean {
  if (f === 'txn') {
    return Array.isArray(value) && value.some((microOp) => Array.isArray(microOp) && microOp[0] !== 'r');
  }
  return f !== 'read' && f !== 'deliveries';
}
