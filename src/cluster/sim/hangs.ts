// Supports the check for hangs, which are requests that a service never answers. This file decides
// which requests must be answered, and finds half-open connections that may explain a hang.

import { formatAddress } from '../../base/ports/network.ts';
import type { MemoryNetwork } from '../../simulator/world/network.ts';
import type { SimOptions } from './options.ts';

const timeoutsPerDisconnect = 4;

/**
 * Returns a function that decides whether a client stays connected after a request times out. If
 * `mustRespond` returns false, the node owes no response, and the client always disconnects.
 *
 * A correct handler need not respond once its client has disconnected, so a hang shows only on an
 * open connection. Most clients therefore stay connected after their timeout, as if behind a proxy.
 * The others disconnect, which handlers must survive too.
 */
export function createDisconnectPolicy(mustRespond: () => boolean): () => boolean {
  let timeouts = 0;
  return () => mustRespond() && ++timeouts % timeoutsPerDisconnect !== 0;
}

/**
 * Whether the system must eventually answer every request. This applies only to services, because a
 * replicated system may drop a request when its leader changes, and rely on the client to retry.
 * `mayBlock` says that a request may rightly wait forever, for example for a lock.
 */
export function mustRequestsEnd({ mustRespond = false, mayBlock }: SimOptions): boolean {
  return mustRespond && !mayBlock;
}

/**
 * Describes a half-open connection that may be blocking the node, or returns undefined. It looks
 * first at the connections that the node has opened, and then at its dependencies' connections. The
 * node may be waiting for a dependency that is stuck on such a connection, like a database that
 * keeps the locks of a client that has vanished.
 */
export function findHalfOpenConnection(
  network: MemoryNetwork,
  node: string,
  dependencies: readonly string[],
): string | undefined {
  for (const host of [node, ...dependencies]) {
    const socket = network.halfOpenSockets(host).find(({ isServer }) => host !== node || !isServer);
    if (socket !== undefined) {
      const owner = host === node ? 'its' : `${host}'s`;
      return `${owner} connection ${socket.isServer ? 'from a client' : `to ${formatAddress(socket.remote)}`}`;
    }
  }
  return undefined;
}
