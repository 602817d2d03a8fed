// Records the requests that a process's HTTP servers have not answered, and what else is still open
// when the process shuts down.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { plural } from '../../base/format.ts';
import type { ServerLog } from '../../system/server-log.ts';
import type { TracedShutdown } from '../tracing/shutdown-cause.ts';
import type { CallSites } from './call-sites.ts';

export class OpenRequests {
  readonly #log: ServerLog;
  readonly #handles: ReadonlySet<object>;
  /** The connection of each request in `#log.unanswered`. */
  readonly #sockets = new WeakMap<object, Duplex>();

  /** `handles` are whatever keeps the process alive. */
  constructor(log: ServerLog, handles: ReadonlySet<object>) {
    this.#log = log;
    this.#handles = handles;
  }

  /**
   * Records a new request. `transport` is the underlying simulated socket, which differs from the
   * request's `socket` if TLS is used.
   */
  onRequest({ socket }: IncomingMessage, response: ServerResponse, transport: Duplex): void {
    const log = this.#log;
    const accepted = { acceptedNs: log.nowNs() };
    this.#sockets.set(accepted, transport);
    log.unanswered.add(accepted);
    log.describeHandles ??= describeHandles.bind(null, this.#handles, null);
    // Unlike `finish`, `prefinish` fires even if the program exits right after `response.end()`.
    response.once('prefinish', () => {
      if (!socket.destroyed) {
        log.unanswered.delete(accepted);
      }
    });
    response.once('close', () => {
      // If the client has left or the connection has failed, the server owes no response.
      if (socket.readableEnded || socket.errored) {
        log.unanswered.delete(accepted);
      }
    });
  }

  onClose(address: { readonly port: number } | string | null): void {
    if (typeof address === 'object' && address !== null) {
      this.#log.closedPorts.add(address.port);
    }
  }

  /**
   * Describes the process's shutdown for the trace, or returns null if it has closed no server.
   * `exitedAt` is the line that called `process.exit`, if any.
   */
  describeShutdown(callSites: CallSites, exitedAt?: string): Omit<TracedShutdown, 'time' | 'what' | 'node'> | null {
    const { closedPorts, unanswered } = this.#log;
    if (closedPorts.size === 0) {
      return null;
    }
    // Look only at the latest unanswered request. Older ones may have been dropped before the
    // shutdown.
    const last = [...unanswered].at(-1);
    const socket = last && this.#sockets.get(last);
    return {
      handles: describeHandles(this.#handles, callSites),
      // The line of code that dropped the request, either by destroying its socket or by exiting
      // while the socket was still open.
      destroyedAt: socket?.destroyed ? callSites.recall(socket) : undefined,
      exitedAt: socket?.writable ? exitedAt : undefined,
    };
  }
}

/**
 * Describes what keeps the process alive, such as `2 connections to port 5432`. With `callSites`,
 * it adds the line of code, as in `1 timer from app.js:3`.
 */
function describeHandles(handles: ReadonlySet<object>, callSites: CallSites | null): string[] {
  const names = [...handles].map((handle) => {
    const place = callSites?.recall(handle);
    return place === undefined ? nameOfHandle(handle) : `${nameOfHandle(handle)} from ${place}`;
  });
  return [...new Set(names)].map((name) => {
    const count = names.filter((other) => other === name).length;
    return name.replace(/^\w+/, (noun) => plural(count, noun));
  });
}

function nameOfHandle(handle: Partial<Socket> & { readonly server?: unknown; readonly listening?: boolean }): string {
  if (handle.remotePort !== undefined) {
    return handle.server ? 'connection from clients' : `connection to port ${handle.remotePort}`;
  }
  if (handle.connecting) {
    return 'connection that is being opened';
  }
  return handle.listening ? 'server' : 'timer';
}
