import { assert } from '../../base/assert.ts';
import { asChaosError, type Callback, failure, success } from '../../base/errors.ts';

/** Runs jobs sequentially and counts the operations in progress, so that the storage can wait for them before closing. */
export class Work {
  readonly #jobs: (() => void)[] = [];
  #underWay = 0;
  #whenIdle: (() => void) | null = null;

  /** Counts an operation as in progress until the returned function is called. */
  begin(): () => void {
    this.#underWay += 1;
    return () => {
      this.#underWay -= 1;
      if (this.#underWay === 0) this.#whenIdle?.();
    };
  }

  /** Runs a job after all earlier jobs have finished. `context` describes the job in messages about unexpected errors. */
  inTurn<T>(context: string, job: () => Promise<T>, done: Callback<T>): void {
    const finish = this.begin();
    const ended = (): void => {
      this.#jobs.shift();
      this.#jobs[0]?.();
      finish();
    };
    this.#jobs.push(() => {
      job().then(
        (value) => {
          done(success(value));
          ended();
        },
        (error: unknown) => {
          done(failure(asChaosError(error, context)));
          ended();
        },
      );
    });
    if (this.#jobs.length === 1) this.#jobs[0]?.();
  }

  /** Calls `then` as soon as no operation is in progress. May be called only once, and no operation may begin afterwards. */
  whenIdle(then: () => void): void {
    assert(this.#whenIdle === null, 'whenIdle is called once');
    this.#whenIdle = then;
    if (this.#underWay === 0) then();
  }
}
