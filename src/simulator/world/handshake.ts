import { ChaosError } from '../../base/errors.ts';
import { type Address, formatAddress } from '../../base/ports/network.ts';
import { type DetachMode, type HostListener, lostTransmission, Pipe, type PipeEnd } from './connection.ts';
import type { VirtualLink } from './link.ts';

const initialConnectRetryNs = 1e9;

interface ConnectionEnd extends PipeEnd {
  opened(server: this): void;
  detach(mode: DetachMode): void;
}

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
 * retried after 1 s, 2 s, 4 s and so on.
 *
 * `listeners` are those of the server's host by port, or undefined if there is no such host.
 */
export function openConnection<End extends ConnectionEnd>(
  client: End,
  route: Route,
  listeners: ReadonlyMap<number, HostListener<End>> | undefined,
  timeoutNs: number,
): void {
  const { wire } = client.outbound;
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
      return;
    }
    const server = listener.createServerEnd(new Pipe(wire, route.reverse, route.forward), client);
    // The listener may have gone away while its handshake reply was in flight, for example
    // because the process died. If so, close the server end, so that the client's next segment is
    // answered with a reset.
    if (listeners?.get(route.address.port) !== listener) {
      server.detach('silent');
    }
    client.opened(server);
  };

  // A dead process cannot open connections, so close its end immediately.
  if (!client.process.alive) {
    client.detach('silent');
  }
  if (listeners === undefined) {
    wire.schedule(0, () => fail('ENOTFOUND', 'no such host'));
  } else {
    sendSyn();
  }
}
