import type { Socket } from 'node:net';
import { HostedSocket } from './modules/net-socket.ts';
import { type HostedTimers, type Idler, IdleTimer } from './modules/timers.ts';

/** Maps each socket created by Node itself, such as a TLS socket, to the underlying simulated socket. */
const carriers = new WeakMap<object, HostedSocket>();

const addressNames = [
  ...(['remoteAddress', 'remotePort', 'remoteFamily'] as const),
  ...(['localAddress', 'localPort', 'localFamily'] as const),
];

export function carrierOf(socket: object): HostedSocket | null {
  return socket instanceof HostedSocket ? socket : (carriers.get(socket) ?? null);
}

/**
 * Adapts one of Node's real socket objects, such as a TLS socket, that runs on top of the simulated socket `carrier`. The adapted socket reports the
 * simulated socket's addresses and times out in virtual time.
 */
export function carry(socket: Socket, carrier: HostedSocket | null, timers: HostedTimers): void {
  if (carrierOf(socket) !== null) return;
  useIdleTimer(socket, carrier, timers);
  if (carrier === null) return;
  carriers.set(socket, carrier);
  // Keep the simulated socket open after the peer half-closes the connection. Otherwise any data the program has not yet read would be lost.
  carrier.allowHalfOpen = true;
  for (const name of addressNames)
    Object.defineProperty(socket, name, { get: () => carrier[name], configurable: true });
  socket.address = () => carrier.address();
  for (const name of ['ref', 'unref'] as const) {
    socket[name] = () => {
      carrier[name]();
      return socket;
    };
  }
}

/**
 * Makes an object created by Node itself, such as a TLS socket, time out in virtual time instead of real time. The timeout resets whenever `carrier`,
 * the underlying simulated socket, sends or receives data.
 */
export function useIdleTimer(
  owner: Idler & { setTimeout(delayMs: number, done?: () => void): unknown },
  carrier: HostedSocket | null,
  timers: HostedTimers,
): IdleTimer {
  const { timeout: begunMs = 0 } = owner;
  if (begunMs > 0) owner.setTimeout(0);
  const timer = new IdleTimer(owner, timers);
  owner.setTimeout = (delayMs: number, done?: () => void) => {
    timer.set(delayMs, done);
    return owner;
  };
  if (begunMs > 0) timer.set(begunMs);
  carrier?.idleTimers.push(timer);
  return timer;
}
