import type { Deadline } from '../../base/ports/clock.ts';
import { type Cluster, type NodeCrash, servingNodes } from '../../cluster/cluster.ts';
import { restartDelayMs, stableAfterMs } from '../../cluster/supervisor.ts';

/**
 * A node that still crashes after the recovery deadline is in a crash loop if it has had more than
 * this many consecutive restarts.
 */
const maxConsecutiveRestarts = 5;

/**
 * How long the controller still waits for the remaining nodes once most nodes have exited. The
 * system may be able to serve requests without a majority.
 */
export const survivorTimeoutMs = 5000;

/**
 * - `stable`: the node has not crashed recently.
 * - `restarting`: it has crashed recently, and may still recover.
 * - `crash-loop`: it keeps crashing, even after its deadline.
 * - `exited`: it has exited and will not be restarted.
 */
export type CrashState = 'stable' | 'restarting' | 'crash-loop' | 'exited';

/**
 * Tracks each node's last crash, so that the controller knows whether waiting for the node is
 * worthwhile.
 */
export class CrashMonitor {
  readonly #cluster: Cluster;
  readonly #lastCrashes = new Map<string, { readonly crash: NodeCrash; readonly timeMs: number }>();
  /**
   * For each node that crashed and was not due for an automatic restart, how often it had been
   * started by then. While its start count stays the same, the node is still down.
   */
  readonly #exitedStarts = new Map<string, number>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.onCrash((crash) => {
      this.#lastCrashes.set(crash.node, { crash, timeMs: cluster.clock.nowNs() / 1e6 });
      if (crash.restart === undefined) {
        this.#exitedStarts.set(crash.node, cluster.startCount(crash.node));
      }
    });
  }

  /**
   * The nodes, other than dependencies, that have exited by themselves, and were not started again.
   */
  get exitedNodes(): readonly string[] {
    const cluster = this.#cluster;
    return servingNodes(cluster).filter((node) => this.#exitedStarts.get(node) === cluster.startCount(node));
  }

  get hasSeenExit(): boolean {
    return this.#exitedStarts.size > 0;
  }

  /** Whether most nodes have exited. The run cannot be valid then, so long waits gain nothing. */
  get isClusterDead(): boolean {
    return this.exitedNodes.length > servingNodes(this.#cluster).length / 2;
  }

  /** Returns a deadline that expires early if the cluster is dead. */
  shortenIfDead(deadline: Deadline): Deadline {
    const { clock } = this.#cluster;
    const earliestNs = clock.nowNs() + survivorTimeoutMs * 1e6;
    return { isExpired: () => deadline.isExpired() || (clock.nowNs() > earliestNs && this.isClusterDead) };
  }

  /**
   * Returns a function that reports the node's current state. Use it only while no fault is active,
   * because a fault may keep a node down. `deadline` is the time by which the node should have
   * recovered.
   */
  track(node: string, deadline: Deadline): () => Promise<CrashState> {
    let lastCrashBeforeDeadline = this.#lastCrashes.get(node);
    // If Kubernetes restarts the nodes, these track the latest start and when it was noticed.
    let seenStartCount = 0;
    let seenStartMs = 0;

    return async () => {
      const last = this.#lastCrashes.get(node);
      // If a fault has allowed this node to exit, its exit is not reported as a crash.
      const mayExit = this.#cluster.maintenance?.mayExit.has(node);
      if (last === undefined && !mayExit) {
        return 'stable';
      }
      // Even without an automatic restart, the healing of a fault may have started the node again.
      if (mayExit || last?.crash.restart === undefined) {
        return (await this.#cluster.observe(node)).state === 'dead' ? 'exited' : 'stable';
      }
      const { restart } = last.crash;

      // A crash loop requires a crash after the deadline, when the time to recover is over.
      if (!deadline.isExpired()) {
        lastCrashBeforeDeadline = last;
      }
      if (last !== lastCrashBeforeDeadline && restart > maxConsecutiveRestarts) {
        return 'crash-loop';
      }

      const cluster = this.#cluster;
      if (cluster.restartsNodes) {
        // The kubelet restarts the node after its own backoff. `cluster.restart` waits for that, so
        // that the backoff does not count as uptime.
        await cluster.restart(node);
        if (cluster.startCount(node) > seenStartCount) {
          seenStartMs = cluster.clock.nowNs() / 1e6;
        }
        seenStartCount = cluster.startCount(node);
      }

      const startMs = Math.max(seenStartMs, last.timeMs + restartDelayMs(restart));
      const uptimeMs = cluster.clock.nowNs() / 1e6 - startMs;
      return uptimeMs > stableAfterMs ? 'stable' : 'restarting';
    };
  }
}
