import type fs from 'node:fs';
import net from 'node:net';
import { makeCallable } from '../callable-class.ts';
import { type ModuleExports, overrideModule } from '../override-module.ts';
import type { SimProcess } from '../sim-process.ts';
import type { Lookup } from './dns.ts';
import { parseSocketArgs, type SocketOptions } from './net-arguments.ts';
import { SimServer } from './net-server.ts';
import { type NetHost, SimSocket } from './net-socket.ts';
import type { SimTimers } from './timers.ts';
import { UnixSockets } from './unix-sockets.ts';

export interface SimNet {
  readonly module: ModuleExports;
  connect(...args: readonly unknown[]): SimSocket;
  createServer(...args: readonly unknown[]): SimServer;
  /**
   * Returns the simulated socket that most recently received data or was accepted. When Node's TLS
   * or HTTP/2 code emits a new connection or session, this identifies the simulated socket
   * underneath it.
   */
  activeSocket(): SimSocket | null;
}

/** `node:net` on the simulated network. */
export function createNetModule(
  simProcess: SimProcess,
  timers: SimTimers,
  lookup: Lookup,
  files: () => typeof fs,
): SimNet {
  const createSocket = (options: SocketOptions): SimSocket => new Socket(options);
  const host: NetHost = {
    simProcess,
    timers,
    lookup,
    unixSockets: new UnixSockets(simProcess, files),
    createSocket,
    activeSocket: null,
  };

  // These subclasses supply the process's `host`, because a program passes only Node's usual
  // arguments.
  class Socket extends SimSocket {
    constructor(options?: SocketOptions) {
      super(host, options);
    }
  }
  class Server extends SimServer {
    constructor(...args: readonly unknown[]) {
      super(host, args);
    }
  }

  const connect = (...args: readonly unknown[]): SimSocket => {
    const { options } = parseSocketArgs(args);
    const socket = new Socket(options);
    if (options.timeout !== undefined) {
      socket.setTimeout(options.timeout);
    }
    return socket.connect(...args);
  };
  const createServer = (...args: readonly unknown[]): SimServer => new Server(...args);

  const module = overrideModule(net, {
    Socket: makeCallable(Socket, net.Socket),
    Stream: makeCallable(Socket, net.Socket),
    Server: makeCallable(Server, net.Server),
    connect,
    createConnection: connect,
    createServer,
  });
  return { module, connect, createServer, activeSocket: () => host.activeSocket };
}
