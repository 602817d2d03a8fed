import type fs from 'node:fs';
import net from 'node:net';
import { callableClass } from '../callable-class.ts';
import type { HostedProcess } from '../hosted-process.ts';
import { type ModuleExports, replacedModule } from '../replaced-module.ts';
import type { Lookup } from './dns.ts';
import { connectArguments, type SocketOptions } from './net-arguments.ts';
import { HostedServer } from './net-server.ts';
import { HostedSocket, type NetHost } from './net-socket.ts';
import type { HostedTimers } from './timers.ts';
import { UnixSockets } from './unix-sockets.ts';

export interface HostedNet {
  readonly module: ModuleExports;
  connect(...given: readonly unknown[]): HostedSocket;
  createServer(...given: readonly unknown[]): HostedServer;
  /**
   * Returns the simulated socket that most recently received data or was accepted. When Node's TLS or HTTP/2 code emits a new connection or session,
   * this identifies the simulated socket underneath it.
   */
  active(): HostedSocket | null;
}

/** `node:net` on the simulated network. */
export function hostedNet(
  hosted: HostedProcess,
  timers: HostedTimers,
  lookup: Lookup,
  files: () => typeof fs,
): HostedNet {
  const newSocket = (options: SocketOptions): HostedSocket => new Socket(options);
  const host: NetHost = {
    hosted,
    timers,
    lookup,
    unixSockets: new UnixSockets(hosted, files),
    newSocket,
    active: null,
  };
  class Socket extends HostedSocket {
    constructor(options?: SocketOptions) {
      super(host, options);
    }
  }
  class Server extends HostedServer {
    constructor(...given: readonly unknown[]) {
      super(host, given);
    }
  }
  const connect = (...given: readonly unknown[]): HostedSocket => {
    const { options } = connectArguments(given);
    const socket = new Socket(options);
    if (options.timeout !== undefined) socket.setTimeout(options.timeout);
    return socket.connect(...given);
  };
  const createServer = (...given: readonly unknown[]): HostedServer => new Server(...given);
  const module = replacedModule(net, {
    Socket: callableClass(Socket, net.Socket),
    Stream: callableClass(Socket, net.Socket),
    Server: callableClass(Server, net.Server),
    connect,
    createConnection: connect,
    createServer,
  });
  return { module, connect, createServer, active: () => host.active };
}
