import { resolve } from 'node:path';
import type { TlsOptions } from '../base/network.ts';
import { realClock } from '../base/real/clock.ts';
import { realDisk } from '../base/real/disk.ts';
import { tcpNetwork } from '../base/real/network.ts';
import { tlsNetwork } from '../base/real/tls-network.ts';

/**
 * Returns this machine's real clock, disk and network, along with `path` made absolute. `secured` is the network if it uses TLS. `locate` makes other
 * paths absolute.
 */
export function realWorld(tls: TlsOptions | null, path: string) {
  const secured = tls === null ? null : tlsNetwork(tls);
  const ports = { clock: realClock(), disk: realDisk('/'), network: secured ?? tcpNetwork() };
  return { ports, directory: resolve(path), secured, locate: (other: string) => resolve(other) };
}
