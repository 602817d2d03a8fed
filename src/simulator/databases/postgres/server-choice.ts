// A simulation that depends on PostgreSQL uses a real server, which is either installed on this
// machine or runs in a container. This file chooses between the two.

import { spawnSync } from 'node:child_process';
import { ChaosError, UsageError } from '../../../base/errors.ts';
import { findDockerEngine } from '../../../base/real/docker-address.ts';
import type { ServerRequest } from '../../../system/dependencies.ts';
import { findPrograms } from './installed/programs.ts';

/** The kinds of server that simulations can use, in order of preference. */
export const postgresServers = ['installed', 'container'] as const;
export type PostgresServerKind = (typeof postgresServers)[number];

/**
 * Throws `no-postgres` unless Docker runs on this machine. A remote container would be unreachable:
 * the server accepts clients without a password, so its port is published only on the loopback
 * address. This uses the `docker` command instead of the engine's API, because a run's options are
 * resolved synchronously.
 */
function requireLocalEngine(): void {
  const isRemote = /^(?:tcp|ssh|https?):\/\/(?!localhost\b|127\.)/.test(findDockerEngine().DOCKER_HOST ?? '');
  if (!isRemote && spawnSync('docker', ['version'], { stdio: 'ignore', timeout: 30_000 }).status === 0) {
    return;
  }
  const problem = isRemote ? 'the engine is on another machine' : '`docker version` fails';
  throw new ChaosError('no-postgres', `the server 'container' of postgres() needs Docker here, but ${problem}`, {
    remedy: "Start Docker on this machine, or install PostgreSQL and use postgres({ server: 'installed' }).",
  });
}

/** Each function throws `no-postgres` if this machine lacks that kind of server. */
const requireServer: Readonly<Record<PostgresServerKind, () => unknown>> = {
  installed: findPrograms,
  container: requireLocalEngine,
};
const missingServerErrors = new Map<PostgresServerKind, ChaosError | null>();

/**
 * Returns why a kind of server cannot be used here, or null. The answer is kept, so that all runs
 * of a swarm get the same kind.
 */
function missingServerError(kind: PostgresServerKind): ChaosError | null {
  return missingServerErrors.getOrInsertComputed(kind, () => {
    try {
      requireServer[kind]();
      return null;
    } catch (error) {
      if (error instanceof ChaosError) {
        return error;
      }
      throw error;
    }
  });
}

/**
 * Returns the `required` kind of server, or else the first that this machine has. Throws
 * `no-postgres`, which says how to get one, if it is missing.
 */
export function findPostgresServer(required: PostgresServerKind | undefined): PostgresServerKind {
  if (required !== undefined) {
    const error = missingServerError(required);
    if (error !== null) {
      throw error;
    }
    return required;
  }

  const available = postgresServers.find((kind) => missingServerError(kind) === null);
  if (available === undefined) {
    const reasons = postgresServers.map((kind) => missingServerError(kind)?.message);
    throw new ChaosError('no-postgres', `no PostgreSQL server is available: ${reasons.join('; ')}`, {
      remedy:
        'Install PostgreSQL (apt install postgresql), which need not be running. Or start Docker on this machine.',
    });
  }
  return available;
}

/**
 * Chooses the kind of server for a run. `pinned` is the kind that the system asks for. In a replay,
 * `recorded` is the kind that the original run used. `isDurable` says whether the server is
 * configured to sync every commit.
 *
 * Throws a UsageError if a replay cannot use the recorded kind, or if a fault cannot be simulated.
 * Throws `no-postgres` if the server is missing.
 */
export function choosePostgresServer(
  { name, faults, recorded }: ServerRequest,
  { pinned, isDurable }: { readonly pinned: PostgresServerKind | undefined; readonly isDurable: boolean },
): PostgresServerKind {
  const recordedKind = postgresServers.find((kind) => kind === recorded);
  if (recorded !== undefined && recordedKind === undefined) {
    throw new UsageError('no-replay', `the run used the server '${recorded}' for ${name}, which postgres() lacks`, {
      remedy: 'Use the version of raft-chaos that stored the run, or start a new run.',
    });
  }
  const required = pinned ?? recordedKind;
  if (recorded !== undefined && recorded !== required) {
    throw new UsageError('no-replay', `the run used the server '${recorded}' for ${name}, not '${required}'`, {
      remedy: `Another kind of server gives another history. Use postgres({ server: '${recorded}' }), or start a new run.`,
    });
  }

  // Refuse faults that need a simulated disk. The server's files are on the real disk, so a
  // simulated crash loses nothing. That is realistic only for a plain kill or power cut, and only
  // if the server syncs every commit.
  for (const { stopsBy, impairsDisks, erasesData, hasCrashPoints, ...fault } of faults) {
    const losesCommits = !isDurable && stopsBy === 'crash';
    if (impairsDisks || erasesData || hasCrashPoints || losesCommits) {
      const message = `the nemesis ${fault.name} needs a simulated disk, which ${name} does not use`;
      throw new UsageError('not-simulated', message, { remedy: 'Use `--backend docker`, or omit that nemesis.' });
    }
  }

  return findPostgresServer(required);
}
