/** How many message numbers are remembered per sender to detect duplicates. */
export const windowNumbers = 1024;

/**
 * Detects duplicate messages from one sender, like the IPsec anti-replay window (RFC 4303, section 3.4.3). Message numbers start at 1 and may arrive
 * out of order and with gaps. A number that is 1024 or more below the highest one seen is rejected, because there is no way to tell whether it is a
 * duplicate.
 */
export class ReplayWindow {
  /** Slot `i` holds the last number received that is congruent to `i` modulo 1024, or 0 if there is none. */
  readonly #received = new Float64Array(windowNumbers);
  #highest = 0;

  /** Records the number and returns true if it is new. */
  take(number: number): boolean {
    const place = number % windowNumbers;
    if (number <= this.#highest - windowNumbers || this.#received[place] === number) return false;
    this.#received[place] = number;
    if (number > this.#highest) this.#highest = number;
    return true;
  }
}
