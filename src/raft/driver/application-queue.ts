import { concatBytes } from '../../base/bytes.ts';
import { type Clock, nowMs } from '../../base/ports/clock.ts';
import type { Delivery } from '../protocol/events.ts';

/**
 * How much the node delivers to the application in one event loop turn: at most `timeSliceMs`
 * milliseconds of work, in batches of at most `maxBatchSize` messages. It then yields to handle
 * heartbeats, votes and responses. Without the time limit, a slow `apply` would delay heartbeats
 * and cost the node its leadership.
 */
const timeSliceMs = 10;
const maxBatchSize = 1000;

/** The approximate memory that a waiting message takes apart from its payload, in bytes. */
export const deliveryOverheadBytes = 256;

/**
 * The queue between the protocol and the application. It keeps messages, snapshot restores and
 * responses in order, even when reading a snapshot or delivering a large batch is slow.
 */
export class ApplicationQueue {
  readonly #application: Application;
  readonly #clock: Clock;
  /** Calls a function and stops the node if that function throws. */
  readonly #runGuarded: (task: () => void) => void;
  #queued: (() => void)[] = [];
  /**
   * Whether the application is behind the protocol, because a batch of messages or a snapshot
   * restore is unfinished. Further work is queued in the meantime.
   */
  paused = false;
  /** The position of the last message that the application has applied or restored. */
  position = 0;
  /** The approximate memory that the waiting messages take. */
  unappliedBytes = 0;
  /**
   * The deadline for delivering messages in the current event loop turn, in milliseconds. Null if
   * the application has not used any time in this turn.
   */
  #sliceEndMs: number | null = null;

  constructor(application: Application, clock: Clock, runGuarded: (task: () => void) => void) {
    this.#application = application;
    this.#clock = clock;
    this.#runGuarded = runGuarded;
  }

  snapshot(): ReturnType<Application['snapshot']> {
    return this.#application.snapshot();
  }

  deliver(deliveries: readonly Delivery[]): void {
    this.unappliedBytes += memoryOf(deliveries, deliveries.length);
    this.enqueue(() => this.#deliverFrom(deliveries, 0));
  }

  /**
   * Calls `cancel` to end any snapshot that is still reading the application's state, and pauses
   * the queue until that snapshot has ended. Does nothing without a state machine: such a snapshot
   * reads no state, and may wait indefinitely for the user to allow compaction by calling
   * `Raft.trim`.
   */
  endSnapshot(cancel: (done: () => void) => void): void {
    if (this.#application.isStateless) {
      return;
    }
    this.enqueue(() => {
      this.paused = true;
      cancel(() => this.#runGuarded(() => this.#resume()));
    });
  }

  /**
   * Restores a snapshot, which was taken after the message at `position`, and then calls
   * `onRestored`.
   */
  restore(position: number, chunks: AsyncIterable<Uint8Array>, onRestored: () => void): void {
    const { restoreFrom } = this.#application;
    // Both handlers are guarded, so they do nothing if the node has stopped in the meantime.
    const onRead = (data: Uint8Array | null): void =>
      this.#runGuarded(() => {
        if (data !== null) {
          this.#application.restore(data, position);
        }
        this.position = position;
        this.#resume();
        onRestored();
      });
    const onError = (error: unknown): void =>
      this.#runGuarded(() => {
        throw error;
      });

    this.enqueue(() => {
      this.paused = true;
      // `restoreFrom` restores while it reads. Without it, collect the chunks for `restore`.
      const reading = restoreFrom === undefined ? readAll(chunks) : restoreFrom(chunks, position).then(() => null);
      reading.then(onRead, onError);
    });
  }

  /** Calls `task` once the application has received all earlier messages and snapshots. */
  enqueue(task: () => void): void {
    if (this.paused) {
      this.#queued.push(task);
    } else {
      task();
    }
  }

  /**
   * Delivers messages from offset `start`. Those that exceed the batch size or the time slice are
   * left to the next event loop turn.
   */
  #deliverFrom(deliveries: readonly Delivery[], start: number): void {
    const startMs = nowMs(this.#clock);
    const endMs = this.#sliceEndMs ?? startMs + timeSliceMs;
    const shouldYield = (): boolean => nowMs(this.#clock) >= endMs;

    const fitsInOneBatch = start === 0 && deliveries.length <= maxBatchSize;
    const batch = fitsInOneBatch ? deliveries : deliveries.slice(start, start + maxBatchSize);
    const deliveredCount = startMs >= endMs ? 0 : this.#application.deliver(batch, shouldYield);
    const next = start + deliveredCount;
    this.position += deliveredCount;
    this.unappliedBytes -= memoryOf(batch, deliveredCount);

    // Record when this event loop turn's time slice for applying messages ends, so that later
    // batches in the turn share it. Skip this if applying took no time, which is always the case on
    // a simulated clock.
    if (this.#sliceEndMs === null && nowMs(this.#clock) > startMs) {
      this.#sliceEndMs = endMs;
      this.#clock.soon(() => {
        this.#sliceEndMs = null;
      });
    }

    if (next >= deliveries.length) {
      if (this.paused) {
        this.#resume();
      }
      return;
    }
    this.paused = true;
    this.#clock.soon(() => this.#runGuarded(() => this.#deliverFrom(deliveries, next)));
  }

  #resume(): void {
    this.paused = false;
    const queued = this.#queued;
    this.#queued = [];
    for (const task of queued) {
      this.enqueue(task);
    }
  }
}

/** The approximate memory of the first `count` messages, in bytes. */
function memoryOf(deliveries: readonly Delivery[], count: number): number {
  let bytes = 0;
  for (let offset = 0; offset < count; offset++) {
    bytes += deliveryOverheadBytes + deliveries[offset]!.payload.length;
  }
  return bytes;
}

async function readAll(chunks: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for await (const chunk of chunks) {
    parts.push(chunk);
  }
  return concatBytes(parts);
}

/** The receiver of the committed messages and snapshots that the driver delivers. */
export interface Application {
  /** Whether there is no state machine, so that snapshots are empty. */
  readonly isStateless?: boolean;
  /**
   * Applies committed messages in order and returns how many were applied, which is always at least
   * one. Stops early if `shouldYield` returns true after a message. The remaining messages are
   * redelivered later.
   */
  deliver(deliveries: readonly Delivery[], shouldYield: () => boolean): number;
  /**
   * Returns the serialized application state, reflecting all messages applied so far. Later
   * messages must not modify the returned bytes. Returns null if a snapshot cannot be taken right
   * now.
   */
  snapshot(): Uint8Array | AsyncIterable<Uint8Array> | null;
  /**
   * Replaces the state with a snapshot taken after the message at `position`. The snapshot may come
   * from any node.
   */
  restore(data: Uint8Array, position: number): void;
  /**
   * Restores a snapshot from a stream of chunks. If defined, this method is called instead of
   * `restore`. No messages are delivered until the promise resolves.
   */
  readonly restoreFrom?: (chunks: AsyncIterable<Uint8Array>, position: number) => Promise<void>;
}
