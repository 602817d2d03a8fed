// The simulated network: hosts, their addresses, and the faults on the links between them.
//
// A process reaches it through one of two interfaces. `Network` serves programs that are written
// for the simulator, and `Sockets` (sockets.ts) serves unmodified ones. The two have separate port
// numbers, but share the links (link.ts), the handshake (handshake.ts) and the pipes that carry
// data (connection.ts). wire.ts decides the delay or loss of each transmission.

import { assert } from '../../base/assert.ts';
import { ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import { type DelayDistribution, idleMs, type LinkCondition, type LinkTraffic } from '../../base/ports/conditions.ts';
import { type Address, type Connection, formatAddress, type Listener, type Network } from '../../base/ports/network.ts';
import type { Sockets } from '../../base/ports/sockets.ts';
import type { Random } from '../../base/random.ts';
import type { VirtualClock } from './clock.ts';
import {
  type DetachMode,
  Endpoint,
  type HostListener,
  type NetworkLayer,
  Pipe,
  type TransmissionKind,
} from './connection.ts';
import { openConnection, type Route } from './handshake.ts';
import { invariant } from './invariant.ts';
import { HostLink, type VirtualLink } from './link.ts';
import type { VirtualProcess } from './process.ts';
import { SocketTable } from './sockets.ts';
import { createSocketWire, createWire, type WireSettings } from './wire.ts';

/**
 * Virtual hosts and the connections between them, modelled on TCP. All random choices derive from a
 * single seed.
 */
export interface MemoryNetwork {
  /** Returns the `Network` for a process on the named host. The first call creates the host. */
  host(name: string, process?: VirtualProcess): Network;
  /** Returns the `Sockets` for a process on a host. */
  sockets(host: string, process: VirtualProcess): Sockets;
  /** How the host would answer another host's attempt to connect to this port. */
  portState(host: string, port: number): 'accepted' | 'refused' | 'timeout';
  /**
   * Replaces a host's address. A host's initial address is its name. Methods such as `cut` always
   * identify hosts by name.
   */
  setAddress(host: string, address: string): void;
  /**
   * Cuts the link from `from` to `to`. Each cut needs its own `heal`. Here and below, `port`
   * selects the connections whose server listens on that port of either host.
   */
  cut(from: string, to: string, port?: number): void;
  /** Undoes one cut. Connections resume at their next retransmission, not immediately. */
  heal(from: string, to: string, port?: number): void;
  /**
   * Applies `condition` (delay, loss and so on) to a link until `restore` is called with the same
   * `fault` name. Several conditions can be active at once. Messages already in flight are not
   * affected.
   *
   * On connections opened through the `Network` interface, the data of each `write` is treated like
   * a datagram: it can be lost, duplicated or reordered as a whole. Connection setup and teardown
   * are exempt, and delays and bandwidth limits alone preserve order. `Network` normally promises
   * an ordered, reliable stream, so use this only between programs that tolerate the violation,
   * such as the Raft library's peers. Do not use it for client calls.
   *
   * On connections opened through the `Sockets` interface, the same conditions only cause delays,
   * because lost data is retransmitted as in TCP.
   */
  degrade(fault: string, from: string, to: string, condition: LinkCondition, port?: number): void;
  restore(fault: string, from: string, to: string): void;
  /** Returns the transmission counters for the link from `from` to `to`. */
  traffic(from: string, to: string, port?: number): LinkTraffic;
  /** The ports on `to` that `from` has tried to connect to so far. */
  portsUsed(from: string, to: string): readonly number[];
  /** The host's sockets whose peers have vanished unnoticed. */
  halfOpenSockets(host: string): readonly { readonly remote: Address; readonly isServer: boolean }[];
  /** Whether a socket of the host is half-open, or waits for a retransmission. */
  hasStalledSocket(host: string): boolean;
  /** Kills all processes on the host. Peers see their connections close. */
  crash(host: string): void;
  /**
   * Cuts power to the host. Peers are not notified, and everything sent to the host is lost until
   * `powerOn`. After that, the host responds to old connections with a reset.
   */
  powerLoss(host: string): void;
  /** Powers the host on. Does nothing if it is already on. */
  powerOn(host: string): void;
}

export interface MemoryNetworkOptions {
  /** The latency of one transmission. */
  readonly latency?: DelayDistribution;
  /**
   * Overrides `latency` for each transmission on a link that is not cut. Returns the delay in
   * nanoseconds, or `lostTransmission`.
   */
  readonly decide?: (link: VirtualLink, kind: TransmissionKind, byteCount: number) => number;
  /** How often a received chunk is split in two: 16 means one chunk in 16, and 0 means never. */
  readonly splitOneIn?: number;
  /**
   * The connection timeout in milliseconds. An attempt that goes unanswered for this long fails
   * with ETIMEDOUT.
   */
  readonly connectTimeoutMs?: number;
  /**
   * Multiplies TCP's initial retransmission timeouts, which are 200 ms for data, and 1 s for a SYN.
   */
  readonly timeScale?: number;
  /** The maximum interval between retransmissions, in milliseconds. */
  readonly maxRetransmitMs?: number;
  /**
   * How long sent data may go unacknowledged before the connection fails with ETIMEDOUT, in
   * milliseconds.
   */
  readonly ackTimeoutMs?: number;
}

/** Linux defaults, with LAN latency. */
const defaults = {
  latency: { kind: 'uniform', minNs: 50_000, maxNs: 500_000 },
  splitOneIn: 16,
  timeScale: 1,
  connectTimeoutMs: 127_000,
  maxRetransmitMs: 120_000,
  ackTimeoutMs: 924_600,
} satisfies MemoryNetworkOptions;
const minEphemeralPort = 49_152;
const maxPort = 65_535;

interface Host {
  powered: boolean;
  /**
   * `listeners`, `endpoints` (the host's ends of connections) and `nextFreePort` belong to the
   * `Network` interface. `sockets` holds the same state for the `Sockets` interface.
   */
  readonly listeners: Map<number, HostListener<Endpoint>>;
  readonly endpoints: Set<Endpoint>;
  nextFreePort: number;
  readonly sockets: SocketTable;
}

export function memoryNetwork(clock: VirtualClock, random: Random, options: MemoryNetworkOptions = {}): MemoryNetwork {
  const topology = new Topology(clock, random, { ...defaults, ...options });
  return {
    host: (name, process) => topology.createNetwork(name, process ?? clock.startProcess(name).process),
    sockets: (name, process) => topology.createSockets(name, process),
    portState: (name, port) => {
      const { powered, listeners, sockets } = topology.host(name);
      if (!powered) {
        return 'timeout';
      }
      return listeners.has(port) || sockets.publicListeners.has(port) ? 'accepted' : 'refused';
    },
    setAddress: (name, address) => topology.setAddress(name, address),

    cut: (from, to, port) => topology.link(from, to).cut(port),
    heal: (from, to, port) => topology.link(from, to).heal(port),
    degrade: (fault, from, to, condition, port) => {
      const link = topology.link(from, to);
      link.degrade(fault, condition, port);
      if (condition.resetRatios?.['reset-idle'] !== undefined) {
        topology.sweepIdle(link, condition);
      }
    },
    restore: (fault, from, to) => topology.link(from, to).restore(fault),
    traffic: (from, to, port) => topology.link(from, to).traffic(port),
    portsUsed: (from, to) => [...topology.link(from, to).ports],
    halfOpenSockets: (name) => [...topology.host(name).sockets.ends].filter((end) => end.isHalfOpen),
    hasStalledSocket: (name) => [...topology.host(name).sockets.ends].some((end) => end.isStalled),

    crash: (name) => topology.closeAll(name, 'graceful'),
    powerLoss: (name) => {
      topology.closeAll(name, 'silent');
      topology.host(name).powered = false;
    },
    powerOn: (name) => {
      topology.host(name).powered = true;
    },
  };
}

/** The hosts and links of a network. Each is created on first use. */
class Topology {
  readonly #clock: VirtualClock;
  readonly #random: Random;
  readonly #wire: NetworkLayer;
  readonly #socketWire: NetworkLayer;
  readonly #connectTimeoutNs: number;
  readonly #hosts = new Map<string, Host>();
  /** The links, by sender and then by receiver. */
  readonly #links = new Map<string, Map<string, HostLink>>();
  /**
   * Address changes made by `setAddress`. Maps a newly assigned address to its host's name, and an
   * abandoned address to null. Any address not listed here is simply a host's name.
   */
  readonly #addressOverrides = new Map<string, string | null>();

  constructor(clock: VirtualClock, random: Random, settings: WireSettings & { readonly connectTimeoutMs: number }) {
    this.#clock = clock;
    this.#random = random;
    this.#wire = createWire(clock, random, settings, (name) => this.#hosts.get(name)?.powered !== false);
    this.#socketWire = createSocketWire(this.#wire);
    this.#connectTimeoutNs = settings.connectTimeoutMs * 1e6;
  }

  host(name: string): Host {
    return this.#hosts.getOrInsertComputed(name, () => ({
      powered: true,
      listeners: new Map(),
      endpoints: new Set(),
      nextFreePort: minEphemeralPort,
      sockets: new SocketTable(name),
    }));
  }

  link(from: string, to: string): HostLink {
    const senderLinks = this.#links.getOrInsertComputed(from, () => new Map<string, HostLink>());
    return senderLinks.getOrInsertComputed(to, () => new HostLink(from, to, this.#random.fork(`link ${from} ${to}`)));
  }

  setAddress(name: string, address: string): void {
    const owner = this.#hostAt(address);
    assert(owner === null || !this.#hosts.has(owner), () => `address ${address} is already assigned`);
    this.#addressOverrides.set(this.#addressOf(name), null);
    this.#addressOverrides.set(address, name);
  }

  #addressOf(name: string): string {
    for (const [address, host] of this.#addressOverrides) {
      if (host === name) {
        return address;
      }
    }
    return name;
  }

  /** Removes a host's listeners and connections. */
  closeAll(name: string, mode: DetachMode): void {
    const host = this.host(name);
    host.listeners.clear();
    host.sockets.closeAll(mode);
    for (const endpoint of [...host.endpoints]) {
      endpoint.detach(mode);
    }
  }

  /**
   * Implements the fault `reset-idle`: every `idleMs`, each idle connection on the link may be
   * reset at random. Stops once `condition` is no longer active.
   */
  sweepIdle(link: HostLink, condition: LinkCondition): void {
    this.#clock.schedule(idleMs * 1e6, () => {
      if (!link.isDegradedBy(condition)) {
        return;
      }
      const { endpoints, sockets } = this.host(link.from);
      for (const { outbound } of [...endpoints, ...sockets.ends]) {
        if (outbound.to === link.to) {
          outbound.resetIfIdle();
        }
      }
      this.sweepIdle(link, condition);
    });
  }

  createNetwork(name: string, process: VirtualProcess): Network {
    const host = this.host(name);
    return {
      listen: (address, accept, done) => {
        if (!process.alive) {
          return;
        }
        const outcome = bind(host, name, process, address, accept);
        this.#clock.schedule(0, () => process.deliver(() => done(outcome)));
      },

      connect: (address, events) => {
        const route = this.#routeFrom(name, address, this.#hostAt(address.host));
        const pipe = new Pipe(this.#wire, route.forward, route.reverse);
        const client = new Endpoint(pipe, process, [host.endpoints], null);
        client.observe(events);
        openConnection(client, route, route.target?.listeners, this.#connectTimeoutNs);
        return client;
      },
    };
  }

  createSockets(name: string, process: VirtualProcess): Sockets {
    const { sockets } = this.host(name);
    return {
      listen: (port, accept, scope = 'everywhere') => sockets.listen(port, process, accept, scope),
      connect: (address, events) => {
        // A host can reach itself by name even after its address has changed, unless another host
        // has taken that address.
        const target = this.#hostAt(address.host) ?? (address.host === name ? name : null);
        const route = this.#routeFrom(name, address, target);
        const pipe = new Pipe(this.#socketWire, route.forward, route.reverse);
        const client = sockets.client(pipe, process, { host: route.forward.to, port: address.port });
        client.observe(events);

        const table = route.target?.sockets;
        // Other hosts cannot reach a listener that is bound to the loopback address.
        const listeners = route.forward.to === name ? table?.listeners : table?.publicListeners;
        openConnection(client, route, listeners, this.#connectTimeoutNs);
        return client;
      },
    };
  }

  /** The name of the host at an address, or null if the address was abandoned. */
  #hostAt(address: string): string | null {
    const override = this.#addressOverrides.get(address);
    return override === undefined ? address : override;
  }

  /**
   * The route from the host `name` to an address. `to` is the host at this address, or null if
   * there is none.
   */
  #routeFrom(name: string, address: Address, to: string | null): Route & { readonly target: Host | undefined } {
    return {
      address,
      forward: this.link(name, to ?? address.host).atPort(address.port),
      reverse: this.link(to ?? address.host, name).atPort(address.port),
      target: to === null ? undefined : this.#hosts.get(to),
      isValid: () => to === name || this.#hostAt(address.host) === to,
    };
  }
}

/**
 * Opens a port for `Network` connections. Closing the listener also closes the connections that it
 * accepted.
 */
function bind(
  host: Host,
  name: string,
  process: VirtualProcess,
  address: Address,
  accept: (connection: Connection) => void,
): Outcome<Listener> {
  const fail = (code: string, reason: string): Outcome<Listener> =>
    failure(new ChaosError(code, `listen on ${formatAddress(address)} at ${name}: ${reason}`));
  if (address.host !== name && address.host !== '0.0.0.0') {
    return fail('EADDRNOTAVAIL', 'address not available');
  }
  const port = address.port === 0 ? host.nextFreePort++ : address.port;
  invariant(port <= maxPort, 'no ephemeral ports left');
  if (host.listeners.has(port)) {
    return fail('EADDRINUSE', 'the port is in use');
  }

  const accepted = new Set<Endpoint>();
  const ownerSets = [host.endpoints, accepted];
  const listener = { createServerEnd: (outbound: Pipe) => new Endpoint(outbound, process, ownerSets, accept) };
  host.listeners.set(port, listener);
  const close = (): void => {
    if (host.listeners.get(port) === listener) {
      host.listeners.delete(port);
    }
    for (const endpoint of [...accepted]) {
      endpoint.close();
    }
  };
  return success({ address: { host: address.host, port }, close });
}
