import type { NewOperation } from '../history/operation.ts';
import type { WriteWatch } from '../nemesis/rounds.ts';

/** Follows the operations of a run, to tell whether all of `nodes` have acknowledged a write since the last fault was healed. */
export function writeWatch(
  nodes: readonly string[],
  patienceMs: number,
): WriteWatch & { readonly take: (operation: NewOperation) => void } {
  const silent = new Set<string | undefined>(nodes);
  /** The processes whose current operation began after the last healing. A late answer to an earlier one says nothing about the node now. */
  const asking = new Set<NewOperation['process']>();
  return {
    patienceMs,
    haveAllWritten: () => silent.size === 0,
    take: (operation) => {
      const { process, type, f, node } = operation;
      if (process === 'nemesis') {
        if (!f.startsWith('stop-')) return;
        asking.clear();
        for (const each of nodes) silent.add(each);
      } else if (silent.size === 0) return;
      else if (type === 'invoke') asking.add(process);
      else if (asking.delete(process) && type === 'ok' && isWrite(operation)) silent.delete(node);
    },
  };
}

function isWrite({ f, value }: NewOperation): boolean {
  if (f === 'txn') return Array.isArray(value) && value.some((part) => Array.isArray(part) && part[0] !== 'r');
  return f !== 'read' && f !== 'deliveries';
}
