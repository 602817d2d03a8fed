// Cuts clients off from nodes. Clients and the harness's `status` requests come from the same
// process, so no packet filter could tell them apart. Instead, a run that has such faults gives its
// clients the addresses of this proxy, on 127.0.0.1.
//
// The proxy accepts a connection before it knows whether the node will, so a client sees a refusal
// as a reset. That errs on the safe side, as in client-addresses.ts.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { Transform } from 'node:stream';
import { present } from '../../base/assert.ts';
import type { Address } from '../../base/ports/network.ts';
import type { ClientFaults, ClientLoss } from '../cluster.ts';

/** A client's own keepalive probes end at the proxy, which must so notice a vanished node. */
const keepAliveMs = 1000;

interface Disconnection {
  readonly nodes: readonly string[];
  readonly loss: ClientLoss;
  count: number;
}

export class ClientProxy implements ClientFaults {
  readonly #locate: (node: string, port: number) => Promise<Address>;
  readonly #servers = new Map<string, Promise<Server>>();
  readonly #addresses = new Map<string, Address>();
  readonly #sockets = new Set<Socket>();
  readonly #faults = new Map<string, Disconnection>();
  /** What waits for its node to be reachable again, in order. */
  readonly #held: { readonly node: string; readonly action: () => void }[] = [];

  /** `locate` is asked for each connection, because a node's address may change. */
  constructor(locate: (node: string, port: number) => Promise<Address>) {
    this.#locate = locate;
  }

  /** Resolves to the local address that leads to this port of the node. */
  async listenFor(node: string, port: number): Promise<Address> {
    const key = `${node} ${port}`;
    const server = await this.#servers.getOrInsertComputed(key, () => this.#listen(node, port));
    return this.#addresses.getOrInsert(key, { host: '127.0.0.1', port: (server.address() as AddressInfo).port });
  }

  /** The result of an earlier `listenFor`. */
  addressOf(node: string, port: number): Address {
    return present(this.#addresses.get(`${node} ${port}`), `the proxy must listen for port ${port} of ${node}`);
  }

  async disconnect(fault: string, nodes: readonly string[], loss: ClientLoss): Promise<void> {
    this.#faults.set(fault, { nodes, loss, count: 0 });
  }

  async heal(fault: string): Promise<number> {
    const count = this.#faults.get(fault)?.count ?? 0;
    this.#faults.delete(fault);
    for (const { node, action } of this.#held.splice(0)) {
      this.#pass(node, action);
    }
    return count;
  }

  async healAll(): Promise<void> {
    await Promise.all([...this.#faults.keys()].map((fault) => this.heal(fault)));
  }

  close(): void {
    for (const listening of this.#servers.values()) {
      listening.then((server) => server.close()).catch(() => undefined);
    }
    this.#held.length = 0;
    for (const socket of this.#sockets) {
      socket.destroy();
    }
  }

  async #listen(node: string, port: number): Promise<Server> {
    const server = createServer({ allowHalfOpen: true, noDelay: true }, (client) => {
      this.#track(client);
      this.#pass(node, () => void this.#forward(client, node, port).catch(() => reset(client)));
    });
    await once(server.listen({ host: '127.0.0.1', port: 0 }), 'listening');
    return server;
  }

  async #forward(client: Socket, node: string, port: number): Promise<void> {
    const address = await this.#locate(node, port);
    if (client.destroyed) {
      return;
    }
    const options = { allowHalfOpen: true, noDelay: true, keepAlive: true, keepAliveInitialDelay: keepAliveMs };
    const server = this.#track(connect({ ...address, ...options }));
    const dropsResponse = (): boolean => {
      const isDropped = this.#stops(node, 'responses');
      if (isDropped) {
        reset(client);
        reset(server);
      }
      return isDropped;
    };
    this.#pipe(node, client, server, () => false);
    this.#pipe(node, server, client, dropsResponse);
  }

  /** Passes on data, a graceful close and a reset. `drops` is asked for each chunk of data. */
  #pipe(node: string, from: Socket, to: Socket, drops: () => boolean): void {
    const valve = new Transform({
      transform: (chunk: Buffer, _, done) => this.#pass(node, () => done(null, drops() ? undefined : chunk)),
      flush: (done) => this.#pass(node, done),
    });
    from.pipe(valve).pipe(to);
    from.on('error', () => this.#pass(node, () => reset(to)));
  }

  /** Performs the action now, or once no fault cuts the node off. */
  #pass(node: string, action: () => void): void {
    if (this.#stops(node, 'requests')) {
      this.#held.push({ node, action });
    } else {
      action();
    }
  }

  /** Whether any fault stops a transmission. Those that do count it. */
  #stops(node: string, loss: ClientLoss): boolean {
    const faults = [...this.#faults.values()].filter((fault) => fault.loss === loss && fault.nodes.includes(node));
    for (const fault of faults) {
      fault.count++;
    }
    return faults.length > 0;
  }

  #track(socket: Socket): Socket {
    this.#sockets.add(socket);
    return socket.on('error', () => undefined).on('close', () => this.#sockets.delete(socket));
  }
}

/** Node.js cannot reset a socket that is connecting, or has begun to shut down. */
function reset(socket: Socket): void {
  if (socket.readyState === 'open') {
    socket.resetAndDestroy();
  } else {
    socket.destroy();
  }
}
