import type { State } from '../../raft/protocol/state.ts';

/** So many writes are judged together. The first ones of a burst precede any sign of overload. */
const writesPerCheck = 60;

interface PendingRead {
  readonly startMs: number;
  /**
   * An upper bound on the number of messages that must be applied before the read is answered. It
   * is null for the first `confirmMs`. By then the leader must have confirmed the read, so the
   * leader's count of delivered messages is taken as the bound.
   */
  position: number | null;
  /** When the state machine reached that position, or null if it has not. */
  appliedMs: number | null;
}

export interface BacklogContext {
  readonly nowMs: () => number;
  /** The time within which a leader that is in contact with a quorum confirms a read. */
  readonly confirmMs: number;
  readonly leaderState: () => State | undefined;
  /** Whether the cluster has had no fault since this time, other than a slow state machine. */
  readonly isCalmSince: (sinceMs: number) => boolean;
}

/**
 * Checks that reads on a node with a slow state machine do not starve. A read may wait for its
 * *backlog*: the messages that were committed when the leader confirmed the read. It must not wait
 * for later messages. Also checks that excess writes are refused, and do not just time out. Each
 * start of a node gets a new monitor.
 */
export class BacklogMonitor {
  readonly #context: BacklogContext;
  readonly #report: (problem: string) => void;
  readonly #reads = new Set<PendingRead>();
  #writes = { count: 0, unknown: 0 };

  constructor(context: BacklogContext, report: (problem: string) => void) {
    this.#context = context;
    this.#report = report;
  }

  /** Records the start of a read. Returns the function to call when the read ends. */
  onRead(): () => void {
    const read = { startMs: this.#context.nowMs(), position: null, appliedMs: null };
    this.#reads.add(read);
    return () => this.#reads.delete(read);
  }

  /** Records the start of a write. Returns the function to call when the write ends. */
  onWrite(): (isUnknown: boolean) => void {
    const { nowMs, confirmMs, isCalmSince } = this.#context;
    const startMs = nowMs();
    return (isUnknown) => {
      if (!isCalmSince(startMs - confirmMs)) {
        return;
      }
      const count = this.#writes.count + 1;
      const unknown = this.#writes.unknown + Number(isUnknown);
      this.#writes = count < writesPerCheck ? { count, unknown } : { count: 0, unknown: 0 };
      if (unknown > writesPerCheck / 2) {
        this.#report(
          `ends ${unknown} of ${count} writes with an unknown outcome, instead of refusing what cannot be applied in time`,
        );
      }
    };
  }

  /**
   * Called when the state machine has applied `position` messages. Reports each read that is still
   * waiting `confirmMs` after its backlog was applied, unless a fault may explain the delay.
   */
  onApplied(position: number): void {
    const { confirmMs, leaderState, isCalmSince } = this.#context;
    const nowMs = this.#context.nowMs();
    for (const read of this.#reads) {
      // The reads are ordered by their start, so if this one is too recent, all the rest are too.
      if (nowMs < read.startMs + confirmMs) {
        return;
      }
      read.position ??= leaderState()?.applied.position ?? null;
      if (read.position === null || position < read.position) {
        continue;
      }
      read.appliedMs ??= nowMs;
      if (nowMs > read.appliedMs + confirmMs && isCalmSince(read.startMs - confirmMs)) {
        const waitedMs = Math.round(nowMs - read.startMs);
        this.#report(
          `keeps a read waiting for ${waitedMs} ms, although it has applied up to position ${position} and the read needs at most ${read.position}`,
        );
      }
    }
  }
}
