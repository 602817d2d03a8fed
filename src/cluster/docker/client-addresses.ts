import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type ClientHttp2Session, connect, constants } from 'node:http2';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { present } from '../../base/assert.ts';
import { ChaosError } from '../../base/errors.ts';
import { entryOf } from '../../base/multimap.ts';
import { pollUntil } from '../../base/ports/clock.ts';
import type { Address } from '../../base/ports/network.ts';
import { realClock } from '../../base/real/clock.ts';
import { patientDeadline } from '../../base/real/patience.ts';
import type { ClientAddressKind } from '../cluster.ts';
import { join } from './agent/join.ts';
import { probePort, probeText } from './agent/protocol.ts';
import type { AgentLink } from './agent-link.ts';

/** A node that clients connect to. Its address may change. */
export interface ReachedNode {
  readonly node: string;
  readonly address: string;
  readonly link: AgentLink;
}

export interface ClientAddresses {
  readonly kind: Exclude<ClientAddressKind, 'auto'>;
  of(node: string): Address;
  reach(node: string, port: number): Promise<Address>;
  close(): void;
}

/** Decides how clients reach the nodes. `portOf` returns the port that a node's program listens on. */
export async function clientAddresses(
  asked: ClientAddressKind,
  nodes: readonly ReachedNode[],
  portOf: (node: string) => number,
): Promise<ClientAddresses> {
  const isDirect =
    asked === 'container' || (asked === 'auto' && (await Promise.all(nodes.map(isReachable))).every((heard) => heard));
  const named = (name: string) =>
    present(
      nodes.find(({ node }) => node === name),
      `${name} is a node of this cluster`,
    );
  if (isDirect) {
    const of = (node: string, at = portOf(node)): Address => ({ host: named(node).address, port: at });
    return { kind: 'container', of, reach: async (node, at) => of(node, at), close: () => undefined };
  }
  const forwarders = new Map(nodes.map((node) => [node.node, new Forwarder(node)]));
  const forwarder = (node: string) => present(forwarders.get(named(node).node), 'each node has one');
  const declared = new Map(
    await Promise.all(nodes.map(async ({ node }) => [node, await forwarder(node).listenFor(portOf(node))] as const)),
  );
  return {
    kind: 'loopback',
    of: (node) => present(declared.get(node), `${node} is a node of this cluster`),
    reach: (node, at) => forwarder(node).listenFor(at),
    close: () => {
      for (const each of forwarders.values()) each.close();
    },
  };
}

const reachWithinMs = 1000;
const askEveryMs = 20;

/** Whether packets from this machine reach the node. The node's agent must confirm receipt, because another machine may have the same address. */
async function isReachable({ address, link }: ReachedNode): Promise<boolean> {
  // Agents record probes by round number. Pick one far above those that the agents use among themselves, so that their probes are not mistaken for
  // this one.
  const round = randomInt(2 ** 32, 2 ** 47);
  const socket = createSocket('udp4').on('error', () => undefined);
  try {
    const heard = await pollUntil(realClock(), askEveryMs, patientDeadline(reachWithinMs), async () => {
      socket.send(probeText(round), probePort, address, () => undefined);
      return (await link.request('heard', { round })).length > 0 ? true : null;
    });
    return heard === true;
  } finally {
    socket.close();
  }
}

/**
 * Forwards connections from a local port to a node. It accepts every connection, and resets it if the node then refuses. A client therefore sees
 * "connection refused" only if its request was certainly not delivered.
 */
class Forwarder {
  readonly #node: ReachedNode;
  readonly #servers = new Map<number, Promise<Server>>();
  #session: Promise<ClientHttp2Session> | null = null;
  #isClosed = false;

  constructor(node: ReachedNode) {
    this.#node = node;
  }

  /** Opens a local port that forwards to `port` on the node. */
  async listenFor(port: number): Promise<Address> {
    const listening = entryOf(this.#servers, port, () => this.#listen(port));
    const { address, port: own } = (await listening).address() as AddressInfo;
    return { host: address, port: own };
  }

  close(): void {
    this.#isClosed = true;
    for (const listening of this.#servers.values()) listening.then((server) => server.close()).catch(() => undefined);
    this.#session?.then((session) => session.destroy()).catch(() => undefined);
  }

  async #listen(port: number): Promise<Server> {
    const server = createServer({ allowHalfOpen: true }, (socket) => {
      socket.on('error', () => undefined);
      this.#forward(socket, port).catch(() => socket.resetAndDestroy());
    });
    server.listen({ host: '127.0.0.1', port: 0 });
    await once(server, 'listening');
    return server;
  }

  async #forward(socket: Socket, port: number): Promise<void> {
    this.#session ??= this.#begin();
    const session = await this.#session;
    join(
      socket,
      session.request(
        {
          [constants.HTTP2_HEADER_METHOD]: 'CONNECT',
          [constants.HTTP2_HEADER_AUTHORITY]: `${this.#node.address}:${port}`,
        },
        { endStream: false },
      ),
    );
  }

  /**
   * Starts the relay, a process in the agent's container that carries all forwarded connections over one HTTP/2 session. If the relay exits, the next
   * connection starts a new one.
   */
  async #begin(): Promise<ClientHttp2Session> {
    try {
      if (this.#isClosed) throw new ChaosError('stopped', 'the cluster has been stopped');
      const carrier = await this.#node.link.relay();
      const session = connect('http://pod', { createConnection: () => carrier });
      session.on('error', () => undefined);
      session.on('close', () => {
        this.#session = null;
        carrier.destroy();
      });
      if (this.#isClosed) session.destroy();
      return session;
    } catch (thrown) {
      this.#session = null;
      throw thrown;
    }
  }
}
