// The members of a replica set name each other by their containers' addresses, which this machine
// may reach only through forwarded ports. The driver cannot translate addresses, but it can use a
// SOCKS proxy (RFC 1928), and so still finds the primary in its own way.

import { once } from 'node:events';
import { type AddressInfo, connect, createServer, type Socket } from 'node:net';

interface Address {
  readonly host: string;
  readonly port: number;
}

const noAuthentication = Buffer.from([5, 0]);
/** A reply, with an unspecified local address. */
const replyOf = (status: number) => Buffer.from([5, status, 0, 1, 0, 0, 0, 0, 0, 0]);
const [succeeded, refused] = [0, 5];

/**
 * Starts a proxy on the loopback interface, and resolves to its port. It connects only to the
 * hosts that are keys of `routes`, at their addresses. It does not keep the process alive.
 */
export async function startProxy(routes: ReadonlyMap<string, Address>): Promise<number> {
  const server = createServer({ noDelay: true }, (client) => {
    client.on('error', () => client.destroy());
    relay(client, routes).catch(() => client.end(replyOf(refused)));
  });
  await once(server.listen(0, '127.0.0.1').unref(), 'listening');
  return (server.address() as AddressInfo).port;
}

/** A client sends each of its two short messages at once, and waits for the response. */
async function relay(client: Socket, routes: ReadonlyMap<string, Address>): Promise<void> {
  await once(client, 'data');
  client.write(noAuthentication);
  const [request] = (await once(client, 'data')) as [Buffer];

  // Bytes 4 to 7 are the IPv4 address.
  const route = routes.get(request.subarray(4, 8).join('.'));
  if (route === undefined) {
    throw new Error('not a member');
  }
  const server = connect({ host: route.host, port: route.port, noDelay: true });
  client.on('close', () => server.destroy());
  await once(server, 'connect');
  server.on('error', () => client.destroy());
  client.write(replyOf(succeeded));
  client.pipe(server).pipe(client);
}
