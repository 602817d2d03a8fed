import { setTimeout as sleep } from 'node:timers/promises';
import { ChaosError } from '../../../base/errors.ts';
import type { ClockChange } from '../../../base/ports/conditions.ts';
import type { ClockFaults } from '../../cluster.ts';
import { type ClockShifts, type NodeTime, trueClocks } from '../agent/protocol.ts';
import type { Pod } from '../make-pods.ts';

/** The number of attempts to stop a node at a moment at which none of its threads is reading the clock. Together they outlast a pause of 30 s. */
const mostAttempts = 80;
/** How long a node without the launcher is watched for waits until a point in time before the run, in milliseconds. */
const watchMs = 500;

/**
 * Skews node clocks through their agents. The controller remembers each node's current skew, because an agent may lose it: an agent attached to an
 * existing container exits whenever that container stops.
 */
export class AgentClockFaults implements ClockFaults {
  readonly #podOf: (node: string) => Pod;
  readonly #shifts = new Map<string, ClockShifts>();
  /** The changes that could not be made, because the node's container was stopped and had no agent. */
  readonly #postponed = new Map<string, ClockChange>();
  /** Each node's start count when its clocks were last changed. */
  readonly #starts = new Map<string, number>();

  constructor(podOf: (node: string) => Pod) {
    this.#podOf = podOf;
  }

  /** Rejects if the clocks of these nodes cannot be changed, or only by making their waits hang. */
  async prepare(nodes: readonly string[]): Promise<void> {
    await Promise.all(nodes.map((node) => this.#podOf(node).link.request('checkClocks', {})));
    await Promise.all(nodes.map((node) => this.#requireTrueWaits(node, watchMs)));
  }

  /** Also rejects if a wrong clock has disturbed a wait of the node, because the system would be blamed for what follows. */
  async set(node: string, change: ClockChange): Promise<void> {
    await this.#change(node, change);
    await this.#requireTrueWaits(node, 0);
  }

  read(node: string): Promise<NodeTime | null> {
    return this.#podOf(node).link.request('time', {});
  }

  /** Reapplies a node's clock shifts after its agent has been replaced. */
  async renew(node: string): Promise<void> {
    const shifts = this.#shifts.get(node);
    if (shifts === undefined && !this.#postponed.has(node)) return;
    // A new process has read the true monotonic clock already, so that clock must not jump by what it had gained or lost before.
    if (shifts !== undefined && this.#starts.get(node) !== this.#podOf(node).life.starts) {
      this.#shifts.set(node, { ...shifts, monotonic: trueClocks.monotonic });
      this.#postponed.set(node, { rate: 1 + shifts.monotonic.gain, ...this.#postponed.get(node) });
    }
    await this.#change(node, {});
  }

  async healAll(): Promise<void> {
    await Promise.all(
      [...new Set([...this.#shifts.keys(), ...this.#postponed.keys()])].map(async (node) => {
        this.#postponed.delete(node);
        const { wall } = this.#shifts.get(node) ?? trueClocks;
        if (wall.gain !== 0) await this.#change(node, { rate: 1 });
        const aheadNs = this.#shifts.get(node)?.wall.offsetNs ?? 0;
        if (aheadNs !== 0) await this.#change(node, { jumpMs: -aheadNs / 1e6 });
        await this.#requireTrueWaits(node, 0);
      }),
    );
  }

  async #change(node: string, asked: ClockChange): Promise<void> {
    const { link, process, life } = this.#podOf(node);
    const before = this.#postponed.get(node);
    this.#postponed.delete(node);
    const change = { ...before, ...asked, jumpMs: (before?.jumpMs ?? 0) + (asked.jumpMs ?? 0) };
    for (let attempt = 1; ; attempt++) {
      try {
        return await process.whileHalted(async () => {
          const since = this.#shifts.get(node) ?? trueClocks;
          this.#shifts.set(node, await link.request('clocks', { since, change }));
          this.#starts.set(node, life.starts);
        });
      } catch (error) {
        const code = error instanceof ChaosError ? error.code : null;
        if (code === 'agent-lost' && !life.alive) return void this.#postponed.set(node, change);
        if (code !== 'clock-in-use' || attempt === mostAttempts) throw error;
        // The node must run for a moment, so that its thread leaves the clock function.
        await sleep(10 * attempt);
      }
    }
  }

  async #requireTrueWaits(node: string, forMs: number): Promise<void> {
    const wait = await this.#podOf(node).link.request('uncorrectedWait', { watchMs: forMs });
    if (wait === null) return;
    throw new ChaosError(
      'uncorrected-wait',
      `the nemesis clock cannot hurt ${node}: it waits until a point in time (${wait}), and with a wrong clock such a wait may hang through no fault of the system`,
      { remedy: 'Leave out the nemesis clock, or let the harness start the containers: it then corrects such waits.' },
    );
  }
}
