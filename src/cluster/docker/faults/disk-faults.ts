import { deadlineAfter, pollUntil } from '../../../base/ports/clock.ts';
import type { DiskCounters, DiskFault } from '../../../base/ports/conditions.ts';
import { realClock } from '../../../base/real/clock.ts';
import type { FlippedBit } from '../../../system/observer.ts';
import type { DiskFaults } from '../../cluster.ts';
import type { AgentLink } from '../../containers/agent-link.ts';

/** An `impaired` disk is full or slow, or returns errors. `flipped` is a bit flip in a file. */
type ActiveDiskFault =
  { readonly kind: 'impaired'; readonly diskFault: DiskFault } | ({ readonly kind: 'flipped' } & FlippedBit);

const pollIntervalMs = 5;

/**
 * Injects disk faults through the nodes' agents. The nodes must have been started through the
 * launcher (see `launcher.ts`), which lets the agents intercept their disk system calls.
 */
export class AgentDiskFaults implements DiskFaults {
  readonly #linkOf: (node: string) => AgentLink;
  /** Active disk faults, keyed by fault name. */
  readonly #activeFaults = new Map<string, { readonly node: string; readonly change: ActiveDiskFault }>();

  /** Nodes that may have read a flipped bit and have not exited since. */
  readonly #nodesWithBitFlip = new Set<string>();

  constructor(linkOf: (node: string) => AgentLink) {
    this.#linkOf = linkOf;
  }

  async impair(fault: string, node: string, diskFault: DiskFault): Promise<void> {
    this.#activeFaults.set(fault, { node, change: { kind: 'impaired', diskFault } });
    await this.#apply(node);
  }

  async flipBit(fault: string, node: string, relativeOffset: number, bit: number): Promise<FlippedBit | null> {
    const flipped = await this.#linkOf(node).request('flipBit', { relativeOffset, bit });
    if (flipped === null) {
      return null;
    }
    this.#activeFaults.set(fault, { node, change: { kind: 'flipped', ...flipped } });
    this.#nodesWithBitFlip.add(node);
    return flipped;
  }

  /**
   * Must be called whenever a node starts, because the new process may read a bit that a fault has
   * flipped on its disk.
   */
  handleStart(node: string): void {
    const isFlipped = [...this.#activeFaults.values()].some(
      (entry) => entry.node === node && entry.change.kind === 'flipped',
    );
    if (isFlipped) {
      this.#nodesWithBitFlip.add(node);
    }
  }

  async heal(fault: string): Promise<void> {
    const entry = this.#activeFaults.get(fault);
    if (entry === undefined) {
      return;
    }
    this.#activeFaults.delete(fault);
    const { node, change } = entry;
    if (change.kind === 'flipped') {
      await this.#linkOf(node).request('flipBack', change);
    } else {
      await this.#apply(node);
    }
  }

  async counters(node: string): Promise<DiskCounters> {
    const { counters } = await this.#linkOf(node).request('diskReport', {});
    return counters;
  }

  /**
   * Makes the node's `atCall`-th disk system call from now, and all later ones, hang. Resolves to a
   * description of that call, such as `fdatasync of /data/log`, or to null if the node does not
   * reach it within `timeoutMs`.
   */
  async blockBeforeCall(node: string, atCall: number, timeoutMs: number): Promise<string | null> {
    const link = this.#linkOf(node);
    await link.request('stopDisk', { atCall });
    return pollUntil(realClock(), pollIntervalMs, deadlineAfter(realClock(), timeoutMs), async () => {
      const { blockedCall } = await link.request('diskReport', {});
      return blockedCall;
    });
  }

  async healAll(): Promise<void> {
    for (const fault of [...this.#activeFaults.keys()]) {
      await this.heal(fault);
    }
  }

  /**
   * Reports whether an injected disk fault explains a node's exit:
   * - `active`: the node's disk still has a fault.
   * - `healed`: the fault has been removed, but the process that exited had received an injected
   *   error or may have read a flipped bit.
   * - null: no disk fault explains the exit.
   */
  async faultStateAtExit(node: string): Promise<'active' | 'healed' | null> {
    const hadBitFlip = this.#nodesWithBitFlip.delete(node);
    if ([...this.#activeFaults.values()].some((entry) => entry.node === node)) {
      return 'active';
    }
    const { errorsSinceStart } = await this.#linkOf(node).request('diskReport', {});
    return errorsSinceStart > 0 || hadBitFlip ? 'healed' : null;
  }

  async #apply(node: string): Promise<void> {
    const impairments = [...this.#activeFaults.values()].flatMap((entry) =>
      entry.node === node && entry.change.kind === 'impaired' ? [entry.change.diskFault] : [],
    );
    await this.#linkOf(node).request('disk', { impairments });
  }
}
