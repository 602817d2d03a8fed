import type { NetConnectOpts } from 'node:net';

/**
 * The oldest major version of PostgreSQL that signals listeners before it acknowledges the commit
 * of a `NOTIFY`.
 */
export const minVersion = 14;

/**
 * The place where a real server runs: this machine, or a container. Nothing on it outlasts this
 * thread.
 */
export interface PostgresHost {
  /** A temporary folder, which is private to the programs. */
  readonly folder: string;
  /** Starts a shell script in the temporary folder. `args` are its arguments. */
  start(script: string, args: readonly string[]): RunningProgram;
  /** Reserves an address for the server with this data directory. */
  reserveEndpoint(directory: string): PostgresEndpoint;
  /** Sends a signal to a process, unless it has ended. */
  signal(pid: number, signal: NodeJS.Signals): void;
  /** Writes over the beginning of an existing file. */
  overwrite(path: string, text: string): void;
  /**
   * Calls `action` once all earlier calls of `signal` and `overwrite` have taken effect. Actions
   * keep their order.
   */
  afterPending(action: () => void): void;
  remove(directory: string): Promise<void>;
}

export interface PostgresEndpoint {
  /** The settings that make a server listen at `address`. */
  readonly settings: { readonly listen_addresses: string; readonly port: string };
  readonly address: NetConnectOpts;
  release(): void;
}

/** A running PostgreSQL binary, such as `initdb`. */
export interface RunningProgram {
  /** Resolves to the exit status once the program has ended, or to null if a signal ended it. */
  readonly exited: Promise<number | null>;
  hasExited(): boolean;
  /** The last lines of the program's error output. */
  lastOutput(): string;
  /** Sends a signal that ends the program, and waits for that. */
  stop(signal: 'SIGINT' | 'SIGQUIT'): Promise<void>;
}
