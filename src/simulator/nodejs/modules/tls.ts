// `node:tls` and `node:https`. Node's own code encrypts, over a simulated socket that this file
// calls the transport. This file adds the parts that Node implements only for real sockets or in
// real time: opening the connection, emitting events such as `connect`, and timeouts.
//
// Node's TLS code may take several turns of the real event loop to handle one event. So every use
// of TLS calls `enableExtraTurns`, which makes the simulator wait for them before advancing time.

import type http from 'node:http';
import https from 'node:https';
import type { Socket } from 'node:net';
import tls, { type ConnectionOptions, type TLSSocket } from 'node:tls';
import { stubCertificate } from '../../../base/real/stub-certificate.ts';
import { isOutsideHost } from '../../../system/stubs.ts';
import { legacyBaseClass, makeCallable } from '../callable-class.ts';
import { NotSimulatedError, stubFunction } from '../not-simulated.ts';
import { type ModuleExports, overrideModule } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';
import { attachTransport, getTransport } from '../socket-transport.ts';
import { createHttpServerClass, withHttpClients } from './http.ts';
import type { SimNet } from './net.ts';
import type { SimSocket } from './net-socket.ts';
import { createServerClass, findListener, findOptions, type ServerClass } from './simulated-server.ts';
import { maxTimerDelayMs, type SimTimers } from './timers.ts';

/** The TLS handshake timeout, in milliseconds. Matches Node's default for `handshakeTimeout`. */
const handshakeTimeoutMs = 120_000;
const httpsPort = 443;

/** Calls Node's real TLS implementation with the given options. */
type RealConnect = (options: ConnectionOptions) => TLSSocket;

interface TlsDeps {
  readonly net: SimNet;
  readonly timers: SimTimers;
  /** The simulated program's environment variables. */
  readonly environment: NodeJS.ProcessEnv;
}

/** What all TLS sockets and servers of one process share. */
interface TlsContext extends TlsDeps {
  readonly simProcess: SimProcess;
  /**
   * Strong references to all TLS sessions. Programs may hold sessions only weakly, as `fetch` does.
   * Without this list, garbage collection would determine which sessions can be resumed, and runs
   * with the same seed would diverge.
   */
  readonly sessions: Buffer[];
}

export interface SimTls {
  readonly module: ModuleExports;
  connect(...args: readonly unknown[]): TLSSocket;
  /** Adds a transport to `options`, and lets `realConnect` create the TLS socket on top of it. */
  connectWith(options: ConnectionOptions, realConnect: RealConnect): TLSSocket;
  /**
   * Creates a subclass of one of Node's TLS server classes. The subclass listens on the simulated
   * network.
   */
  serverClass<Instance extends tls.Server>(RealServer: ServerClass<Instance>): ServerClass<Instance>;
}

/**
 * The `node:tls` module for simulated programs. It runs Node's real implementation on top of
 * simulated sockets, using the `socket` option.
 */
export function createTlsModule(simProcess: SimProcess, deps: TlsDeps): SimTls {
  const context: TlsContext = { ...deps, simProcess, sessions: [] };

  const connect = (...args: readonly unknown[]): TLSSocket => {
    const onSecureConnect = findListener<() => void>(args);
    return openTlsSocket(context, connectionOptions(args), (options) => tls.connect(options, onSecureConnect));
  };
  const Server = createTlsServerClass(context, tls.Server as ServerClass<tls.Server>);

  return {
    module: overrideModule(tls, {
      connect,
      Server: makeCallable(Server),
      createServer: (...args: readonly unknown[]) => new Server(...args),
      TLSSocket: createTlsSocketClass(context),
    }),
    connect,
    connectWith: (options, realConnect) => openTlsSocket(context, options, realConnect),
    serverClass: (RealServer) => createTlsServerClass(context, RealServer),
  };
}

/** Opens a client's TLS socket, over the socket that the program supplies or a new transport. */
function openTlsSocket(context: TlsContext, userOptions: ConnectionOptions, realConnect: RealConnect): TLSSocket {
  const { simProcess, net, environment } = context;
  simProcess.enableExtraTurns();
  // Node itself would read this variable from the real process's environment.
  const rejectUnauthorized = environment['NODE_TLS_REJECT_UNAUTHORIZED'] !== '0';
  const options = { rejectUnauthorized, ...userOptions, ...stubTrustOptions(simProcess, userOptions) };

  if (options.socket !== undefined) {
    const socket = realConnect(options);
    adoptSocket(context, socket, getTransport(options.socket));
    return socket;
  }

  const transport = net.connect(transportOptions(options));
  const socket = realConnect({ ...options, socket: transport });
  adoptSocket(context, socket, transport);
  if (typeof options.timeout === 'number') {
    socket.setTimeout(options.timeout);
  }
  forwardConnectEvents(transport, socket);
  return socket;
}

/**
 * Returns the options for the transport. It omits options that both layers accept, but that must
 * apply only to the TLS socket.
 */
function transportOptions(options: ConnectionOptions): object {
  const remaining: Record<string, unknown> = { ...options };
  for (const name of ['timeout', 'onread', 'signal']) {
    delete remaining[name];
  }
  return remaining;
}

/**
 * Ties one of Node's TLS sockets to its transport, and to the simulated process. `transport` is
 * null if no simulated socket is known to lie under it.
 */
function adoptSocket(context: TlsContext, socket: TLSSocket, transport: SimSocket | null): void {
  const { simProcess, timers, sessions } = context;
  attachTransport(socket, transport, timers);
  destroyOnTransportError(socket, transport);
  if (transport !== null && simProcess.machine.trace) {
    tracePlaintext(socket, transport);
  }

  simProcess.streams.add(socket);
  socket.on('close', () => simProcess.streams.delete(socket));
  // Disallow the TLS socket's `connect` method, because it would reach the real network.
  Object.assign(socket, { connect: stubFunction('tls.TLSSocket.connect') });
  socket.on('session', (session) => sessions.push(session));
}

/**
 * Destroys the TLS socket when its transport fails, as Node does for a real socket. For any other
 * stream, Node would only emit the error. The difference shows in the `hadError` argument of
 * `close`, which database drivers use to decide whether to reconnect.
 */
function destroyOnTransportError(socket: TLSSocket, transport: SimSocket | null): void {
  const { emit } = socket;
  socket.emit = (name: string | symbol, ...args: readonly unknown[]): boolean => {
    if (name === 'error' && !socket.destroyed && transport?.errored && args[0] === transport.errored) {
      socket.destroy(transport.errored);
      return true;
    }
    return Reflect.apply(emit, socket, [name, ...args]);
  };
}

/**
 * Node does not track the connection progress of a simulated socket, so do it here. `connecting`
 * stays true until the underlying socket has connected.
 */
function forwardConnectEvents(transport: SimSocket, socket: TLSSocket): void {
  Object.assign(socket, { connecting: true });
  transport.on('lookup', (...result) => socket.emit('lookup', ...result));
  transport.once('connect', () => {
    Object.assign(socket, { connecting: false });
    socket.emit('connect');
    socket.emit('ready');
  });
}

/** The class `TLSSocket`, for programs that put TLS on top of an existing socket themselves. */
function createTlsSocketClass(context: TlsContext): typeof tls.TLSSocket {
  return new Proxy(tls.TLSSocket, {
    construct: (target, args, newTarget) => {
      const [transport] = args as [Socket?];
      if (transport === undefined) {
        throw new NotSimulatedError('a new tls.TLSSocket without a socket');
      }
      context.simProcess.enableExtraTurns();
      const socket = Reflect.construct(target, args, newTarget) as TLSSocket;
      adoptSocket(context, socket, getTransport(transport));
      return socket;
    },
  });
}

/** Creates a TLS server class whose handshakes time out in virtual time. */
function createTlsServerClass<Instance extends tls.Server>(
  context: TlsContext,
  RealServer: ServerClass<Instance>,
): ServerClass<Instance> {
  const { simProcess, net } = context;
  const BaseServer = createServerClass(RealServer as ServerClass<tls.Server>, net);
  class Server extends BaseServer {
    readonly #handshakeTimeoutMs: number;

    constructor(...args: readonly unknown[]) {
      const options = findOptions<{ readonly handshakeTimeout: number }>(args);
      // A very long `handshakeTimeout` effectively disables Node's built-in timeout, which runs
      // on real time.
      super({ ...options, handshakeTimeout: maxTimerDelayMs }, findListener(args));
      this.#handshakeTimeoutMs = options.handshakeTimeout ?? handshakeTimeoutMs;
    }

    override emit(name: string | symbol, ...eventArgs: readonly unknown[]): boolean {
      if (name === 'connection') {
        this.#startHandshakeTimer(getTransport(eventArgs[0] as Socket));
      } else if (name === 'secureConnection') {
        this.#finishHandshake(eventArgs[0] as TLSSocket);
      }
      return Reflect.apply(super.emit, this, [name, ...eventArgs]);
    }

    #startHandshakeTimer(transport: SimSocket | null): void {
      simProcess.enableExtraTurns();
      transport?.setTimeout(this.#handshakeTimeoutMs, () => {
        const error = new Error('TLS handshake timeout');
        transport.emit('error', Object.assign(error, { code: 'ERR_TLS_HANDSHAKE_TIMEOUT' }));
      });
    }

    /**
     * Cancels the handshake timeout and links the new TLS socket to its underlying simulated
     * socket. A handshake completes when the client's final message arrives. The underlying
     * socket is therefore the one that most recently received data, which `net.activeSocket()`
     * returns.
     */
    #finishHandshake(socket: TLSSocket): void {
      const transport = net.activeSocket();
      transport?.setTimeout(0);
      adoptSocket(context, socket, transport);
    }
  }
  return Server as unknown as ServerClass<Instance>;
}

/**
 * A stub stands in for an outside host, such as a payment API. Returns the options that make a
 * connection to a stub trust its certificate, and none for other connections. As with
 * `NODE_EXTRA_CA_CERTS`, a program's own `ca` takes precedence.
 */
function stubTrustOptions(
  { addresses }: SimProcess,
  { servername, host = '', port = httpsPort, ca }: ConnectionOptions,
): ConnectionOptions {
  if (ca) {
    return {};
  }
  const name = servername || host;
  const isStub = Number(port) === httpsPort && isOutsideHost(name) && addresses.addressOf(name) !== undefined;
  if (!isStub) {
    return {};
  }

  // Pin the algorithms to keep runs reproducible. The defaults, and with them the size of a
  // handshake, depend on the version of Node.js.
  return {
    ca: stubCertificate(name).cert,
    ecdhCurve: 'X25519',
    sigalgs: 'ed25519',
    minVersion: 'TLSv1.3',
    maxVersion: 'TLSv1.3',
  };
}

/**
 * Passes the data of a TLS socket to the trace. It adds no `data` listener, which would make a
 * traced run differ from an untraced one.
 */
function tracePlaintext(socket: TLSSocket, transport: SimSocket): void {
  const { push, _write, _writev } = socket;

  const traceSent = (bytes: Buffer): void => {
    const trace = () => transport.trace('sent', bytes, 'tls');
    // Data that is written while the socket is connecting is sent only after the handshake.
    if (socket.connecting) {
      socket.prependOnceListener('secureConnect', trace);
    } else {
      trace();
    }
  };

  socket.push = (chunk: Buffer | null) => {
    if (chunk !== null) {
      transport.trace('received', chunk, 'tls');
    }
    return push.call(socket, chunk);
  };
  socket._write = (chunk, encoding, done) => {
    traceSent(Buffer.from(chunk, encoding));
    _write.call(socket, chunk, encoding, done);
  };
  socket._writev = (chunks, done) => {
    traceSent(Buffer.concat(chunks.map(({ chunk, encoding }) => Buffer.from(chunk, encoding))));
    _writev?.call(socket, chunks, done);
  };
}

/**
 * Normalizes the arguments of `tls.connect`, which accepts either `(options)` or
 * `(port or path, host, options)`.
 */
function connectionOptions(args: readonly unknown[]): ConnectionOptions {
  const [first, second] = args;
  const positional: ConnectionOptions = {};
  if (typeof first === 'string' && !/^\d+$/.test(first)) {
    positional.path = first;
  } else if (typeof first !== 'object' && first !== undefined) {
    positional.port = Number(first);
  }
  if (typeof second === 'string') {
    positional.host = second;
  }
  return { ...positional, ...findOptions<ConnectionOptions>(args) };
}

/**
 * The `node:https` module for simulated programs. `ServerResponse` is the response class from the
 * simulated `node:http`.
 */
export function createHttpsModule(
  simProcess: SimProcess,
  { connectWith, serverClass }: SimTls,
  deps: { readonly timers: SimTimers; readonly ServerResponse: unknown },
): ModuleExports {
  const BaseServer = serverClass(https.Server as unknown as ServerClass<tls.Server & http.Server>);
  const Server = createHttpServerClass(BaseServer, 'secureConnection', { simProcess, ...deps });

  class Agent extends legacyBaseClass(https.Agent) {
    /**
     * Creates a request's TLS socket on the simulated network. Delegates to Node's
     * `createConnection` so that the agent's TLS session cache still works.
     */
    override createConnection(options: ConnectionOptions): Socket {
      return connectWith(options, (fullOptions) => super.createConnection(fullOptions as never) as TLSSocket);
    }
  }

  const module = overrideModule(https, {
    Server: makeCallable(Server),
    createServer: (...args: readonly unknown[]) => new Server(...args),
  });
  return withHttpClients(simProcess, module, https.request, Agent);
}
