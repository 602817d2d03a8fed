import type { MemoryNetwork } from '../../simulator/world/network.ts';
import type { ClientFaults, ClientLoss } from '../cluster.ts';
import type { LinkFaults } from './link-faults.ts';
import { clientHost } from './sim-node.ts';

/** Injects faults into the links between the clients' host and the nodes. */
export class SimClientFaults implements ClientFaults {
  readonly #network: MemoryNetwork;
  readonly #links: () => LinkFaults;
  /** For each active fault, a function that counts the transmissions that it has stopped. */
  readonly #counters = new Map<string, () => number>();

  constructor(network: MemoryNetwork, links: () => LinkFaults) {
    this.#network = network;
    this.#links = links;
  }

  get isActive(): boolean {
    return this.#counters.size > 0;
  }

  async disconnect(fault: string, nodes: readonly string[], loss: ClientLoss): Promise<void> {
    const responses = nodes.map((node) => ({ from: node, to: clientHost }));
    const links = [...responses, ...nodes.map((node) => ({ from: clientHost, to: node }))];
    const counter = loss === 'requests' ? 'dropped' : 'drop-responses';
    const count = () => links.reduce((sum, { from, to }) => sum + this.#network.traffic(from, to)[counter], 0);
    const earlier = count();
    this.#counters.set(fault, () => count() - earlier);

    if (loss === 'requests') {
      this.#links().cut(fault, links);
    } else {
      this.#links().degrade(fault, responses, { resetRatios: { 'drop-responses': 1 } });
    }
  }

  async heal(fault: string): Promise<number> {
    const count = this.#counters.get(fault)?.() ?? 0;
    this.#counters.delete(fault);
    this.#links().heal(fault);
    this.#links().restore(fault);
    return count;
  }

  /** To be called when all links have been healed. */
  forgetAll(): void {
    this.#counters.clear();
  }
}
