import type { Clock } from '../../../base/ports/clock.ts';

/** A new server's initial contents. */
export interface InitialContent {
  readonly database: string;
  readonly user: string;
  /** SQL that runs once, before the server is used. */
  readonly sql: string;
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
