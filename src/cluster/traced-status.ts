import type { Clock } from '../base/ports/clock.ts';
import { rolePollMs } from '../checker/health/fault-coverage.ts';
import type { Inspector } from './inspector.ts';

/** These events of docs/reference/raft-traces.md say nothing about what `status` reports. */
const routineEvent = /"event": ?"(send|receive|durable|read)"/;

interface TracedCluster {
  readonly clock: Clock;
  startCount(node: string): number;
}

/**
 * A simulated node's latest response to `status`. It stays current until the node restarts, or its
 * trace shows that it has done something. A trace may leave out some kinds of event, so a response
 * also expires when a regular poll is due. Without a trace, no response is ever current.
 */
export class TracedStatus<Status> {
  readonly #node: string;
  readonly #cluster: TracedCluster;
  /** The number of events in the trace that may have changed the status. */
  #eventCount = 0;
  #latest: { readonly status: Status | null; readonly version: number; readonly sentNs: number } | undefined;

  constructor(node: string, cluster: TracedCluster, inspector: Inspector) {
    this.#node = node;
    this.#cluster = cluster;
    inspector.onTraceLine(node, (line) => {
      this.#eventCount += routineEvent.test(line) ? 0 : 1;
    });
  }

  /** Null if the node must be asked. */
  get current(): Status | null {
    const latest = this.#latest;
    const isUnchanged = this.#eventCount > 0 && latest?.version === this.#version;
    return isUnchanged && this.#cluster.clock.nowNs() - latest.sentNs <= rolePollMs * 1e6 ? latest.status : null;
  }

  /** Sends a request, which resolves to null if the node does not respond, and keeps its result. */
  async renew(request: () => Promise<Status | null>): Promise<Status | null> {
    const before = { version: this.#version, sentNs: this.#cluster.clock.nowNs() };
    const status = await request();
    this.#latest = { ...before, status };
    return status;
  }

  get #version(): number {
    return this.#cluster.startCount(this.#node) + this.#eventCount;
  }
}
