import type { DiskFaults } from '../cluster.ts';
import type { SimNode } from './sim-node.ts';

/** Injects disk faults into the nodes of a simulated cluster, and repairs them. */
export function simDisks(nodeOf: (name: string) => SimNode): DiskFaults & { mendAll(): void } {
  /** For each active fault, the function that undoes it. */
  const broken = new Map<string, () => void>();

  const mend = (fault: string): void => {
    broken.get(fault)?.();
    broken.delete(fault);
  };
  return {
    impair: async (fault, name, impairment) => {
      const { impairments, host, faultsChanged } = nodeOf(name);
      host.disk.impair(fault, impairment);
      impairments.add(fault);
      faultsChanged();
      broken.set(fault, () => {
        impairments.delete(fault);
        host.disk.mend(fault);
        faultsChanged();
      });
    },
    flipBit: async (fault, name, share, bit) => {
      const node = nodeOf(name);
      const { flips, host } = node;
      const place = node.damage?.placeIn(host.disk, share) ?? null;
      // Skip a node whose disk contents another fault has temporarily replaced. If the original contents returned first, flipping the bit back would
      // corrupt them.
      if (node.trueContent !== null) return null;
      if (place === null || !host.disk.flipBit(place.path, place.byte, bit)) return null;
      const flipped = { ...place, bit };
      flips.add(flipped);
      node.faultsChanged();
      broken.set(fault, () => {
        flips.delete(flipped);
        host.disk.flipBit(place.path, place.byte, bit);
        node.faultsChanged();
      });
      return flipped;
    },
    mend: async (fault) => mend(fault),
    counters: async (name) => nodeOf(name).host.disk.counters(),
    mendAll: () => {
      for (const fault of [...broken.keys()]) mend(fault);
    },
  };
}
