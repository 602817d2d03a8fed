import type { ServerError } from '../checker/health/failed-requests.ts';

/**
 * Records the errors and pending requests of one simulated process's HTTP servers. The harness
 * reads this log, even after the process has exited. Clock faults do not affect its times.
 */
export class ServerLog {
  readonly nowNs: () => number;
  readonly errors: ServerError[];
  /** The requests whose clients are still waiting for a complete response. */
  readonly unanswered = new Set<{ readonly acceptedNs: number }>();
  /** The ports of the servers that the program has closed, as in a graceful shutdown. */
  readonly closedPorts = new Set<number>();
  hasSigtermListener = (): boolean => false;
  /** Describes what keeps the process alive. Null unless it is a Node.js program with a server. */
  describeHandles: (() => readonly string[]) | null = null;

  /** `errors` is shared by all processes of the machine. */
  constructor(nowNs: () => number, errors: ServerError[]) {
    this.nowNs = nowNs;
    this.errors = errors;
  }
}
