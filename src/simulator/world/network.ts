import { assert } from '../../base/assert.ts';
import { ChaosError, failure, type Outcome, success } from '../../base/errors.ts';
import { getOrCreate } from '../../base/multimap.ts';
import { type DelayDistribution, idleMs, type LinkCondition, type LinkTraffic } from '../../base/ports/conditions.ts';
import { type Address, type Connection, formatAddress, type Listener, type Network } from '../../base/ports/network.ts';
import type { Sockets } from '../../base/ports/sockets.ts';
import type { Random } from '../../base/random.ts';
import type { VirtualClock } from './clock.ts';
import {
  Endpoint,
  type HostListener,
  lostTransmission,
  type NetworkLayer,
  Pipe,
  type PipeEnd,
  type TransmissionKind,
} from './connection.ts';
import { sampleDelayNs } from './delays.ts';
import { invariant } from './invariant.ts';
import { VirtualLink } from './link.ts';
import type { VirtualProcess } from './process.ts';
import { SocketTable } from './sockets.ts';

/**
 * Virtual hosts and the connections between them, modelled on TCP. All random choices derive from a
 * single seed.
 */
export interface MemoryNetwork {
  /** Returns the `Network` for a process on the named host. The first call creates the host. */
  host(name: string, process?: VirtualProcess): Network;
  /** Returns the `Sockets` for a process on a host. */
  sockets(host: string, process: VirtualProcess): Sockets;
  /**
   * Whether a process on the host accepts connections from other hosts at this port of its
   * `Sockets`.
   */
  isListening(host: string, port: number): boolean;
  /**
   * Replaces a host's address. A host's initial address is its name. Methods such as `cut` always
   * identify hosts by name.
   */
  setAddress(host: string, address: string): void;
  /** Cuts the link from `from` to `to`. Each cut needs its own `heal`. */
  cut(from: string, to: string): void;
  /** Undoes one cut. Connections resume at their next retransmission, not immediately. */
  heal(from: string, to: string): void;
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
  degrade(fault: string, from: string, to: string, condition: LinkCondition): void;
  restore(fault: string, from: string, to: string): void;
  /** Returns the transmission counters for the link from `from` to `to`. */
  traffic(from: string, to: string): LinkTraffic;
  /** The ports on `to` that `from` has tried to connect to so far. */
  portsUsed(from: string, to: string): readonly number[];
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
  connectTimeoutMs: 127_000,
  maxRetransmitMs: 120_000,
  ackTimeoutMs: 924_600,
} satisfies MemoryNetworkOptions;
const initialRetransmitNs = 200e6;
const initialConnectRetryNs = 1e9;
/**
 * The latency between two sockets on the same host, in nanoseconds. It is constant, so simultaneous
 * writes arrive simultaneously.
 */
const loopbackNs = 5_000;
const minEphemeralPort = 49_152;
const maxPort = 65_535;

interface Host {
  powered: boolean;
  readonly listeners: Map<number, HostListener<Endpoint>>;
  readonly endpoints: Set<Endpoint>;
  nextFreePort: number;
  readonly sockets: SocketTable;
}

interface ClientEnd extends PipeEnd {
  opened(server: this): void;
  detach(graceful: boolean): void;
}

/** The destination of a connection, and the links in both directions. */
interface Route {
  readonly address: Address;
  readonly forward: VirtualLink;
  readonly reverse: VirtualLink;
  /** The host at the address. Undefined if there is none. */
  readonly target: Host | undefined;
  /** Whether the address still belongs to the same host as when the connection was initiated. */
  readonly isValid: () => boolean;
}

export function memoryNetwork(clock: VirtualClock, random: Random, options: MemoryNetworkOptions = {}): MemoryNetwork {
  const settings = { ...defaults, ...options };
  const hosts = new Map<string, Host>();
  const links = new Map<string, Map<string, VirtualLink>>();
  /**
   * Address changes made by `setAddress`. Maps a newly assigned address to its host's name, and an
   * abandoned address to null. Any address not listed here is simply a host's name.
   */
  const addressOverrides = new Map<string, string | null>();

  const decide =
    options.decide ?? (({ random }, kind) => (kind === 'acknowledge' ? 0 : sampleDelayNs(settings.latency, random)));

  /** Decides when a transmission arrives. All transmissions pass through here. */
  const transmit = (link: VirtualLink, kind: TransmissionKind, byteCount: number): number => {
    const { traffic, degradation } = link;
    if (!isPowered(link.from)) {
      return lostTransmission;
    }
    traffic.sent += 1;
    const delayNs = link.cutCount > 0 ? lostTransmission : decide(link, kind, byteCount);
    if (delayNs === lostTransmission) {
      traffic.dropped += 1;
    }
    // Acknowledgements are modelled as instantaneous, so they are exempt from the delays that
    // faults add.
    if (degradation === null || delayNs === lostTransmission || kind === 'acknowledge') {
      return delayNs;
    }
    return delayNs + degradation.extraDelayNs(clock.nowNs(), byteCount);
  };

  const isPowered = (name: string): boolean => hosts.get(name)?.powered !== false;
  const wire: NetworkLayer = {
    nowNs: clock.nowNs,
    schedule: clock.schedule,
    transmit,
    isPowered,
    pickSplitOffset: (byteCount) => {
      const shouldSplit = settings.splitOneIn > 0 && byteCount > 1 && random.integer(1, settings.splitOneIn) === 1;
      return shouldSplit ? random.integer(1, byteCount - 1) : 0;
    },
    initialRetransmitNs,
    maxRetransmitNs: settings.maxRetransmitMs * 1e6,
    ackTimeoutNs: settings.ackTimeoutMs * 1e6,
    retransmitsOnLoss: false,
  };
  /**
   * The network as seen by `Sockets` connections. Unlike on `Network` connections, data dropped by
   * a packet-loss fault is retransmitted. Traffic within one host is never affected by network
   * faults.
   */
  const socketWire: NetworkLayer = {
    ...wire,
    retransmitsOnLoss: true,
    transmit: (link, kind, byteCount) => {
      const { degradation } = link;
      if (link.from === link.to) {
        return kind === 'acknowledge' || kind === 'establish' ? 0 : loopbackNs;
      }
      const isExempt = degradation === null || link.cutCount > 0 || kind === 'acknowledge';
      const reorderDelayNs = isExempt ? 0 : degradation.sampleSegmentDelayNs();
      const delayNs = reorderDelayNs === null ? lostTransmission : transmit(link, kind, byteCount);
      return reorderDelayNs === null || delayNs === lostTransmission ? lostTransmission : delayNs + reorderDelayNs;
    },
  };

  const linkOf = (from: string, to: string): VirtualLink => {
    const senderLinks = getOrCreate(links, from, () => new Map<string, VirtualLink>());
    return getOrCreate(senderLinks, to, () => new VirtualLink(from, to, random.fork(`link ${from} ${to}`)));
  };
  const hostAt = (address: string): string | null => {
    const override = addressOverrides.get(address);
    return override === undefined ? address : override;
  };
  const hostOf = (name: string): Host =>
    getOrCreate(hosts, name, () => ({
      powered: true,
      listeners: new Map(),
      endpoints: new Set(),
      nextFreePort: minEphemeralPort,
      sockets: new SocketTable(name),
    }));

  /**
   * Removes a host's listeners and connections. If `graceful` is true, the peers are notified, as
   * they would be by the kernel when a process dies.
   */
  const closeAll = (name: string, graceful: boolean): void => {
    const host = hostOf(name);
    host.listeners.clear();
    host.sockets.closeAll(graceful);
    for (const endpoint of [...host.endpoints]) {
      endpoint.detach(graceful);
    }
  };

  /**
   * Exposes a link's idle connections to its faults, at intervals, for as long as the condition
   * lasts.
   */
  const sweepIdle = (link: VirtualLink, condition: LinkCondition): void =>
    clock.schedule(idleMs * 1e6, () => {
      if (!link.isDegradedBy(condition)) {
        return;
      }
      const { endpoints, sockets } = hostOf(link.from);
      for (const { outbound } of [...endpoints, ...sockets.ends]) {
        if (outbound.to === link.to) {
          outbound.resetIfIdle();
        }
      }
      sweepIdle(link, condition);
    });

  /**
   * The route from the host `name` to an address. `to` is the host at this address, or null if
   * there is none.
   */
  const routeFrom = (name: string, address: Address, to: string | null): Route => ({
    address,
    forward: linkOf(name, to ?? address.host),
    reverse: linkOf(to ?? address.host, name),
    target: to === null ? undefined : hosts.get(to),
    isValid: () => to === name || hostAt(address.host) === to,
  });
  const connectTimeoutNs = settings.connectTimeoutMs * 1e6;

  const createNetwork = (name: string, process: VirtualProcess): Network => {
    const host = hostOf(name);
    return {
      listen: (address, accept, done) => {
        if (!process.alive) {
          return;
        }
        const outcome = bind(host, name, process, address, accept);
        clock.schedule(0, () => process.deliver(() => done(outcome)));
      },
      connect: (address, events) => {
        const route = routeFrom(name, address, hostAt(address.host));
        const client = new Endpoint(new Pipe(wire, route.forward, route.reverse), process, [host.endpoints], null);
        client.observe(events);
        // A dead process cannot open connections, so close its endpoint immediately.
        if (!process.alive) {
          client.detach(false);
        }
        openConnection(wire, route, client, route.target?.listeners, connectTimeoutNs);
        return client;
      },
    };
  };

  const createSockets = (name: string, process: VirtualProcess): Sockets => {
    const { sockets } = hostOf(name);
    return {
      listen: (port, accept, scope = 'everywhere') => sockets.listen(port, process, accept, scope),
      connect: (address, events) => {
        // A host can reach itself by name even after its address has changed, unless another host
        // has taken that address.
        const route = routeFrom(name, address, hostAt(address.host) ?? (address.host === name ? name : null));
        const pipe = new Pipe(socketWire, route.forward, route.reverse);
        const client = sockets.client(pipe, process, { host: route.forward.to, port: address.port });
        client.observe(events);
        if (!process.alive) {
          client.detach(false);
        }
        const table = route.target?.sockets;
        const listeners = route.forward.to === name ? table?.listeners : table?.publicListeners;
        openConnection(socketWire, route, client, listeners, connectTimeoutNs);
        return client;
      },
    };
  };

  return {
    host: (name, process) => createNetwork(name, process ?? clock.startProcess(name).process),
    sockets: createSockets,
    isListening: (host, port) => hostOf(host).sockets.publicListeners.has(port),
    setAddress: (name, address) => {
      assert(!hosts.has(hostAt(address) ?? ''), () => `address ${address} is already assigned`);
      const [oldAddress = name] = [...addressOverrides].find(([, host]) => host === name) ?? [];
      addressOverrides.set(oldAddress, null);
      addressOverrides.set(address, name);
    },
    cut: (from, to) => {
      linkOf(from, to).cutCount += 1;
    },
    heal: (from, to) => {
      const link = linkOf(from, to);
      assert(link.cutCount > 0, () => `cannot heal link ${from} to ${to}: it is not cut`);
      link.cutCount -= 1;
    },
    degrade: (fault, from, to, condition) => {
      linkOf(from, to).degrade(fault, condition);
      if (condition.resetRatios?.['reset-idle'] !== undefined) {
        sweepIdle(linkOf(from, to), condition);
      }
    },
    restore: (fault, from, to) => linkOf(from, to).restore(fault),
    traffic: (from, to) => ({ ...linkOf(from, to).traffic }),
    portsUsed: (from, to) => [...linkOf(from, to).ports],
    crash: (name) => closeAll(name, true),
    powerLoss: (name) => {
      closeAll(name, false);
      hostOf(name).powered = false;
    },
    powerOn: (name) => {
      hostOf(name).powered = true;
    },
  };
}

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

/**
 * Opens a connection with a TCP-style three-way handshake. Unanswered attempts are retried after 1
 * s, 2 s, 4 s and so on.
 */
function openConnection<End extends ClientEnd>(
  wire: NetworkLayer,
  route: Route,
  client: End,
  listeners: ReadonlyMap<number, HostListener<End>> | undefined,
  timeoutNs: number,
): void {
  const deadlineNs = wire.nowNs() + timeoutNs;
  route.forward.ports.add(route.address.port);
  let retryDelayNs = initialConnectRetryNs;

  const fail = (code: string, reason: string): void => {
    const error = new ChaosError(code, `connect to ${formatAddress(route.address)}: ${reason}`);
    client.process.deliver(() => client.destroy(error));
  };
  const sendSyn = (): void => {
    if (client.state !== 'connecting') {
      return;
    }
    if (wire.nowNs() >= deadlineNs) {
      fail('ETIMEDOUT', 'connection timed out');
      return;
    }
    if (!route.isValid()) {
      fail('EHOSTUNREACH', 'the host changed its address');
      return;
    }
    const delayNs = wire.transmit(route.forward, 'connect', 0);
    if (delayNs === lostTransmission) {
      retrySyn();
    } else {
      wire.schedule(delayNs, onSyn);
    }
  };
  const retrySyn = (): void => {
    wire.schedule(Math.max(0, Math.min(retryDelayNs, deadlineNs - wire.nowNs())), sendSyn);
    retryDelayNs *= 2;
  };
  const onSyn = (): void => {
    const listener = listeners?.get(route.address.port);
    const isReachable = wire.isPowered(route.forward.to) && route.isValid();
    const delayNs = isReachable
      ? wire.transmit(route.reverse, listener === undefined ? 'reset' : 'accept', 0)
      : lostTransmission;
    if (delayNs === lostTransmission) {
      retrySyn();
    } else {
      wire.schedule(delayNs, () => onSynReply(listener));
    }
  };
  const onSynReply = (listener: HostListener<End> | undefined): void => {
    if (client.state !== 'connecting') {
      return;
    }
    if (listener === undefined) {
      fail('ECONNREFUSED', 'connection refused');
    } else {
      const server = listener.createServerEnd(new Pipe(wire, route.reverse, route.forward), client);
      // The listener may have gone away while its handshake reply was in flight, for example
      // because the process died. If so, close the server end, so that the client's next segment is
      // answered with a reset.
      if (listeners?.get(route.address.port) !== listener) {
        server.detach(false);
      }
      client.opened(server);
    }
  };

  if (listeners === undefined) {
    wire.schedule(0, () => fail('ENOTFOUND', 'no such host'));
  } else {
    sendSyn();
  }
}
