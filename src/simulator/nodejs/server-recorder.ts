// Records what a process's HTTP servers do in its `ServerLog`: unanswered requests, closed ports,
// and 5xx responses with their causes.
//
// Frameworks catch a handler's error, and often hide it from the client. But they log its stack
// trace just before or after they respond, so a 5xx response is paired with a stack trace that is
// logged at nearly the same time. The response is also paired with a database error, if it is sent
// right after that error or the resulting rollback.

import type { IncomingMessage, ServerResponse } from 'node:http';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { stripVTControlCharacters } from 'node:util';
import { plural } from '../../base/format.ts';
import { callStack, parseStack } from '../../base/subprocess/call-stack.ts';
import type { DatabaseError } from '../../checker/health/failed-requests.ts';
import type { ServerLog } from '../../system/server-log.ts';
import { PostgresErrorReader } from '../tracing/postgres-errors.ts';
import type { TracedShutdown } from '../tracing/shutdown-cause.ts';
import { CallSites } from './call-sites.ts';
import { frameStart, summarizeTrace } from './logged-error.ts';

/**
 * How close in time a response and its cause must be. This is a few turns of the event loop,
 * because Express logs errors from `setImmediate`.
 */
const pairingWindowNs = 30_000;
const maxFrames = 20;

export class ServerRecorder {
  readonly #log: ServerLog;
  readonly #callSites: CallSites;
  readonly #handles: ReadonlySet<object>;
  readonly #accepted = new WeakMap<object, { readonly acceptedNs: number; readonly request: string }>();
  /** The connection of each request in `#log.unanswered`. */
  readonly #sockets = new WeakMap<object, Duplex>();
  /**
   * The logged stack traces and the 5xx responses that have not been paired yet. Responses are
   * stored as indices into the log's `errors`.
   */
  #traces: { readonly time: number; readonly text: string }[] = [];
  #responses: number[] = [];
  readonly #errorReaders = new WeakMap<object, PostgresErrorReader>();
  /** The database's error that the process is reacting to. */
  #received: { readonly time: number; readonly error: DatabaseError } | undefined;

  /** `handles` are whatever keeps the process alive. */
  constructor(log: ServerLog, project: string, handles: ReadonlySet<object>) {
    this.#log = log;
    this.#callSites = new CallSites(project);
    this.#handles = handles;
  }

  /**
   * Records a new request. `transport` is the underlying simulated socket, which differs from the
   * request's `socket` if TLS is used.
   */
  onRequest({ method, url, socket }: IncomingMessage, response: ServerResponse, transport: Duplex): void {
    const log = this.#log;
    const accepted = { acceptedNs: log.nowNs(), request: `${method} ${url}` };
    this.#accepted.set(response, accepted);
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

  onResponse(response: ServerResponse, status: number): void {
    const database = this.#takeDatabaseError();
    const accepted = this.#accepted.get(response);
    if (accepted === undefined || response.socket?.destroyed !== false) {
      return;
    }
    const { errors, nowNs } = this.#log;
    if (status >= 500) {
      const source = this.#callSites.source(callStack(this.onResponse, maxFrames));
      this.#responses.push(errors.length);
      errors.push({ time: nowNs(), request: accepted.request, status, source, database });
      this.#pair();
    }
  }

  /** Scans the bytes that the process receives for error messages from PostgreSQL. */
  onData(socket: object, bytes: Uint8Array): void {
    const reader = this.#errorReaders.get(socket) ?? new PostgresErrorReader();
    this.#errorReaders.set(socket, reader);
    const error = reader.push(bytes);
    if (error !== undefined) {
      this.#received = { time: this.#log.nowNs(), error };
    }
  }

  #takeDatabaseError(): DatabaseError | undefined {
    const received = this.#received;
    this.#received = undefined;
    return received && this.#log.nowNs() - received.time <= pairingWindowNs ? received.error : undefined;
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

  onOutput(text: string): void {
    if (frameStart.test(text)) {
      this.#traces.push({ time: this.#log.nowNs(), text });
      this.#pair();
    }
  }

  /** Attaches the newest unpaired stack trace to the oldest unpaired 5xx, if both are recent. */
  #pair(): void {
    const { errors, nowNs } = this.#log;
    const isRecent = ({ time }: { readonly time: number }): boolean => nowNs() - time <= pairingWindowNs;
    this.#traces = this.#traces.filter(isRecent);
    this.#responses = this.#responses.filter((index) => isRecent(errors[index]!));
    if (this.#traces.length === 0 || this.#responses.length === 0) {
      return;
    }

    const index = this.#responses.shift()!;
    const error = errors[index]!;
    const text = stripVTControlCharacters(this.#traces.pop()!.text).replaceAll('\\n', '\n');
    const source = this.#callSites.source(parseStack(text)) ?? error.source;
    errors[index] = { ...error, logged: summarizeTrace(text), source };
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
