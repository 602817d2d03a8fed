import { UsageError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports/clock.ts';
import type { DumpDigests } from '../../../system/machine-hooks.ts';

/** A new server's initial contents. */
export interface InitialContent {
  readonly database: string;
  readonly user: string;
  /** Scripts that run before `sql`, each in a transaction of its own. */
  readonly migrations?: readonly Migration[];
  /** SQL that runs once, before the server is used. */
  readonly sql: string;
}

export interface Migration {
  /** The file or command that the SQL comes from. */
  readonly source: string;
  readonly sql: string;
  /**
   * Set if `sql` is a dump of the database after a `MigrationCommand`. It holds hashes of that data
   * and of the project's files.
   */
  readonly digests?: DumpDigests;
}

/**
 * The tested project's own migration command. It runs outside the simulation, against a temporary
 * PostgreSQL server, which is either a local installation or a container. No other dependency is
 * running at that time.
 *
 * The migrated database is dumped, and every run, simulated or in Docker, starts from that dump.
 * The dump is cached until the environment variables or a file of the project change. Its
 * timestamps and random values do not come from the run's seed. If they appear in a run's history,
 * an exact replay therefore needs the same cached dump.
 */
export interface MigrationCommand {
  /** A shell command, such as `prisma migrate deploy` or `npm run migrate && npm run seed`. */
  readonly command: string;
  /** Its working directory, relative to the system's module. */
  readonly cwd?: string;
  /**
   * Lets the command run where it cannot get a network of its own, as on macOS or in most
   * containers. It can then reach every database that this machine can, so make sure that it takes
   * its address from the variables that the harness sets.
   */
  readonly allowHostNetwork?: boolean;
  /**
   * Environment variables for the command, which override the system's `environment`.
   *
   * The harness points `DATABASE_URL`, `PGHOST` and `PGPORT` at the temporary server, and likewise
   * every PostgreSQL URL in a variable or a `.env` file. Node.js programs can also use the
   * dependency's name as the host. Their TCP connections to anything else are blocked. If Linux
   * namespaces are available, they are blocked for programs in any language (SECURITY.md).
   */
  readonly environment?: Readonly<Record<string, string>>;
}

export function migrationError(source: string, problem: string, remedy: string): UsageError {
  return new UsageError('bad-system', `migrations of postgres(): ${source}: ${problem}`, { remedy });
}

export interface ServerConfig {
  readonly content: InitialContent;
  readonly port: number;
  readonly settings: Readonly<Record<string, string>>;
  /** Whether a server with these settings keeps every commit through kills and power cuts. */
  readonly isDurable: boolean;
}

/**
 * The time at which the initial contents are created, in microseconds since the Unix epoch. It is
 * the day before simulated time starts.
 */
export const initialContentTimeUs = Date.UTC(2026, 10, 30) * 1000;

/** A machine's wall clock, in microseconds since the Unix epoch. */
export function wallClockUs(clock: Clock): number {
  return clock.wallMs() * 1000 + Math.floor((clock.nowNs() % 1e6) / 1000);
}
