import type { Clock, Timer } from '../../base/ports/clock.ts';

export interface TimeLimit<T> {
  readonly timeoutMs: number;
  /** Called when the timeout expires. The wait resolves to its return value, or rejects with the error it throws. */
  readonly late: () => T;
}

/** The callers waiting for a condition on this node, oldest first. */
export class Waiters {
  readonly #clock: Clock;
  /** One function per waiting caller. Each checks the caller's condition and ends the wait if it is met. */
  readonly #waiting = new Set<() => void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get count(): number {
    return this.#waiting.size;
  }

  /** Resolves to the first non-null result of `look`. Calls `look` immediately, and again on every call to `check`. */
  until<T>(look: () => T | null, limit: TimeLimit<T> | null = null): Promise<T> {
    return this.#clock.promise((resolve, reject) => {
      let timer: Timer | null = null;
      const endWith = (find: () => T | null): void => {
        try {
          const found = find();
          if (found === null) return;
          resolve(found);
        } catch (error) {
          reject(error);
        }
        timer?.cancel();
        this.#waiting.delete(attempt);
      };
      const attempt = (): void => endWith(look);
      this.#waiting.add(attempt);
      attempt();
      if (limit === null || !this.#waiting.has(attempt)) return;
      timer = this.#clock.setTimer(Math.max(0, limit.timeoutMs), () => endWith(limit.late));
    });
  }

  /** Calls the `look` function of each waiting caller, oldest first, for up to `most` callers. */
  check(most = Number.POSITIVE_INFINITY): void {
    let left = most;
    for (const attempt of this.#waiting) {
      if (left <= 0) return;
      left--;
      attempt();
    }
  }
}
