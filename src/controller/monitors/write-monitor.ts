import { minFailures } from '../../checker/health/liveness.ts';
import { isServed } from '../../history/operation-traits.ts';
import type { AcknowledgedWrite, Write, WriteMonitor } from '../../nemesis/ports.ts';
import type { CallMonitor, CallObserver, ClientCall, PendingClientCall } from './call-monitor.ts';

/** Only this many recent writes are kept, which is enough because nemeses poll often. */
const maxKept = 200;

/** Tracks the clients' writes and reads, for the nemeses that time their faults by them. */
export class RecentWrites implements WriteMonitor, CallObserver {
  readonly timeoutMs: number;
  readonly #calls: CallMonitor;
  readonly #nodes: readonly string[];
  readonly #acknowledged: AcknowledgedWrite[] = [];
  readonly #indeterminate: Write[] = [];
  /** When the latest acknowledged write that was first sent to each node began. */
  readonly #writtenNs = new Map<string, number>();
  #count = 0;
  /** When a write last succeeded, or was declined for a reason such as a failed comparison. */
  #servedNs = 0;
  #failuresInRow = 0;
  /** When the latest read began, and the latest one that was served. */
  readonly #readBeginsNs = { sent: -1, served: -1 };

  constructor(calls: CallMonitor, nodes: readonly string[], timeoutMs: number) {
    this.#calls = calls;
    this.#nodes = nodes;
    this.timeoutMs = timeoutMs;
  }

  onInvocation({ isWrite, beginNs }: PendingClientCall): void {
    if (!isWrite) {
      this.#readBeginsNs.sent = beginNs;
    }
  }

  onCompletion({ isWrite, node, beginNs, endNs, completion, outcome, keys }: ClientCall): void {
    if (!isWrite) {
      if (isServed(outcome)) {
        this.#readBeginsNs.served = Math.max(this.#readBeginsNs.served, beginNs);
      }
      return;
    }
    const { type, node: responder = '' } = completion;
    if (type === 'info') {
      keep(this.#indeterminate, { node: responder, beginNs });
    } else if (type === 'ok') {
      this.#count++;
      keep(this.#acknowledged, { node: responder, beginNs, endNs, keys });
      this.#writtenNs.set(node, Math.max(beginNs, this.#writtenNs.get(node) ?? 0));
    }

    if (isServed(outcome)) {
      this.#servedNs = endNs;
      this.#failuresInRow = 0;
    } else {
      this.#failuresInRow++;
    }
  }

  areStalled(): boolean {
    const areHanging = this.#servedNs < this.#calls.healedNs && this.#calls.pendingWrites().length > 0;
    return this.#count > 0 && (this.#failuresInRow >= minFailures || areHanging);
  }

  areReadsUnserved(sinceNs: number): boolean {
    return this.#readBeginsNs.sent >= sinceNs && this.#readBeginsNs.served < sinceNs;
  }

  haveAllWritten(): boolean {
    return this.#nodes.every((node) => (this.#writtenNs.get(node) ?? -1) >= this.#calls.healedNs);
  }

  acknowledgedWrites(): number {
    return this.#count;
  }

  acknowledged(): readonly AcknowledgedWrite[] {
    return this.#acknowledged;
  }

  open(): readonly Write[] {
    return [...this.#indeterminate, ...this.#calls.pendingWrites()];
  }
}

function keep<Item>(latest: Item[], item: Item): void {
  if (latest.push(item) > maxKept) {
    latest.shift();
  }
}
