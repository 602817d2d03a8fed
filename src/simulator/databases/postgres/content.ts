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
  /** Present if the SQL is a dump of a command's result. */
  readonly digests?: DumpDigests;
}

/**
 * The tested project's own migration command. It runs on this machine, against a temporary server
 * that is installed or in a container. No other dependency is running. Every run of either backend
 * starts from a dump of the result, which is cached until the variables or a file of the project
 * change. Times and random values in that dump are real, so a run whose history contains them can
 * be replayed exactly only with the same cached dump.
 */
export interface MigrationCommand {
  /** A shell command, such as `prisma migrate deploy` or `npm run migrate && npm run seed`. */
  readonly command: string;
  /** Its working directory, relative to the system's module. */
  readonly cwd?: string;
  /**
   * Variables that override the system's `environment`. The temporary server is reached through
   * `DATABASE_URL`, `PGHOST` and `PGPORT`, and through every PostgreSQL URL in a variable or a
   * `.env` file. Node.js programs also reach it by the dependency's name, and their other TCP
   * connections fail. Where Linux allows namespaces, other connections fail for programs in any
   * language (SECURITY.md).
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
