import type { Random } from '../base/random.ts';
import type { WorkloadContext } from './workload.ts';

type KeyContext = Pick<WorkloadContext, 'random' | 'keyPrefix' | 'aimedShard'>;

/**
 * How many new names are tried for a shard. Of 100 equal shards, one is missed once in 500 million.
 */
const maxCandidates = 2000;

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
 *
 * While faults are aimed at a shard, an active key is one that it holds. If none is, one more key
 * becomes active, so that the others keep watching their shards.
 */
export class Keys {
  readonly #random: Random;
  readonly #prefix: string;
  readonly #isExhausted: (key: Key) => boolean;
  readonly #aimedShard: KeyContext['aimedShard'];
  readonly #activeCount: number;
  readonly #active: Key[];
  readonly #used = new Map<string, Key>();
  #firstUnused = 1;
  /** The aimed shard, if it holds none of the new names. */
  #keylessShard: string | undefined;

  constructor({ random, keyPrefix, aimedShard }: KeyContext, activeCount: number, isExhausted: (key: Key) => boolean) {
    this.#random = random;
    this.#prefix = keyPrefix;
    this.#isExhausted = isExhausted;
    this.#aimedShard = aimedShard;
    this.#activeCount = activeCount;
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
    const missing = this.#createForShard(this.#active);
    if (missing !== undefined) {
      this.#active[this.#activeCount] = missing;
      return missing;
    }

    const index = this.#random.integer(0, this.#active.length - 1);
    const key = this.#active[index];
    if (key === undefined || this.#isExhausted(key)) {
      const fresh = this.#createForShard(this.#active.toSpliced(index, 1)) ?? this.#create();
      this.#active[index] = fresh;
      return fresh;
    }
    key.useCount++;
    return key;
  }

  #create(): Key {
    return this.get(this.unusedNames().next().value);
  }

  /** Returns a new key of the aimed shard, if that holds none of `others`. */
  #createForShard(others: readonly Key[]): Key | undefined {
    const shard = this.#aimedShard?.();
    if (shard === undefined || shard.name === this.#keylessShard) {
      return undefined;
    }
    this.#keylessShard = undefined;
    if (others.some(({ name }) => shard.holds(name))) {
      return undefined;
    }
    const name = this.unusedNames()
      .take(maxCandidates)
      .find((each) => shard.holds(each));
    if (name === undefined) {
      this.#keylessShard = shard.name;
      return undefined;
    }
    return this.get(name);
  }

  #name(number: number): string {
    return `${this.#prefix}k${number}`;
  }
}
