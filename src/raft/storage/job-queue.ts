import { assert } from '../../base/assert.ts';
import type { Outcome } from '../../base/errors.ts';
import { asChaosError, type Callback, failure, success } from '../../base/errors.ts';

/**
 * Runs jobs sequentially and counts the operations in progress, so that the storage can wait for
 * them before closing.
 */
export class JobQueue {
  /** The functions that start the jobs. The first job is running. */
  readonly #jobs: (() => void)[] = [];
  #inFlight = 0;
  #onIdle: (() => void) | null = null;

  /** Counts an operation as in progress until the returned function is called. */
  begin(): () => void {
    this.#inFlight += 1;
    return () => {
      this.#inFlight -= 1;
      if (this.#inFlight === 0) {
        this.#onIdle?.();
      }
    };
  }

  /**
   * Runs a job after all earlier jobs have finished. `context` describes the job in messages about
   * unexpected errors.
   */
  enqueue<T>(context: string, job: () => Promise<T>, done: Callback<T>): void {
    const finish = this.begin();
    const settle = (outcome: Outcome<T>): void => {
      done(outcome);
      this.#jobs.shift();
      this.#jobs[0]?.();
      finish();
    };

    this.#jobs.push(() => {
      job().then(
        (value) => settle(success(value)),
        (error: unknown) => settle(failure(asChaosError(error, context))),
      );
    });
    if (this.#jobs.length === 1) {
      this.#jobs[0]?.();
    }
  }

  /**
   * Calls `callback` as soon as no operation is in progress. May be called only once, and no
   * operation may begin afterwards.
   */
  whenIdle(callback: () => void): void {
    assert(this.#onIdle === null, 'whenIdle must be called only once');
    this.#onIdle = callback;
    if (this.#inFlight === 0) {
      callback();
    }
  }
}
