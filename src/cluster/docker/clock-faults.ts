import type { ClockChange } from '../../base/conditions.ts';
import type { ClockFaults } from '../cluster.ts';
import { type ClockShifts, type NodeTime, trueClocks } from './agent/protocol.ts';
import type { Pod } from './make-pods.ts';

/**
 * Skews node clocks through their agents. The controller remembers each node's current skew, because an agent may lose it: an agent attached to an
 * existing container exits whenever that container stops.
 */
export class AgentClockFaults implements ClockFaults {
  readonly #podOf: (node: string) => Pod;
  readonly #shifts = new Map<string, ClockShifts>();

  constructor(podOf: (node: string) => Pod) {
    this.#podOf = podOf;
  }

  async set(node: string, change: ClockChange): Promise<void> {
    const { link, process } = this.#podOf(node);
    const since = this.#shifts.get(node) ?? trueClocks;
    this.#shifts.set(node, await process.whileHalted(() => link.request('clocks', { since, change })));
  }

  read(node: string): Promise<NodeTime | null> {
    return this.#podOf(node).link.request('time', {});
  }

  /** Reapplies a node's clock shifts after its agent has been replaced. */
  async renew(node: string): Promise<void> {
    if (this.#shifts.has(node)) await this.set(node, {});
  }

  async healAll(): Promise<void> {
    await Promise.all(
      [...this.#shifts].map(async ([node, { wall, monotonic }]) => {
        if (wall.gain !== 0 || monotonic.gain !== 0) await this.set(node, { rate: 1 });
        const aheadNs = this.#shifts.get(node)?.wall.offsetNs ?? 0;
        if (aheadNs !== 0) await this.set(node, { jumpMs: -aheadNs / 1e6 });
      }),
    );
  }
}
