import type { Address } from '../../base/ports/network.ts';

/** The state code for a listening socket in `/proc/net/tcp`. */
const listenState = '0A';

/**
 * Returns the distinct remote addresses that programs in this network namespace have connected to,
 * including those of recently closed connections. Ignores inbound connections, and connections to
 * the namespace's own or loopback addresses.
 *
 * `table` is the contents of `/proc/net/tcp` and `/proc/net/tcp6`.
 */
export function outboundAddresses(table: string): readonly Address[] {
  const connections = parseSockets(table);
  const listeningPorts = new Set(connections.flatMap(({ from, state }) => (state === listenState ? [from.port] : [])));
  const outbound = connections.filter(
    ({ from, to, state }) =>
      state !== listenState && !listeningPorts.has(from.port) && to.host !== from.host && !to.host.startsWith('127.'),
  );
  return [...new Map(outbound.map(({ to }) => [`${to.host}:${to.port}`, to])).values()];
}

/**
 * Returns the addresses that programs in this network namespace are listening on. `table` is as for
 * `outboundAddresses`.
 */
export function listeningAddresses(table: string): readonly Address[] {
  // Skip Docker's embedded DNS server, which listens in every namespace.
  return parseSockets(table).flatMap(({ from, state }) =>
    state === listenState && from.host !== '127.0.0.11' ? [from] : [],
  );
}

/** Parses lines that begin like `0: 0100007F:1F90 00000000:0000 0A`, and skips all others. */
function parseSockets(table: string) {
  return table.split('\n').flatMap((line) => {
    const [, local, remote, state] =
      /^ *\d+: ([\dA-F]+:[\dA-F]{4}) ([\dA-F]+:[\dA-F]{4}) ([\dA-F]{2}) /.exec(line) ?? [];
    const from = parseEndpoint(local);
    const to = parseEndpoint(remote);
    return from === null || to === null ? [] : [{ from, to, state }];
  });
}

/**
 * Parses a hex address from `/proc/net/tcp` or `/proc/net/tcp6`. For example, `0100007F:1F90` is
 * 127.0.0.1:8080, with the IP bytes reversed. In an IPv4-mapped IPv6 address, the last eight digits
 * hold the IPv4 address. Returns null for native IPv6 addresses.
 */
function parseEndpoint(text = ''): Address | null {
  const [address = '', port = ''] = text.split(':');
  const isWildcard = /^0+$/.test(address);
  if (address.length > 8 && !isWildcard && !address.startsWith('0000000000000000FFFF0000')) {
    return null;
  }
  const bytes = Buffer.from(address.slice(-8), 'hex');
  return bytes.length === 4 ? { host: bytes.reverse().join('.'), port: Number.parseInt(port, 16) } : null;
}
