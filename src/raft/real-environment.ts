import { resolve } from 'node:path';
import type { TlsOptions } from '../base/ports/network.ts';
import { realClock } from '../base/real/clock.ts';
import { realDisk } from '../base/real/disk.ts';
import { tcpNetwork } from '../base/real/network.ts';
import { tlsNetwork } from '../base/real/tls-network.ts';

/**
 * Returns the I/O interfaces for a node on this machine: the real clock, disk and network. The
 * result also includes:
 * - `directory`: `path` as an absolute path.
 * - `tlsNetwork`: the TLS network, or null without TLS.
 * - `resolvePath`: a function that makes any other path absolute.
 */
export function realEnvironment(tls: TlsOptions | null, path: string) {
  const secureNetwork = tls === null ? null : tlsNetwork(tls);
  const ports = { clock: realClock(), disk: realDisk('/'), network: secureNetwork ?? tcpNetwork() };
  return { ports, directory: resolve(path), tlsNetwork: secureNetwork, resolvePath: (other: string) => resolve(other) };
}
