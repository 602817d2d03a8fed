import { UsageError } from '../../../base/errors.ts';
import type { Clock } from '../../../base/ports/clock.ts';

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

/** The time at which the initial contents are created, in microseconds since the Unix epoch. It is the day before simulated time starts. */
export const initialContentTimeUs = Date.UTC(2026, 10, 30) * 1000;

/** A machine's wall clock, in microseconds since the Unix epoch. */
export function wallClockUs(clock: Clock): number {
  return clock.wallMs() * 1000 + Math.floor((clock.nowNs() % 1e6) / 1000);
}
