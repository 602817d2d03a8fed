import type { Socket } from 'node:net';
import { SimSocket } from './modules/net-socket.ts';
import { type IdleTimeoutTarget, IdleTimer, type SimTimers } from './modules/timers.ts';

/**
 * Maps each socket created by Node itself, such as a TLS socket, to the underlying simulated
 * socket.
 */
const transports = new WeakMap<object, SimSocket>();

const addressNames = [
  'remoteAddress',
  'remotePort',
  'remoteFamily',
  'localAddress',
  'localPort',
  'localFamily',
] as const;

export function getTransport(socket: object): SimSocket | null {
  return socket instanceof SimSocket ? socket : (transports.get(socket) ?? null);
}

/**
 * Adapts one of Node's real socket objects, such as a TLS socket, that runs on top of the simulated
 * socket `transport`. The adapted socket reports the simulated socket's addresses and times out in
 * virtual time.
 */
export function attachTransport(socket: Socket, transport: SimSocket | null, timers: SimTimers): void {
  if (getTransport(socket) !== null) {
    return;
  }
  useIdleTimer(socket, transport, timers);
  if (transport === null) {
    return;
  }

  transports.set(socket, transport);
  // Keep the simulated socket open after the peer half-closes the connection. Otherwise any data
  // the program has not yet read would be lost.
  transport.allowHalfOpen = true;

  for (const name of addressNames) {
    Object.defineProperty(socket, name, { get: () => transport[name], configurable: true });
  }
  socket.address = () => transport.address();
  for (const name of ['ref', 'unref', 'setKeepAlive'] as const) {
    socket[name] = (...args: readonly unknown[]) => {
      Reflect.apply(transport[name], transport, args);
      return socket;
    };
  }
}

/**
 * Makes an object created by Node itself, such as a TLS socket, time out in virtual time instead of
 * real time. The timeout resets whenever `transport`, the underlying simulated socket, sends or
 * receives data.
 */
export function useIdleTimer(
  owner: IdleTimeoutTarget & { setTimeout(delayMs: number, done?: () => void): unknown },
  transport: SimSocket | null,
  timers: SimTimers,
): IdleTimer {
  // Stop the real timer, if Node has started one, and carry its timeout over.
  const { timeout: initialTimeoutMs = 0 } = owner;
  if (initialTimeoutMs > 0) {
    owner.setTimeout(0);
  }

  const timer = new IdleTimer(owner, timers);
  owner.setTimeout = (delayMs: number, done?: () => void) => {
    timer.set(delayMs, done);
    return owner;
  };
  if (initialTimeoutMs > 0) {
    timer.set(initialTimeoutMs);
  }
  transport?.idleTimers.push(timer);
  return timer;
}
