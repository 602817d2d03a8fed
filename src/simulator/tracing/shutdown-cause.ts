// Says why a graceful shutdown dropped a request or did not end. When a simulated process ends
// after closing its server, it adds a `shutdown` entry to its trace. The explanation comes from
// that entry.

import { formatList } from '../../base/format.ts';

/**
 * The `shutdown` entry of a trace. A *place* is a line of code, perhaps with its caller:
 * `db/pool.js:12, called from app.js:3`.
 */
export interface TracedShutdown {
  readonly time: number;
  readonly what: 'shutdown';
  readonly node: string;
  /** Whatever still kept the process alive, such as `1 timer from app.js:3`. */
  readonly handles: readonly string[];
  /** The place that destroyed the connection of a request that was still unanswered. */
  readonly destroyedAt: string | undefined;
  /** The place that called `process.exit` while a request had no response. */
  readonly exitedAt: string | undefined;
}

/**
 * Explains a failed shutdown, or returns null if the trace shows no cause. `kind` is the kind of
 * anomaly: `shutdown-timeout` if the process did not exit in time, and otherwise a dropped request.
 */
export function describeShutdown(
  kind: string,
  { node, handles, destroyedAt, exitedAt }: TracedShutdown,
): string | null {
  if (kind === 'shutdown-timeout') {
    return handles.length === 0 ? null : `${node} is kept alive by ${formatList(handles)}`;
  }
  if (destroyedAt !== undefined) {
    return `${node} destroys a connection whose request it has not answered, at ${destroyedAt}`;
  }
  return exitedAt === undefined ? null : `${node} exits before it has answered all requests, at ${exitedAt}`;
}
