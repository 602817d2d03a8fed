import { stringify } from '../../base/stringify.ts';
import { recordOf } from '../../base/value-checks.ts';
import { awaitResponse } from '../../cluster/await-response.ts';
import type { Cluster } from '../../cluster/cluster.ts';
import { type ReportedStatus, wholeCluster } from '../../cluster/reports.ts';
import { recordEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import type { AppliedState } from '../../system/node-status.ts';

export const digestIntervalMs = 1000;
/**
 * The pause before a node's next digest is fetched, as a multiple of the time that its last digest
 * took. This limits the extra load.
 */
const pausePerLatency = 20;
const digestTimeoutMs = 10_000;

/**
 * Compares the digests (hashes of the applied state) that nodes report in `status`, and records the
 * first two that differ at the same log index. It does so throughout the run, because a snapshot
 * may later erase a divergence.
 */
export class ReplicaMonitor {
  readonly #cluster: Cluster;
  readonly #record: RecordOperation;
  readonly #group: string | undefined;
  /** The first report of each index. */
  readonly #reports = new Map<number, { readonly node: string; readonly digest: string }>();
  /** For each node, the earliest time at which to fetch its next digest. */
  readonly #dueMs = new Map<string, number>();
  /** For each node, the highest index at which its digest has equalled that of another node. */
  readonly agreedIndexes = new Map<string, number>();
  /** For each node, why its latest digest is missing. */
  readonly errors = new Map<string, string>();
  /** The nodes that report digests. A node that only votes and stores no data reports none. */
  readonly nodes = new Set<string>();
  #hasDiverged = false;
  #isStopped = false;

  constructor(cluster: Cluster, record: RecordOperation, group = wholeCluster) {
    this.#group = group === wholeCluster ? undefined : group;
    this.#cluster = cluster;
    this.#record = record;
  }

  get hasDiverged(): boolean {
    return this.#hasDiverged;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /**
   * Compares the digest in a polled status. `status.applied` is either the index and digest, or a
   * function that fetches them. Calls of such a function are rate-limited, and need `mayFetch`.
   */
  observe(status: ReportedStatus, mayFetch = true): void {
    const { node, applied } = status;
    const nowMs = () => this.#cluster.clock.nowNs() / 1e6;
    const startMs = nowMs();
    if (applied === undefined) {
      return;
    }
    this.nodes.add(node);
    if (typeof applied === 'function' && (!mayFetch || startMs < (this.#dueMs.get(node) ?? 0))) {
      return;
    }

    this.#dueMs.set(node, Number.POSITIVE_INFINITY);
    void this.compare(status).then(() => {
      // Round up to a whole second, so that the nodes are asked together, and are likely to be at
      // the same index.
      const restedMs = nowMs() + Math.min(digestTimeoutMs, pausePerLatency * (nowMs() - startMs));
      this.#dueMs.set(node, (Math.floor(restedMs / digestIntervalMs) + 1) * digestIntervalMs);
    });
  }

  /**
   * Compares a node's digest with the earlier reports. Resolves to the node's applied index, or to
   * null if it reports none. Never rejects.
   */
  async compare({ node, applied }: ReportedStatus): Promise<number | null> {
    if (applied === undefined) {
      return null;
    }
    this.nodes.add(node);
    try {
      const state = parseApplied(
        typeof applied === 'function' ? await awaitResponse(this.#cluster, digestTimeoutMs, applied()) : applied,
      );
      this.errors.delete(node);
      this.#add(node, state);
      return state.index;
    } catch (error) {
      this.errors.set(node, String(error));
      return null;
    }
  }

  #add(node: string, { index, digest }: AppliedState): void {
    if (this.#hasDiverged || this.#isStopped) {
      return;
    }
    const first = this.#reports.getOrInsert(index, { node, digest });
    if (first.digest !== digest) {
      this.#hasDiverged = true;
      recordEvent(this.#record, 'divergence', { group: this.#group, index, reports: [first, { node, digest }] });
    } else if (first.node !== node) {
      for (const agreeing of [first.node, node]) {
        this.agreedIndexes.set(agreeing, Math.max(index, this.agreedIndexes.get(agreeing) ?? 0));
      }
    }
  }
}

function parseApplied(state: unknown): AppliedState {
  const { index, digest } = recordOf(state);
  if (typeof index !== 'number' || !Number.isSafeInteger(index) || typeof digest !== 'string') {
    throw new Error(`expected { index: an integer, digest: a string } as \`applied\`, found ${stringify(state)}`);
  }
  return { index, digest };
}
