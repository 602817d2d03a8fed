/** How many message numbers are remembered per sender to detect duplicates. */
export const windowSize = 1024;

/**
 * Detects duplicate messages from one sender, like the IPsec anti-replay window (RFC 4303, section
 * 3.4.3). Message numbers start at 1 and may arrive out of order and with gaps. A number that is
 * 1024 or more below the highest one seen is rejected, because there is no way to tell whether it
 * is a duplicate.
 */
export class ReplayWindow {
  /**
   * Slot `i` holds the last number received that is congruent to `i` modulo 1024, or 0 if there is
   * none.
   */
  readonly #received = new Float64Array(windowSize);
  #highest = 0;

  /** Records the number and returns true if it is new. */
  accept(number: number): boolean {
    const slot = number % windowSize;
    if (number <= this.#highest - windowSize || this.#received[slot] === number) {
      return false;
    }
    this.#received[slot] = number;
    this.#highest = Math.max(this.#highest, number);
    return true;
  }
}
