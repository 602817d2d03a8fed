import { present } from '../../base/assert.ts';
import {
  type CombinedCondition,
  combineConditions,
  type LinkCondition,
  type LinkTraffic,
  noTraffic,
} from '../../base/ports/conditions.ts';
import type { NodeLinkFaults } from '../agent/protocol.ts';
import type { EchoStats, Link, LinkDropCount, NetworkFaults, PartitionFaults } from '../cluster.ts';
import { CutLinkTable } from '../cut-table.ts';
import { emptyEchoStats } from '../echoes.ts';
import type { Pod } from './pod.ts';

/**
 * How long agents wait for probe packets, in milliseconds. Packets that arrive later count as lost.
 */
const probeWaitMs = 300;

/** A node and its agent. */
type AttachedNode = Pick<Pod, 'node' | 'networks' | 'addresses' | 'link'>;

/**
 * Cuts and degrades the links between nodes through their agents. The agents also provide evidence
 * that the faults are active, using packet counters and probe packets.
 */
export class AgentLinkFaults implements PartitionFaults, NetworkFaults {
  readonly #nodes: readonly AttachedNode[];
  readonly #table = new CutLinkTable();
  readonly #degraded = new Map<string, { readonly links: readonly Link[]; readonly condition: LinkCondition }>();
  #probeRound = 0;

  constructor(nodes: readonly AttachedNode[]) {
    this.#nodes = nodes;
  }

  async cut(fault: string, links: readonly Link[]): Promise<void> {
    this.#table.add(fault, links);
    await this.apply();
  }

  async heal(fault: string): Promise<void> {
    this.#table.remove(fault);
    await this.apply();
  }

  async degrade(fault: string, links: readonly Link[], condition: LinkCondition): Promise<void> {
    this.#degraded.set(fault, { links, condition });
    await this.apply();
  }

  async restore(fault: string): Promise<void> {
    this.#degraded.delete(fault);
    await this.apply();
  }

  async healAll(): Promise<void> {
    for (const fault of this.#table.faults()) {
      this.#table.remove(fault);
    }
    this.#degraded.clear();
    await this.apply();
  }

  /**
   * Sends the current faults to all agents, for example after an agent is replaced or an address
   * changes. Each agent gets the complete list for its node, which replaces the previous list.
   * Lists arrive in call order, so one successful call makes up for any earlier call that failed.
   */
  async apply(): Promise<void> {
    await Promise.all(this.#nodes.map(({ node, link }) => link.request('links', this.linkFaultsFor(node))));
  }

  /**
   * Returns the current faults on a node's links. On a cut link, the agents at both ends drop
   * packets. On a slow link, only the receiver's agent delays them.
   */
  linkFaultsFor(name: string): NodeLinkFaults {
    const node = this.#nodeByName(name);
    const links = this.#table.links();
    const addressesOf = (names: readonly string[]) =>
      names.flatMap((peer) => sharedAddresses(node, this.#nodeByName(peer)));
    const conditionsBy = (
      peerOf: (link: Link) => string | null,
    ): (readonly [address: string, condition: CombinedCondition])[] =>
      this.#nodes.flatMap((peer) => {
        const conditions = [...this.#degraded.values()].flatMap(({ links, condition }) =>
          links.some((link) => peerOf(link) === peer.node) ? [condition] : [],
        );
        if (conditions.length === 0) {
          return [];
        }
        return sharedAddresses(node, peer).map((address) => [address, combineConditions(conditions)] as const);
      });
    const duplicated = conditionsBy(({ from, to }) => (from === name ? to : null));
    return {
      inbound: addressesOf(links.flatMap(({ from, to }) => (to === name ? [from] : []))),
      outbound: addressesOf(links.flatMap(({ from, to }) => (from === name ? [to] : []))),
      degraded: Object.fromEntries(conditionsBy(({ from, to }) => (to === name ? from : null))),
      duplicated: Object.fromEntries(
        duplicated.flatMap(([to, { duplicateRatio }]) => (duplicateRatio > 0 ? [[to, duplicateRatio]] : [])),
      ),
    };
  }

  hasLink({ from, to }: Link): boolean {
    const { networks } = this.#nodeByName(to);
    return this.#nodeByName(from).networks.some((network) => networks.includes(network));
  }

  async traffic({ from, to }: Link): Promise<LinkTraffic> {
    const sender = this.#nodeByName(from);
    const receiver = this.#nodeByName(to);
    const [bySender, byReceiver] = await Promise.all([
      sender.link.request('traffic', {}),
      receiver.link.request('traffic', {}),
    ]);
    // Two nodes may share several networks, but in practice use only one. Return the counters for
    // the network that carried the most packets.
    const received = sharedAddresses(receiver, sender).map((address) => byReceiver[address] ?? noTraffic);
    const sent = sharedAddresses(sender, receiver).map((address) => bySender[address]?.duplicated ?? 0);
    const busiest = received.reduce((max, current) => (current.sent > max.sent ? current : max), noTraffic);
    return { ...busiest, duplicated: sent.reduce((sum, current) => sum + current, 0) };
  }

  async echo({ from, to }: Link, count: number, messageBytes: number): Promise<EchoStats> {
    const sender = this.#nodeByName(from);
    const [address] = sharedAddresses(sender, this.#nodeByName(to));
    if (address === undefined) {
      return emptyEchoStats;
    }
    return sender.link.request('echo', { address, count, messageBytes });
  }

  async dropped(): Promise<readonly LinkDropCount[]> {
    const cut = this.#table.links();
    const counts = new Map(
      await Promise.all(this.#nodes.map(async ({ node, link }) => [node, await link.request('dropped', {})] as const)),
    );
    return cut.map(({ from, to }) => {
      const sender = this.#nodeByName(from);
      const receiver = this.#nodeByName(to);
      const packetCounts = [
        ...sharedAddresses(sender, receiver).map((address) => counts.get(from)?.outbound[address] ?? 0),
        ...sharedAddresses(receiver, sender).map((address) => counts.get(to)?.inbound[address] ?? 0),
      ];
      return { from, to, packets: packetCounts.reduce((sum, count) => sum + count, 0) };
    });
  }

  async probe(): Promise<readonly Link[]> {
    const round = ++this.#probeRound;
    await Promise.all(
      this.#nodes.map((node) => {
        const peers = this.#nodes.flatMap((peer) => (peer === node ? [] : sharedAddresses(node, peer)));
        return node.link.request('probe', { round, peers, waitMs: probeWaitMs });
      }),
    );
    // Wait until all agents have sent their probes before asking which ones each has received.
    // Otherwise an agent that is slow to send could appear to be cut off.
    const deliveringLinks = await Promise.all(
      this.#nodes.map(async ({ node, link }) => {
        const senders = await link.request('probeSenders', { round });
        return this.#nodes.flatMap(({ node: from, addresses }): Link[] =>
          from !== node && Object.values(addresses).some((address) => senders.includes(address))
            ? [{ from, to: node }]
            : [],
        );
      }),
    );
    return deliveringLinks.flat();
  }

  #nodeByName(name: string): AttachedNode {
    return present(
      this.#nodes.find(({ node }) => node === name),
      `${name} must be a node of this cluster`,
    );
  }
}

/** Returns a peer's addresses on the networks that it shares with the node. */
function sharedAddresses({ networks }: AttachedNode, { addresses }: AttachedNode): readonly string[] {
  return Object.entries(addresses).flatMap(([network, address]) => (networks.includes(network) ? [address] : []));
}
