import type { LinkCondition } from '../../base/ports/conditions.ts';
import type { MemoryNetwork } from '../../simulator/world/network.ts';
import type { DroppedOnLink, Link } from '../cluster.ts';
import { CutTable } from '../cut-table.ts';

/** Cuts and degrades links in a simulated network, and tracks which fault affects which links. */
export class LinkFaults {
  readonly #network: MemoryNetwork;
  readonly #cuts = new CutTable();
  readonly #degraded = new Map<string, readonly Link[]>();
  /** Each cut link's dropped-message count at the time it was cut. */
  readonly #droppedBefore = new Map<string, number>();

  readonly #changed: () => void;

  constructor(network: MemoryNetwork, changed: () => void) {
    this.#network = network;
    this.#changed = changed;
  }

  /** The links that are cut or degraded. */
  faulty(): Link[] {
    return [...this.#cuts.links(), ...[...this.#degraded.values()].flat()];
  }

  cut(fault: string, links: readonly Link[]): void {
    for (const link of this.#cuts.add(fault, links)) {
      const name = linkName(link);
      if (!this.#droppedBefore.has(name)) this.#droppedBefore.set(name, this.#dropped(link));
      this.#network.cut(link.from, link.to);
    }
    this.#changed();
  }

  heal(fault: string): void {
    const links = this.#cuts.remove(fault);
    for (const { from, to } of links) this.#network.heal(from, to);
    const cutStill = new Set(this.#cuts.links().map(linkName));
    for (const link of links) if (!cutStill.has(linkName(link))) this.#droppedBefore.delete(linkName(link));
    this.#changed();
  }

  degrade(fault: string, links: readonly Link[], condition: LinkCondition): void {
    this.#degraded.set(fault, links);
    for (const { from, to } of links) this.#network.degrade(fault, from, to, condition);
    this.#changed();
  }

  restore(fault: string): void {
    for (const { from, to } of this.#degraded.get(fault) ?? []) this.#network.restore(fault, from, to);
    this.#degraded.delete(fault);
    this.#changed();
  }

  healAll(): void {
    for (const fault of this.#cuts.faults()) this.heal(fault);
    for (const fault of [...this.#degraded.keys()]) this.restore(fault);
  }

  /** The number of messages dropped on each cut link since it was cut. */
  dropped(): DroppedOnLink[] {
    return this.#cuts.links().map((link) => ({
      ...link,
      packets: this.#dropped(link) - (this.#droppedBefore.get(linkName(link)) ?? 0),
    }));
  }

  #dropped({ from, to }: Link): number {
    return this.#network.traffic(from, to).dropped;
  }
}

function linkName({ from, to }: Link): string {
  return `${from} ${to}`;
}
