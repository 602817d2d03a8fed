import { deadlineAfter, pollUntil } from '../../../base/ports/clock.ts';
import type { DiskCounters, DiskImpairment } from '../../../base/ports/conditions.ts';
import { realClock } from '../../../base/real/clock.ts';
import type { FlippedBit } from '../../../system/observer.ts';
import type { DiskFaults } from '../../cluster.ts';
import type { AgentLink } from '../agent-link.ts';

type Damage = { readonly kind: 'impaired'; readonly how: DiskImpairment } | ({ readonly kind: 'flipped' } & FlippedBit);

const lookMs = 5;

/**
 * Injects disk faults through the nodes' agents. The nodes must have been started through the launcher (see `launcher.ts`), which lets the agents
 * intercept their disk system calls.
 */
export class AgentDiskFaults implements DiskFaults {
  readonly #linkOf: (node: string) => AgentLink;
  /** Active disk damage, keyed by fault name. */
  readonly #damages = new Map<string, { readonly node: string; readonly damage: Damage }>();

  /** Nodes that may have read a flipped bit and have not exited since. */
  readonly #misled = new Set<string>();

  constructor(linkOf: (node: string) => AgentLink) {
    this.#linkOf = linkOf;
  }

  async impair(fault: string, node: string, how: DiskImpairment): Promise<void> {
    this.#damages.set(fault, { node, damage: { kind: 'impaired', how } });
    await this.#apply(node);
  }

  async flipBit(fault: string, node: string, share: number, bit: number): Promise<FlippedBit | null> {
    const flipped = await this.#linkOf(node).request('flipBit', { share, bit });
    if (flipped === null) return null;
    this.#damages.set(fault, { node, damage: { kind: 'flipped', ...flipped } });
    this.#misled.add(node);
    return flipped;
  }

  /** Must be called for every start of a node: each process may read a bit that is still flipped. */
  started(node: string): void {
    const isFlipped = [...this.#damages.values()].some((one) => one.node === node && one.damage.kind === 'flipped');
    if (isFlipped) this.#misled.add(node);
  }

  async mend(fault: string): Promise<void> {
    const found = this.#damages.get(fault);
    if (found === undefined) return;
    this.#damages.delete(fault);
    const { node, damage } = found;
    if (damage.kind === 'flipped') await this.#linkOf(node).request('flipBack', damage);
    else await this.#apply(node);
  }

  async counters(node: string): Promise<DiskCounters> {
    const { counters } = await this.#linkOf(node).request('diskReport', {});
    return counters;
  }

  /**
   * Makes the node's `atCall`-th disk system call from now, and all later ones, hang. Resolves to a description of that call, such as
   * `fdatasync of /data/log`, or to null if the node does not reach it within `patienceMs`.
   */
  async stopBefore(node: string, atCall: number, patienceMs: number): Promise<string | null> {
    const link = this.#linkOf(node);
    await link.request('stopDisk', { atCall });
    return pollUntil(realClock(), lookMs, deadlineAfter(realClock(), patienceMs), async () => {
      const { stoppedAt } = await link.request('diskReport', {});
      return stoppedAt;
    });
  }

  async healAll(): Promise<void> {
    for (const fault of [...this.#damages.keys()]) await this.mend(fault);
  }

  /**
   * Reports whether an injected disk fault explains a node's exit:
   * - `broken`: the node's disk still has a fault.
   * - `mended`: the fault has been removed, but the process that exited had received an injected error or may have read a flipped bit.
   * - null: no disk fault explains the exit.
   */
  async explains(node: string): Promise<'broken' | 'mended' | null> {
    const wasMisled = this.#misled.delete(node);
    if ([...this.#damages.values()].some((one) => one.node === node)) return 'broken';
    const { refusedInLife } = await this.#linkOf(node).request('diskReport', {});
    return refusedInLife > 0 || wasMisled ? 'mended' : null;
  }

  async #apply(node: string): Promise<void> {
    const impairments = [...this.#damages.values()].flatMap((one) =>
      one.node === node && one.damage.kind === 'impaired' ? [one.damage.how] : [],
    );
    await this.#linkOf(node).request('disk', { impairments });
  }
}
