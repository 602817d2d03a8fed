// Keeps a session's pipelined messages in order, like Go-Back-N. A message's *call* is the
// application's request to broadcast it, which lasts through all retries. Each message names its
// predecessor: the latest earlier message whose call is still in progress. The cluster refuses a
// message that arrives before its predecessor.
//
// A refused message is *held*, and while any message is held, new messages are held too. Once no
// message is in flight, all held messages are sent in order. A message whose call has ended, even
// with an error, no longer delays the others.

import type { Clock } from '../../base/ports/clock.ts';
import { Waiters, type WaitTimeout } from './waiters.ts';

export class SendOrder {
  readonly #clock: Clock;
  /** The sequence numbers of the messages whose calls are in progress, including the held ones. */
  readonly #active = new Set<number>();
  readonly #held = new Map<number, Waiters>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isHolding(): boolean {
    return this.#held.size > 0;
  }

  begin(sequence: number): void {
    this.#active.add(sequence);
  }

  end(sequence: number): void {
    this.#active.delete(sequence);
    const waiters = this.#held.get(sequence);
    this.#held.delete(sequence);
    waiters?.check();
    this.#resumeIfAllHeld();
  }

  /** Returns the sequence number that this message must follow, or 0 if there is none. */
  predecessorOf(sequence: number): number {
    if (this.#active.has(sequence - 1)) {
      return sequence - 1;
    }
    return [...this.#active].reduce((latest, other) => (other < sequence ? Math.max(latest, other) : latest), 0);
  }

  /** Holds a message. Resolves when it is this message's turn to be sent, or its call has ended. */
  async hold(sequence: number, limit: WaitTimeout<boolean>): Promise<void> {
    if (!this.#active.has(sequence)) {
      return;
    }
    const waiters = new Waiters(this.#clock);
    this.#held.set(sequence, waiters);
    // Defer the check until this caller is waiting below, so that all callers resume in order.
    this.#clock.soon(() => this.#resumeIfAllHeld());
    await waiters.until(() => !this.#held.has(sequence) || null, limit);
  }

  /** Releases the held messages in order, if no other message is still in flight. */
  #resumeIfAllHeld(): void {
    if (!this.isHolding || this.#held.size < this.#active.size) {
      return;
    }
    const held = [...this.#held].sort(([a], [b]) => a - b);
    this.#held.clear();
    for (const [, waiters] of held) {
      waiters.check();
    }
  }
}
