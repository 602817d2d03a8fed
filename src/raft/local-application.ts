// The boundary between the library and the user's application. A message that is sent in a session
// may be retried, so its result is stored (see session-results.ts).
//
// A state machine may keep its state in its own storage, such as a database. After a restart, that
// storage can be ahead of the node, which delivers the log again from its last snapshot. Messages
// up to the *stored position* are then not applied a second time.

import { type Clock, nowMs } from '../base/ports/clock.ts';
import { decodePlainData } from './codec/plain-data.ts';
import type { AnyStateMachine, StoredPosition } from './config.ts';
import { Deliveries } from './deliveries.ts';
import type { Application } from './driver/application-queue.ts';
import { GuardedStateMachine } from './driver/guarded-state-machine.ts';
import { RaftError, throwIfAborted } from './errors.ts';
import type { Delivery } from './protocol/events.ts';
import { Waiters } from './requests/waiters.ts';
import { SessionResults } from './session-results.ts';

/** The result of applying a message on the node that broadcast it. */
export interface AppliedMessage<Result> {
  readonly position: number;
  /** The value returned by the local state machine's `apply` method. */
  readonly result: Result;
}

/**
 * Hands committed messages to user code: the state machine, readers of `deliveries`, and callers
 * waiting for a message.
 */
export class LocalApplication<Result> implements Application {
  readonly deliveries: Deliveries;
  readonly sessionResults = new SessionResults();
  /** Restores a snapshot from a stream. Present only if the state machine supports that. */
  readonly restoreFrom?: NonNullable<Application['restoreFrom']>;
  readonly #clock: Clock;
  readonly #machine: GuardedStateMachine<Result> | null;
  /** The callers waiting for a message to be applied or for `trim` to be called. */
  readonly #waiters: Waiters;
  /** The position of the last message in the state machine's own storage at startup. */
  #stored: StoredPosition = { position: 0, logId: null };
  /**
   * The highest position passed to `trim`. The user no longer needs the messages up to this
   * position. Used only when there is no state machine.
   */
  #trimmedPosition = 0;
  #endError: RaftError | null = null;
  /**
   * Whether the state machine is safe to read. It is not during a streamed restore, or after a
   * failure, which may have left an update half done.
   */
  #isStateWhole = true;
  /**
   * The broadcasts whose callers are waiting for the state machine's result, oldest first.
   * `startPosition` is the position of the last applied message when the broadcast began.
   */
  readonly #calls = new Set<{ readonly startPosition: number }>();
  /**
   * The state machine's results, keyed by message position. A message may be applied before its
   * caller learns its position, so it is not yet known which results will be needed. Every result
   * is therefore kept, back to the start of the oldest call that is still waiting.
   */
  readonly #results = new Map<number, Result>();

  constructor(clock: Clock, stateMachine: AnyStateMachine<Result> | null) {
    this.#clock = clock;
    this.deliveries = new Deliveries(clock);
    this.#waiters = new Waiters(clock);
    this.#machine = stateMachine === null ? null : new GuardedStateMachine(stateMachine);

    const restoreFrom = this.#machine?.restoreFrom ?? null;
    if (restoreFrom === null) {
      return;
    }
    this.restoreFrom = async (chunks, position) => {
      const state = await this.sessionResults.restoreFrom(chunks);
      // Do not call the state machine after the node has stopped: the user may have closed its
      // storage.
      if (this.#endError !== null) {
        throw this.#endError;
      }
      // A state machine whose own storage already has these messages needs no snapshot.
      if (position > this.#stored.position) {
        this.#isStateWhole = false;
        await restoreFrom(state, position);
        this.#isStateWhole = true;
      }
      this.#onRestored(position);
    };
  }

  get isStateless(): boolean {
    return this.#machine === null;
  }

  /** The position of the last message applied on this node or covered by a restored snapshot. */
  get position(): number {
    return this.deliveries.position;
  }

  /**
   * Reads the position that the state machine has persisted in its own storage. Called at startup,
   * before any other method.
   */
  loadStoredPosition(): StoredPosition {
    this.#stored = this.#machine?.storedPosition() ?? this.#stored;
    return this.#stored;
  }

  deliver(deliveries: readonly Delivery[], shouldYield: () => boolean): number {
    const count = this.#machine === null ? deliveries.length : this.#apply(this.#machine, deliveries, shouldYield);
    this.deliveries.add(count === deliveries.length ? deliveries : deliveries.slice(0, count));
    this.#waiters.check();
    return count;
  }

  /**
   * Applies messages in order until `shouldYield` returns true. Returns the number of applied
   * messages.
   */
  #apply(machine: GuardedStateMachine<Result>, deliveries: readonly Delivery[], shouldYield: () => boolean): number {
    let count = 0;
    for (const delivery of deliveries) {
      count++;

      // The state machine stored this message before the restart.
      if (delivery.position <= this.#stored.position) {
        this.#recallResult(machine, delivery);
        continue;
      }
      const result = machine.apply(delivery);
      if (delivery.isInSession) {
        this.sessionResults.add(delivery.position, result);
      }
      if (this.#calls.size > 0) {
        this.#results.set(delivery.position, result);
      }
      if (shouldYield()) {
        break;
      }
    }
    return count;
  }

  /** Fetches a session message's result from the state machine's storage, to answer retries. */
  #recallResult(machine: GuardedStateMachine<Result>, { position, isInSession }: Delivery): void {
    const result = isInSession ? machine.storedResult(position) : undefined;
    if (result !== undefined) {
      this.sessionResults.add(position, result);
    }
  }

  snapshot(): Uint8Array | AsyncIterable<Uint8Array> | null {
    // Take no snapshot while the state machine's own storage is ahead of this node. The snapshot
    // would contain messages beyond its declared position.
    if (this.position < this.#stored.position) {
      return null;
    }
    return this.#machine === null
      ? this.#emptySnapshotAfterTrim(this.position)
      : this.sessionResults.snapshot(this.#machine.snapshot(this.position));
  }

  trim(position: number): void {
    if (this.#machine !== null) {
      throw new RaftError(
        'bad-config',
        '`trim` cannot be used with a stateMachine, whose snapshots compact the log',
        true,
        {
          remedy: 'Remove the call to `trim`.',
        },
      );
    }
    this.#trimmedPosition = Math.max(this.#trimmedPosition, position);
    this.#waiters.check();
  }

  /**
   * Yields an empty snapshot, which lets a node without a state machine compact its log. The real
   * state is in the user's own database. Compaction discards the messages up to `position`, so this
   * first waits until the user has released them by calling `trim`.
   */
  async *#emptySnapshotAfterTrim(position: number): AsyncGenerator<Uint8Array> {
    await this.#waiters.until(() => this.#trimmedPosition >= position || null);
    yield new Uint8Array();
  }

  restore(data: Uint8Array, position: number): void {
    this.#machine?.restore(this.sessionResults.restore(data), position);
    this.#onRestored(position);
  }

  #onRestored(position: number): void {
    this.deliveries.skipTo(position);
    this.#waiters.check();
  }

  /**
   * Resolves once the message at `position` has been applied on this node or is covered by a
   * restored snapshot.
   */
  async waitUntilApplied(position: number, timeoutMs: number, signal?: AbortSignal): Promise<void> {
    // Also wait for the database's stored position. Until this node reaches it, the caller could
    // read a state that is ahead of the cluster.
    const target = Math.max(position, this.#stored.position);
    const poll = () => {
      if (target <= this.position) {
        return true;
      }
      if (this.#endError !== null) {
        throw this.#endError;
      }
      return null;
    };
    const onTimeout = () => {
      throwIfAborted(signal, true);
      const within = `within ${Math.round(timeoutMs)} ms`;
      const progress = `the last applied position is ${this.position}`;
      throw new RaftError('timeout', `this node has not applied position ${target} ${within}: ${progress}`, true);
    };
    await this.#waiters.until(poll, { timeoutMs, signal, onTimeout });
  }

  /**
   * Calls `query` as soon as no snapshot is being restored. Waiting keeps a read linearizable,
   * because a restore only makes the state newer.
   */
  async query<Value>(query: (position: number) => Value, timeoutMs: number, signal?: AbortSignal): Promise<Value> {
    const deadlineMs = nowMs(this.#clock) + timeoutMs;
    const onTimeout = () => {
      throwIfAborted(signal, true);
      throw new RaftError('timeout', 'the read timed out while this node was restoring a snapshot', true);
    };
    while (!this.#isStateWhole) {
      if (this.#endError !== null) {
        throw this.#endError;
      }
      const poll = () => this.#isStateWhole || this.#endError;
      await this.#waiters.until(poll, { timeoutMs: deadlineMs - nowMs(this.#clock), signal, onTimeout });
    }

    const value = query(this.position);
    if (value instanceof Promise) {
      value.catch(() => {});
      throw new RaftError('bad-config', 'the function passed to `read` returned a promise', true, {
        remedy: 'Read the state without `await`, because a restore may begin at any time afterwards.',
      });
    }
    return value;
  }

  /** Broadcasts a message and resolves to the state machine's result. */
  async broadcastAndApply(
    broadcast: (timeoutMs: number) => Promise<number>,
    timeoutMs: number,
    { isInSession = false, signal }: { readonly isInSession?: boolean; readonly signal?: AbortSignal | undefined } = {},
  ): Promise<AppliedMessage<Result>> {
    if (this.#machine === null) {
      throw new RaftError('bad-config', '`apply` requires a stateMachine', true, {
        remedy: 'Set `stateMachine`, or use `broadcast`.',
      });
    }

    const deadlineMs = nowMs(this.#clock) + timeoutMs;
    const call = { startPosition: this.position };
    this.#calls.add(call);
    try {
      const position = await broadcast(timeoutMs);
      await this.waitUntilApplied(position, deadlineMs - nowMs(this.#clock), signal).catch((error) => {
        // The message is committed, but this node has not applied it. In a session, a retry can
        // still get the result, so report an ordinary error with an unknown outcome.
        throw isInSession ? error.toIndefinite() : unknownResultError(position, error.message, error);
      });
      return { position, result: this.#resultAt(position) };
    } finally {
      this.#calls.delete(call);
      this.#pruneResults();
    }
  }

  /**
   * Returns the state machine's result for the message at `position`. For a session's message, this
   * is always the copy stored for retries, so the first attempt and a retry get equal values.
   */
  #resultAt(position: number): Result {
    const encoded = this.sessionResults.get(position);
    if (encoded === null) {
      throw unknownResultError(position, 'a session keeps only plain data, without functions or class instances');
    }
    if (encoded !== undefined) {
      return decodePlainData(encoded) as Result;
    }
    if (this.#results.has(position)) {
      return this.#results.get(position) as Result;
    }
    throw unknownResultError(position, "this node got it from a snapshot or from the state machine's storage");
  }

  /** Forgets the results from before the oldest waiting call, which no caller can need. */
  #pruneResults(): void {
    const [oldest] = this.#calls;
    for (const position of this.#results.keys()) {
      if (oldest !== undefined && position > oldest.startPosition) {
        return;
      }
      this.#results.delete(position);
    }
  }

  /**
   * Rejects all waiting callers with this error, because no more messages will be delivered. The
   * error has a `cause` if the node failed, and none if the user stopped it.
   */
  end(error: RaftError): void {
    this.#endError ??= error;
    this.#isStateWhole &&= error.cause === undefined;
    this.deliveries.end(error);
    this.#waiters.check();
  }
}

export function unknownResultError(position: number, reason: string, cause?: unknown): RaftError {
  return new RaftError(
    'result-unknown',
    `the message at position ${position} is committed, but its result is unknown: ${reason}`,
    false,
    {
      remedy: 'Do not send it again, because every node applies it once. Read its effect from the state.',
      cause,
      position,
    },
  );
}
