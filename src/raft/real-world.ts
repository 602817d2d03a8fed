import { resolve } from 'node:path';
import type { TlsOptions } from '../base/ports/network.ts';
import { realClock } from '../base/real/clock.ts';
import { realDisk } from '../base/real/disk.ts';
import { tcpNetwork } from '../base/real/network.ts';
import { tlsNetwork } from '../base/real/tls-network.ts';

/**
 * Returns the ports for running a node on this machine: the real clock, disk and network. The result also includes:
 * - `directory`: `path` as an absolute path.
 * - `secured`: the TLS network, or null without TLS.
 * - `locate`: a function that makes any other path absolute.
 */
export function realWorld(tls: TlsOptions | null, path: string) {
  const secured = tls === null ? null : tlsNetwork(tls);
  const ports = { clock: realClock(), disk: realDisk('/'), network: secured ?? tcpNetwork() };
  return { ports, directory: resolve(path), secured, locate: (other: string) => resolve(other) };
}
