// Adds latency between the members of a cluster, without privileges and equally for all systems.
import { once } from 'node:events';
import { connect, createServer } from 'node:net';

/**
 * Starts a relay to `port` that delays each direction by half of `roundTripMs`. Resolves to its own
 * port. It does not keep the process alive.
 */
export async function delayedPort(host, port, roundTripMs) {
  const server = createServer({ noDelay: true }, (incoming) => {
    const outgoing = connect({ host, port, noDelay: true });
    forward(incoming, outgoing, roundTripMs / 2);
    forward(outgoing, incoming, roundTripMs / 2);
  });
  await once(server.listen(0, host).unref(), 'listening');
  return /** @type {import('node:net').AddressInfo} */ (server.address()).port;
}

/** Timers of equal length fire in order, so the bytes keep theirs. */
function forward(from, to, delayMs) {
  from.on('data', (chunk) => setTimeout(() => to.write(chunk), delayMs));
  from.on('error', () => from.destroy());
  from.on('close', () => setTimeout(() => to.destroy(), delayMs));
}
