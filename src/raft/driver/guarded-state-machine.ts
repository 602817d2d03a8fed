import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { bindContext } from '../../base/bind-context.ts';
import { concatBytes } from '../../base/bytes.ts';
import { ChaosError, messageOf } from '../../base/errors.ts';
import type { Clock } from '../../base/ports/clock.ts';
import { isRecord } from '../../base/value-checks.ts';
import { type Awaitable, andThen, isPromiseLike } from '../awaitable.ts';
import { isIntegerAtLeast } from '../config-validation.ts';
import type { DeliveredMessage } from '../deliveries.ts';
import { stoppedError } from '../errors.ts';
import type { CallContext, SnapshotReader, StateMachine, StoredPosition } from '../state-machine.ts';
import { timeSlicer } from '../time-slice.ts';
import type { SnapshotData } from './application-queue.ts';
import type { StateLock } from './state-lock.ts';

/** The most that `restore` gets at once. The event loop can turn only between its chunks. */
const maxRestoreChunkBytes = 64 * 1024;

/**
 * Calls the user's state machine, checks what it returns, and annotates its errors with the
 * operation that failed. The caller holds the lock. Every call runs in the `AsyncLocalStorage`
 * context of the constructor, and not in that of the request that happened to cause it.
 */
export class GuardedStateMachine<Result> {
  readonly #machine: StateMachine<Result>;
  readonly #lock: StateLock;
  readonly #context: CallContext;
  readonly #clock: Clock;
  readonly #inNodeContext = bindContext(<Value>(call: () => Value) => call());

  constructor(machine: StateMachine<Result>, lock: StateLock, context: CallContext, clock: Clock) {
    this.#clock = clock;
    this.#machine = machine;
    this.#lock = lock;
    this.#context = context;
  }

  get appliesBatches(): boolean {
    return this.#machine.applyBatch !== undefined;
  }

  /** Returns position 0 if the state machine has no store, and null if its store is incomplete. */
  storedPosition(): Awaitable<StoredPosition | null> {
    const action = () => 'report its stored position';
    const call = () => (this.#machine.storedPosition === undefined ? 0 : this.#machine.storedPosition(this.#context));
    return andThen(this.#guard(action, call), (stored: unknown) => {
      const { position, logId = null } = (isRecord(stored) ? stored : { position: stored }) as Partial<StoredPosition>;
      if (isIntegerAtLeast(position, 0) && (logId === null || isIntegerAtLeast(logId, 0))) {
        return { position, logId };
      }
      return position === null
        ? null
        : this.#fail(action, 'it must return a position, 0, null or `{ position, logId }`');
    });
  }

  storedResult(position: number): Awaitable<Result | undefined> {
    const action = () => `report the stored result at position ${position}`;
    return this.#guard(action, () => this.#machine.storedResult?.(position, this.#context));
  }

  apply(message: DeliveredMessage): Awaitable<Result> {
    const action = () => `apply the message at position ${message.position}`;
    return this.#guard(action, () => this.#machine.apply!(copyOf(message), this.#context));
  }

  applyBatch(messages: readonly DeliveredMessage[]): Awaitable<readonly Result[]> {
    const action = () => `apply the messages at positions ${messages[0]?.position} to ${messages.at(-1)?.position}`;
    const call = () => this.#machine.applyBatch!(messages.map(copyOf), this.#context);
    return andThen(this.#guard(action, call), (results) => {
      if (!Array.isArray(results) || results.length !== messages.length) {
        this.#fail(action, 'it must return an array with one result for each message');
      }
      // This comes from `messages.map(async ...)`, which applies all messages at the same time.
      return results.some(isPromiseLike)
        ? Promise.allSettled(results).then(() =>
            this.#fail(action, 'a result is a promise; await each message in turn'),
          )
        : results;
    });
  }

  /**
   * Resolves once later messages can no longer affect the snapshot. Bytes that are returned whole
   * are still the user's, so the caller must copy them before it releases the lock.
   */
  snapshot(position: number): Awaitable<SnapshotData> {
    const action = () => `take a snapshot after the message at position ${position}`;
    const call = () => this.#machine.snapshot(this.#context);
    return andThen(this.#guard(action, call), (state: unknown): Awaitable<SnapshotData> => {
      if (!isIterable(state)) {
        this.#fail(action, 'it must return a Uint8Array or an iterable of them');
      }
      return state instanceof Uint8Array ? state : this.#openStream(action, state);
    });
  }

  /** Resolves after the first chunk, because a generator does nothing until it is asked for one. */
  async #openStream(action: () => string, state: AnyIterable): Promise<AsyncIterable<Uint8Array>> {
    const { signal } = this.#context;
    const chunks = this.#copyChunks(action, state);
    const next = () => this.#inNodeContext(() => chunks.next());
    const close = () => {
      signal.removeEventListener('abort', close);
      return this.#inNodeContext(() => chunks.return()).catch(() => {});
    };
    const reading = next();
    // The stream's reader may be waiting for the disk, so a stop does not leave this to the reader.
    signal.addEventListener('abort', close);
    if (signal.aborted) {
      void close();
    }
    const first = await reading.catch((error) => close().then(() => Promise.reject(error)));

    return (async function* () {
      try {
        for (let step = first; step.done !== true; step = await next()) {
          yield step.value;
        }
        // A stream that was closed early must not be stored as a whole snapshot.
        signal.throwIfAborted();
      } finally {
        await close();
      }
    })();
  }

  /**
   * Holds the lock until the user's iterator has ended. Each chunk is copied as it arrives, because
   * it may be a view of the state, or of a buffer that the iterator fills again.
   */
  async *#copyChunks(action: () => string, state: AnyIterable): AsyncGenerator<Uint8Array, void> {
    const release = this.#lock.holdStream();
    const yieldIfDue = timeSlicer(this.#clock);
    try {
      for await (const chunk of state) {
        if (!(chunk instanceof Uint8Array)) {
          throw new Error('each chunk must be a Uint8Array');
        }
        yield new Uint8Array(chunk);
        await yieldIfDue();
      }
    } catch (error) {
      throw stateMachineError(action(), error);
    } finally {
      // The iterator of a Node.js stream destroys it, but does not wait for its cleanup.
      if (state instanceof Readable && state.destroyed) {
        await finished(state).catch(() => {});
      }
      release();
    }
  }

  /**
   * A store has no position while it is incomplete. A `restore` that writes or deletes the position
   * would do harm only if it were interrupted, so the check makes it fail in every test.
   */
  async restore(chunks: AsyncIterable<Uint8Array>, position: number): Promise<void> {
    const action = () => `restore the snapshot that was taken after the message at position ${position}`;
    let isUsable = true;
    let isReading = false;
    const source = this.#splitChunks(chunks);
    async function* iterate(): AsyncGenerator<Uint8Array> {
      if (!isUsable) {
        throw new Error('a snapshot can be read only once, and only until `restore` returns');
      }
      isUsable = false;
      isReading = true;
      try {
        // `yield*` would close the source if the reader stops early, and so hide what is left.
        for (let step = await source.next(); step.done !== true; step = await source.next()) {
          yield step.value;
        }
      } finally {
        isReading = false;
      }
    }
    const bytes = async (): Promise<Uint8Array> => {
      const parts: Uint8Array[] = [];
      for await (const chunk of iterate()) {
        parts.push(chunk);
      }
      return concatBytes(parts);
    };
    // A leading byte order mark is a part of the state.
    const text = async () => new TextDecoder('utf-8', { ignoreBOM: true }).decode(await bytes());

    const reader: SnapshotReader = { [Symbol.asyncIterator]: iterate, bytes, text };
    await this.#guard(action, () => this.#machine.setStoredPosition?.(null, this.#context));
    await this.#guard(action, () => this.#machine.restore(reader, position, this.#context));
    isUsable = false;
    // A failed read has stopped the node, so `#guard` throws even if `restore` has caught the
    // error.
    if (isReading || (await this.#guard(action, () => source.next())).done !== true) {
      this.#fail(action, 'it returned before it had read the whole snapshot; await `bytes`, `text` or the loop');
    }
    if (this.#machine.storedPosition !== undefined && (await this.storedPosition()) !== null) {
      this.#fail(action, '`storedPosition` must return null from `setStoredPosition(null)` until after `restore`');
    }
    await this.#guard(action, () => this.#machine.setStoredPosition?.(position, this.#context));
  }

  async *#splitChunks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    const yieldIfDue = timeSlicer(this.#clock);
    for await (const chunk of chunks) {
      for (let offset = 0; offset < chunk.length; offset += maxRestoreChunkBytes) {
        await yieldIfDue();
        this.#context.signal.throwIfAborted();
        // The user may transfer a chunk's buffer, which would empty every view of it.
        yield new Uint8Array(chunk.subarray(offset, offset + maxRestoreChunkBytes));
      }
    }
  }

  /** Calls user code. `action` describes the call, and is evaluated only if the call fails. */
  #guard<Value>(action: () => string, call: () => Awaitable<Value>): Awaitable<Value> {
    this.#context.signal.throwIfAborted();
    try {
      // A query builder does its work only in `then`, which therefore needs the context too.
      return this.#inNodeContext(() => {
        const result = call();
        return isPromiseLike(result) ? Promise.resolve(result).catch((error) => this.#fail(action, error)) : result;
      });
    } catch (error) {
      return this.#fail(action, error);
    }
  }

  /** An update may be half done, so the reads that wait for the lock must not get it. */
  #fail(action: () => string, thrown: unknown): never {
    const error = stateMachineError(action(), thrown);
    // A snapshot updates nothing, and the node goes on if the one for `copyState` fails.
    if (!this.#lock.holders.includes('snapshot')) {
      this.#lock.close(stoppedError(error, true));
    }
    throw error;
  }
}

/**
 * The user may keep or modify a payload. The original may be a view into a socket's or a file's
 * buffer, and may still have to be sent or written.
 */
function copyOf({ position, payload }: DeliveredMessage): DeliveredMessage {
  return { position, payload: new Uint8Array(payload) };
}

type AnyIterable = Iterable<unknown> | AsyncIterable<unknown>;

function isIterable(value: unknown): value is AnyIterable {
  return typeof value === 'object' && value !== null && (Symbol.asyncIterator in value || Symbol.iterator in value);
}

function stateMachineError(action: string, thrown: unknown): ChaosError {
  const reason = messageOf(thrown);
  return new ChaosError('state-machine-failed', `the state machine failed to ${action}: ${reason}`, {
    remedy:
      'All nodes apply the same messages, so the others may fail as well. Fix the state machine or its storage, and restart. Skip a message only if no node can apply it, and then on all nodes.',
    cause: thrown,
  });
}
