import type { NetConnectOpts } from 'node:net';

/**
 * The oldest supported major version of PostgreSQL. From this version on, the server signals
 * listeners before it acknowledges the commit of a `NOTIFY`.
 */
export const minVersion = 14;

/**
 * The place where the real PostgreSQL server behind a simulation runs: this machine, or a
 * container. Its processes and files last no longer than the thread that created the host.
 */
export interface PostgresHost {
  /** A temporary folder, used only by the programs that `start` runs. */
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
