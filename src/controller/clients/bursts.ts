// A *burst* is a group of operations that start at the same instant, to provoke race conditions. An
// operation's *function* is its `f`, such as `read` or `write`.

import { type Random, type SeekableRandom, seededRandom } from '../../base/random.ts';
import type { Invocation } from '../../system/tested-node.ts';

/**
 * A workload generates an operation by making random choices, which are numbered from 0. All
 * operations of a burst make choice number `position` with the same `seed`, and so get the same
 * result.
 */
export interface SharedChoice {
  readonly position: number;
  readonly seed: number;
}

/**
 * A choice among more alternatives than this is never shared, because the workload may be using it
 * to generate a unique ID.
 */
const maxAlternatives = 100_000;

/**
 * If this many bursts at one position have each had only a single function, the shared choice
 * probably selects the function and not the key.
 */
const maxUnmixedBursts = 3;

/**
 * Gives the operations of a burst the same key, by making one of the workload's random choices come
 * out the same for all of them. Overwriting the keys instead would corrupt the workload's state for
 * each key, such as its next unique value, and so cause false anomalies.
 *
 * The choice that decides the key is found by trial. Suppose that a workload picks a function and
 * then a key. Sharing choice 0 gives a burst with different keys, so the next burst shares choice
 * 1, which works. The next position is also tried if an operation has no key, or if no burst
 * contains different functions, because many races need two different functions.
 */
export class Bursts {
  /** The workload must make its choices with this generator, which intercepts the shared choice. */
  readonly random: SeekableRandom;
  /** The number of the choice that is currently shared. */
  #position = 0;
  /** The keys of the current burst's operations. */
  readonly #keys = new Set<Invocation['key']>();
  /** The largest number of choices that an operation of the current burst has made. */
  #maxChoiceCount = 0;
  /** The functions of the current burst's operations that got as far as the shared choice. */
  readonly #functions = new Set<string>();
  /** Like `#functions`, but for all bursts so far. */
  readonly #allFunctions = new Set<string>();
  /** The positions at which a burst has had different functions. */
  readonly #mixingPositions = new Set<number>();
  #burstsAtPosition = 0;
  /** The operation that is being generated, if it belongs to a burst. */
  #current: { readonly shared: SharedChoice; choiceCount: number } | null = null;

  constructor(source: SeekableRandom) {
    const streamFor = (alternatives: number): Random => {
      const current = this.#current;
      if (current === null || alternatives < 2 || alternatives > maxAlternatives) {
        return source;
      }
      const isShared = current.choiceCount === current.shared.position;
      current.choiceCount++;
      return isShared ? seededRandom(current.shared.seed) : source;
    };
    this.random = {
      ...source,
      integer: (low, high) => streamFor(high - low + 1).integer(low, high),
      pick: (items) => streamFor(items.length).pick(items),
      shuffle: (items) => streamFor(items.length).shuffle(items),
    };
  }

  /** Begins a burst, and returns what its operations share. */
  begin(seed: number): SharedChoice {
    if (this.#functions.size > 1) {
      this.#mixingPositions.add(this.#position);
    }
    const neverMixes =
      this.#allFunctions.size > 1 &&
      this.#burstsAtPosition >= maxUnmixedBursts &&
      !this.#mixingPositions.has(this.#position);
    if (this.#keys.size > 1 || this.#keys.has(undefined) || neverMixes) {
      // The previous burst shared the wrong choice, so try the next position. Cycle through at
      // least two: a workload with a single choice then also gets bursts that share nothing.
      this.#position = this.#position + 1 < Math.max(2, this.#maxChoiceCount) ? this.#position + 1 : 0;
      this.#burstsAtPosition = 0;
    }

    this.#burstsAtPosition++;
    this.#functions.clear();
    this.#keys.clear();
    this.#maxChoiceCount = 0;
    return { position: this.#position, seed };
  }

  /**
   * Calls `next`, which asks the workload for an operation. `shared` is undefined outside a burst.
   */
  generate<Next extends Invocation | string | undefined>(shared: SharedChoice | undefined, next: () => Next): Next {
    if (shared === undefined) {
      return next();
    }
    const current = { shared, choiceCount: 0 };
    this.#current = current;
    const result = next();
    this.#current = null;
    if (typeof result === 'object') {
      this.#keys.add(result.key);
      if (current.choiceCount > shared.position) {
        this.#functions.add(result.f);
        this.#allFunctions.add(result.f);
      }
    }
    this.#maxChoiceCount = Math.max(this.#maxChoiceCount, current.choiceCount);
    return result;
  }
}
