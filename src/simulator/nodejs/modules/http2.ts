// The simulated `node:http2`. Node's own code runs the protocol, over a simulated socket that this
// file calls the transport. A session is one connection, and a stream is one request on it. Node
// creates both itself, so each is patched as it appears: to use virtual time, and to emit its
// events in the order that a real socket would cause.
//
// Node's HTTP/2 code may need several turns of the real event loop to handle one event.
// `enableExtraTurns` makes the simulator wait for them before it advances virtual time.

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
import { stubFunction } from '../not-simulated.ts';
import { type ModuleExports, overrideModule } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';
import { attachTransport, getTransport, useIdleTimer } from '../socket-transport.ts';
import type { SimNet } from './net.ts';
import type { SimSocket } from './net-socket.ts';
import { createServerClass, findListener, findOptions, type ServerClass } from './simulated-server.ts';
import { maxTimerDelayMs, type SimTimers } from './timers.ts';
import type { SimTls } from './tls.ts';

/**
 * How long a connection with an unknown protocol stays open, in milliseconds. Matches Node's
 * default for `unknownProtocolTimeout`.
 */
const unknownProtocolTimeoutMs = 10_000;

interface Http2Deps {
  readonly net: SimNet;
  readonly tls: SimTls;
  readonly timers: SimTimers;
  /** The `ServerResponse` class from `node:http`. */
  readonly ServerResponse: unknown;
}

interface Http2Context extends Http2Deps {
  readonly simProcess: SimProcess;
}

interface ClientOptions extends ConnectionOptions {
  readonly protocol?: string;
  readonly createConnection?: (authority: URL, options: object) => Socket;
}

/** Any Node function to which a wrapper forwards the program's arguments. */
type AnyFunction = (...args: readonly unknown[]) => unknown;

/** A version of `node:http2` that runs Node's own code over simulated sockets. */
export function createHttp2Module(simProcess: SimProcess, deps: Http2Deps): ModuleExports {
  const { net, tls } = deps;
  const context = { ...deps, simProcess };

  // Node does not export its HTTP/2 server classes, so get them from two throwaway servers.
  const { constructor: RealServer } = http2.createServer();
  const { constructor: RealSecureServer } = http2.createSecureServer();
  const BaseServer = createServerClass(RealServer as ServerClass<Server>, net, { allowHalfOpen: true });
  const Http2Server = createHttp2ServerClass(context, BaseServer);
  const Http2SecureServer = createHttp2ServerClass(
    context,
    tls.serverClass(RealSecureServer as ServerClass<TlsServer>),
  );

  return overrideModule(http2, {
    connect: (authority: string | URL, ...args: readonly unknown[]) => connect(context, authority, args),
    createServer: (...args: readonly unknown[]) => new Http2Server(...args),
    createSecureServer: (...args: readonly unknown[]) => new Http2SecureServer(...args),
    performServerHandshake: stubFunction('http2.performServerHandshake'),
  });
}

function createHttp2ServerClass(context: Http2Context, BaseServer: ServerClass<Server>): ServerClass<Server> {
  const { simProcess, net, timers, ServerResponse } = context;
  return class Http2Server extends BaseServer {
    readonly #unknownProtocolTimeoutMs: number;

    constructor(...args: readonly unknown[]) {
      const options = findOptions<{ readonly unknownProtocolTimeout: number }>(args);
      // Set `unknownProtocolTimeout` so high that Node's real-time timer never fires. `emit` below
      // applies that timeout in virtual time instead.
      const defaults = { http1Options: { ServerResponse } };
      super({ ...defaults, ...options, unknownProtocolTimeout: maxTimerDelayMs }, findListener(args));
      this.#unknownProtocolTimeoutMs = options.unknownProtocolTimeout ?? unknownProtocolTimeoutMs;
    }

    override emit(name: string | symbol, ...eventArgs: readonly unknown[]): boolean {
      if (name === 'connection') {
        simProcess.enableExtraTurns();
      } else if (name === 'session') {
        // The session's transport is the socket that was last accepted or last received data.
        patchSession(context, eventArgs[0] as Http2Session, net.activeSocket());
      } else if (name === 'stream') {
        patchServerStream(context, eventArgs[0] as ServerHttp2Stream);
      }

      const isHandled = Reflect.apply(super.emit, this, [name, ...eventArgs]);
      if (name === 'unknownProtocol' && !isHandled) {
        timers.setTimeout(() => (eventArgs[0] as Socket).destroy(), this.#unknownProtocolTimeoutMs);
      }
      return isHandled;
    }
  };
}

function connect(context: Http2Context, authority: string | URL, args: readonly unknown[]): ClientHttp2Session {
  context.simProcess.enableExtraTurns();
  const options = findOptions<ClientOptions>(args);

  // Node calls `createConnection` before `http2.connect` returns.
  let socket: Socket | null = null;
  const createConnection = (url: URL, fullOptions: object): Socket => {
    socket = options.createConnection?.(url, fullOptions) ?? openSocket(context, url, options);
    return socket;
  };
  const session = http2.connect(authority, { ...options, createConnection } as object, findListener(args));

  const transport = socket === null ? null : getTransport(socket);
  patchSession(context, session, transport);
  if (transport?.connecting === true) {
    deferConnectEvent(session, transport);
  }

  const { request } = session;
  session.request = (...requestArgs) => {
    const stream = Reflect.apply(request, session, requestArgs);
    patchStream(context, stream);
    emitResponseBeforeData(stream);
    return stream;
  };
  return session;
}

function openSocket({ net, tls }: Http2Context, url: URL, options: Partial<ClientOptions>): Socket {
  const isSecure = (url.protocol || options.protocol) !== 'http:';
  // A URL has brackets around an IPv6 address.
  const host = url.hostname.replace(/^\[|\]$/g, '') || 'localhost';
  const address = { host, port: Number(url.port || (isSecure ? 443 : 80)) };
  if (!isSecure) {
    return net.connect({ ...address, ...options }) as unknown as Socket;
  }
  const servername = isIP(host) === 0 ? { servername: host } : {};
  return tls.connect({ ALPNProtocols: ['h2'], ...servername, ...address, ...options });
}

/** Makes a session's timeouts and round-trip times use virtual time. */
function patchSession({ simProcess, timers }: Http2Context, session: Http2Session, transport: SimSocket | null): void {
  // `session.socket` is only a proxy. To get the actual socket, make a no-op call to
  // `setMaxListeners`, which returns the socket that it ran on.
  const socket = session.socket.setMaxListeners(session.socket.getMaxListeners());
  attachTransport(socket, transport, timers);
  useIdleTimer(session, transport, timers);
  patchRoundTripTime(simProcess, session, 'ping');
  patchRoundTripTime(simProcess, session, 'settings');
}

/**
 * Patches an HTTP/2 session's `ping` or `settings` method to report the round-trip time in
 * virtual rather than real time.
 */
function patchRoundTripTime(simProcess: SimProcess, session: Http2Session, name: 'ping' | 'settings'): void {
  const { clock } = simProcess.machine;
  const real = session[name] as AnyFunction;
  const patched: AnyFunction = (...args) => {
    const done = args.at(-1);
    if (typeof done !== 'function') {
      return Reflect.apply(real, session, args);
    }
    const sentNs = clock.nowNs();
    const onAck: AnyFunction = (...outcome) => {
      const elapsedMs = (clock.nowNs() - sentNs) / 1e6;
      // The duration is the only number, but `ping` and `settings` pass it in different positions.
      done(...outcome.map((value) => (typeof value === 'number' ? elapsedMs : value)));
    };
    return Reflect.apply(real, session, [...args.slice(0, -1), onAck]);
  };
  Object.assign(session, { [name]: patched });
}

/** Gives a stream an idle timeout in virtual time, which its own reads and writes reset. */
function patchStream({ timers }: Http2Context, stream: Http2Stream): void {
  const timer = useIdleTimer(stream, null, timers);
  for (const name of ['push', 'write'] as const) {
    const real = stream[name] as AnyFunction;
    const patched: AnyFunction = (...args) => {
      timer.refresh();
      return Reflect.apply(real, stream, args);
    };
    Object.assign(stream, { [name]: patched });
  }
}

/** Like `patchStream`, and also makes the `date` header show virtual time. */
function patchServerStream(context: Http2Context, stream: ServerHttp2Stream): void {
  patchStream(context, stream);
  const { respond, pushStream } = stream;
  const date = (): string => new Date(context.simProcess.machine.clock.wallMs()).toUTCString();

  Object.assign(stream, {
    respond: (headers: IncomingHttpHeaders | readonly string[] = {}, options: { sendDate?: boolean } = {}) => {
      const hasDate =
        options.sendDate === false || (Array.isArray(headers) ? headers.includes('date') : 'date' in headers);
      const datedHeaders = Array.isArray(headers) ? [...headers, 'date', date()] : { ...headers, date: date() };
      Reflect.apply(respond, stream, [hasDate ? headers : datedHeaders, options]);
    },
    pushStream: (...args: readonly unknown[]) => {
      const done = args.at(-1) as AnyFunction;
      const onPush: AnyFunction = (error, pushedStream, headers) => {
        if (error === null) {
          patchServerStream(context, pushedStream as ServerHttp2Stream);
        }
        done(error, pushedStream, headers);
      };
      Reflect.apply(pushStream, stream, [...args.slice(0, -1), onPush]);
    },
    // Block `respondWithFile` and `respondWithFD`, because Node would read the file from the real
    // disk.
    respondWithFile: stubFunction('http2.ServerHttp2Stream.respondWithFile'),
    respondWithFD: stubFunction('http2.ServerHttp2Stream.respondWithFD'),
  });
}

/**
 * Delays an HTTP/2 session's `connect` event until `transport`, the underlying simulated socket,
 * has connected. Node would emit the event immediately, because it assumes that any stream other
 * than a native socket is already connected.
 */
function deferConnectEvent(session: ClientHttp2Session, transport: SimSocket): void {
  const { emit } = session;
  session.emit = (name: string | symbol, ...eventArgs: readonly unknown[]): boolean => {
    if (name !== 'connect' || !transport.connecting) {
      return Reflect.apply(emit, session, [name, ...eventArgs]);
    }
    transport.once('connect', () => session.emit('connect', ...(eventArgs as [Http2Session, Socket])));
    return true;
  };
}

/**
 * Holds back an HTTP/2 stream's `data` events until it has emitted `response`. On a real socket,
 * Node runs `process.nextTick` callbacks between the headers and the data, which puts `response`
 * first. On a simulated socket, `data` could come first if both arrive together.
 */
function emitResponseBeforeData(stream: ClientHttp2Stream): void {
  const { emit } = stream;
  const bufferedData: unknown[] = [];
  stream.emit = (name: string | symbol, ...eventArgs: readonly unknown[]): boolean => {
    if (name === 'data') {
      bufferedData.push(eventArgs[0]);
      return true;
    }
    if (name !== 'response') {
      return Reflect.apply(emit, stream, [name, ...eventArgs]);
    }

    // The response has come. Emit the data that was held, and put back the rest if the reader
    // pauses.
    stream.emit = emit;
    const hadListeners = Reflect.apply(emit, stream, [name, ...eventArgs]);
    while (bufferedData.length > 0 && !stream.isPaused()) {
      Reflect.apply(emit, stream, ['data', bufferedData.shift()]);
    }
    for (const data of bufferedData.reverse()) {
      stream.unshift(data);
    }
    return hadListeners;
  };
}
