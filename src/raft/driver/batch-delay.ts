import type { Clock, Timer } from '../../base/ports/clock.ts';

/** A leader with this many uncommitted entries is busy. Below that, requests never wait. */
export const busyEntries = 8;
const maxDelayMs = 2;

/**
 * Lets a busy leader collect requests until its last batch is committed, as Nagle's algorithm does
 * for TCP. A batch costs every node a sync and several system calls, whatever its size. The wait is
 * limited, so that batches still overlap on a link with a long round trip.
 */
export class BatchDelay {
  readonly #clock: Clock;
  readonly #onDue: () => void;
  #timer: Timer | null = null;
  #isDue = false;

  /** `onDue` is called when requests have waited for as long as they may. */
  constructor(clock: Clock, onDue: () => void) {
    this.#clock = clock;
    this.#onDue = onDue;
  }

  /** Whether the queued requests should keep waiting. If not, the caller must submit them now. */
  shouldWait(uncommittedEntries: number): boolean {
    if (this.#isDue || uncommittedEntries < busyEntries) {
      this.#timer?.cancel();
      this.#timer = null;
      this.#isDue = false;
      return false;
    }

    this.#timer ??= this.#clock.setTimer(maxDelayMs, () => {
      this.#isDue = true;
      this.#onDue();
    });
    return true;
  }
}
