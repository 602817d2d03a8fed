import { type CancellableSleep, type Clock, cancellableSleep } from '../../base/ports/clock.ts';

/** The time that is left for faults. No sleep outlasts it, and `stop` ends all of them. */
export class Countdown {
  readonly #endNs: number;
  readonly #clock: Clock;
  readonly #sleeper: CancellableSleep;
  readonly #forks = new Set<Countdown>();
  #detach = (): void => {};

  constructor(clock: Clock, endNs: number) {
    this.#clock = clock;
    this.#endNs = endNs;
    this.#sleeper = cancellableSleep(clock);
  }

  get isOver(): boolean {
    return this.remainingMs <= 0;
  }

  get remainingMs(): number {
    return this.#sleeper.isCancelled ? 0 : (this.#endNs - this.#clock.nowNs()) / 1e6;
  }

  stop(): void {
    this.#sleeper.cancel();
    this.#detach();
    for (const fork of this.#forks) {
      fork.stop();
    }
  }

  /** Returns a countdown that stops with this one, and can also be stopped alone. */
  fork(): Countdown {
    const fork = new Countdown(this.#clock, this.#endNs);
    this.#forks.add(fork);
    fork.#detach = () => this.#forks.delete(fork);
    if (this.#sleeper.isCancelled) {
      fork.stop();
    }
    return fork;
  }

  /** A negative duration counts as 0. */
  sleep(durationMs: number): Promise<void> {
    return this.#sleeper.sleep(Math.max(0, Math.min(durationMs, this.remainingMs)));
  }
}
