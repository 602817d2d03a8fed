// How clients on this machine reach the nodes. If the containers' addresses are reachable, as with
// a local Docker on Linux, clients use them. Otherwise, as with Docker Desktop or a remote Docker,
// each node gets a port on 127.0.0.1 that is forwarded through its agent (agent/relay.ts).

import { randomInt } from 'node:crypto';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { type ClientHttp2Session, connect, constants } from 'node:http2';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { present } from '../../base/assert.ts';
import { ChaosError, unknownNameError } from '../../base/errors.ts';
import { pollUntil } from '../../base/ports/clock.ts';
import type { Address } from '../../base/ports/network.ts';
import { realClock } from '../../base/real/clock.ts';
import { loadScaledDeadline, withLoadScaledTimeout } from '../../base/real/load-scaling.ts';
import { pipeBothWays } from '../agent/pipe.ts';
import { succeeds } from '../agent/promises.ts';
import { probePayload, probePort } from '../agent/protocol.ts';
import { type ClientAddressKind, clientAddressKinds } from '../cluster.ts';
import type { Pod } from './pod.ts';

/** A node that clients connect to. Its address may change. */
export type ClientTarget = Pick<Pod, 'node' | 'address' | 'link'>;

export interface ClientAddresses {
  readonly kind: Exclude<ClientAddressKind, 'auto'>;
  /** Returns the address at which clients reach the port that the node's program listens on. */
  addressOf(node: string): Address;
  /** Like `addressOf`, but for any port of the node. */
  reachableAddress(node: string, port: number): Promise<Address>;
  /** Whether clients can reach the node's agent. */
  isReachable(node: string): Promise<boolean>;
  close(): void;
}

/**
 * Decides how clients reach the nodes. `portOf` returns the port that a node's program listens on.
 */
export async function clientAddresses(
  requestedKind: ClientAddressKind,
  nodes: readonly ClientTarget[],
  portOf: (node: string) => number,
): Promise<ClientAddresses> {
  const reachesAllNodes = async () => (await Promise.all(nodes.map(isReachable))).every(Boolean);
  const isDirect = requestedKind === 'container' || (requestedKind === 'auto' && (await reachesAllNodes()));
  return isDirect ? directAddresses(nodes, portOf) : forwardedAddresses(nodes, portOf);
}

function directAddresses(nodes: readonly ClientTarget[], portOf: (node: string) => number): ClientAddresses {
  const targets = new Map(nodes.map((target) => [target.node, target]));
  const addressOf = (node: string, port = portOf(node)): Address => ({ host: forNode(targets, node).address, port });
  return {
    kind: 'container',
    addressOf,
    reachableAddress: async (node, port) => addressOf(node, port),
    isReachable: (node) => isReachable(forNode(targets, node)),
    close: () => undefined,
  };
}

async function forwardedAddresses(
  nodes: readonly ClientTarget[],
  portOf: (node: string) => number,
): Promise<ClientAddresses> {
  const forwarders = new Map(nodes.map((target) => [target.node, new PortForwarder(target)]));
  const forwarder = (node: string) => forNode(forwarders, node);
  // `addressOf` is synchronous, so the client ports are opened in advance.
  const clientPortAddresses = new Map(
    await Promise.all(nodes.map(async ({ node }) => [node, await forwarder(node).listenFor(portOf(node))] as const)),
  );
  const ping = (node: string) =>
    succeeds(withLoadScaledTimeout(pingTimeoutMs, forwarder(node).ping(), () => new Error('timed out')));
  // Start the relays now, because starting one can take longer than a client's request timeout. A
  // failure is ignored: the node may have exited, which the readiness check reports.
  await Promise.all(nodes.map(({ node }) => ping(node)));

  return {
    kind: 'loopback',
    addressOf: (node) => forNode(clientPortAddresses, node),
    reachableAddress: (node, port) => forwarder(node).listenFor(port),
    isReachable: ping,
    close: () => {
      for (const portForwarder of forwarders.values()) {
        portForwarder.close();
      }
    },
  };
}

function forNode<Value>(values: ReadonlyMap<string, Value>, node: string): Value {
  return present(values.get(node), `${node} must be a node of this cluster`);
}

const probeTimeoutMs = 1000;
/** This timeout includes the time that the relay process takes to start. */
const pingTimeoutMs = 10_000;
const probeIntervalMs = 20;

/**
 * Tests whether packets from this machine reach the node, by sending it UDP probes. The node's
 * agent must confirm receipt, because an unrelated machine may have the same address.
 */
async function isReachable({ address, link }: ClientTarget): Promise<boolean> {
  // On Windows, containers are in a virtual machine, and the probe would only time out.
  if (process.platform === 'win32') {
    return false;
  }
  // Each probe carries a round number, under which the agent records its sender. Agents also probe
  // each other, so pick a number far above theirs, to keep the probes apart.
  const round = randomInt(2 ** 32, 2 ** 47);
  const socket = createSocket('udp4').on('error', () => undefined);
  try {
    const wasReceived = await pollUntil(realClock(), probeIntervalMs, loadScaledDeadline(probeTimeoutMs), async () => {
      socket.send(probePayload(round), probePort, address, () => undefined);
      return (await link.request('probeSenders', { round })).length > 0 ? true : null;
    });
    return wasReceived === true;
  } finally {
    socket.close();
  }
}

/**
 * Forwards connections from a local port to a node. The local port accepts a connection before it
 * is known whether the node will. If the node then refuses, the client sees a reset instead of
 * "connection refused". That errs on the safe side: a client takes only "connection refused" as
 * proof that its request was not delivered.
 */
class PortForwarder {
  readonly #node: ClientTarget;
  readonly #servers = new Map<number, Promise<Server>>();
  #session: Promise<ClientHttp2Session> | null = null;
  #isClosed = false;

  constructor(node: ClientTarget) {
    this.#node = node;
  }

  /** Opens a local port that forwards to `port` on the node. */
  async listenFor(port: number): Promise<Address> {
    const listening = this.#servers.getOrInsertComputed(port, () => this.#listen(port));
    const { address, port: localPort } = (await listening).address() as AddressInfo;
    return { host: address, port: localPort };
  }

  /** Resolves when the relay has responded. */
  async ping(): Promise<void> {
    this.#session ??= this.#startRelay();
    const session = await this.#session;
    if (session.connecting) {
      await once(session, 'connect');
    }
    await new Promise((resolve, reject) => session.ping((error) => (error ? reject(error) : resolve(null))));
  }

  close(): void {
    this.#isClosed = true;
    for (const listening of this.#servers.values()) {
      listening.then((server) => server.close()).catch(() => undefined);
    }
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
    this.#session ??= this.#startRelay();
    const session = await this.#session;
    const headers = {
      [constants.HTTP2_HEADER_METHOD]: 'CONNECT',
      [constants.HTTP2_HEADER_AUTHORITY]: `${this.#node.address}:${port}`,
    };
    pipeBothWays(socket, session.request(headers, { endStream: false }));
  }

  /**
   * Starts the relay, a process in the agent's container that carries all forwarded connections
   * over one HTTP/2 session. If the relay exits, the next connection starts a new one.
   */
  async #startRelay(): Promise<ClientHttp2Session> {
    try {
      if (this.#isClosed) {
        throw new ChaosError('stopped', 'the cluster has been stopped');
      }
      const transport = await this.#node.link.relay();
      const session = connect('http://pod', { createConnection: () => transport });
      session.on('error', () => undefined);
      session.on('close', () => {
        this.#session = null;
        transport.destroy();
      });
      if (this.#isClosed) {
        session.destroy();
      }
      return session;
    } catch (thrown) {
      this.#session = null;
      throw thrown;
    }
  }
}

/** Reads RAFT_CHAOS_CLIENT_ADDRESSES. Throws a UsageError if its value is invalid. */
export function clientAddressKindOf(environment: NodeJS.ProcessEnv): ClientAddressKind {
  const value = environment['RAFT_CHAOS_CLIENT_ADDRESSES'] || 'auto';
  const kind = clientAddressKinds.find((name) => name === value);
  if (kind !== undefined) {
    return kind;
  }
  throw unknownNameError('bad-option', 'RAFT_CHAOS_CLIENT_ADDRESSES', value, clientAddressKinds);
}
