import type { Random } from '../base/random.ts';
import type { WorkloadContext } from './workload.ts';

type KeyContext = Pick<WorkloadContext, 'random' | 'keyPrefix'>;

export interface Key {
  readonly name: string;
  /** The number of times the key has been chosen for an operation, starting at 1. */
  drawn: number;
  /** The last value written to this key. Values count up from 1, so that each read can be traced to a unique write. */
  lastValue: number;
}

/**
 * A small set of active keys, named `k1`, `k2` and so on, each with the run's prefix. A key is replaced with a new one once the caller's `isSpent`
 * function returns true for it, for example after 200 operations.
 */
export class Keys {
  readonly #random: Random;
  readonly #prefix: string;
  readonly #isSpent: (key: Key) => boolean;
  readonly #inUse: Key[];
  #made = 0;

  constructor({ random, keyPrefix }: KeyContext, atATime: number, isSpent: (key: Key) => boolean) {
    this.#random = random;
    this.#prefix = keyPrefix;
    this.#isSpent = isSpent;
    this.#inUse = Array.from({ length: atATime }, () => this.#fresh());
  }

  get namesInUse(): string[] {
    return this.#inUse.map(({ name }) => name);
  }

  /** The names of all keys created so far, including replaced keys, oldest first. */
  get names(): string[] {
    return Array.from({ length: this.#made }, (_, place) => this.#name(place + 1));
  }

  draw(): Key {
    const place = this.#random.integer(0, this.#inUse.length - 1);
    const key = this.#inUse[place];
    if (key === undefined || this.#isSpent(key)) {
      const fresh = this.#fresh();
      this.#inUse[place] = fresh;
      return fresh;
    }
    key.drawn++;
    return key;
  }

  #fresh(): Key {
    return { name: this.#name(++this.#made), drawn: 1, lastValue: 0 };
  }

  #name(number: number): string {
    return `${this.#prefix}k${number}`;
  }
}
