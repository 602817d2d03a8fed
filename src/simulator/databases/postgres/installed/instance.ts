// Creates, starts and stops the real PostgreSQL server behind a simulated database.
//
// `initdb` and migrations are slow, so they run once and leave a template: a data directory that
// each run copies. A running server has one extra session, the monitor, through which the
// simulation sets it up and finds out which backends (the server's processes, one per connection)
// wait for locks.

import { setTimeout as sleep } from 'node:timers/promises';
import { present } from '../../../../base/assert.ts';
import { UsageError } from '../../../../base/errors.ts';
import { loadScaledDeadline } from '../../../../base/real/load-scaling.ts';
import { type InitialContent, initialContentTimeUs, migrationError } from '../content.ts';
import { PostgresBackend } from './backend.ts';
import { confinementSql, rejectServerSideCopy } from './confinement.ts';
import { ContainerHost } from './container.ts';
import type { PostgresEndpoint, PostgresHost, RunningProgram } from './host.ts';
import { InstalledHost } from './programs.ts';
import {
  clockFile,
  defaultTimeouts,
  formatClockFile,
  monitorSetting,
  realSettingName,
  rewriteSql,
  type SqlTimes,
  virtualFunctions,
} from './virtual-sql.ts';

type Settings = Readonly<Record<string, string>>;

/** How long the server may take to start, in milliseconds of real time. */
const startTimeoutMs = 60_000;

/**
 * Settings that keep the server private, and keep it from acting on its own in real time. They
 * override the user's settings.
 */
const forcedSettings = {
  archive_mode: 'off',
  dynamic_shared_memory_type: 'mmap',
  restart_after_crash: 'off',
  autovacuum: 'off',
  bgwriter_lru_maxpages: '0',
  checkpoint_timeout: '1d',
  deadlock_timeout: '24d',
  max_worker_processes: '0',
  max_logical_replication_workers: '0',
  jit: 'off',
  // Syncs are unnecessary, because power cuts are only simulated and the real machine never loses
  // its page cache.
  fsync: 'off',
  logging_collector: 'off',
  log_min_messages: 'fatal',
  log_min_error_statement: 'panic',
};

/** Creates a data directory. Arguments: the directory and the superuser. */
const initScript = `initdb -D "$1" -U "$2" -A trust -E UTF8 --locale C.UTF-8 --wal-segsize 1 --no-sync &&
  : > "$1/${clockFile}" &&
  echo 'host all all all trust' >> "$1/pg_hba.conf"`;

/**
 * Runs a server. Arguments: the data directory, the template, and then settings. At the first
 * start, the template is copied to the data directory.
 */
const serverScript =
  'data=$1 template=$2; shift 2; [ -d "$data" ] || cp -Rp "$template" "$data" && exec postgres -D "$data" -k "$data" "$@"';

/**
 * Dumps all roles except the superuser, the database and its default settings. Rows become `INSERT`
 * statements, which need no psql.
 */
const dumpScript = `set -e; export PGHOST="$1" PGPORT="$2" PGUSER="$3" PGDATABASE="$4"; exec > "$1/dump.sql"
  pg_dumpall --roles-only | grep -vxF -e "CREATE ROLE $3;" -e "CREATE ROLE \\"$3\\";"
  pg_dump --rows-per-insert 100
  pg_dump --create --schema-only | sed -n '/^ALTER .*DATABASE .* SET /p'`;

/**
 * The places where this thread runs servers: containers, keyed by their image, and this machine,
 * keyed by null.
 */
const hosts = new Map<string | null, Promise<PostgresHost>>();
/**
 * The data directories from which new servers are copied, keyed by their image and content. They
 * are built once per thread.
 */
const templates = new Map<string, Promise<string>>();

/**
 * Passed instead of a template's path for a server that creates its data directory with `initdb`.
 */
const noTemplate = '';

let directoryCount = 0;

function hostFor(image: string | null): Promise<PostgresHost> {
  return hosts.getOrInsertComputed(image, () =>
    image === null ? InstalledHost.create() : ContainerHost.create(image),
  );
}

/**
 * A real PostgreSQL server with a data directory of its own. Each run gets a fresh copy of the
 * template, so even the IDs of tables and transactions are the same when a run is repeated.
 */
export class PostgresInstance {
  readonly #host: PostgresHost;
  readonly #content: InitialContent;
  readonly #directory: string;
  readonly #template: string;
  #running: {
    readonly program: RunningProgram;
    readonly monitor: PostgresBackend;
    readonly endpoint: PostgresEndpoint;
  } | null = null;
  /** The backends that `stop` has suspended. */
  readonly #stopped = new Set<PostgresBackend>();

  private constructor(host: PostgresHost, content: InitialContent, template: string) {
    directoryCount += 1;
    this.#host = host;
    this.#content = content;
    this.#directory = `${host.folder}/${directoryCount}`;
    this.#template = template;
  }

  /**
   * Creates a server that has not been started, in a container if `image` is given. `content` has
   * the migrations and SQL that fill the database. Rejects if they fail, or if PostgreSQL is
   * unavailable.
   */
  static async create(content: InitialContent, image: string | null = null): Promise<PostgresInstance> {
    for (const { sql } of [...(content.migrations ?? []), content]) {
      rejectServerSideCopy(sql);
    }
    const host = await hostFor(image);
    const template = templates.getOrInsertComputed(JSON.stringify([image, content]), () =>
      new PostgresInstance(host, content, noTemplate).#initialize(),
    );
    return new PostgresInstance(host, content, await template);
  }

  /**
   * Starts an empty server on the real clock, calls `fill` to populate it, and resolves to a SQL
   * dump of the result.
   */
  static async dump(
    content: InitialContent,
    image: string | null,
    fill: (address: PostgresEndpoint['address']) => Promise<void>,
  ): Promise<string> {
    const server = new PostgresInstance(await hostFor(image), content, noTemplate);
    try {
      await server.#startEmpty();
      const { address, settings } = present(server.#running, 'the server is not running').endpoint;
      await fill(address);

      const dump = server.#host.start(dumpScript, [server.#directory, settings.port, content.user, content.database]);
      if ((await dump.exited) !== 0) {
        throw new Error(`pg_dump failed: ${dump.lastOutput()}`);
      }
      const [row] = await server.query(`select pg_read_file('dump.sql')`);
      return present(row?.[0], 'there is no dump');
    } finally {
      await server.discard();
    }
  }

  async #startEmpty(): Promise<void> {
    const { database, user } = this.#content;
    const initdb = this.#host.start(initScript, [this.#directory, user]);
    if ((await initdb.exited) !== 0) {
      throw new Error(`initdb failed: ${initdb.lastOutput()}`);
    }
    if (database !== 'postgres') {
      // A session cannot rename its own database, so connect to another one.
      await this.#start({}, 'template1');
      await this.query(`alter database postgres rename to "${database.replaceAll('"', '""')}"`);
      await this.#shutdown('SIGINT');
    }
    await this.#start({}, database);
  }

  /** Builds a template in this server's data directory, and resolves to its path. */
  async #initialize(): Promise<string> {
    const { migrations = [], sql } = this.#content;
    try {
      await this.#startEmpty();
      // Drop PostgreSQL's own `template0` and `template1` databases. That leaves only a third of
      // the files for each run to copy.
      await this.query('update pg_database set datistemplate = false');
      for (const name of ['template0', 'template1']) {
        await this.query(`drop database ${name}`);
      }

      // Keep SQL from reaching outside the database, and give it simulated time and seeded
      // randomness. `rewriteSql` below removes the remaining uses of real time from the user's SQL.
      await this.query(`${confinementSql}; ${virtualFunctions}; select setseed(0)`);
      this.setClock([initialContentTimeUs, initialContentTimeUs, initialContentTimeUs]);

      for (const migration of migrations) {
        await this.query(rewriteSql(migration.sql).sql).catch(({ message }: Error) => {
          throw migrationError(
            migration.source,
            message,
            'Fix it. If it needs its own tool, use `migrations: { command }`.',
          );
        });
        await this.query('reset all');
      }

      await this.query(rewriteSql(sql).sql).catch(({ message }: Error) => {
        throw new UsageError('bad-system', `the SQL of postgres() failed: ${message}`, {
          remedy: 'Fix its `sql` or `files` option.',
        });
      });
    } finally {
      await this.#shutdown('SIGINT');
    }
    return this.#directory;
  }

  /**
   * Starts the server. A running server is first made to crash, and then recovers from its
   * write-ahead log. The log is flushed before the crash, because real time would otherwise decide
   * how much of it survives.
   */
  async restart(settings: Settings): Promise<void> {
    if (this.#running !== null) {
      // Committing an empty message flushes all of the log before it.
      await this.query(`set synchronous_commit = on; select pg_logical_emit_message(true, '', '')`);
      await this.#shutdown('SIGQUIT');
    }
    await this.#start(settings, this.#content.database);
  }

  /** Ends the server and removes its files. */
  async discard(): Promise<void> {
    await this.#shutdown('SIGQUIT');
    await this.#host.remove(this.#directory);
  }

  connect(parameters: Iterable<readonly [name: string, value: string]>): PostgresBackend {
    const { endpoint } = present(this.#running, 'the server is not running');
    return new PostgresBackend(this.#host, endpoint.address, parameters);
  }

  /** Runs SQL in the monitor's session. */
  query(sql: string): ReturnType<PostgresBackend['query']> {
    return present(this.#running, 'the server is not running').monitor.query(sql);
  }

  /** Resolves to the IDs of the processes whose locks each of these backends is waiting for. */
  async blockersOf(backends: readonly PostgresBackend[]): Promise<readonly (readonly number[])[]> {
    // One column for each backend: a JSON array of its blockers, other than the monitor itself.
    const columns = backends.map(({ pid }) => {
      const blockers = `pg_blocking_pids(${pid}) || pg_safe_snapshot_blocking_pids(${pid})`;
      return `array_to_json(array_remove(${blockers}, pg_backend_pid()))`;
    });
    const [row = []] = await this.query(`select ${columns.join()}`);
    return row.map((pids) => JSON.parse(pids ?? '[]') as readonly number[]);
  }

  /**
   * Sets the times that SQL sees: the start of the transaction, the start of the statement, and
   * now. The server's time functions read them from `clockFile`.
   */
  setClock(times: SqlTimes): void {
    this.#host.overwrite(`${this.#directory}/${clockFile}`, formatClockFile(times));
  }

  /**
   * Suspends a backend process, so that it does not continue on its own when it gets the lock that
   * it is waiting for.
   */
  stop(backend: PostgresBackend): void {
    this.#stopped.add(backend);
    backend.signal('SIGSTOP');
  }

  resume(backend: PostgresBackend): void {
    this.#stopped.delete(backend);
    backend.signal('SIGCONT');
  }

  async #start(settings: Settings, database: string): Promise<void> {
    const endpoint = this.#host.reserveEndpoint(this.#directory);
    const args = serverArguments(settings, endpoint);
    const program = this.#host.start(serverScript, [this.#directory, this.#template, ...args]);
    void program.exited.then(endpoint.release);

    // The server is up once it accepts the monitor's session.
    const parameters = Object.entries({
      user: this.#content.user,
      database,
      default_transaction_isolation: 'read committed',
      [monitorSetting]: 'on',
    });
    const deadline = loadScaledDeadline(startTimeoutMs);
    while (!program.hasExited() && !deadline.isExpired()) {
      const monitor = new PostgresBackend(this.#host, endpoint.address, parameters);
      await monitor.readResponse();
      if (!monitor.isClosed) {
        this.#running = { program, monitor, endpoint };
        return;
      }
      await sleep(5);
    }

    await program.stop('SIGQUIT');
    throw new Error(`the server did not start: ${program.lastOutput()}`);
  }

  /** `SIGINT` shuts the server down cleanly. With `SIGQUIT` it exits at once, as in a crash. */
  async #shutdown(signal: 'SIGINT' | 'SIGQUIT'): Promise<void> {
    const running = this.#running;
    if (running === null) {
      return;
    }
    this.#running = null;
    for (const backend of this.#stopped) {
      backend.signal('SIGKILL');
    }
    this.#stopped.clear();
    await running.program.stop(signal);
  }
}

function serverArguments(settings: Settings, endpoint: PostgresEndpoint): readonly string[] {
  const baseSettings = {
    shared_buffers: '16MB',
    ...defaultTimeouts,
    ...settings,
    // One more connection is allowed for the simulation's own session.
    max_connections: Number(settings['max_connections'] ?? 100) + 1,
  };
  // `realSettingName` renames timeouts, so that the server does not enforce them in real time.
  const allSettings = [
    ...Object.entries(baseSettings).map(([name, value]) => [realSettingName(name), value]),
    ...Object.entries({ ...forcedSettings, ...endpoint.settings }),
  ];
  return allSettings.flatMap(([name, value]) => ['-c', `${name}=${value}`]);
}
