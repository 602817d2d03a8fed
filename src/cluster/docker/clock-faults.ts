import { setTimeout as sleep } from 'node:timers/promises';
import type { ClockChange } from '../../base/conditions.ts';
import { ChaosError } from '../../base/errors.ts';
import type { ClockFaults } from '../cluster.ts';
import { type ClockShifts, type NodeTime, trueClocks } from './agent/protocol.ts';
import type { Pod } from './make-pods.ts';

/** The number of attempts to stop a node at a moment at which none of its threads is reading the clock. */
const mostAttempts = 30;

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
    for (let attempt = 1; ; attempt++) {
      try {
        this.#shifts.set(node, await process.whileHalted(() => link.request('clocks', { since, change })));
        return;
      } catch (error) {
        if (!(error instanceof ChaosError && error.code === 'clock-in-use') || attempt === mostAttempts) throw error;
        // The node must run for a moment, so that its thread leaves the clock function.
        await sleep(10 * attempt);
      }
    }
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
