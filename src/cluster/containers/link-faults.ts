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

/**
 * A node and its agent. The field `link` is the harness's connection to the agent, whereas the type
 * `Link` is one direction of the network between two nodes.
 */
type AttachedNode = Pick<Pod, 'node' | 'networks' | 'addresses' | 'link' | 'process'>;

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
    const addressesOf = (peer: string) => sharedAddresses(node, this.#nodeByName(peer));
    const cut = this.#table.links();
    const inbound = cut.filter(({ to }) => to === name).flatMap(({ from, port }) => atPort(addressesOf(from), port));
    const outbound = cut.filter(({ from }) => from === name).flatMap(({ to, port }) => atPort(addressesOf(to), port));

    const degraded: Record<string, CombinedCondition> = {};
    const duplicated: Record<string, number> = {};
    for (const link of this.#degraded.values().flatMap(({ links }) => links.filter(({ to }) => to === name))) {
      for (const source of atPort(addressesOf(link.from), link.port)) {
        degraded[source] = this.#conditionOf(link)!;
      }
    }
    for (const { node: peer } of this.#nodes) {
      const outgoing = this.#conditionOf({ from: name, to: peer });
      for (const address of addressesOf(peer)) {
        // Duplication is the only kind of degradation that the sender's agent applies.
        if (outgoing !== null && outgoing.duplicateRatio > 0) {
          duplicated[address] = outgoing.duplicateRatio;
        }
      }
    }
    return { inbound, outbound, degraded, duplicated };
  }

  /** The combined effect of the faults that degrade a link, or null if none does. */
  #conditionOf({ from, to, port }: Link): CombinedCondition | null {
    const applies = (link: Link) => link.from === from && link.to === to && (link.port ?? port) === port;
    const conditions = [...this.#degraded.values()]
      .filter(({ links }) => links.some(applies))
      .map(({ condition }) => condition);
    return conditions.length === 0 ? null : combineConditions(conditions);
  }

  hasLink({ from, to }: Link): boolean {
    const { networks } = this.#nodeByName(to);
    return this.#nodeByName(from).networks.some((network) => networks.includes(network));
  }

  async traffic({ from, to, port }: Link): Promise<LinkTraffic> {
    const sender = this.#nodeByName(from);
    const receiver = this.#nodeByName(to);
    const [bySender, byReceiver] = await Promise.all([
      sender.link.request('traffic', {}),
      receiver.link.request('traffic', {}),
    ]);

    // Two nodes may share several networks, but in practice use only one. Return the counters for
    // the network that carried the most packets.
    const received = atPort(sharedAddresses(receiver, sender), port).map((source) => byReceiver[source] ?? noTraffic);
    const sent = sharedAddresses(sender, receiver).map((address) => bySender[address]?.duplicated ?? 0);
    const busiest = received.reduce((max, current) => (current.sent > max.sent ? current : max), noTraffic);
    return { ...busiest, duplicated: sent.reduce((sum, current) => sum + current, 0) };
  }

  /** Measures a link by sending `count` messages that the other end sends back. */
  async echo({ from, to }: Link, count: number, messageBytes: number): Promise<EchoStats> {
    const sender = this.#nodeByName(from);
    const [address] = sharedAddresses(sender, this.#nodeByName(to));
    if (address === undefined) {
      return emptyEchoStats;
    }
    return sender.link.request('echo', { address, count, messageBytes });
  }

  /** Returns how many packets the agents have dropped on each cut link. */
  async dropped(): Promise<readonly LinkDropCount[]> {
    const cut = this.#table.links();
    const counts = new Map(
      await Promise.all(this.#nodes.map(async ({ node, link }) => [node, await link.request('dropped', {})] as const)),
    );
    return cut.map((link) => {
      const { from, to, port } = link;
      const sender = this.#nodeByName(from);
      const receiver = this.#nodeByName(to);
      const packetCounts = [
        ...atPort(sharedAddresses(sender, receiver), port).map((peer) => counts.get(from)?.outbound[peer] ?? 0),
        ...atPort(sharedAddresses(receiver, sender), port).map((peer) => counts.get(to)?.inbound[peer] ?? 0),
      ];
      return { ...link, packets: packetCounts.reduce((sum, count) => sum + count, 0) };
    });
  }

  /** Sends probe packets between all nodes, and returns the links that delivered them. */
  async probe(): Promise<readonly Link[]> {
    const round = ++this.#probeRound;
    await Promise.all(
      this.#nodes.map((node) => {
        const peers = this.#nodes.flatMap((peer) => (peer === node ? [] : sharedAddresses(node, peer)));
        // Cut links are probed too, but the agent does not wait for packets from `blocked`
        // addresses. They should never arrive, so every partition would take an extra
        // `probeWaitMs`. The same goes for the links of a node without power.
        const silent = this.#nodes.filter((peer) => peer.process.isPowerOff || node.process.isPowerOff);
        const { inbound } = this.linkFaultsFor(node.node);
        const blocked = [...inbound, ...silent.flatMap((peer) => sharedAddresses(node, peer))];
        return node.link.request('probe', { round, peers, blocked, waitMs: probeWaitMs });
      }),
    );

    // Wait until all agents have sent their probes before asking which ones each has received.
    // Otherwise an agent that is slow to send could appear to be cut off.
    const deliveringLinks = await Promise.all(
      this.#nodes.map(async ({ node, link }) => {
        const senders = await link.request('probeSenders', { round });
        const wasHeard = (peer: AttachedNode) =>
          Object.values(peer.addresses).some((address) => senders.includes(address));
        const heard = this.#nodes.filter((peer) => peer.node !== node && wasHeard(peer));
        return heard.map((peer): Link => ({ from: peer.node, to: node }));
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

/** Names addresses as `NodeLinkFaults` does. */
function atPort(addresses: readonly string[], port: number | undefined): readonly string[] {
  return port === undefined ? addresses : addresses.map((address) => `${address}:${port}`);
}

/** Returns a peer's addresses on the networks that it shares with the node. */
function sharedAddresses({ networks }: AttachedNode, { addresses }: AttachedNode): readonly string[] {
  return Object.entries(addresses).flatMap(([network, address]) => (networks.includes(network) ? [address] : []));
}
