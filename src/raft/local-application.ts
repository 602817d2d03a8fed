// The boundary between the library and the user's application. A message that is sent in a session
// may be retried, so its result is stored (see session-results.ts).
//
// A state machine may keep its state in its own storage, such as a database. After a restart, that
// storage can be ahead of the node, which delivers the log again from its last snapshot. Messages
// up to the *stored position* are then not applied a second time.

import { setMaxListeners } from 'node:events';
import { bindContext } from '../base/bind-context.ts';
import { type Clock, nowMs } from '../base/ports/clock.ts';
import { type Awaitable, andThen, isPromiseLike } from './awaitable.ts';
import { type Captured, capture, capturedValue } from './captured-result.ts';
import { decodePlainData } from './codec/plain-data.ts';
import { setDeadline } from './deadline.ts';
import { Deliveries } from './deliveries.ts';
import type { Application, SnapshotData } from './driver/application-queue.ts';
import { BatchSize } from './driver/batch-size.ts';
import { GuardedStateMachine } from './driver/guarded-state-machine.ts';
import { StateLock } from './driver/state-lock.ts';
import { RaftError, throwIfAborted } from './errors.ts';
import type { Delivery } from './protocol/events.ts';
import { Waiters } from './requests/waiters.ts';
import { SessionResults } from './session-results.ts';
import type { CallContext, StateMachine, StoredPosition } from './state-machine.ts';

/** The result of applying a message on the node that broadcast it. */
export interface AppliedMessage<Result> {
  readonly position: number;
  /** A copy of the value returned by the local state machine's `apply` method. */
  readonly result: Result;
}

/** The bytes of the state machine's snapshot after the message at `position`. */
export interface StateCopy {
  readonly position: number;
  readonly chunks: readonly Uint8Array[];
}

/**
 * Hands committed messages to user code: the state machine, readers of `deliveries`, and callers
 * waiting for a message.
 */
export class LocalApplication<Result> implements Application {
  readonly deliveries: Deliveries;
  readonly sessionResults = new SessionResults();
  readonly lock: StateLock;
  /** Called when the position has advanced. */
  onProgress: () => void = () => {};
  /** Returns the ID of the cluster's log, or null while this node does not know it. */
  readLogId: () => number | null = () => null;
  readonly #batchSize = new BatchSize();
  readonly #stopping = new AbortController();
  readonly #context: CallContext;
  /** The user's listeners must not run in the context of the request that stops the node. */
  readonly #abort = bindContext((error: RaftError) => this.#stopping.abort(error));
  readonly #clock: Clock;
  readonly #machine: GuardedStateMachine<Result> | null;
  /** The callers waiting for a message to be applied. */
  readonly #waiters: Waiters;
  /** The position of the last message in the state machine's own storage at startup. */
  #stored: StoredPosition = { position: 0, logId: null };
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
  readonly #results = new Map<number, Captured<Result>>();

  constructor(clock: Clock, stateMachine: StateMachine<Result> | null) {
    const readLogId = () => this.readLogId();
    this.#context = {
      signal: this.#stopping.signal,
      get logId() {
        return readLogId();
      },
    };
    // Any number of queries may listen at the same time.
    setMaxListeners(Number.POSITIVE_INFINITY, this.#context.signal);
    this.#clock = clock;
    this.deliveries = new Deliveries(clock);
    this.#waiters = new Waiters(clock);
    this.lock = new StateLock(clock);
    this.#machine = stateMachine && new GuardedStateMachine(stateMachine, this.lock, this.#context, clock);
  }

  /** The position of the last message applied on this node or covered by a restored snapshot. */
  get position(): number {
    return this.deliveries.position;
  }

  /** The most messages that the state machine takes in one call. */
  get batchLimit(): number {
    return this.#machine === null ? Number.POSITIVE_INFINITY : this.#batchSize.limit;
  }

  /**
   * Reads the position that the state machine has persisted in its own storage. Called at startup,
   * before any other method. Returns null if that storage is incomplete.
   */
  loadStoredPosition(): Awaitable<StoredPosition | null> {
    const loading = this.lock.run('read', () => (this.#machine ? this.#machine.storedPosition() : this.#stored));
    return andThen(loading, (stored) => {
      this.#stored = stored ?? this.#stored;
      return stored;
    });
  }

  deliver(deliveries: readonly Delivery[], shouldYield: (waitedMs: number) => boolean): Awaitable<number> {
    const machine = this.#machine;
    // This happens under the lock, so that a query's position matches the state.
    const publish = (count: number): number => {
      this.deliveries.add(count === deliveries.length ? deliveries : deliveries.slice(0, count));
      this.#waiters.check();
      this.onProgress();
      return count;
    };
    if (machine === null) {
      return publish(deliveries.length);
    }
    const queuedMs = nowMs(this.#clock);
    return this.lock.run('apply', () => {
      const waitedMs = nowMs(this.#clock) - queuedMs;
      const applying = this.#applyFrom(0, machine, deliveries, () => shouldYield(waitedMs));
      return andThen(applying, publish);
    });
  }

  /** Applies messages until `shouldYield` returns true. Returns the offset of the next one. */
  #applyFrom(
    start: number,
    machine: GuardedStateMachine<Result>,
    deliveries: readonly Delivery[],
    shouldYield: () => boolean,
  ): Awaitable<number> {
    let offset = start;
    while (offset < deliveries.length && (offset === 0 || !shouldYield())) {
      const delivery = deliveries[offset]!;
      const isStored = delivery.position <= this.#stored.position;
      if (machine.appliesBatches && !isStored) {
        const batch = deliveries.slice(offset, offset + this.#batchSize.next);
        return andThen(this.#applyBatch(machine, batch), () => offset + batch.length);
      }
      const applying = isStored
        ? this.#recallResult(machine, delivery)
        : andThen(machine.apply(delivery), (result) => this.#keepResult(delivery, result));
      offset++;
      if (isPromiseLike(applying)) {
        return applying.then(() => this.#applyFrom(offset, machine, deliveries, shouldYield));
      }
    }
    return offset;
  }

  #applyBatch(machine: GuardedStateMachine<Result>, batch: readonly Delivery[]): Awaitable<void> {
    const startMs = nowMs(this.#clock);
    const applying = machine.applyBatch(batch);
    const blockedMs = nowMs(this.#clock) - startMs;
    return andThen(applying, (results) => {
      this.#batchSize.record(batch.length, blockedMs, nowMs(this.#clock) - startMs);
      for (const [offset, delivery] of batch.entries()) {
        this.#keepResult(delivery, results[offset] as Result);
      }
    });
  }

  #keepResult({ position, isInSession }: Delivery, result: Result): void {
    if (isInSession) {
      this.sessionResults.add(position, result);
    }
    if (this.#calls.size > 0) {
      this.#results.set(position, capture(result));
    }
  }

  /** Fetches a session message's result from the state machine's storage, to answer retries. */
  #recallResult(machine: GuardedStateMachine<Result>, { position, isInSession }: Delivery): Awaitable<void> {
    return andThen(isInSession ? machine.storedResult(position) : undefined, (result) => {
      if (result !== undefined) {
        this.sessionResults.add(position, result);
      }
    });
  }

  snapshot(): Awaitable<SnapshotData | null> {
    const machine = this.#machine;
    // Take no snapshot while the state machine's own storage is ahead of this node. The snapshot
    // would contain messages beyond its declared position.
    if (machine === null || this.position < this.#stored.position) {
      return null;
    }
    return this.lock.run('snapshot', () =>
      andThen(machine.snapshot(this.position), (state) => this.sessionResults.snapshot(state)),
    );
  }

  /**
   * Takes a snapshot that is not stored, so that a test can compare replicas. Messages queue behind
   * whoever waits for a stream. So this rejects rather than wait for one, or make the node wait.
   */
  async copyState(snapshotPosition: number): Promise<StateCopy> {
    const busy = 'the node is busy with a snapshot of its own';
    if (this.position < Math.max(snapshotPosition, this.#stored.position)) {
      throw new Error('the node has yet to reach the position of its snapshot or its store');
    }
    if (this.lock.holders.some((access) => access === 'snapshot' || access === 'stream')) {
      throw new Error(busy);
    }

    const copy = (data: SnapshotData) => (data instanceof Uint8Array ? [new Uint8Array(data)] : data);
    const { position, state } = await this.lock.run('snapshot', () =>
      andThen(this.#machine!.snapshot(this.position), (data) => ({ position: this.position, state: copy(data) })),
    );
    const chunks: Uint8Array[] = [];
    for await (const chunk of state) {
      if (this.lock.isBlockedBy('stream')) {
        throw new Error(busy);
      }
      chunks.push(chunk);
    }
    return { position, chunks };
  }

  /**
   * A store needs no snapshot that it has reached. Position 0 proves nothing, because it also
   * stands for an incomplete store, and for a state machine without one.
   */
  async restore(chunks: AsyncIterable<Uint8Array>, position: number): Promise<void> {
    const state = await this.sessionResults.restore(chunks);
    const machine = this.requireMachine('restoring a snapshot', 'Set `stateMachine` on all nodes of this cluster.');
    await this.lock.run('restore', async () => {
      if (position > this.#stored.position || this.#stored.position === 0) {
        await machine.restore(state, position);
      }
      this.deliveries.skipTo(position);
      this.#waiters.check();
      this.onProgress();
    });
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
      this.#context.signal.throwIfAborted();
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

  /** Waiting for the lock keeps a read linearizable, because the state only gets newer. */
  query<Value>(
    query: (position: number, context: CallContext) => Awaitable<Value>,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Awaitable<Value> {
    let withdraw = (): void => {};
    const onQueued = (cancel: () => void): void => {
      withdraw = cancel;
    };
    const run = (): Awaitable<Captured<Value>> => {
      const value = query(this.position, this.#context);
      // The `then` of a query builder need not return a promise.
      return isPromiseLike(value) ? Promise.resolve(value).then(capture) : capture(value);
    };
    const result = this.lock.run('read', run, onQueued);
    if (!isPromiseLike(result)) {
      return capturedValue<Value>(result, queryResultError);
    }

    const deadline = this.#clock.promise<void>((resolve) => {
      const timer = setDeadline(this.#clock, Math.max(0, timeoutMs), signal, resolve);
      const cancel = () => timer.cancel();
      result.then(cancel, cancel);
    });
    const timeOut = (): never => {
      withdraw();
      throwIfAborted(signal, true);
      const holders = this.lock.holders.join(', ') || 'read';
      throw new RaftError('timeout', `the read timed out while the state machine was busy with: ${holders}`, true);
    };
    return Promise.race([result, deadline.then(timeOut)]).then((value) =>
      capturedValue<Value>(value, queryResultError),
    );
  }

  requireMachine(action: string, remedy: string): GuardedStateMachine<Result> {
    if (this.#machine === null) {
      throw new RaftError('bad-config', `${action} requires a stateMachine`, true, { remedy });
    }
    return this.#machine;
  }

  /** Broadcasts a message and resolves to the state machine's result. */
  async broadcastAndApply(
    broadcast: (timeoutMs: number) => Promise<number>,
    timeoutMs: number,
    { isInSession = false, signal }: { readonly isInSession?: boolean; readonly signal?: AbortSignal | undefined } = {},
  ): Promise<AppliedMessage<Result>> {
    this.requireMachine('`apply`', 'Set `stateMachine`, or use `broadcast`.');

    const deadlineMs = nowMs(this.#clock) + timeoutMs;
    const call = { startPosition: this.position };
    this.#calls.add(call);
    try {
      const position = await broadcast(timeoutMs);
      await this.waitUntilApplied(position, deadlineMs - nowMs(this.#clock), signal).catch((error) => {
        // In a session, a retry can still get the result, so the error keeps its code.
        const message = `the message at position ${position} is committed, but ${error.message}`;
        throw isInSession
          ? new RaftError(error.code, message, false, { remedy: error.remedy, cause: error.cause, position })
          : unknownResultError(position, error.message, error);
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
      const captured = this.#results.get(position) as Captured<Result>;
      return capturedValue<Result>(captured, (reason) => unknownResultError(position, reason));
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
    this.lock.close(error);
    this.#abort(error);
    this.deliveries.end(error);
    this.#waiters.check();
  }
}

function queryResultError(reason: string): RaftError {
  return new RaftError('bad-config', `the result of the query is unknown: ${reason}`, true, {
    remedy: 'Return plain data from the query, such as the fields that you need.',
  });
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
