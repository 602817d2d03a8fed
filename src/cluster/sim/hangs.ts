// The simulator's part in finding hangs: which requests must end, and what may excuse them.

import { formatAddress } from '../../base/ports/network.ts';
import type { MemoryNetwork } from '../../simulator/world/network.ts';
import { kindOf } from '../../system/kind.ts';
import type { SimOptions } from './options.ts';

const timeoutsPerDisconnect = 4;

/**
 * A correct handler need not respond once its client has disconnected, so a hang shows only on an
 * open connection. Most clients therefore stay connected after their timeout, as if behind a proxy.
 * The others disconnect, which handlers must survive too.
 */
export function createDisconnectPolicy(mustRespond: () => boolean): () => boolean {
  let timeouts = 0;
  return () => mustRespond() && ++timeouts % timeoutsPerDisconnect !== 0;
}

/**
 * Whether every request must end. Replicas may drop one when the leader changes, and rely on the
 * client to retry it.
 */
export function mustRequestsEnd({ system, mayBlock }: Pick<SimOptions, 'system' | 'mayBlock'>): boolean {
  return kindOf(system) === 'service' && !mayBlock;
}

/**
 * Prefers a connection that the node has opened. One of a dependency counts too: a database keeps
 * the locks of a client that has vanished, and a worker or another service may be blocked itself.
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
