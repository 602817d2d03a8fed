import { ChaosError } from '../../base/errors.ts';
import { type Address, formatAddress } from '../../base/ports/network.ts';
import {
  type DetachMode,
  type HostListener,
  lostTransmission,
  type NetworkLayer,
  Pipe,
  type PipeEnd,
  type TransmissionKind,
} from './connection.ts';
import type { VirtualLink } from './link.ts';

interface ConnectionEnd extends PipeEnd {
  opened(server: this): void;
  /** Closes this end. In the mode `silent`, the peer is not notified. */
  detach(mode: DetachMode): void;
}

type Listeners<End> = ReadonlyMap<number, HostListener<End>>;

/** The destination of a connection, and the links in both directions. */
export interface Route {
  readonly address: Address;
  readonly forward: VirtualLink;
  readonly reverse: VirtualLink;
  /** Whether the address still belongs to the same host as when the connection was initiated. */
  readonly isValid: () => boolean;
}

/**
 * Opens a connection with a TCP-style three-way handshake: the client sends a SYN, the server's
 * host accepts or resets it, and `client.opened` sends the final segment. Unanswered attempts are
 * retried after 1 s, 2 s, 4 s and so on, by default.
 *
 * `listeners` maps the ports of the server's host to their listeners. It is undefined if there is
 * no such host.
 */
export function openConnection<End extends ConnectionEnd>(
  client: End,
  route: Route,
  listeners: Listeners<End> | undefined,
  timeoutNs: number,
): void {
  new Handshake(client, route, listeners, timeoutNs).start();
}

/** Opens one connection, with retries. The methods appear in the order in which they run. */
class Handshake<End extends ConnectionEnd> {
  readonly #client: End;
  readonly #route: Route;
  readonly #listeners: Listeners<End> | undefined;
  readonly #wire: NetworkLayer;
  readonly #deadlineNs: number;
  #retryDelayNs: number;

  constructor(client: End, route: Route, listeners: Listeners<End> | undefined, timeoutNs: number) {
    this.#client = client;
    this.#route = route;
    this.#listeners = listeners;
    this.#wire = client.outbound.wire;
    this.#retryDelayNs = this.#wire.initialConnectRetryNs;
    this.#deadlineNs = this.#wire.nowNs() + timeoutNs;
  }

  start(): void {
    // The link keeps a record of the ports that have been connected to.
    this.#route.forward.shared.ports.add(this.#route.address.port);
    // A dead process cannot open connections, so close its end immediately.
    if (!this.#client.process.alive) {
      this.#client.detach('silent');
    }
    if (this.#listeners === undefined) {
      this.#wire.schedule(0, () => this.#fail('ENOTFOUND', 'no such host'));
    } else {
      this.#sendSyn();
    }
  }

  #sendSyn(): void {
    if (this.#client.state !== 'connecting') {
      return;
    }
    if (this.#wire.nowNs() >= this.#deadlineNs) {
      this.#fail('ETIMEDOUT', 'connection timed out');
    } else if (!this.#route.isValid()) {
      this.#fail('EHOSTUNREACH', 'the host changed its address');
    } else {
      this.#transmitOrRetry(this.#route.forward, 'connect', () => this.#onSyn());
    }
  }

  #onSyn(): void {
    const { address, forward, reverse, isValid } = this.#route;
    if (!this.#wire.isPowered(forward.to) || !isValid()) {
      this.#retry();
      return;
    }
    const listener = this.#listeners?.get(address.port);
    this.#transmitOrRetry(reverse, listener === undefined ? 'reset' : 'accept', () => this.#onReply(listener));
  }

  #onReply(listener: HostListener<End> | undefined): void {
    if (this.#client.state !== 'connecting') {
      return;
    }
    if (listener === undefined) {
      this.#fail('ECONNREFUSED', 'connection refused');
      return;
    }

    const { address, forward, reverse } = this.#route;
    const server = listener.createServerEnd(new Pipe(this.#wire, reverse, forward), this.#client);
    // The listener may have gone away while its handshake reply was in flight, for example
    // because the process died. If so, close the server end, so that the client's next segment is
    // answered with a reset.
    if (this.#listeners?.get(address.port) !== listener) {
      server.detach('silent');
    }
    this.#client.opened(server);
  }

  #transmitOrRetry(link: VirtualLink, kind: TransmissionKind, onArrival: () => void): void {
    const delayNs = this.#wire.transmit(link, kind, 0);
    if (delayNs === lostTransmission) {
      this.#retry();
    } else {
      this.#wire.schedule(delayNs, onArrival);
    }
  }

  #retry(): void {
    const remainingNs = Math.max(0, this.#deadlineNs - this.#wire.nowNs());
    this.#wire.schedule(Math.min(this.#retryDelayNs, remainingNs), () => this.#sendSyn());
    this.#retryDelayNs *= 2;
  }

  #fail(code: string, reason: string): void {
    const error = new ChaosError(code, `connect to ${formatAddress(this.#route.address)}: ${reason}`);
    this.#client.process.deliver(() => this.#client.destroy(error));
  }
}
