import { spawnSync } from 'node:child_process';
import { UsageError } from '../../../base/errors.ts';
import type { ServerRequest } from '../../../system/definition.ts';
import { findPrograms } from './installed/programs.ts';

/** The kinds of server that simulations can use, in order of preference. */
export const postgresServers = ['installed', 'container'] as const;
export type PostgresServerKind = (typeof postgresServers)[number];

/**
 * The server trusts every client, so its port is published only on the loopback address. The client
 * `docker` is asked because a spec is resolved synchronously.
 */
function requireLocalEngine(): void {
  const isRemote = /^(?:tcp|ssh|https?):\/\/(?!localhost\b|127\.)/.test(process.env['DOCKER_HOST'] ?? '');
  if (!isRemote && spawnSync('docker', ['version'], { stdio: 'ignore', timeout: 30_000 }).status === 0) {
    return;
  }
  const problem = isRemote ? 'DOCKER_HOST names another machine' : '`docker version` fails';
  throw new UsageError('no-postgres', `the server 'container' of postgres() needs Docker here, but ${problem}`, {
    remedy: "Start Docker on this machine, or install PostgreSQL and use postgres({ server: 'installed' }).",
  });
}

/** Each function throws a UsageError if this machine lacks that kind of server. */
const requireServer: Readonly<Record<PostgresServerKind, () => unknown>> = {
  installed: findPrograms,
  container: requireLocalEngine,
};
const availability = new Map<PostgresServerKind, UsageError | null>();

/**
 * Returns why a kind of server cannot be used here, or null. The answer is kept, so that all runs
 * of a swarm get the same kind.
 */
export function problemWith(kind: PostgresServerKind): UsageError | null {
  if (!availability.has(kind)) {
    try {
      requireServer[kind]();
      availability.set(kind, null);
    } catch (error) {
      if (!(error instanceof UsageError)) {
        throw error;
      }
      availability.set(kind, error);
    }
  }
  return availability.get(kind) ?? null;
}

/**
 * Chooses the kind of server for a run. Throws a UsageError if the `pinned` or the recorded kind is
 * missing, or would get a fault wrong.
 */
export function choosePostgresServer(
  { name, faults, recorded }: ServerRequest,
  pinned: PostgresServerKind | undefined,
  isDurable: boolean,
): PostgresServerKind {
  const wanted = pinned ?? postgresServers.find((kind) => kind === recorded);
  if (recorded !== undefined && recorded !== wanted) {
    throw new UsageError('no-replay', `the run used the server '${recorded}' for ${name}, not '${wanted ?? 'any'}'`, {
      remedy: `Another kind of server gives another history. Use postgres({ server: '${recorded}' }), or start a new run.`,
    });
  }
  // A real server has its files on the real disk. That is right for a plain crash, if every commit
  // is synced.
  const wrong = faults.find(
    ({ name: fault, options }) =>
      fault === 'disk' || (fault === 'power' && 'call' in options) || (!isDurable && ['kill', 'power'].includes(fault)),
  );
  if (wrong !== undefined) {
    throw new UsageError(
      'not-simulated',
      `the nemesis ${wrong.name} needs a simulated disk, which ${name} does not use`,
      {
        remedy: 'Use `--backend docker`, or omit that nemesis.',
      },
    );
  }
  const kind = wanted ?? postgresServers.find((candidate) => problemWith(candidate) === null) ?? 'installed';
  const problem = problemWith(kind);
  if (problem !== null) {
    throw problem;
  }
  return kind;
}
