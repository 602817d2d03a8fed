import { present } from '../../base/assert.ts';
import type { MemoryNetwork } from '../../simulator/world/network.ts';

/**
 * Spare addresses for the fault that moves a node to a new address. The node's old address becomes
 * a spare in turn. There are only two, so that a node soon ends up with another node's former
 * address.
 */
const spareAddresses = ['spare-1', 'spare-2'];

/** The nodes' addresses on the simulated network. Each node starts with its name as its address. */
export class AddressTable {
  readonly #network: MemoryNetwork;
  readonly #addresses: Map<string, string>;
  readonly #freeAddresses = [...spareAddresses];

  constructor(nodes: readonly string[], network: MemoryNetwork) {
    this.#network = network;
    this.#addresses = new Map(nodes.map((name) => [name, name]));
  }

  addressOf(name: string): string {
    return present(this.#addresses.get(name), () => `unknown node ${name}`);
  }

  moveToSpare(name: string): void {
    this.#freeAddresses.push(this.addressOf(name));
    const address = present(this.#freeAddresses.shift(), 'no spare IP address is left');
    this.#addresses.set(name, address);
    this.#network.setAddress(name, address);
  }
}
