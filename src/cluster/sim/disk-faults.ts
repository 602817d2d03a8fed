import type { DiskFaults } from '../cluster.ts';
import type { SimNode } from './sim-node.ts';

/** Injects disk faults into the nodes of a simulated cluster, and repairs them. */
export function createDiskFaults(getNode: (name: string) => SimNode): DiskFaults & { healAll(): void } {
  /** For each active fault, by its ID, the function that undoes it. */
  const undoByFault = new Map<string, () => void>();

  const heal = (fault: string): void => {
    undoByFault.get(fault)?.();
    undoByFault.delete(fault);
  };
  return {
    impair: async (fault, name, diskFault) => {
      const { impairments, host, onFaultsChanged } = getNode(name);
      host.disk.impair(fault, diskFault);
      impairments.add(fault);
      onFaultsChanged();
      undoByFault.set(fault, () => {
        impairments.delete(fault);
        host.disk.heal(fault);
        onFaultsChanged();
      });
    },
    flipBit: async (fault, name, fraction, bit) => {
      const node = getNode(name);
      const { flippedBits, host } = node;
      // The system's observer knows the layout of the node's log. It picks the byte at `fraction`
      // of that log, from 0 (the start) to 1 (the end).
      const location = node.corruptionObserver?.chooseByte(host.disk, fraction) ?? null;
      if (location === null || !host.disk.flipBit(location.path, location.byte, bit)) {
        return null;
      }
      const flipped = { ...location, bit };
      flippedBits.add(flipped);
      node.onFaultsChanged();
      undoByFault.set(fault, () => {
        flippedBits.delete(flipped);
        host.disk.flipBit(location.path, location.byte, bit);
        node.onFaultsChanged();
      });
      return flipped;
    },
    copy: (name) => getNode(name).copyDisk(),
    heal: async (fault) => heal(fault),
    counters: async (name) => getNode(name).host.disk.counters(),
    healAll: () => {
      for (const fault of [...undoByFault.keys()]) {
        heal(fault);
      }
    },
  };
}
