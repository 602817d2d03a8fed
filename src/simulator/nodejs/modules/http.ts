import http, { type ClientRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import type { Socket } from 'node:net';
import { nextTick } from 'node:process';
import { legacyBaseClass, makeCallable } from '../callable-class.ts';
import { type ModuleExports, overrideModule } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';
import { getTransport } from '../socket-transport.ts';
import type { SimNet } from './net.ts';
import { createServerClass, findListener, findOptions, type ServerClass } from './simulated-server.ts';
import type { SimTimeout, SimTimers } from './timers.ts';

/**
 * How often to check for slow requests, in milliseconds. Matches Node's default for
 * `connectionsCheckingInterval`.
 */
const checkIntervalMs = 30_000;

interface ServerOptions {
  readonly ServerResponse?: unknown;
  readonly connectionsCheckingInterval?: number;
}

/** A connection to an HTTP server, along with its in-progress request. */
interface TrackedConnection {
  readonly socket: Socket;
  /**
   * The virtual time at which the server started waiting for the current request, in milliseconds.
   */
  waitStartMs: number;
  request: IncomingMessage | null;
  isResponding: boolean;
}

/**
 * A version of `node:http` that runs Node's own code over simulated sockets. This works because
 * servers accept any stream through their `connection` event, and clients get their sockets from an
 * `http.Agent`.
 */
export function createHttpModule(simProcess: SimProcess, net: SimNet, timers: SimTimers): ModuleExports {
  const ServerResponse = createResponseClass(simProcess);
  const BaseServer = createServerClass(http.Server as ServerClass<http.Server>, net, { allowHalfOpen: true });
  const Server = createHttpServerClass(BaseServer, 'connection', { simProcess, timers, ServerResponse });

  class Agent extends legacyBaseClass(http.Agent) {
    override createConnection(...args: readonly unknown[]): Socket {
      return net.connect(...args) as unknown as Socket;
    }
  }
  const module: ModuleExports = overrideModule(http, {
    Server: makeCallable(Server),
    ServerResponse,
    createServer: (...args: readonly unknown[]) => new Server(...args),
    ClientRequest: new Proxy(http.ClientRequest, {
      construct: (_, args) => (module['request'] as typeof http.request)(...(args as [RequestOptions])),
    }),
  });
  return withHttpClients(simProcess, module, http.request, Agent);
}

/**
 * Creates an HTTP/1 server class that times out slow requests in virtual time. `connectionEvent` is
 * the event that signals a new connection.
 */
export function createHttpServerClass(
  BaseServer: ServerClass<http.Server>,
  connectionEvent: 'connection' | 'secureConnection',
  deps: { readonly simProcess: SimProcess; readonly timers: SimTimers; readonly ServerResponse: unknown },
): ServerClass<http.Server> {
  const { simProcess, timers, ServerResponse } = deps;
  const nowMs = (): number => simProcess.machine.clock.nowNs() / 1e6;

  return class Server extends BaseServer {
    readonly #tracked = new Map<unknown, TrackedConnection>();

    constructor(...args: readonly unknown[]) {
      const options = findOptions<ServerOptions>(args);
      super({ ServerResponse, IncomingMessage: SimIncomingMessage, ...options }, findListener(args));
      this.prependListener(connectionEvent, (socket: Socket) => this.#trackConnection(socket));
      const { connectionsCheckingInterval = checkIntervalMs } = options;
      if (connectionsCheckingInterval === 0) {
        return;
      }
      let checkTimer: SimTimeout | null = null;
      this.on('listening', () => {
        checkTimer = timers.setInterval(() => this.#checkTimeouts(), connectionsCheckingInterval).unref();
      });
      this.on('close', () => timers.clearInterval(checkTimer));
    }

    override close(done?: (error?: Error) => void): this {
      simProcess.openRequests?.onClose(this.address());
      return super.close(done);
    }

    override closeAllConnections(): void {
      for (const { socket } of this.#tracked.values()) {
        socket.destroy();
      }
    }

    override closeIdleConnections(): void {
      for (const { socket, isResponding } of this.#tracked.values()) {
        if (!isResponding) {
          socket.destroy();
        }
      }
    }

    override emit(name: string | symbol, ...eventArgs: readonly unknown[]): boolean {
      const [request, response] = eventArgs as readonly [IncomingMessage, http.ServerResponse];
      if (name === 'request' || name === 'checkContinue' || name === 'checkExpectation') {
        const connection = this.#tracked.get(request.socket);
        if (connection !== undefined) {
          this.#trackRequest(connection, request, response);
          watchForHang(simProcess, request, response);
        }
      } else if (name === 'upgrade' || name === 'connect') {
        this.#tracked.delete(request.socket);
      }
      return Reflect.apply(super.emit, this, [name, ...eventArgs]);
    }

    #trackConnection(socket: Socket): void {
      const connection: TrackedConnection = { socket, waitStartMs: nowMs(), request: null, isResponding: false };
      this.#tracked.set(socket, connection);
      socket.on('close', () => this.#tracked.delete(socket));
      const transport = getTransport(socket);
      if (transport === null) {
        return;
      }
      // Data that arrives after a complete request begins the next one.
      transport.onActivity = () => {
        if (connection.request?.complete !== true) {
          return;
        }
        connection.waitStartMs = nowMs();
        connection.request = null;
      };
    }

    #trackRequest(connection: TrackedConnection, request: IncomingMessage, response: http.ServerResponse): void {
      connection.request = request;
      connection.isResponding = true;
      simProcess.errorResponses?.onRequest(request, response);
      simProcess.openRequests?.onRequest(request, response, getTransport(request.socket) ?? request.socket);
      response.once('close', () => {
        connection.isResponding = false;
        if (!this.listening) {
          connection.socket.destroySoon();
        }
      });
    }

    /** Closes connections whose clients take too long to send a request. */
    #checkTimeouts(): void {
      for (const { socket, waitStartMs, request } of this.#tracked.values()) {
        const timeoutMs = request === null ? this.headersTimeout : this.requestTimeout;
        if (request?.complete === true || timeoutMs === 0 || nowMs() - waitStartMs < timeoutMs) {
          continue;
        }
        const error = Object.assign(new Error('Request timeout'), { code: 'ERR_HTTP_REQUEST_TIMEOUT' });
        if (this.emit('clientError', error, socket)) {
          continue;
        }
        socket.end('HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n', () => void socket.destroy());
      }
    }
  };
}

/** Registers a request with the harness, which reports it if the server never responds. */
function watchForHang({ machine, waits }: SimProcess, request: IncomingMessage, response: http.ServerResponse): void {
  const { socket, method, url } = request;
  const peer = getTransport(socket)?.simulatedPeer;
  if (peer === undefined) {
    return;
  }
  // The request does not count as hung if its response is a stream, such as server-sent events,
  // which may never end. Nor does it if the client has disconnected. `headersSent` would be true
  // even for headers that were never flushed, and a TLS socket's `bytesWritten` throws during a
  // write, which is when the tracer asks.
  const isStream = () => Reflect.get(response, '_headerSent') === true && !response.hasHeader('content-length');
  const isPending = () => !response.writableEnded && socket.writable && !isStream();
  // Leave out the query string, which may contain credentials.
  machine.watchRequest?.(peer.host, `${method} ${url?.split('?')[0]}`, isPending);
  // Attribute the handler's promises to this request, so that a trace shows what it waits for.
  waits?.enterHandler({ client: `${peer.host}:${peer.port}`, isPending });
}

/**
 * An incoming request that delivers body chunks and the end of the body in separate
 * `process.nextTick` callbacks, even if they arrived together. This reproduces a quirk of real
 * Node, where a program's `AsyncLocalStorage` store is no longer available in the request's `end`
 * listener.
 */
class SimIncomingMessage extends http.IncomingMessage {
  /** This is false after a chunk of the body has been pushed, until the next tick. */
  #canPushNow = true;

  override push(chunk: unknown, encoding?: BufferEncoding): boolean {
    if (!this.#canPushNow) {
      nextTick(() => super.push(chunk, encoding));
      return true;
    }
    // Null is the end of the body, after which there is nothing to hold back.
    this.#canPushNow = chunk === null;
    nextTick(() => {
      this.#canPushNow = true;
    });
    return super.push(chunk, encoding);
  }
}
Object.defineProperty(SimIncomingMessage, 'name', { value: 'IncomingMessage' });

/**
 * Adds client functions such as `request` and `get` to a module like `node:http`. The clients get
 * their sockets from instances of `Agent`.
 */
export function withHttpClients(
  { callSites }: SimProcess,
  module: ModuleExports,
  realRequest: typeof http.request,
  Agent: new (options?: object) => http.Agent,
): ModuleExports {
  const withAgent = (options: RequestOptions): RequestOptions => {
    if (options.agent === false) {
      return { ...options, agent: new Agent() };
    }
    if (options.agent || typeof options.createConnection === 'function') {
      return options;
    }
    return { ...options, agent: module['globalAgent'] as http.Agent };
  };

  /** Starts a request. Accepts a URL, options or both, followed by a callback. */
  const request = (...args: readonly unknown[]): ClientRequest => {
    const [first, second] = args;
    const done = findListener<(response: IncomingMessage) => void>(args);
    let started: ClientRequest;
    if (typeof first === 'string' || first instanceof URL) {
      const options = typeof second === 'object' && second !== null ? second : {};
      started = realRequest(first, withAgent(options), done);
    } else {
      started = realRequest(withAgent((first ?? {}) as RequestOptions), done);
    }
    // In a traced run, record which line of the user's code made the request.
    callSites?.announce(`${started.method} ${started.path}`);
    return started;
  };
  const get = (...args: readonly unknown[]): ClientRequest => request(...args).end();

  return Object.assign(module, {
    request,
    get,
    Agent: makeCallable(Agent),
    // The same settings as Node's global agent.
    globalAgent: new Agent({ keepAlive: true, scheduling: 'lifo', timeout: 5000 }),
  });
}

/**
 * A subclass of Node's `ServerResponse` that uses virtual time for the `Date` header. It can be
 * called without `new`, because some frameworks inherit from it with `ServerResponse.call(this)`.
 */
function createResponseClass({ machine, errorResponses }: SimProcess): object {
  const writeHead = http.ServerResponse.prototype.writeHead as (...args: readonly unknown[]) => unknown;
  class ServerResponse extends http.ServerResponse {
    override writeHead(...args: readonly unknown[]): this {
      errorResponses?.onResponse(this, Number(args[0]));
      const headers = args.at(-1);
      const hasHeaders = typeof headers === 'object' && headers !== null;
      const hasDate =
        this.hasHeader('date') || (hasHeaders && Object.keys(headers).some((name) => /^date$/i.test(name)));
      if (!this.sendDate || this.headersSent || hasDate) {
        return Reflect.apply(writeHead, this, args) as this;
      }

      const date = httpDate(machine.clock.wallMs());
      if (!hasHeaders) {
        this.setHeader('Date', date);
        return Reflect.apply(writeHead, this, args) as this;
      }
      const datedHeaders = Array.isArray(headers) ? [...headers, 'Date', date] : { ...(headers as object), Date: date };
      return Reflect.apply(writeHead, this, [...args.slice(0, -1), datedHeaders]) as this;
    }
  }

  const callable: object = new Proxy(ServerResponse, {
    apply: (_, self, args) => Reflect.apply(http.ServerResponse as never, self, args),
    construct: (target, args, newTarget) =>
      Reflect.construct(target, args, newTarget === callable ? target : newTarget),
  });
  return callable;
}

let lastDate = { seconds: Number.NaN, text: '' };

/** Formats a `Date` header. That is slow, so it is done once per second, as in Node. */
function httpDate(wallMs: number): string {
  const seconds = Math.floor(wallMs / 1000);
  if (seconds !== lastDate.seconds) {
    lastDate = { seconds, text: new Date(wallMs).toUTCString() };
  }
  return lastDate.text;
}
