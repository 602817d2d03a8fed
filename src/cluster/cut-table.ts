import { entryOf } from '../base/multimap.ts';
import type { Link } from './cluster.ts';

/** Remembers which links each fault has cut. A link stays cut until every fault that cut it is healed. */
export class CutTable {
  readonly #byFault = new Map<string, Map<string, Link>>();

  /** Records the links as cut by the fault. Returns those that the fault had not already cut. */
  add(fault: string, links: readonly Link[]): readonly Link[] {
    const cut = entryOf(this.#byFault, fault, () => new Map<string, Link>());
    const before = cut.size;
    for (const link of links) if (!cut.has(nameOf(link))) cut.set(nameOf(link), { from: link.from, to: link.to });
    return [...cut.values()].slice(before);
  }

  /** Forgets the fault, and returns the links that it had cut. */
  remove(fault: string): readonly Link[] {
    const cut = this.#byFault.get(fault) ?? new Map<string, Link>();
    this.#byFault.delete(fault);
    return [...cut.values()];
  }

  faults(): readonly string[] {
    return [...this.#byFault.keys()];
  }

  /** All cut links, without duplicates. */
  links(): readonly Link[] {
    return [...new Map([...this.#byFault.values()].flatMap((cut) => [...cut])).values()];
  }
}

function nameOf({ from, to }: Link): string {
  return JSON.stringify([from, to]);
}
