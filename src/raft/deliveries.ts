import type { Clock } from '../base/ports/clock.ts';
import { RaftError } from './errors.ts';
import type { Delivery } from './protocol/events.ts';
import { Sequence } from './protocol/sequence.ts';
import { Waiters } from './requests/waiters.ts';

export interface DeliveredMessage {
  /** The message's position, which is the same on all nodes. Positions start at 1 and have no gaps. */
  readonly position: number;
  readonly payload: Uint8Array;
}

type Result = IteratorResult<DeliveredMessage, undefined>;

/** Holds the delivered messages that are still in memory, so readers can iterate over them at their own pace. */
export class Deliveries {
  /** The delivered messages that are still in memory, by position. */
  #kept: Sequence<Delivery> = Sequence.of(1);
  /** The readers waiting for the next message. */
  readonly #waiters: Waiters;
  #ended: RaftError | null = null;

  constructor(clock: Clock) {
    this.#waiters = new Waiters(clock);
  }

  /** The position of the last message that was delivered on this node. */
  get position(): number {
    return this.#kept.last;
  }

  add(deliveries: readonly Delivery[]): void {
    this.#kept = this.#kept.append(deliveries);
    this.#waiters.check();
  }

  /** Forgets the messages whose log index is at most `index`. */
  dropUpTo(index: number): void {
    let first = this.#kept.first;
    while (first <= this.#kept.last && this.#kept.get(first).index <= index) first++;
    this.#kept = this.#kept.dropBefore(first);
  }

  /** Forgets the messages up to `position`, because a snapshot has replaced them. */
  skipTo(position: number): void {
    this.#kept = Sequence.of(position + 1);
    this.#waiters.check();
  }

  end(error: RaftError): void {
    this.#ended ??= error;
    this.#waiters.check();
  }

  /**
   * Iterates over the messages starting at position `from`. The iterator is written by hand so that `return` ends it immediately. An async generator
   * that is waiting for a message would not handle `return` until that message arrived.
   */
  from(from: number, signal: AbortSignal | null): AsyncIterableIterator<DeliveredMessage> {
    let position = from;
    let hasEnded = false;
    const check = (): void => this.#waiters.check();
    const end = (): Result => {
      hasEnded = true;
      signal?.removeEventListener('abort', check);
      return { done: true, value: undefined };
    };
    const look = (): Result | null => {
      if (hasEnded) return end();
      try {
        signal?.throwIfAborted();
        const value = this.#read(position);
        if (value === null) return null;
        position++;
        return { done: false, value };
      } catch (error) {
        end();
        throw error;
      }
    };
    signal?.addEventListener('abort', check, { once: true });
    return {
      next: () => this.#waiters.until(look),
      return: async () => {
        const result = end();
        check();
        return result;
      },
      [Symbol.asyncIterator]() {
        return this;
      },
    };
  }

  /** Returns the message at this position, or null if it has not been delivered yet. Throws if this node can no longer deliver it. */
  #read(position: number): DeliveredMessage | null {
    if (position > this.#kept.last) {
      if (this.#ended !== null) throw this.#ended;
      return null;
    }
    if (position >= this.#kept.first) return { position, payload: this.#kept.get(position).payload };
    const first = `the first available message is ${this.#kept.first}`;
    throw new RaftError('compacted', `a snapshot has replaced message ${position}: ${first}`, true);
  }
}
