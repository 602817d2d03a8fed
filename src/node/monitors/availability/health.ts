import type { NodeId } from '../../../raft/protocol/messages.ts';
import type { ActiveFaults } from '../../../system/observer.ts';
import type { Limits } from './limits.ts';

/**
 * Tracks which nodes and links are healthy. One is once its last fault ended long enough ago for
 * the connections to be replaced.
 */
export class Health {
  readonly #limits: Limits;
  /**
   * The time from which a node, or a pair of nodes (see `linkKey`), is healthy. Infinity during a
   * fault.
   */
  readonly #healthyFromMs = new Map<string, number>();
  /** The time until which each node counts as unhealthy due to a late start or slow application. */
  readonly busyUntilMs = new Map<NodeId, number>();
  /**
   * The nodes that are starting or wait for their application. They count as unhealthy meanwhile.
   */
  readonly preparing = new Set<NodeId>();

  constructor(limits: Limits) {
    this.#limits = limits;
  }

  /** When all faults so far are overcome. Infinity during a fault. */
  get recoveredMs(): number {
    return Math.max(...this.#healthyFromMs.values());
  }

  setFaults({ nodes, links }: ActiveFaults, nowMs: number): void {
    const active = new Set([...nodes, ...links.map(({ from, to }) => linkKey(from, to))]);
    for (const [key, fromMs] of this.#healthyFromMs) {
      if (fromMs === Number.POSITIVE_INFINITY && !active.has(key)) {
        this.#healthyFromMs.set(key, nowMs + this.#limits.recoveryMs);
      }
    }
    for (const key of active) {
      this.#healthyFromMs.set(key, Number.POSITIVE_INFINITY);
    }
  }

  /** Whether a fault is active on a node or, given two, on their link. */
  hasFault(node: NodeId, other?: NodeId): boolean {
    return this.#healthyFromMs.get(other === undefined ? node : linkKey(node, other)) === Number.POSITIVE_INFINITY;
  }

  isAllHealthy(sinceMs: number): boolean {
    return this.preparing.size === 0 && Math.max(this.recoveredMs, ...this.busyUntilMs.values()) <= sinceMs;
  }

  /**
   * Whether a node or link has been healthy since `sinceMs`. One without faults is healthy from
   * `startupMs` on.
   */
  isHealthy(key: string, sinceMs: number): boolean {
    return (
      !this.preparing.has(key) &&
      Math.max(this.#healthyFromMs.get(key) ?? this.#limits.startupMs, this.busyUntilMs.get(key) ?? 0) <= sinceMs
    );
  }

  /** Whether both nodes and their link have been healthy since `sinceMs`. */
  isLinked(first: NodeId, other: NodeId, sinceMs: number): boolean {
    return (
      this.isHealthy(first, sinceMs) && this.isHealthy(other, sinceMs) && this.isHealthy(linkKey(first, other), sinceMs)
    );
  }
}

/** Returns the key of the link between two nodes, which is the same for both directions. */
function linkKey(first: NodeId, other: NodeId): string {
  return first < other ? `${first} ${other}` : `${other} ${first}`;
}
