import type { Address } from '../../../base/network.ts';

/** The state code for a listening socket in `/proc/net/tcp`. */
const listening = '0A';

/**
 * Returns the distinct addresses that programs in this network namespace have connected to. Includes recently closed connections, but not inbound or
 * internal ones.
 *
 * `table` is the contents of `/proc/net/tcp` and `/proc/net/tcp6`.
 */
export function outboundAddresses(table: string): readonly Address[] {
  const connections = socketsIn(table);
  const served = new Set(connections.flatMap(({ from, state }) => (state === listening ? [from.port] : [])));
  const outbound = connections.filter(
    ({ from, to, state }) =>
      state !== listening && !served.has(from.port) && to.host !== from.host && !to.host.startsWith('127.'),
  );
  return [...new Map(outbound.map(({ to }) => [`${to.host}:${to.port}`, to])).values()];
}

/** Returns the addresses that programs in this network namespace are listening on. `table` is as for `outboundAddresses`. */
export function listeningAddresses(table: string): readonly Address[] {
  // Skip Docker's embedded DNS server, which listens in every namespace.
  return socketsIn(table).flatMap(({ from, state }) =>
    state === listening && from.host !== '127.0.0.11' ? [from] : [],
  );
}

function socketsIn(table: string) {
  return table.split('\n').flatMap((line) => {
    const [, local, remote, state] =
      /^ *\d+: ([\dA-F]+:[\dA-F]{4}) ([\dA-F]+:[\dA-F]{4}) ([\dA-F]{2}) /.exec(line) ?? [];
    const [from, to] = [endOf(local), endOf(remote)];
    return from === null || to === null ? [] : [{ from, to, state }];
  });
}

/**
 * Parses an address such as `0100007F:1F90`. The four IPv4 bytes are in host byte order, and come last in the IPv6 table. Returns null for native
 * IPv6 addresses.
 */
function endOf(text = ''): Address | null {
  const [address = '', port = ''] = text.split(':');
  const isAny = /^0+$/.test(address);
  if (address.length > 8 && !isAny && !address.startsWith('0000000000000000FFFF0000')) return null;
  const bytes = address.slice(-8).match(/../g) ?? [];
  return bytes.length === 4
    ? {
        host: bytes
          .reverse()
          .map((byte) => Number.parseInt(byte, 16))
          .join('.'),
        port: Number.parseInt(port, 16),
      }
    : null;
}
