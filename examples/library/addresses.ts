import { randomInt } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type Server } from 'node:net';

/**
 * Finds free TCP ports on this machine. They are below the range that the system uses for outgoing
 * connections, so that they stay free until the nodes start.
 */
export async function freeAddresses(count: number): Promise<string[]> {
  const servers = new Map<number, Server>();
  while (servers.size < count) {
    const server = createServer();
    const port = randomInt(10_000, 32_768);
    server.listen(port, '127.0.0.1');
    const isFree = await once(server, 'listening').then(
      () => true,
      () => false,
    );
    if (isFree) {
      servers.set(port, server);
    }
  }
  for (const server of servers.values()) {
    server.close();
    await once(server, 'close');
  }
  return [...servers.keys()].map((port) => `127.0.0.1:${port}`);
}
