import type { Deadline } from '../base/ports/clock.ts';
import type { Cluster, NodeCrash } from '../cluster/cluster.ts';
import { restartDelayMs, stableAfterMs } from '../cluster/supervisor.ts';

/** A node that crashes after its deadline is in a crash loop if it has been restarted more often than this in a row. */
const maxRestartsInARow = 5;

/**
 * - `stable`: the node has not crashed lately.
 * - `restarting`: it has crashed lately, and may still recover.
 * - `crash-loop`: it keeps crashing, even after its deadline.
 * - `exited`: it has exited and will not be restarted.
 */
export type CrashState = 'stable' | 'restarting' | 'crash-loop' | 'exited';

/** Follows each node's last crash, so that the controller knows whether waiting for the node is worthwhile. */
export class CrashWatch {
  readonly #cluster: Cluster;
  readonly #last = new Map<string, { readonly crash: NodeCrash; readonly atMs: number }>();

  constructor(cluster: Cluster) {
    this.#cluster = cluster;
    cluster.onCrash((crash) => this.#last.set(crash.node, { crash, atMs: cluster.clock.nowNs() / 1e6 }));
  }

  /** Returns a function that reports the node's current state. Use it only while no fault is active, because a fault may keep a node down. */
  follow(node: string, deadline: Deadline): () => Promise<CrashState> {
    let beforeDeadline = this.#last.get(node);
    return async () => {
      const last = this.#last.get(node);
      if (last === undefined) return 'stable';
      const { restart } = last.crash;
      // Healing restarts dead nodes, so the node may be running again.
      if (restart === undefined) return (await this.#cluster.observe(node)).state === 'dead' ? 'exited' : 'stable';
      if (!deadline.isExpired()) beforeDeadline = last;
      if (last !== beforeDeadline && restart > maxRestartsInARow) return 'crash-loop';
      const upMs = this.#cluster.clock.nowNs() / 1e6 - last.atMs - restartDelayMs(restart);
      return upMs > stableAfterMs ? 'stable' : 'restarting';
    };
  }
}
