import type { Link } from './cluster.ts';

/**
 * Remembers which links each fault has cut. A link stays cut until every fault that cut it is
 * healed.
 */
export class CutLinkTable {
  readonly #byFault = new Map<string, Map<string, Link>>();

  /** Records the links as cut by the fault. Returns those that the fault had not already cut. */
  add(fault: string, links: readonly Link[]): readonly Link[] {
    const cutLinks = this.#byFault.getOrInsertComputed(fault, () => new Map<string, Link>());
    const previousSize = cutLinks.size;
    for (const link of links) {
      cutLinks.getOrInsert(linkKey(link), { ...link });
    }
    return [...cutLinks.values()].slice(previousSize);
  }

  /** Forgets the fault, and returns the links that it had cut. */
  remove(fault: string): readonly Link[] {
    const cutLinks = this.#byFault.get(fault) ?? new Map<string, Link>();
    this.#byFault.delete(fault);
    return [...cutLinks.values()];
  }

  faults(): readonly string[] {
    return [...this.#byFault.keys()];
  }

  /** All cut links, without duplicates. */
  links(): readonly Link[] {
    const entries = [...this.#byFault.values()].flatMap((cutLinks) => [...cutLinks]);
    return [...new Map(entries).values()];
  }
}

export function linkKey({ from, to, port }: Link): string {
  return JSON.stringify([from, to, port]);
}
