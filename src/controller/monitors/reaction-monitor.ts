// Records how the nodes react to faults, so that `checker/incidents.ts` can describe the reactions
// from the history alone. No verdict depends on these events.

import type { Clock } from '../../base/ports/clock.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';
import { triggerDetectors } from '../../cluster/triggers.ts';
import { type EventValue, recordEvent } from '../../history/events.ts';
import type { RecordOperation } from '../../history/operation.ts';
import type { Trigger } from '../../system/observer.ts';

/** The least time between two `commit-indexes` events. */
const sampleIntervalNs = 0.5e9;

/**
 * Turns the nodes' statuses, or the triggers of simulated nodes, into `reaction` events.
 *
 * Under load, every follower trails its leader a little. So time is divided into windows, and a
 * node counts as behind only if it ends a window below the highest commit index that any node had
 * when the window began.
 */
export class ReactionMonitor {
  readonly #clock: Pick<Clock, 'nowNs'>;
  readonly #record: RecordOperation;
  readonly #windowNs: number;
  readonly #group: string | undefined;
  readonly #statuses = new Map<string, ReportedStatus>();
  readonly #commitIndexes = new Map<string, number>();
  readonly #behind = new Set<string>();
  #window = { startNs: 0, commitIndex: 0 };
  #sample = { timeNs: Number.NEGATIVE_INFINITY, key: '' };

  /** `windowMs` must be longer than the usual time between two reports of a node. */
  constructor(clock: Pick<Clock, 'nowNs'>, record: RecordOperation, windowMs: number, group?: string) {
    this.#group = group;
    this.#clock = clock;
    this.#record = record;
    this.#windowNs = windowMs * 1e6;
  }

  observeTrigger({ kind, node, commitIndex }: Trigger): void {
    if (kind === 'elected' || kind === 'truncation') {
      this.#react(node, kind);
    }
    if (commitIndex !== undefined) {
      this.#observeCommit(node, commitIndex);
    }
  }

  observeStatus(status: ReportedStatus): void {
    const { node, commitIndex } = status;
    const before = this.#statuses.get(node) ?? status;
    this.#statuses.set(node, status);
    if (triggerDetectors.elected(before, status)) {
      this.#react(node, 'elected');
    }

    // The user's `status` may return anything, and a malformed event in the history would leave the
    // run without a verdict.
    if (commitIndex !== undefined && Number.isFinite(commitIndex)) {
      this.#observeCommit(node, commitIndex);
      // Samples of each of many groups would outweigh the clients' operations.
      if (this.#group === undefined) {
        this.#sampleCommits();
      }
    }
  }

  /** A node that has left the group does not fall behind. */
  forget(node: string): void {
    this.#statuses.delete(node);
    this.#commitIndexes.delete(node);
    this.#behind.delete(node);
  }

  #observeCommit(node: string, commitIndex: number): void {
    this.#commitIndexes.set(node, commitIndex);
    if (commitIndex >= this.#window.commitIndex && this.#behind.delete(node)) {
      this.#react(node, 'caught-up');
    }

    const nowNs = this.#clock.nowNs();
    if (nowNs - this.#window.startNs < this.#windowNs) {
      return;
    }
    for (const [other, index] of this.#commitIndexes) {
      if (index < this.#window.commitIndex) {
        this.#behind.add(other);
      }
    }
    this.#window = { startNs: nowNs, commitIndex: Math.max(...this.#commitIndexes.values()) };
  }

  /** Records the commit indexes of all nodes, if they have changed and the next sample is due. */
  #sampleCommits(): void {
    const timeNs = this.#clock.nowNs();
    const key = [...this.#commitIndexes.values()].join();
    if (timeNs - this.#sample.timeNs >= sampleIntervalNs && key !== this.#sample.key) {
      this.#sample = { timeNs, key };
      recordEvent(this.#record, 'commit-indexes', Object.fromEntries(this.#commitIndexes));
    }
  }

  #react(node: string, kind: EventValue<'reaction'>['kind']): void {
    recordEvent(this.#record, 'reaction', { node, group: this.#group, kind }, { node });
  }
}
