// Tracks the nodes whose copy of the data a group cannot count on, because a fault has erased their
// disks or taken their votes. Faults that destroy a copy look here first, so that together they
// never take more than one replica of a group.

import type { Cluster } from '../../cluster/cluster.ts';
import type { Fault } from '../nemesis.ts';

export interface MissingCopy {
  readonly node: string;
  readonly cause: 'erasure' | 'membership';
  /** Continues "spared, as". */
  readonly reason: string;
  /** Never rejects. */
  isBack(): Promise<boolean>;
}

const byCluster = new WeakMap<Cluster, MissingCopies>();

export function missingCopiesOf(cluster: Cluster): MissingCopies {
  return byCluster.getOrInsertComputed(cluster, () => new MissingCopies(cluster));
}

class MissingCopies {
  readonly #cluster: Cluster;
  /** Each has the groups that its node was in, because an empty node may report none. */
  readonly #copies = new Map<MissingCopy, readonly string[]>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
  }

  add(copy: MissingCopy): void {
    this.#copies.set(copy, this.#cluster.groups.groupsOf(copy.node));
  }

  delete(copy: MissingCopy): void {
    this.#copies.delete(copy);
  }

  /**
   * The copies that are missing from a node's groups, as of the last `refresh`. An earlier erasure
   * of the node itself is left out, because erasing it again destroys no further copy.
   */
  beside(node: string): MissingCopy[] {
    const { groups } = this.#cluster;
    const own = groups.groupsOf(node);
    return [...this.#copies]
      .filter(([copy]) => copy.node !== node || copy.cause !== 'erasure')
      .filter(([copy, former]) => [...former, ...groups.groupsOf(copy.node)].some((group) => own.includes(group)))
      .map(([copy]) => copy);
  }

  /** Forgets those of `beside(node)` that are back. */
  async refresh(node: string): Promise<void> {
    await Promise.all(this.beside(node).map(async (copy) => (await copy.isBack()) && this.delete(copy)));
  }
}

/** Counts the nodes that a change of members hits as missing, until that fault has been healed. */
export function takingVotes(fault: Fault, cluster: Cluster): Fault {
  const missing = missingCopiesOf(cluster);
  const copies = fault.hit.map(
    (node) => ({ node, cause: 'membership', reason: `${node} may not be a voter`, isBack: async () => false }) as const,
  );
  return {
    ...fault,
    inject: (name) => {
      for (const copy of copies) {
        missing.add(copy);
      }
      return fault.inject(name);
    },
    heal: (name) => {
      const healing = fault.heal(name);
      // The caller gets a failure.
      healing.then(
        ({ stillActive }) => {
          for (const copy of stillActive ? [] : copies) {
            missing.delete(copy);
          }
        },
        () => {},
      );
      return healing;
    },
  };
}
