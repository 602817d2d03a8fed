import { type Clock, sleep } from '../base/ports/clock.ts';
import type { Application } from './driver/application-queue.ts';
import type { LogPosition } from './driver/pending-calls.ts';
import { databaseMismatchError, RaftError } from './errors.ts';
import type { Effect, Event } from './protocol/events.ts';
import type { State } from './protocol/state.ts';
import { Waiters } from './requests/waiters.ts';
import type { StoredPosition } from './state-machine.ts';

/**
 * A state machine with its own database reports a *stored position* at startup: the number of
 * messages that the database contains, and the `logId` (the random id of the cluster's log) that
 * they came from. This class checks both, to detect a database from another cluster:
 * - The `logId` is compared as soon as this node knows the cluster's, which is before the first
 *   message is delivered.
 * - The position is confirmed once this node has committed that many messages. It is wrong if a
 *   linearizable read finds that the cluster has fewer. Deliveries need not wait for this check,
 *   because the messages up to the stored position are not applied again.
 * - A database without a `logId` is trusted only beside a directory that has been started before.
 *   That directory's first start found it empty, so its messages came from there.
 */
export class StoredPositionCheck {
  readonly #stored: StoredPosition;
  readonly #waiters: Waiters;
  /**
   * The request ids of the reads issued before the database's position was verified against the
   * cluster.
   */
  readonly #reads = new Set<number>();
  #isLogChecked: boolean;
  #committedPosition = 0;

  constructor(clock: Clock, stored: StoredPosition) {
    this.#stored = stored;
    this.#waiters = new Waiters(clock);
    this.#isLogChecked = stored.logId === null;
  }

  get hasPassed(): boolean {
    return this.#isLogChecked && this.#committedPosition >= this.#stored.position;
  }

  /** Call before a directory records its first start. Throws `cluster-mismatch`. */
  onFirstStart(): void {
    const { logId, position } = this.#stored;
    if (logId === null && position > 0) {
      throw databaseMismatchError(`it has ${position} messages and no \`logId\`, but the node's directory is new`);
    }
  }

  /**
   * Resolves, in call order, once the database's position is verified. Rejects if `read`, the
   * linearizable read that verifies it, fails first.
   */
  waitUntilPassed(read: Promise<unknown>): Promise<unknown> {
    let failure: { readonly error: unknown } | null = null;
    read.catch((error: unknown) => {
      failure = { error };
      this.#waiters.check();
    });
    return this.#waiters.until(() => {
      if (failure !== null) {
        throw failure.error;
      }
      return this.hasPassed || null;
    });
  }

  /**
   * Call before the effects of each step are performed. Throws `cluster-mismatch` if the step shows
   * that the database does not match.
   */
  onStep(state: State, events: readonly Event[], effects: readonly Effect[], logId: number | null): void {
    const { logId: storedLogId, position } = this.#stored;
    if (storedLogId !== null && logId !== null && storedLogId !== logId) {
      throw databaseMismatchError('its `logId` differs from that of the cluster');
    }
    if (this.hasPassed) {
      return;
    }

    // A successful read tells how many messages the cluster has.
    for (const event of events) {
      if (event.type === 'read') {
        this.#reads.add(event.requestId);
      }
    }
    for (const effect of effects) {
      const isRead = effect.type === 'reply' && this.#reads.delete(effect.requestId);
      const error = isRead && effect.reply.ok ? aheadOfLogError(position, effect.reply) : null;
      if (error !== null) {
        throw error;
      }
    }

    this.#committedPosition = state.applied.position;
    this.#isLogChecked ||= logId !== null;
    this.#waiters.check();
  }

  /**
   * Wraps the application to delay taking and restoring snapshots until its database has been
   * checked against the cluster.
   */
  guard(application: Application): Application {
    if (this.hasPassed) {
      return application;
    }
    return {
      deliver: (deliveries, shouldYield) => application.deliver(deliveries, shouldYield),
      // Until the node reaches the database's stored position, a snapshot would contain messages
      // beyond its declared position.
      snapshot: () => (this.hasPassed ? application.snapshot() : null),
      restore: async (chunks, position) => {
        // The node's own snapshot is restored at startup, before the first step.
        if (!this.#isLogChecked) {
          await this.#waiters.until(() => this.#isLogChecked || null);
        }
        await application.restore(chunks, position);
      },
    };
  }
}

/**
 * Returns `cluster-mismatch` if `position` is ahead of the result of a linearizable read. With a
 * database at 100 and the cluster at 90, the next 10 messages would silently never reach the
 * database.
 */
export function aheadOfLogError(position: number, read: LogPosition): RaftError | null {
  return read.position >= position
    ? null
    : databaseMismatchError(`it has ${position} messages, but the cluster has only ${read.position}`);
}

/**
 * The delay after a failed read, in milliseconds. A read waits for a leader by itself, but fails at
 * once on a removed node.
 */
const retryMs = 1000;

/** Retries `read` until it succeeds. Resolves to null if the node stops first. */
export async function readWithRetries(clock: Clock, read: () => Promise<LogPosition>): Promise<LogPosition | null> {
  for (;;) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof RaftError) || error.code === 'stopped') {
        return null;
      }
      await sleep(clock, retryMs);
    }
  }
}
