import { randomInt } from 'node:crypto';
import { resolve } from 'node:path';
import type { TlsNetwork } from '../base/ports/network.ts';
import { realClock } from '../base/real/clock.ts';
import { realDisk } from '../base/real/disk.ts';
import { tcpNetwork } from '../base/real/network.ts';
import { refuseOnWindows } from '../base/real/platform.ts';
import { preSharedKeyNetwork, tlsNetwork } from '../base/real/tls-network.ts';
import type { ResolvedRaftConfig } from './config-validation.ts';
import { RaftError } from './errors.ts';
import { restrictToLoopback } from './loopback.ts';
import type { RaftPorts } from './member.ts';

/** The clock, disk and network (the *ports*) that a node runs on, either real or simulated. */
export interface Environment {
  readonly ports: RaftPorts;
  /** The network of `ports` if it uses the configured certificates, otherwise null. */
  readonly tlsNetwork: TlsNetwork | null;
  /** Whether other machines may be able to connect without authentication. */
  readonly isExposed: boolean;
  /** Turns a user's path into a path on the disk of `ports`. */
  readonly resolvePath: (path: string) => string;
}

/**
 * Returns an environment with the given ports, or with real ones if `ports` is null. Whoever passes
 * a network decides who can reach it.
 */
export function createEnvironment(ports: RaftPorts | null, config: ResolvedRaftConfig): Environment {
  const { tls, secret, allowUnauthenticated, listen } = config;
  if (ports !== null) {
    if (secret !== null || tls !== null) {
      const setting = secret === null ? 'tls' : 'secret';
      throw new RaftError('bad-config', `${setting} is set together with ports, whose network would ignore it`, true, {
        remedy: `Omit the ports, or omit \`${setting}\` and pass a network that authenticates its peers.`,
      });
    }
    return { ports, tlsNetwork: null, isExposed: false, resolvePath: (path) => path };
  }
  const machine = machineEnvironment();
  const certified = tls === null ? null : tlsNetwork(tls);
  const authenticated = secret === null ? certified : preSharedKeyNetwork(secret);
  const network = authenticated ?? (allowUnauthenticated ? tcpNetwork() : restrictToLoopback(tcpNetwork(), listen));
  return {
    ports: { ...machine.ports, network },
    tlsNetwork: certified,
    isExposed: allowUnauthenticated,
    resolvePath: machine.resolvePath,
  };
}

/** Returns the real clock, disk and source of random IDs. The caller adds a network if needed. */
export function machineEnvironment() {
  // Windows lacks what the storage needs: O_DSYNC and directory syncs for durability, and Unix
  // sockets for the directory lock.
  refuseOnWindows("the Raft library's file storage");
  const ids = { integer: (low: number, high: number) => randomInt(low, high + 1) };
  return { ports: { clock: realClock(), disk: realDisk('/'), ids }, resolvePath: resolve };
}
