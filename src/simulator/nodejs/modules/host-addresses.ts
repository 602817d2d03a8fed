// A *machine* runs one node or dependency, and has its name. A *host* is a place on the simulated
// network, with a fixed name and IP address. Machine n1 starts on host n1, but a fault may move it
// to a spare host or to another node's former host, which changes its address.

import type { ClusterInfo, NodeDescriptor } from '../../../system/cluster-info.ts';

/** Wildcard addresses, which make a server listen on all of its machine's addresses. */
const wildcardAddresses = ['0.0.0.0', '::'];

/**
 * The name of the node on this machine, and the description of the cluster, which says which host
 * each node is currently on.
 */
interface MachineInfo {
  readonly node: string;
  readonly cluster: Pick<ClusterInfo, 'nodes' | 'dependencies'>;
}

/**
 * The simulated hosts that initially run no node: the clients' host and the spare hosts. Each maps
 * to the last octet of its IP address.
 */
const reservedHosts: Readonly<Record<string, number>> = { clients: 250, 'spare-1': 251, 'spare-2': 252 };

/**
 * The IP addresses of simulated hosts. The simulated network identifies hosts by name, but programs
 * and drivers expect addresses such as `10.0.0.1`. Node `i` initially has the address `10.0.0.i`.
 */
export class HostAddresses {
  readonly #machine: MachineInfo;
  readonly #hosts = new Map<string, string>();
  readonly #addresses = new Map<string, string>();

  constructor(machine: MachineInfo) {
    this.#machine = machine;
    const add = (host: string, lastOctet: number): void => {
      const address = `10.0.${lastOctet >> 8}.${lastOctet & 255}`;
      this.#hosts.set(address, host);
      this.#addresses.set(host, address);
    };
    for (const [index, { name }] of this.#nodes.entries()) {
      add(name, index + 1);
    }
    for (const [host, lastOctet] of Object.entries(reservedHosts)) {
      add(host, lastOctet);
    }
  }

  /**
   * Looks up the current address of a node or other host by name. Returns undefined if the name is
   * unknown.
   */
  addressOf(name: string): string | undefined {
    // After an address change, node n1 may have the `host` n2, which is also the name of another
    // node. Such a name means the host, so match the `host` fields first.
    const node = this.#nodes.find(({ host }) => host === name);
    return this.#addresses.get(this.#hostOf(node?.name ?? name));
  }

  /**
   * The simulated host that a machine is currently on. A node that runs a Node.js program has that
   * host in its `address` field, because its `host` field is a DNS name.
   */
  #hostOf(machine: string): string {
    const node = this.#nodes.find(({ name }) => name === machine);
    return node?.address ?? node?.host ?? machine;
  }

  /** Returns the simulated host name for an address, or undefined if no host has that address. */
  hostAt(address: string): string | undefined {
    const ipv4 = address.replace(/^::ffff:/, '');
    return isLoopback(ipv4) || wildcardAddresses.includes(ipv4) ? this.localHost : this.#hosts.get(ipv4);
  }

  /**
   * A machine's current IP address. The local machine is 127.0.0.1, and unknown machines are
   * 10.0.0.254.
   */
  machineAddress(name: string): string {
    return name === this.#machine.node ? '127.0.0.1' : (this.#addresses.get(this.#hostOf(name)) ?? '10.0.0.254');
  }

  /** This machine's IP address, as other machines see it. */
  get localAddress(): string {
    return this.#addresses.get(this.localHost) ?? '127.0.0.1';
  }

  /** This machine's host name on the simulated network. */
  get localHost(): string {
    return this.#hostOf(this.#machine.node);
  }

  get #nodes(): readonly NodeDescriptor[] {
    const { nodes, dependencies } = this.#machine.cluster;
    return [...nodes, ...dependencies];
  }
}

export function isLoopback(address: string): boolean {
  return address.startsWith('127.') || address === '::1';
}
