import { bindContext } from '../../base/bind-context.ts';
import { type Clock, nowMs } from '../../base/ports/clock.ts';
import { type Awaitable, isPromiseLike } from '../awaitable.ts';
import type { RaftError } from '../errors.ts';
import { Waiters, type WaitTimeout } from '../requests/waiters.ts';
import { timeSliceMs } from '../time-slice.ts';

/**
 * The ways in which user code accesses the state. A `snapshot` lasts until its first chunk, and
 * then becomes a `stream`.
 */
type Access = 'apply' | 'read' | 'snapshot' | 'stream' | 'restore';

/** What an access must wait for. */
const conflicts: Readonly<Record<Access, readonly Access[]>> = {
  apply: ['apply', 'read', 'snapshot', 'restore'],
  read: ['apply', 'restore'],
  snapshot: ['apply', 'snapshot', 'stream', 'restore'],
  stream: ['snapshot', 'stream', 'restore'],
  restore: ['apply', 'read', 'snapshot', 'stream', 'restore'],
};

/**
 * Every call of the state machine and every query holds this lock. Callers get it in the order of
 * their arrival, so that neither reads nor messages starve.
 */
export class StateLock {
  readonly #clock: Clock;
  readonly #holders: Record<Access, number> = { apply: 0, read: 0, snapshot: 0, stream: 0, restore: 0 };
  readonly #queue = new Set<{ readonly access: Access; readonly start: () => void }>();
  readonly #idleWaiters: Waiters;
  #isGranting = false;
  /** The time that queries have computed since the lock last waited for an event loop turn. */
  #queryMs = 0;
  #closeError: RaftError | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#idleWaiters = new Waiters(clock);
  }

  /** The accesses that are in progress. */
  get holders(): Access[] {
    return (Object.keys(conflicts) as Access[]).filter((access) => this.#holders[access] > 0);
  }

  /** Whether a waiting caller cannot start while this access is in progress. */
  isBlockedBy(access: Access): boolean {
    return [...this.#queue].some((waiter) => conflicts[waiter.access].includes(access));
  }

  /**
   * Calls `task`, at once if possible, and holds the lock until its result has settled. While it
   * waits, `onQueued` has a function that withdraws it, after which the result never settles. The
   * task runs in the `AsyncLocalStorage` context of this call, whoever releases the lock.
   */
  run<Value>(
    access: Access,
    task: () => Awaitable<Value>,
    onQueued?: (withdraw: () => void) => void,
  ): Awaitable<Value> {
    if (this.#queue.size === 0 && this.#mayStart(access)) {
      return this.#runNow(access, task);
    }
    return this.#clock.promise<Value>((resolve, reject) => {
      const start = (): void => {
        try {
          resolve(this.#runNow(access, task) as Value);
        } catch (error) {
          reject(error);
        }
      };
      const waiter = { access, start: bindContext(start) };
      this.#queue.add(waiter);
      onQueued?.(() => {
        this.#queue.delete(waiter);
        this.#grant();
      });
    });
  }

  /** Lets the holder of `snapshot` go on as a `stream`, until it calls the returned function. */
  holdStream(): () => void {
    this.#holders.stream++;
    return () => this.#release('stream');
  }

  /** Makes all waiting and future calls of `run` fail with this error. */
  close(error: RaftError): void {
    this.#closeError ??= error;
    this.#grant();
  }

  /** Resolves once nobody holds the lock. */
  async waitUntilIdle(limit: WaitTimeout<boolean>): Promise<void> {
    await this.#idleWaiters.until(() => this.holders.length === 0 || null, limit);
  }

  #mayStart(access: Access): boolean {
    const isFree = this.#queryMs < timeSliceMs && conflicts[access].every((other) => this.#holders[other] === 0);
    return isFree || this.#closeError !== null;
  }

  #runNow<Value>(access: Access, task: () => Awaitable<Value>): Awaitable<Value> {
    if (this.#closeError !== null) {
      throw this.#closeError;
    }
    const startMs = access === 'read' ? nowMs(this.#clock) : null;
    let isPending = false;
    this.#holders[access]++;
    try {
      const result = task();
      isPending = isPromiseLike(result);
      return isPending
        ? this.#clock.promise<Value>((resolve) => resolve(result as Value)).finally(() => this.#release(access))
        : result;
    } finally {
      if (startMs !== null) {
        this.#countQuery(nowMs(this.#clock) - startMs);
      }
      if (!isPending) {
        this.#release(access);
      }
    }
  }

  /** One round of heartbeats confirms any number of reads, whose queries then run in a row. */
  #countQuery(durationMs: number): void {
    this.#queryMs += durationMs;
    if (this.#queryMs >= timeSliceMs) {
      this.#clock.soon(() => {
        this.#queryMs = 0;
        this.#grant();
      });
    }
  }

  #release(access: Access): void {
    this.#holders[access]--;
    this.#grant();
    this.#idleWaiters.check();
  }

  #grant(): void {
    // A synchronous task releases the lock inside this loop. Thousands of them must not recurse.
    if (this.#isGranting) {
      return;
    }
    this.#isGranting = true;
    for (const waiter of this.#queue) {
      if (!this.#mayStart(waiter.access)) {
        break;
      }
      this.#queue.delete(waiter);
      waiter.start();
    }
    this.#isGranting = false;
  }
}
