import type http from 'node:http';
import https from 'node:https';
import type { Socket } from 'node:net';
import tls, { type ConnectionOptions, type TLSSocket } from 'node:tls';
import { adoptingClass, callableClass } from '../callable-class.ts';
import { carrierOf, carry } from '../carriers.ts';
import type { HostedProcess } from '../hosted-process.ts';
import { NotSimulated, refusedFunction } from '../not-simulated.ts';
import { type ModuleExports, replacedModule } from '../replaced-module.ts';
import { requestServer, withHttpClients } from './http.ts';
import type { HostedNet } from './net.ts';
import type { HostedSocket } from './net-socket.ts';
import { listenerIn, optionsIn, type ServerClass, simulatedServer } from './simulated-server.ts';
import { type HostedTimers, longestDelayMs } from './timers.ts';

/** The TLS handshake timeout, in milliseconds. Matches Node's default for `handshakeTimeout`. */
const handshakeMs = 120_000;

type Connect = (options: ConnectionOptions) => TLSSocket;

export interface HostedTls {
  readonly module: ModuleExports;
  connect(...given: readonly unknown[]): TLSSocket;
  /**
   * Creates a TLS socket on top of a simulated socket. This method adds the simulated socket to `options` and passes the result to `connect`, which
   * must call Node's real TLS implementation with those options.
   */
  connectBy(options: ConnectionOptions, connect: Connect): TLSSocket;
  /** Creates a subclass of one of Node's TLS server classes. The subclass listens on the simulated network. */
  serverClass<Made extends tls.Server>(Real: ServerClass<Made>): ServerClass<Made>;
}

/** The `node:tls` module for simulated programs. It runs Node's real implementation on top of simulated sockets, using the `socket` option. */
export function hostedTls(
  hosted: HostedProcess,
  { net, timers, environment }: { net: HostedNet; timers: HostedTimers; environment: NodeJS.ProcessEnv },
): HostedTls {
  /**
   * Strong references to all TLS sessions. Programs may hold sessions only weakly, as `fetch` does. Without this list, garbage collection would
   * determine which sessions can be resumed, and runs with the same seed would diverge.
   */
  const sessions: Buffer[] = [];

  const connectBy = (given: ConnectionOptions, connect: Connect): TLSSocket => {
    hosted.expectLateWork();
    // Read `NODE_TLS_REJECT_UNAUTHORIZED` from the simulated program's environment. Node itself would read the real process's environment.
    const rejectUnauthorized = environment['NODE_TLS_REJECT_UNAUTHORIZED'] !== '0';
    const options = { rejectUnauthorized, ...given };
    if (options.socket !== undefined) {
      const socket = connect(options);
      adopt(socket, carrierOf(options.socket));
      return socket;
    }
    const { timeout, onread: _, signal: __, ...forCarrier } = options as ConnectionOptions & Record<string, unknown>;
    const carrier = net.connect(forCarrier);
    const socket = connect({ ...options, socket: carrier });
    adopt(socket, carrier);
    if (typeof timeout === 'number') socket.setTimeout(timeout);
    // Node does not track the connection progress of a simulated socket, so do it here. `connecting` stays true until the underlying socket has
    // connected.
    Object.assign(socket, { connecting: true });
    carrier.on('lookup', (...found) => socket.emit('lookup', ...found));
    carrier.once('connect', () => {
      Object.assign(socket, { connecting: false });
      socket.emit('connect');
      socket.emit('ready');
    });
    return socket;
  };

  const adopt = (socket: TLSSocket, carrier: HostedSocket | null): void => {
    carry(socket, carrier, timers);
    hosted.streams.add(socket);
    socket.on('close', () => hosted.streams.delete(socket));
    // Disallow the TLS socket's `connect` method, because it would reach the real network.
    Object.assign(socket, { connect: refusedFunction('tls.TLSSocket.connect') });
    socket.on('session', (session) => sessions.push(session));
  };

  const serverClass = <Made extends tls.Server>(Real: ServerClass<Made>): ServerClass<Made> => {
    const Simulated = simulatedServer(Real as ServerClass<tls.Server>, net);
    class Server extends Simulated {
      readonly #handshakeMs: number;

      constructor(...given: readonly unknown[]) {
        const options = optionsIn<{ readonly handshakeTimeout: number }>(given);
        // A very long `handshakeTimeout` effectively disables Node's built-in timeout, which runs on real time.
        super({ ...options, handshakeTimeout: longestDelayMs }, listenerIn(given));
        this.#handshakeMs = options.handshakeTimeout ?? handshakeMs;
      }

      override emit(name: string | symbol, ...values: readonly unknown[]): boolean {
        if (name === 'connection') this.#expectHandshake(carrierOf(values[0] as Socket));
        else if (name === 'secureConnection') this.#finishHandshake(values[0] as TLSSocket);
        return Reflect.apply(super.emit, this, [name, ...values]);
      }

      #expectHandshake(carrier: HostedSocket | null): void {
        hosted.expectLateWork();
        carrier?.setTimeout(this.#handshakeMs, () => {
          const error = new Error('TLS handshake timeout');
          carrier.emit('error', Object.assign(error, { code: 'ERR_TLS_HANDSHAKE_TIMEOUT' }));
        });
      }

      /**
       * Cancels the handshake timeout and links the new TLS socket to its underlying simulated socket. A handshake completes when the client's final
       * message arrives. The underlying socket is therefore the one that most recently received data, which `net.active()` returns.
       */
      #finishHandshake(socket: TLSSocket): void {
        const carrier = net.active();
        carrier?.setTimeout(0);
        adopt(socket, carrier);
      }
    }
    return Server as unknown as ServerClass<Made>;
  };

  const connect = (...given: readonly unknown[]): TLSSocket => {
    const done = listenerIn<() => void>(given);
    return connectBy(connectionOptions(given), (options) => tls.connect(options, done));
  };
  const Server = serverClass(tls.Server as ServerClass<tls.Server>);
  const module = replacedModule(tls, {
    connect,
    Server: callableClass(Server),
    createServer: (...given: readonly unknown[]) => new Server(...given),
    TLSSocket: new Proxy(tls.TLSSocket, {
      construct: (Real, given, called) => {
        const [carrier] = given as [Socket?];
        if (carrier === undefined) throw new NotSimulated('a new tls.TLSSocket without a socket');
        hosted.expectLateWork();
        const socket = Reflect.construct(Real, given, called) as TLSSocket;
        adopt(socket, carrierOf(carrier));
        return socket;
      },
    }),
  });
  return { module, connect, connectBy, serverClass };
}

/** Normalizes the arguments of `tls.connect`, which accepts either `(options)` or `(port or path, host, options)`. */
function connectionOptions(given: readonly unknown[]): ConnectionOptions {
  const [first, second] = given;
  const isPath = typeof first === 'string' && !/^\d+$/.test(first);
  return {
    ...(typeof first === 'object' || first === undefined ? {} : isPath ? { path: first } : { port: Number(first) }),
    ...(typeof second === 'string' ? { host: second } : {}),
    ...optionsIn<ConnectionOptions>(given),
  };
}

/** The `node:https` module for simulated programs. `ServerResponse` is the response class from the simulated `node:http`. */
export function hostedHttps(
  hosted: HostedProcess,
  { connectBy, serverClass }: HostedTls,
  parts: { readonly timers: HostedTimers; readonly ServerResponse: unknown },
): ModuleExports {
  const Simulated = serverClass(https.Server as unknown as ServerClass<tls.Server & http.Server>);
  const Server = requestServer(Simulated, 'secureConnection', { hosted, ...parts });

  class Agent extends adoptingClass(https.Agent) {
    /**
     * Creates a request's TLS socket on the simulated network. Delegates to Node's `createConnection` so that the agent's TLS session cache still
     * works.
     */
    override createConnection(options: ConnectionOptions): Socket {
      return connectBy(options, (complete) => super.createConnection(complete as never) as TLSSocket);
    }
  }
  return withHttpClients(
    replacedModule(https, {
      Server: callableClass(Server),
      createServer: (...given: readonly unknown[]) => new Server(...given),
    }),
    https.request,
    Agent,
  );
}
