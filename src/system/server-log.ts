import type { ServerError } from '../checker/health/failed-requests.ts';

/**
 * The log of the HTTP servers of one simulated process. The process writes it, and its machine
 * reads it, also after the exit. Times are true ones, even if the node's clock is skewed.
 */
export class ServerLog {
  readonly nowNs: () => number;
  readonly errors: ServerError[];
  /** The requests that have no complete response, unless their clients have left. */
  readonly unanswered = new Set<{ readonly acceptedNs: number }>();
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
