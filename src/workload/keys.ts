import type { Random } from '../base/random.ts';
import type { WorkloadContext } from './workload.ts';

type KeyContext = Pick<WorkloadContext, 'random' | 'keyPrefix'>;

export interface Key {
  readonly name: string;
  /** The number of times the key has been chosen for an operation, starting at 1. */
  useCount: number;
  /**
   * The last value written to this key. Values count up from 1, so that each read can be traced to
   * a unique write.
   */
  lastValue: number;
}

/**
 * A small set of active keys, named `k1`, `k2` and so on, each with the run's prefix. A key is
 * replaced with a new one once the caller's `isExhausted` function returns true for it, for example
 * after 200 operations.
 */
export class Keys {
  readonly #random: Random;
  readonly #prefix: string;
  readonly #isExhausted: (key: Key) => boolean;
  readonly #active: Key[];
  readonly #used = new Map<string, Key>();
  #firstUnused = 1;

  constructor({ random, keyPrefix }: KeyContext, activeCount: number, isExhausted: (key: Key) => boolean) {
    this.#random = random;
    this.#prefix = keyPrefix;
    this.#isExhausted = isExhausted;
    this.#active = Array.from({ length: activeCount }, () => this.#create());
  }

  get activeNames(): string[] {
    return this.#active.map(({ name }) => name);
  }

  /** The names of all keys created so far, including replaced keys, oldest first. */
  get names(): string[] {
    return [...this.#used.keys()];
  }

  /** Yields the names that new keys would get. */
  *unusedNames(): Generator<string, never> {
    while (this.#used.has(this.#name(this.#firstUnused))) {
      this.#firstUnused++;
    }
    for (let number = this.#firstUnused; ; number++) {
      if (!this.#used.has(this.#name(number))) {
        yield this.#name(number);
      }
    }
  }

  /** Returns a key, which is among `names` from now on. It does not become active. */
  get(name: string): Key {
    return this.#used.getOrInsert(name, { name, useCount: 1, lastValue: 0 });
  }

  pick(): Key {
    const index = this.#random.integer(0, this.#active.length - 1);
    const key = this.#active[index];
    if (key === undefined || this.#isExhausted(key)) {
      const fresh = this.#create();
      this.#active[index] = fresh;
      return fresh;
    }
    key.useCount++;
    return key;
  }

  #create(): Key {
    return this.get(this.unusedNames().next().value);
  }

  #name(number: number): string {
    return `${this.#prefix}k${number}`;
  }
}
