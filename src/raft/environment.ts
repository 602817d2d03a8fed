import { resolve } from 'node:path';
import type { TlsNetwork, TlsOptions } from '../base/ports/network.ts';
import { realClock } from '../base/real/clock.ts';
import { realDisk } from '../base/real/disk.ts';
import { tcpNetwork } from '../base/real/network.ts';
import { tlsNetwork } from '../base/real/tls-network.ts';
import type { RaftPorts } from './member.ts';

/** Where a node runs: on this machine, or on the ports of a test or a simulation. */
export interface Environment {
  readonly ports: RaftPorts;
  /** The network of `ports` if it uses the configured certificates, otherwise null. */
  readonly tlsNetwork: TlsNetwork | null;
  /** Turns a user's path into a path on the disk of `ports`. */
  readonly resolvePath: (path: string) => string;
}

/** Uses `ports` as they are, or this machine's clock, disk and network if `ports` is null. */
export function createEnvironment(ports: RaftPorts | null, tls: TlsOptions | null): Environment {
  if (ports !== null) {
    return { ports, tlsNetwork: null, resolvePath: (path) => path };
  }
  const secureNetwork = tls === null ? null : tlsNetwork(tls);
  return {
    ports: { clock: realClock(), disk: realDisk('/'), network: secureNetwork ?? tcpNetwork() },
    tlsNetwork: secureNetwork,
    resolvePath: resolve,
  };
}
