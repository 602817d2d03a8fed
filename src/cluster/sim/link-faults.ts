import type { LinkCondition } from '../../base/ports/conditions.ts';
import type { MemoryNetwork } from '../../simulator/world/network.ts';
import type { Link, LinkDropCount } from '../cluster.ts';
import { CutLinkTable, linkKey } from '../cut-table.ts';

/** Cuts and degrades links in a simulated network, and tracks which fault affects which links. */
export class LinkFaults {
  readonly #network: MemoryNetwork;
  readonly #cuts = new CutLinkTable();
  readonly #degraded = new Map<string, readonly Link[]>();
  /** Each cut link's dropped-message count at the time it was cut. */
  readonly #droppedAtCut = new Map<string, number>();

  readonly #onChange: () => void;

  constructor(network: MemoryNetwork, onChange: () => void) {
    this.#network = network;
    this.#onChange = onChange;
  }

  /** The links that are cut or degraded. */
  faultyLinks(): Link[] {
    return [...this.#cuts.links(), ...[...this.#degraded.values()].flat()];
  }

  cut(fault: string, links: readonly Link[]): void {
    for (const link of this.#cuts.add(fault, links)) {
      const name = linkKey(link);
      this.#droppedAtCut.getOrInsert(name, this.#droppedCount(link));
      this.#network.cut(link.from, link.to, link.port);
    }
    this.#onChange();
  }

  heal(fault: string): void {
    const links = this.#cuts.remove(fault);
    for (const { from, to, port } of links) {
      this.#network.heal(from, to, port);
    }
    const stillCut = new Set(this.#cuts.links().map(linkKey));
    for (const link of links) {
      if (!stillCut.has(linkKey(link))) {
        this.#droppedAtCut.delete(linkKey(link));
      }
    }
    this.#onChange();
  }

  degrade(fault: string, links: readonly Link[], condition: LinkCondition): void {
    this.#degraded.set(fault, links);
    for (const { from, to, port } of links) {
      this.#network.degrade(fault, from, to, condition, port);
    }
    this.#onChange();
  }

  restore(fault: string): void {
    for (const { from, to } of this.#degraded.get(fault) ?? []) {
      this.#network.restore(fault, from, to);
    }
    this.#degraded.delete(fault);
    this.#onChange();
  }

  healAll(): void {
    for (const fault of this.#cuts.faults()) {
      this.heal(fault);
    }
    for (const fault of [...this.#degraded.keys()]) {
      this.restore(fault);
    }
  }

  /** The number of messages dropped on each cut link since it was cut. */
  dropped(): LinkDropCount[] {
    return this.#cuts.links().map((link) => ({
      ...link,
      packets: this.#droppedCount(link) - (this.#droppedAtCut.get(linkKey(link)) ?? 0),
    }));
  }

  #droppedCount({ from, to, port }: Link): number {
    return this.#network.traffic(from, to, port).dropped;
  }
}
