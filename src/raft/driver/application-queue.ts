import { joined } from '../../base/bytes.ts';
import { type Clock, nowMs } from '../../base/ports/clock.ts';
import type { Delivery } from '../protocol/events.ts';

/**
 * How much the node delivers to the application in one event loop turn: at most `sliceMs` milliseconds of work, in batches of at most `sliceLength`
 * messages. It then yields to handle heartbeats, votes and responses. Without the time limit, a slow `apply` would delay heartbeats and cost the node
 * its leadership.
 */
const sliceMs = 10;
const sliceLength = 1000;

/**
 * The queue between the protocol and the application. It keeps messages, snapshot restores and responses in order, even when reading a snapshot or
 * delivering a large batch is slow.
 */
export class ApplicationQueue {
  readonly #application: Application;
  readonly #clock: Clock;
  /** Calls a function and stops the node if that function throws. */
  readonly #guarded: (act: () => void) => void;
  #waiting: (() => void)[] = [];
  #paused = false;
  /**
   * The deadline for delivering messages in the current event loop turn, in milliseconds. Null if the application has not used any time in this turn.
   */
  #sliceEndMs: number | null = null;

  constructor(application: Application, clock: Clock, guarded: (act: () => void) => void) {
    this.#application = application;
    this.#clock = clock;
    this.#guarded = guarded;
  }

  /**
   * Whether the application is behind the protocol, because a batch of messages or a snapshot restore is unfinished. Further work is queued in the
   * meantime.
   */
  get paused(): boolean {
    return this.#paused;
  }

  snapshot(): ReturnType<Application['snapshot']> {
    return this.#application.snapshot();
  }

  deliver(deliveries: readonly Delivery[]): void {
    this.inOrder(() => this.#deliverFrom(deliveries, 0));
  }

  /** Restores a snapshot, which was taken after the message at `position`, and then calls `restored`. */
  restore(position: number, pieces: AsyncIterable<Uint8Array>, restored: () => void): void {
    const end = (finish: () => void): void =>
      this.#guarded(() => {
        finish();
        this.#goOn();
        restored();
      });
    this.inOrder(() => {
      this.#paused = true;
      const { restoreFrom } = this.#application;
      // A whole snapshot is restored by `end`, so that nothing is restored after the node has stopped.
      const reading = restoreFrom === undefined ? readWhole(pieces) : restoreFrom(pieces, position).then(() => null);
      reading.then(
        (data) =>
          end(() => {
            if (data !== null) this.#application.restore(data, position);
          }),
        (error: unknown) =>
          end(() => {
            throw error;
          }),
      );
    });
  }

  /** Calls `act` once the application has received all earlier messages and snapshots. */
  inOrder(act: () => void): void {
    if (this.#paused) this.#waiting.push(act);
    else act();
  }

  #deliverFrom(deliveries: readonly Delivery[], start: number): void {
    const startMs = nowMs(this.#clock);
    const endMs = this.#sliceEndMs ?? startMs + sliceMs;
    const isOver = (): boolean => nowMs(this.#clock) >= endMs;
    const isShort = start === 0 && deliveries.length <= sliceLength;
    const slice = isShort ? deliveries : deliveries.slice(start, start + sliceLength);
    const next = start + (startMs >= endMs ? 0 : this.#application.deliver(slice, isOver));
    // Share the deadline with later deliveries in this event loop turn, and clear it when the turn ends. Skip this if the delivery took no time,
    // which is always the case on a simulated clock.
    if (this.#sliceEndMs === null && nowMs(this.#clock) > startMs) {
      this.#sliceEndMs = endMs;
      this.#clock.soon(() => {
        this.#sliceEndMs = null;
      });
    }
    if (next >= deliveries.length) {
      if (this.#paused) this.#goOn();
      return;
    }
    this.#paused = true;
    this.#clock.soon(() => this.#guarded(() => this.#deliverFrom(deliveries, next)));
  }

  #goOn(): void {
    this.#paused = false;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const act of waiting) this.inOrder(act);
  }
}

async function readWhole(pieces: AsyncIterable<Uint8Array>): Promise<Uint8Array> {
  const parts: Uint8Array[] = [];
  for await (const piece of pieces) parts.push(piece);
  return joined(parts);
}

export interface Application {
  /**
   * Applies committed messages in order and returns how many were applied, which is always at least one. Stops early if `isOver` returns true after a
   * message. The remaining messages are redelivered later.
   */
  deliver(deliveries: readonly Delivery[], isOver: () => boolean): number;
  /**
   * Returns the serialized application state, reflecting all messages applied so far. Later messages must not modify the returned bytes. Returns null
   * if a snapshot cannot be taken right now.
   */
  snapshot(): Uint8Array | AsyncIterable<Uint8Array> | null;
  /** Replaces the state with a snapshot taken after the message at `position`. The snapshot may come from any node. */
  restore(data: Uint8Array, position: number): void;
  /**
   * Restores a snapshot from a stream of chunks. If defined, this method is called instead of `restore`. No messages are delivered until the promise
   * resolves.
   */
  readonly restoreFrom?: (pieces: AsyncIterable<Uint8Array>, position: number) => Promise<void>;
}
