// Clock faults for containers. A node's wall clock and monotonic clock each have a *shift* from the
// real time: an offset, and a drift, which is the clock's rate minus 1.
//
// Only the node's view of the time is shifted, not the kernel's. So if a node asks the kernel to
// wait until a time that it computed from a shifted clock (an *absolute timeout*), the wait has the
// wrong length, and the node may hang through no fault of its own. The agent can correct such
// timeouts only if it intercepts the node's system calls.

import { setTimeout as sleep } from 'node:timers/promises';
import { ChaosError } from '../../../base/errors.ts';
import type { ClockChange } from '../../../base/ports/conditions.ts';
import { type ClockShifts, type NodeTime, unshiftedClocks } from '../../agent/protocol.ts';
import type { ClockFaults } from '../../cluster.ts';
import type { DockerPod } from '../create-pods.ts';

/**
 * To change a node's clocks, its threads are suspended, and none of them may be in the middle of
 * reading a clock. Otherwise the change is retried. The delays between this many attempts add up to
 * over 30 s, in case a pause fault holds a thread at that point.
 */
const maxAttempts = 80;
/**
 * How long to watch a node for waits with absolute timeouts before the run, in milliseconds. Used
 * if its system calls are not intercepted.
 */
const watchMs = 500;

/**
 * Skews node clocks through their agents. This class remembers each node's current skew,
 * because an agent may lose it: an agent attached to an existing container exits whenever that
 * container stops.
 */
export class AgentClockFaults implements ClockFaults {
  readonly #podOf: (node: string) => DockerPod;
  readonly #shifts = new Map<string, ClockShifts>();
  /**
   * Each node's clock change that is still to be applied, because its container was stopped when
   * the change was requested.
   */
  readonly #postponed = new Map<string, ClockChange>();
  /**
   * How many times each node had been started when its clocks were last changed. Used to detect
   * restarts.
   */
  readonly #startCounts = new Map<string, number>();

  constructor(podOf: (node: string) => DockerPod) {
    this.#podOf = podOf;
  }

  /**
   * Rejects if these nodes' clocks cannot be skewed, or if skewing them would make waits with
   * absolute timeouts hang.
   */
  async prepare(nodes: readonly string[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.#podOf(node).link.request('checkClocks', {})));
    await Promise.all(nodes.map((node) => this.#rejectAbsoluteWaits(node, watchMs)));
  }

  /**
   * Changes a node's clocks. Rejects if the agent has seen an absolute timeout that it could not
   * correct, because a resulting hang would wrongly be blamed on the system.
   */
  async set(node: string, change: ClockChange): Promise<void> {
    await this.#change(node, change);
    await this.#rejectAbsoluteWaits(node, 0);
  }

  read(node: string): Promise<NodeTime | null> {
    return this.#podOf(node).link.request('time', {});
  }

  /** Reapplies a node's clock shifts after its agent has been replaced. */
  async reapply(node: string): Promise<void> {
    const shifts = this.#shifts.get(node);
    if (shifts === undefined && !this.#postponed.has(node)) {
      return;
    }
    // If the node has restarted too, its new process has already read the real monotonic clock.
    // Restore only that clock's rate, because restoring its offset would make it jump.
    if (shifts !== undefined && this.#startCounts.get(node) !== this.#podOf(node).lifecycle.startCount) {
      this.#shifts.set(node, { ...shifts, monotonic: unshiftedClocks.monotonic });
      this.#postponed.set(node, { rate: 1 + shifts.monotonic.drift, ...this.#postponed.get(node) });
    }
    await this.#change(node, {});
  }

  async healAll(): Promise<void> {
    const nodes = new Set([...this.#shifts.keys(), ...this.#postponed.keys()]);
    await Promise.all([...nodes].map((node) => this.#heal(node)));
  }

  /**
   * Resets a node's clocks. The drift is stopped first, so that the offset no longer changes while
   * it is being undone.
   */
  async #heal(node: string): Promise<void> {
    this.#postponed.delete(node);
    const { wall } = this.#shifts.get(node) ?? unshiftedClocks;
    if (wall.drift !== 0) {
      await this.#change(node, { rate: 1 });
    }
    const aheadNs = this.#shifts.get(node)?.wall.offsetNs ?? 0;
    if (aheadNs !== 0) {
      await this.#change(node, { jumpMs: -aheadNs / 1e6 });
    }
    await this.#rejectAbsoluteWaits(node, 0);
  }

  async #change(node: string, requested: ClockChange): Promise<void> {
    const { link, process, lifecycle } = this.#podOf(node);
    const postponed = this.#postponed.get(node);
    this.#postponed.delete(node);
    const change = { ...postponed, ...requested, jumpMs: (postponed?.jumpMs ?? 0) + (requested.jumpMs ?? 0) };

    for (let attempt = 1; ; attempt++) {
      try {
        return await process.whileStopped(async () => {
          const since = this.#shifts.get(node) ?? unshiftedClocks;
          this.#shifts.set(node, await link.request('clocks', { since, change }));
          this.#startCounts.set(node, lifecycle.startCount);
        });
      } catch (error) {
        const code = error instanceof ChaosError ? error.code : null;
        if (code === 'agent-lost' && !lifecycle.alive) {
          this.#postponed.set(node, change);
          return;
        }
        if (code !== 'clock-in-use' || attempt === maxAttempts) {
          throw error;
        }
        // The node must run for a moment, so that its thread leaves the clock function.
        await sleep(10 * attempt);
      }
    }
  }

  async #rejectAbsoluteWaits(node: string, durationMs: number): Promise<void> {
    const wait = await this.#podOf(node).link.request('uncorrectedWait', { watchMs: durationMs });
    if (wait === null) {
      return;
    }
    throw new ChaosError(
      'uncorrected-wait',
      `cannot inject clock faults into ${node}: it waits with an absolute timeout (${wait}), which injected clock skew could make hang`,
      { remedy: 'Run without the clock nemesis, or let raft-chaos start the containers (it then corrects timeouts).' },
    );
  }
}
