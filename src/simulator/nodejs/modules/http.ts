import http, { type ClientRequest, type IncomingMessage, type RequestOptions } from 'node:http';
import type { Socket } from 'node:net';
import { nextTick } from 'node:process';
import { adoptingClass, callableClass } from '../callable-class.ts';
import { carrierOf } from '../carriers.ts';
import type { HostedProcess } from '../hosted-process.ts';
import { type ModuleExports, replacedModule } from '../replaced-module.ts';
import type { HostedNet } from './net.ts';
import { listenerIn, optionsIn, type ServerClass, simulatedServer } from './simulated-server.ts';
import type { HostedTimeout, HostedTimers } from './timers.ts';

/** How often to check for slow requests, in milliseconds. Matches Node's default for `connectionsCheckingInterval`. */
const checkEveryMs = 30_000;

interface ServerOptions {
  readonly ServerResponse?: unknown;
  readonly connectionsCheckingInterval?: number;
}

/** A connection to an HTTP server, along with its in-progress request. */
interface ServedSocket {
  readonly socket: Socket;
  /** The virtual time at which the server started waiting for the current request, in milliseconds. */
  sinceMs: number;
  request: IncomingMessage | null;
  isAnswering: boolean;
}

/**
 * A version of `node:http` that runs Node's own code over simulated sockets. This works because servers accept any stream through their `connection`
 * event, and clients get their sockets from agents.
 */
export function hostedHttp(hosted: HostedProcess, net: HostedNet, timers: HostedTimers): ModuleExports {
  const ServerResponse = responseWithDate(() => hosted.machine.clock.wallMs());
  const Simulated = simulatedServer(http.Server as ServerClass<http.Server>, net, { allowHalfOpen: true });
  const Server = requestServer(Simulated, 'connection', { hosted, timers, ServerResponse });

  class Agent extends adoptingClass(http.Agent) {
    override createConnection(...given: readonly unknown[]): Socket {
      return net.connect(...given) as unknown as Socket;
    }
  }
  const module: ModuleExports = replacedModule(http, {
    Server: callableClass(Server),
    ServerResponse,
    createServer: (...given: readonly unknown[]) => new Server(...given),
    ClientRequest: new Proxy(http.ClientRequest, {
      construct: (_, given) => (module['request'] as typeof http.request)(...(given as [RequestOptions])),
    }),
  });
  return withHttpClients(module, http.request, Agent);
}

/** Creates an HTTP/1 server class that times out slow requests in virtual time. `accepted` is the event that signals a new connection. */
export function requestServer(
  Simulated: ServerClass<http.Server>,
  accepted: 'connection' | 'secureConnection',
  parts: { readonly hosted: HostedProcess; readonly timers: HostedTimers; readonly ServerResponse: unknown },
): ServerClass<http.Server> {
  const { hosted, timers, ServerResponse } = parts;
  const nowMs = (): number => hosted.machine.clock.nowNs() / 1e6;

  return class Server extends Simulated {
    readonly #served = new Map<unknown, ServedSocket>();

    constructor(...given: readonly unknown[]) {
      const options = optionsIn<ServerOptions>(given);
      super({ ServerResponse, IncomingMessage: ReceivedRequest, ...options }, listenerIn(given));
      this.prependListener(accepted, (socket: Socket) => this.#serve(socket));
      const { connectionsCheckingInterval = checkEveryMs } = options;
      if (connectionsCheckingInterval === 0) return;
      let checks: HostedTimeout | null = null;
      this.on('listening', () => {
        checks = timers.setInterval(() => this.#check(), connectionsCheckingInterval).unref();
      });
      this.on('close', () => timers.clearInterval(checks));
    }

    override closeAllConnections(): void {
      for (const { socket } of this.#served.values()) socket.destroy();
    }

    override closeIdleConnections(): void {
      for (const { socket, isAnswering } of this.#served.values()) if (!isAnswering) socket.destroy();
    }

    override emit(name: string | symbol, ...values: readonly unknown[]): boolean {
      const [request, response] = values as readonly [IncomingMessage, http.ServerResponse];
      if (name === 'request' || name === 'checkContinue' || name === 'checkExpectation') {
        const served = this.#served.get(request.socket);
        if (served !== undefined) this.#answer(served, request, response);
      } else if (name === 'upgrade' || name === 'connect') {
        this.#served.delete(request.socket);
      }
      return Reflect.apply(super.emit, this, [name, ...values]);
    }

    #serve(socket: Socket): void {
      const served: ServedSocket = { socket, sinceMs: nowMs(), request: null, isAnswering: false };
      this.#served.set(socket, served);
      socket.on('close', () => this.#served.delete(socket));
      const carrier = carrierOf(socket);
      if (carrier === null) return;
      carrier.onBytes = () => {
        if (served.request?.complete === true) Object.assign(served, { sinceMs: nowMs(), request: null });
      };
    }

    #answer(served: ServedSocket, request: IncomingMessage, response: http.ServerResponse): void {
      served.request = request;
      served.isAnswering = true;
      response.once('close', () => {
        served.isAnswering = false;
        if (!this.listening) served.socket.destroySoon();
      });
    }

    /** Closes connections whose clients take too long to send a request. */
    #check(): void {
      for (const { socket, sinceMs, request } of this.#served.values()) {
        const limitMs = request === null ? this.headersTimeout : this.requestTimeout;
        if (request?.complete === true || limitMs === 0 || nowMs() - sinceMs < limitMs) continue;
        const error = Object.assign(new Error('Request timeout'), { code: 'ERR_HTTP_REQUEST_TIMEOUT' });
        if (this.emit('clientError', error, socket)) continue;
        socket.end('HTTP/1.1 408 Request Timeout\r\nConnection: close\r\n\r\n', () => void socket.destroy());
      }
    }
  };
}

/**
 * An incoming request that delivers body chunks and the end of the body in separate `process.nextTick` callbacks, even if they arrived together. This
 * reproduces a quirk of real Node, where a program's `AsyncLocalStorage` store is no longer available in the request's `end` listener.
 */
class ReceivedRequest extends http.IncomingMessage {
  #isFirst = true;

  override push(part: unknown, encoding?: BufferEncoding): boolean {
    if (!this.#isFirst) {
      nextTick(() => super.push(part, encoding));
      return true;
    }
    this.#isFirst = part === null;
    nextTick(() => {
      this.#isFirst = true;
    });
    return super.push(part, encoding);
  }
}
Object.defineProperty(ReceivedRequest, 'name', { value: 'IncomingMessage' });

/** Adds client functions such as `request` and `get` to a module like `node:http`. The clients get their sockets from instances of `Agent`. */
export function withHttpClients(
  module: ModuleExports,
  realRequest: typeof http.request,
  Agent: new (options?: object) => http.Agent,
): ModuleExports {
  const withAgent = (options: RequestOptions): RequestOptions => {
    if (options.agent === false) return { ...options, agent: new Agent() };
    if (options.agent || typeof options.createConnection === 'function') return options;
    return { ...options, agent: module['globalAgent'] as http.Agent };
  };
  /** Starts a request. Accepts a URL, options or both, followed by a callback. */
  const request = (...given: readonly unknown[]): ClientRequest => {
    const [first, second] = given;
    const done = given.find((value) => typeof value === 'function') as
      | ((response: IncomingMessage) => void)
      | undefined;
    if (typeof first === 'string' || first instanceof URL) {
      return realRequest(first, withAgent(typeof second === 'object' && second !== null ? second : {}), done);
    }
    return realRequest(withAgent((first ?? {}) as RequestOptions), done);
  };
  const get = (...given: readonly unknown[]): ClientRequest => {
    const made = request(...given);
    made.end();
    return made;
  };
  return Object.assign(module, {
    request,
    get,
    Agent: callableClass(Agent),
    globalAgent: new Agent({ keepAlive: true, scheduling: 'lifo', timeout: 5000 }),
  });
}

/**
 * A subclass of Node's `ServerResponse` that uses virtual time for the `Date` header. It can be called without `new`, because some frameworks inherit
 * from it with `ServerResponse.call(this)`.
 */
function responseWithDate(wallMs: () => number): object {
  const writeHead = http.ServerResponse.prototype.writeHead as (...given: readonly unknown[]) => unknown;
  class ServerResponse extends http.ServerResponse {
    override writeHead(...given: readonly unknown[]): this {
      const headers = given.at(-1);
      const hasHeaders = typeof headers === 'object' && headers !== null;
      const isDated =
        this.hasHeader('date') || (hasHeaders && Object.keys(headers).some((name) => /^date$/i.test(name)));
      if (!this.sendDate || this.headersSent || isDated) return Reflect.apply(writeHead, this, given) as this;
      const date = new Date(wallMs()).toUTCString();
      if (!hasHeaders) this.setHeader('Date', date);
      const dated = Array.isArray(headers) ? [...headers, 'Date', date] : { ...(headers as object), Date: date };
      return Reflect.apply(writeHead, this, hasHeaders ? [...given.slice(0, -1), dated] : given) as this;
    }
  }
  const callable: object = new Proxy(ServerResponse, {
    apply: (_, self, given) => Reflect.apply(http.ServerResponse as never, self, given),
    construct: (target, given, called) => Reflect.construct(target, given, called === callable ? target : called),
  });
  return callable;
}
