import { connect as tcpConnect } from 'node:net';
import { asChaosError } from '../errors.ts';
import type { Network } from '../ports/network.ts';
import { socketNetwork } from './sockets.ts';

/** Creates a TCP-based `Network`. Its errors carry the OS error code, such as `ECONNREFUSED`. */
export function tcpNetwork(): Network {
  return socketNetwork({
    connect: (options) => tcpConnect(options),
    readyEvent: 'connect',
    // `opened` takes the accepted socket and the socket that carries the data. They differ only
    // with TLS. Without TLS, there is also no certificate that names the peer.
    acceptor: (opened) => (socket) => opened(socket, socket),
    peerNames: () => null,
    toError: asChaosError,
  });
}
