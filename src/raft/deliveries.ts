import type { Clock } from '../base/ports/clock.ts';
import { RaftError } from './errors.ts';
import type { Delivery } from './protocol/events.ts';
import { Sequence } from './protocol/sequence.ts';
import { Waiters } from './requests/waiters.ts';
import { timeSlicer } from './time-slice.ts';

export interface DeliveredMessage {
  /**
   * The message's number in the order of delivery, which is the same on all nodes. Positions start
   * at 1 and have no gaps. Unlike a log index, they do not count no-ops, configurations or
   * duplicates.
   */
  readonly position: number;
  /** The message's bytes, copied into a new buffer. The receiver may keep or modify them. */
  readonly payload: Uint8Array;
}

type IteratorStep = IteratorResult<DeliveredMessage, undefined>;

/**
 * Holds the delivered messages that are still in memory, so readers can iterate over them at their
 * own pace.
 */
export class Deliveries {
  /** The delivered messages that are still in memory, by position. */
  #retained: Sequence<Delivery> = Sequence.of(1);
  /** The readers waiting for the next message. */
  readonly #waiters: Waiters;
  readonly #yieldIfDue: () => Promise<void> | null;
  #endError: RaftError | null = null;

  constructor(clock: Clock) {
    this.#waiters = new Waiters(clock);
    this.#yieldIfDue = timeSlicer(clock);
  }

  /** The position of the last message that was delivered on this node. */
  get position(): number {
    return this.#retained.last;
  }

  add(deliveries: readonly Delivery[]): void {
    this.#retained = this.#retained.append(deliveries);
    this.#waiters.check();
  }

  /** Forgets the messages whose log index is at most `index`. */
  dropUpTo(index: number): void {
    let first = this.#retained.first;
    while (first <= this.#retained.last && this.#retained.get(first).index <= index) {
      first++;
    }
    // Copy the remaining messages, so that the dropped ones are freed at once. They may be large.
    this.#retained = Sequence.of(first, this.#retained.slice(first, this.#retained.last));
  }

  /** Forgets the messages up to `position`, because a snapshot has replaced them. */
  skipTo(position: number): void {
    this.#retained = Sequence.of(position + 1);
    this.#waiters.check();
  }

  /** Lets readers throw `error` once they have read all messages, because no more will come. */
  end(error: RaftError): void {
    this.#endError ??= error;
    this.#waiters.check();
  }

  /**
   * Iterates over the messages starting at position `from`. The iterator is written by hand so that
   * `return` ends it immediately. An async generator that is waiting for a message would not handle
   * `return` until that message arrived.
   */
  iterateFrom(from: number, signal: AbortSignal | null): AsyncIterableIterator<DeliveredMessage> {
    let position = from;
    let hasEnded = false;

    const checkReaders = (): void => this.#waiters.check();

    const end = (): IteratorStep => {
      hasEnded = true;
      signal?.removeEventListener('abort', checkReaders);
      return { done: true, value: undefined };
    };

    const poll = (): IteratorStep | null => {
      if (hasEnded) {
        return end();
      }
      try {
        signal?.throwIfAborted();
        const value = this.#read(position);
        if (value === null) {
          return null;
        }
        position++;
        return { done: false, value };
      } catch (error) {
        end();
        throw error;
      }
    };

    signal?.addEventListener('abort', checkReaders, { once: true });
    return {
      next: () => this.#yieldIfDue()?.then(() => this.#waiters.until(poll)) ?? this.#waiters.until(poll),
      return: async () => {
        const result = end();
        checkReaders();
        return result;
      },
      [Symbol.asyncIterator]() {
        return this;
      },
    };
  }

  /**
   * Returns the message at this position, or null if it has not been delivered yet. Throws if this
   * node can no longer deliver it.
   */
  #read(position: number): DeliveredMessage | null {
    if (position > this.#retained.last) {
      if (this.#endError !== null) {
        throw this.#endError;
      }
      return null;
    }
    if (position >= this.#retained.first) {
      return { position, payload: new Uint8Array(this.#retained.get(position).payload) };
    }
    const first = `the first available position is ${this.#retained.first}`;
    throw new RaftError('compacted', `message ${position} was compacted: ${first}`, true);
  }
}
