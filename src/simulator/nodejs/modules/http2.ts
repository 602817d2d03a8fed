import http2, {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  type Http2Session,
  type Http2Stream,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from 'node:http2';
import { isIP, type Server, type Socket } from 'node:net';
import type { ConnectionOptions, Server as TlsServer } from 'node:tls';
import { carrierOf, carry, useIdleTimer } from '../carriers.ts';
import type { HostedProcess } from '../hosted-process.ts';
import { refusedFunction } from '../not-simulated.ts';
import { type ModuleExports, replacedModule } from '../replaced-module.ts';
import type { HostedNet } from './net.ts';
import type { HostedSocket } from './net-socket.ts';
import { listenerIn, optionsIn, type ServerClass, simulatedServer } from './simulated-server.ts';
import { type HostedTimers, longestDelayMs } from './timers.ts';
import type { HostedTls } from './tls.ts';

/** How long a connection with an unknown protocol stays open, in milliseconds. Matches Node's default for `unknownProtocolTimeout`. */
const unknownProtocolMs = 10_000;

interface Parts {
  readonly net: HostedNet;
  readonly tls: HostedTls;
  readonly timers: HostedTimers;
  /** The `ServerResponse` class from `node:http`. */
  readonly ServerResponse: unknown;
}

interface ClientOptions extends ConnectionOptions {
  readonly protocol?: string;
  readonly createConnection?: (authority: URL, options: object) => Socket;
}

/** Any Node function to which a wrapper forwards the program's arguments. */
type AnyFunction = (...given: readonly unknown[]) => unknown;

/** A version of `node:http2` that runs Node's own code over simulated sockets. */
export function hostedHttp2(hosted: HostedProcess, parts: Parts): ModuleExports {
  const { net, tls, timers, ServerResponse } = parts;
  const { clock } = hosted.machine;

  /** Patches an HTTP/2 session's `ping` or `settings` method to report the round-trip time in virtual rather than real time. */
  const inVirtualTime = (session: Http2Session, name: 'ping' | 'settings'): void => {
    const real = session[name] as AnyFunction;
    const own: AnyFunction = (...given) => {
      const done = given.at(-1);
      if (typeof done !== 'function') return Reflect.apply(real, session, given);
      const sentNs = clock.nowNs();
      const answered: AnyFunction = (...outcome) => {
        const tookMs = (clock.nowNs() - sentNs) / 1e6;
        done(...outcome.map((value) => (typeof value === 'number' ? tookMs : value)));
      };
      return Reflect.apply(real, session, [...given.slice(0, -1), answered]);
    };
    Object.assign(session, { [name]: own });
  };

  const adoptSession = (session: Http2Session, carrier: HostedSocket | null): void => {
    // `session.socket` is only a proxy. To get the actual socket, make a no-op call to `setMaxListeners`, which returns the socket that it ran on.
    carry(session.socket.setMaxListeners(session.socket.getMaxListeners()), carrier, timers);
    useIdleTimer(session, carrier, timers);
    inVirtualTime(session, 'ping');
    inVirtualTime(session, 'settings');
  };

  const adoptStream = (stream: Http2Stream): void => {
    const timer = useIdleTimer(stream, null, timers);
    for (const name of ['push', 'write'] as const) {
      const real = stream[name] as AnyFunction;
      const own: AnyFunction = (...given) => {
        timer.refresh();
        return Reflect.apply(real, stream, given);
      };
      Object.assign(stream, { [name]: own });
    }
  };

  const adoptServerStream = (stream: ServerHttp2Stream): void => {
    adoptStream(stream);
    const { respond, pushStream } = stream;
    const date = (): string => new Date(clock.wallMs()).toUTCString();
    Object.assign(stream, {
      respond: (headers: IncomingHttpHeaders | readonly string[] = {}, options: { sendDate?: boolean } = {}) => {
        const isDated =
          options.sendDate === false || (Array.isArray(headers) ? headers.includes('date') : 'date' in headers);
        const dated = Array.isArray(headers) ? [...headers, 'date', date()] : { ...headers, date: date() };
        Reflect.apply(respond, stream, [isDated ? headers : dated, options]);
      },
      pushStream: (...given: readonly unknown[]) => {
        const done = given.at(-1) as AnyFunction;
        const pushed: AnyFunction = (error, made, headers) => {
          if (error === null) adoptServerStream(made as ServerHttp2Stream);
          done(error, made, headers);
        };
        Reflect.apply(pushStream, stream, [...given.slice(0, -1), pushed]);
      },
      // Block `respondWithFile` and `respondWithFD`, because Node would read the file from the real disk.
      respondWithFile: refusedFunction('http2.ServerHttp2Stream.respondWithFile'),
      respondWithFD: refusedFunction('http2.ServerHttp2Stream.respondWithFD'),
    });
  };

  const serverClass = <Made extends Server>(Simulated: ServerClass<Made>): ServerClass<Made> => {
    class Http2Server extends (Simulated as ServerClass<Server>) {
      readonly #unknownProtocolMs: number;

      constructor(...given: readonly unknown[]) {
        const options = optionsIn<{ readonly unknownProtocolTimeout: number }>(given);
        // Pass the response class under both option names: older Node versions read `Http1ServerResponse`, and newer ones read `http1Options`. Also
        // set `unknownProtocolTimeout` so high that Node's real-time timer never fires. `emit` below applies that timeout in virtual time instead.
        const own = { Http1ServerResponse: ServerResponse, http1Options: { ServerResponse } };
        super({ ...own, ...options, unknownProtocolTimeout: longestDelayMs }, listenerIn(given));
        this.#unknownProtocolMs = options.unknownProtocolTimeout ?? unknownProtocolMs;
      }

      override emit(name: string | symbol, ...values: readonly unknown[]): boolean {
        if (name === 'connection') hosted.expectLateWork();
        else if (name === 'session') adoptSession(values[0] as Http2Session, net.active());
        else if (name === 'stream') adoptServerStream(values[0] as ServerHttp2Stream);
        const isHandled = Reflect.apply(super.emit, this, [name, ...values]);
        if (name === 'unknownProtocol' && !isHandled) {
          timers.setTimeout(() => (values[0] as Socket).destroy(), this.#unknownProtocolMs);
        }
        return isHandled;
      }
    }
    return Http2Server as unknown as ServerClass<Made>;
  };
  // Node does not export its HTTP/2 server classes, so get them from two throwaway servers.
  const { constructor: RealServer } = http2.createServer();
  const { constructor: RealSecureServer } = http2.createSecureServer();
  const Http2Server = serverClass(simulatedServer(RealServer as ServerClass<Server>, net, { allowHalfOpen: true }));
  const Http2SecureServer = serverClass(tls.serverClass(RealSecureServer as ServerClass<TlsServer>));

  const connect = (authority: string | URL, ...given: readonly unknown[]): ClientHttp2Session => {
    hosted.expectLateWork();
    const options = optionsIn<ClientOptions>(given);
    let socket: Socket | null = null;
    const createConnection = (url: URL, complete: object): Socket => {
      socket = (options.createConnection ?? connectTo)(url, complete);
      return socket;
    };
    const connectTo = (url: URL): Socket => {
      const isSecure = (url.protocol || options.protocol) !== 'http:';
      const host = url.hostname.replace(/^\[|\]$/g, '') || 'localhost';
      const at = { host, port: Number(url.port || (isSecure ? 443 : 80)) };
      if (!isSecure) return net.connect({ ...at, ...options }) as unknown as Socket;
      const servername = isIP(host) === 0 ? { servername: host } : {};
      return tls.connect({ ALPNProtocols: ['h2'], ...servername, ...at, ...options });
    };
    const session = http2.connect(authority, { ...options, createConnection } as object, listenerIn(given));
    const carrier = socket === null ? null : carrierOf(socket);
    adoptSession(session, carrier);
    if (carrier?.connecting === true) connectLater(session, carrier);
    const { request } = session;
    session.request = (...wanted) => {
      const stream = Reflect.apply(request, session, wanted);
      adoptStream(stream);
      giveResponseFirst(stream);
      return stream;
    };
    return session;
  };

  return replacedModule(http2, {
    connect,
    createServer: (...given: readonly unknown[]) => new Http2Server(...given),
    createSecureServer: (...given: readonly unknown[]) => new Http2SecureServer(...given),
    performServerHandshake: refusedFunction('http2.performServerHandshake'),
  });
}

/**
 * Delays an HTTP/2 session's `connect` event until `carrier`, the underlying simulated socket, has connected. Node would emit the event immediately,
 * because it assumes that any stream other than a native socket is already connected.
 */
function connectLater(session: ClientHttp2Session, carrier: HostedSocket): void {
  const { emit } = session;
  session.emit = (name: string | symbol, ...values: readonly unknown[]): boolean => {
    if (name !== 'connect' || !carrier.connecting) return Reflect.apply(emit, session, [name, ...values]);
    carrier.once('connect', () => session.emit('connect', ...(values as [Http2Session, Socket])));
    return true;
  };
}

/**
 * Holds back an HTTP/2 stream's `data` events until it has emitted `response`. On a real socket, Node runs `process.nextTick` callbacks between the
 * headers and the data, which puts `response` first. On a simulated socket, `data` could come first if both arrive together.
 */
function giveResponseFirst(stream: ClientHttp2Stream): void {
  const { emit } = stream;
  const early: unknown[] = [];
  stream.emit = (name: string | symbol, ...values: readonly unknown[]): boolean => {
    if (name === 'data') return early.push(values[0]) > 0;
    if (name !== 'response') return Reflect.apply(emit, stream, [name, ...values]);
    stream.emit = emit;
    const isHeard = Reflect.apply(emit, stream, [name, ...values]);
    while (early.length > 0 && !stream.isPaused()) Reflect.apply(emit, stream, ['data', early.shift()]);
    for (const data of early.reverse()) stream.unshift(data);
    return isHeard;
  };
}
