import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import * as v from 'valibot';
import { present } from '../../base/assert.ts';
import { UsageError, unknownNameError } from '../../base/errors.ts';
import { findProblems, nonEmptyString, objectOf, stringsByName } from '../../base/schemas.ts';
import { isText } from '../../base/value-checks.ts';
import type { Dependency, PrepareRequest } from '../../system/definition.ts';
import type { HookedDependency } from '../../system/dependencies.ts';
import { assertHooked } from '../../system/machine-hooks.ts';
import { acknowledgesCommit } from '../tracing/postgres-messages.ts';
import type { Migration, MigrationCommand } from './postgres/content.ts';
import {
  choosePostgresServer,
  findPostgresServer,
  type PostgresServerKind,
  postgresServers,
} from './postgres/server-choice.ts';
import { runInRealTime } from './real-time.ts';

export interface PostgresOptions {
  /** The name of the initial database. Defaults to `postgres`. */
  readonly database?: string;
  /** The name of the superuser, who needs no password. Defaults to `postgres`. */
  readonly user?: string;
  /**
   * Migrations that are applied before `files` and `sql`. If they fail, the run ends with the
   * UsageError `bad-system`.
   *
   * A string names a folder, relative to the system's module. It must contain SQL files as Prisma,
   * Drizzle, Flyway, dbmate, goose or golang-migrate write them. They run in the order of their
   * versions, without down migrations. The tool's table of applied migrations is not created, so a
   * service that checks that table needs a `MigrationCommand` instead.
   */
  readonly migrations?: string | MigrationCommand;
  /** SQL that runs once, before the server accepts connections. */
  readonly sql?: string;
  /**
   * SQL files to run once, in order, before `sql`. Relative paths are resolved against the current
   * directory.
   */
  readonly files?: readonly (string | URL)[];
  /** PostgreSQL configuration parameters, such as `{ synchronous_commit: 'off' }`. */
  readonly settings?: Readonly<Record<string, string>>;
  /**
   * The server that simulations use. By default it is the first of the kinds below that this
   * machine has. The run's results say which kind was used. If the server is not available, the run
   * fails with `no-postgres` before it starts.
   * - `installed`: PostgreSQL 14 or newer, which need not be running. Transactions overlap as in
   *   production. Each run starts a private server.
   * - `container`: the same in a container of `image`, on this machine's Docker engine.
   *
   * `now()`, `current_timestamp`, `pg_sleep`, `random()` and random UUIDs follow from the seed. So
   * do the timeouts for statements, locks, deadlocks and idle transactions, if they come from
   * `settings`, a connection's parameters or `SET`. PL/pgSQL sees such a timeout or a deadlock as
   * `query_canceled`. Process IDs, statistics views and the literal `'now'` are not simulated, and
   * differ between runs.
   *
   * The simulation cannot make the server lose a commit. So disk faults on the server, and power
   * cuts at a chosen disk call, are refused with the UsageError `not-simulated`. So are all kills
   * and power cuts if `settings` would let a real server lose commits. SQL that would reach real
   * files, programs or hosts ends the run with the same error (SECURITY.md).
   */
  readonly server?: PostgresServerKind;
  /**
   * An image with PostgreSQL 14 or newer, such as `pgvector/pgvector:pg17`. It implies
   * `server: 'container'`, which otherwise uses `postgres:17`. Docker runs use the given image too,
   * and need it to be based on Debian.
   */
  readonly image?: string;
}

const commandSchema = objectOf<MigrationCommand>({
  command: nonEmptyString,
  cwd: v.optional(nonEmptyString),
  environment: v.optional(stringsByName),
  allowHostNetwork: v.optional(v.boolean('true or false')),
});

const port = 5432;
const defaultImage = 'postgres:17';
const startFile = '/etc/postgresql-start.sql';

/**
 * The container's startup script. On the first start, it initializes the database in a staging
 * directory, and moves that into place only when done. A container killed during initialization
 * therefore starts over instead of using half-initialized data.
 */
const startScript = `set -e; user=$1 database=$2; shift 2
as='setpriv --reuid=postgres --regid=postgres --clear-groups'; bin=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
if [ ! -d /data/postgres ]; then
  rm -rf /data/new; install -d -o postgres -m 700 /data/new
  $as $bin/initdb -D /data/new -A trust -U "$user" -E UTF8 --locale C.UTF-8
  echo 'host all all all trust' >> /data/new/pg_hba.conf
  $as $bin/pg_ctl -D /data/new -w -o '-k /tmp -c listen_addresses=' start
  [ "$database" = postgres ] || $bin/createdb -h /tmp -U "$user" -- "$database"
  $bin/psql -h /tmp -U "$user" -v ON_ERROR_STOP=1 -f ${startFile} -- "$database"
  $as $bin/pg_ctl -D /data/new -w stop
  mv /data/new /data/postgres
fi
exec $as $bin/postgres -D /data/postgres -k /tmp -c 'listen_addresses=*' "$@"`;

/**
 * A PostgreSQL server for use in a system's `dependencies`. Docker runs use the Debian package.
 * Simulations need an installed server or Docker (docs/guides/databases.md). Throws a UsageError if
 * the options are invalid.
 *
 * The server is declared to survive pauses, kills and power cuts. If `settings` turn off `fsync`,
 * `synchronous_commit` or `full_page_writes`, it could lose data, so it is declared to survive only
 * pauses. In both cases it survives graceful restarts, and the fault `late-writes`, which delays
 * writes.
 */
export function postgres(options: PostgresOptions = {}): Required<Pick<Dependency, 'port' | 'simulate'>> & Dependency {
  const { migrations } = options;
  const server = createServer(options, []);
  if (migrations === undefined) {
    return server;
  }
  const problems = isText(migrations) ? [] : findProblems(commandSchema, migrations, 'migrations');
  if (problems.length > 0) {
    throw new UsageError('bad-system', `postgres(): ${problems.join('; ')}`, {
      remedy: 'Give a folder, or { command }.',
    });
  }

  const prepared = new Map<string, Promise<Pick<Dependency, 'files' | 'simulate'>>>();
  return {
    ...server,
    prepare: (request) =>
      prepared.getOrInsertComputed(JSON.stringify(request), async () => {
        const { files, simulate } = createServer(options, await loadMigrations(migrations, options, request));
        return { files, simulate };
      }),
  };
}

/** Reads a folder of migrations, or runs a migration command and returns a dump of its result. */
async function loadMigrations(
  migrations: string | MigrationCommand,
  options: PostgresOptions,
  request: PrepareRequest,
): Promise<readonly Migration[]> {
  if (typeof migrations === 'string') {
    const { readMigrations } = await import('./postgres/migration-folder.ts');
    return readMigrations(resolve(request.folder, migrations));
  }

  const { dumpMigrated } = await import('./postgres/migration-command.ts');
  const { database = 'postgres', user = 'postgres', server, image } = options;
  // The command needs a temporary server to migrate. Any available kind will do unless a container
  // was requested: `server: 'installed'` concerns only simulations, and Docker runs get here too.
  const needsContainer = image !== undefined || server === 'container';
  const kind = findPostgresServer(needsContainer ? 'container' : undefined);
  return [await dumpMigrated(migrations, request, { database, user, sql: '' }, imageOf(kind, options))];
}

/** The image that a kind of server runs in, or null for the installed server. */
function imageOf(kind: string, { image = defaultImage }: PostgresOptions): string | null {
  return kind === 'container' ? image : null;
}

function createServer(
  options: PostgresOptions,
  migrations: readonly Migration[],
): Required<Pick<Dependency, 'port' | 'files' | 'simulate'>> & HookedDependency {
  const { database = 'postgres', user = 'postgres', settings = {}, files = [], sql: inlineSql = '', image } = options;
  const impliedServer = image === undefined ? undefined : 'container';
  const { server = impliedServer } = options;
  if (server !== undefined && !postgresServers.includes(server)) {
    throw unknownNameError('bad-system', 'the server of postgres()', String(server), postgresServers);
  }
  if (image !== undefined && server !== 'container') {
    throw new UsageError('bad-system', `postgres(): the server '${server}' has no image`, { remedy: 'Omit `server`.' });
  }

  const sql = [...files.map((file) => readFileSync(file, 'utf8')), inlineSql].join('\n');
  const isTurnedOff = (name: string): boolean => /^(off|false|no|0)$/i.test(settings[name] ?? '');
  const isDurable = !['fsync', 'synchronous_commit', 'full_page_writes'].some(isTurnedOff);
  const startSqlParts = [...migrations.map((migration) => migration.sql), sql];

  return {
    port,
    image: image ?? { packages: ['postgresql'] },
    command: () => ['sh', '-c', startScript, 'postgres', user, database, ...toSettingArgs(settings)],
    // A setting that one migration changes must not affect the next.
    files: () => ({ [startFile]: startSqlParts.join('\n;reset all;\n') }),
    // Store none of the database's files with the run: this pattern matches no path.
    keepFiles: /^$/,
    acknowledgesCommit,
    chooseServer: (request) => choosePostgresServer(request, { pinned: server, isDurable }),
    survives: ['pause', 'restart', 'late-writes', ...(isDurable ? ['kill', 'power'] : [])],
    simulate: async (machine) => {
      assertHooked(machine);
      // If a migration command produced the initial data, store the hashes of its dump with the
      // run.
      const digests = migrations[0]?.digests;
      if (digests !== undefined) {
        machine.recordDump?.(digests);
      }
      const kind = present(machine.serverKind ?? server, 'no kind of server was chosen');
      const { simulatePostgres } = await runInRealTime(machine, () => import('./postgres/installed/simulate.ts'));
      const config = { port, content: { database, user, migrations, sql }, settings, isDurable };
      await simulatePostgres(machine, config, imageOf(kind, options));
    },
  };
}

function toSettingArgs(settings: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(settings).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
}
