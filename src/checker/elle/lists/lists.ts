import { IntList } from '../../../base/int-list.ts';
import { InvalidValueError, none, toValue, type Value, type Versions } from '../versions.ts';

/**
 * A *chain* is a stored list that represents one read of a key, and also all reads of that key that
 * returned a prefix of it.
 */
interface Chain {
  readonly elements: Value[];
  /** The ID of each element. An element of a key is also called a version (see `Versions`). */
  readonly versions: number[];
  /** The position of the first duplicate element, or `none`. */
  duplicateAt: number;
}

/**
 * The maximum number of a key's chains that a new read is compared against. A key has several only
 * if its reads contradict each other, which is already an anomaly. Without the limit, such a
 * history would take quadratic time.
 */
const maxComparedChains = 8;

/**
 * Stores the lists that reads returned, without repeating common prefixes. In a correct history,
 * all reads of a key are prefixes of the longest one. So only that list is stored, as a *chain*,
 * and each read is a reference to the chain plus a length. For example, the reads `[1]`, `[1 2]`
 * and `[1 2 3]` share the chain `[1 2 3]`.
 *
 * A read that fits no existing chain, such as [1 3], starts a new one. A key's longest chain (the
 * first, in case of a tie) is taken as its append order.
 */
export class ReadLists {
  readonly #versions: Versions;
  readonly #chains: Chain[] = [];
  /** For each key, the IDs of its chains. */
  readonly #chainsByKey: number[][] = [];
  /** For each key, the ID of its longest chain. */
  readonly #longestChains: number[] = [];
  /** For each read, the ID of the chain of which its result is a prefix, or `none`. */
  readonly #chainByRead = new IntList();
  readonly #lengths = new IntList();
  /** For each version, 1 if any read observed it. */
  readonly #seen = new IntList();

  constructor(versions: Versions) {
    this.#versions = versions;
  }

  /**
   * Adds a read and returns its number. Throws an InvalidValueError if the result is neither a list
   * nor null.
   */
  addRead(key: number, read: unknown): number {
    const list = read ?? [];
    if (!Array.isArray(list)) {
      throw new InvalidValueError('a read must return a list or null');
    }
    const id = this.#lengths.length;
    this.#lengths.push(list.length);
    this.#chainByRead.push(list.length === 0 ? none : this.#findOrAddChain(key, list));
    return id;
  }

  length(read: number): number {
    return this.#lengths.at(read);
  }

  /**
   * Returns the ID of the chain of which a read's result is a prefix, or `none` if the read
   * returned an empty list.
   */
  chain(read: number): number {
    return this.#chainByRead.at(read);
  }

  /** Returns the IDs of a chain's elements, in order. */
  versionsOf(chain: number): readonly number[] {
    return this.#chains[chain]!.versions;
  }

  elements(read: number): readonly Value[] {
    const chain = this.#chains[this.chain(read)];
    return chain === undefined ? [] : chain.elements.slice(0, this.length(read));
  }

  /** The last version in a read, or `none`. */
  last(read: number): number {
    const chain = this.#chains[this.chain(read)];
    return chain === undefined ? none : chain.versions[this.length(read) - 1]!;
  }

  /** The position of the first duplicate element in a read, or `none`. */
  duplicateAt(read: number): number {
    const position = this.#chains[this.chain(read)]?.duplicateAt ?? none;
    // The read may end before the duplicate in its chain.
    return position < this.length(read) ? position : none;
  }

  get chainCount(): number {
    return this.#chains.length;
  }

  /** Whether any read observed the version. */
  isSeen(version: number): boolean {
    return version < this.#seen.length && this.#seen.at(version) === 1;
  }

  chainsOf(key: number): readonly number[] {
    return this.#chainsByKey[key] ?? [];
  }

  /** Returns the ID of a key's longest chain, or `none`. */
  longestChainOf(key: number): number {
    return this.#longestChains[key] ?? none;
  }

  /** Returns the length of the common prefix of two chains. */
  commonPrefixLength(a: number, b: number): number {
    const first = this.versionsOf(a);
    const second = this.versionsOf(b);
    const minLength = Math.min(first.length, second.length);
    for (let i = 0; i < minLength; i++) {
      if (first[i] !== second[i]) {
        return i;
      }
    }
    return minLength;
  }

  #findOrAddChain(key: number, list: readonly unknown[]): number {
    this.#chainsByKey[key] ??= [];
    const chains = this.#chainsByKey[key];
    for (let i = 0; i < chains.length && i < maxComparedChains; i++) {
      const id = chains[i]!;
      const chain = this.#chains[id]!;
      if (!isPrefixCompatible(chain.elements, list)) {
        continue;
      }
      if (list.length > chain.elements.length) {
        this.#extend(key, id, list);
      }
      return id;
    }

    const chain: Chain = { elements: [], versions: [], duplicateAt: none };
    const id = this.#chains.length;
    this.#chains.push(chain);
    chains.push(id);
    this.#extend(key, id, list);
    return id;
  }

  /** Appends to a chain the elements that `list` has beyond its end. */
  #extend(key: number, id: number, list: readonly unknown[]): void {
    const chain = this.#chains[id]!;
    const { elements, versions } = chain;
    for (let i = elements.length; i < list.length; i++) {
      const element = toValue(list[i]);
      const version = this.#versions.idOf(key, element);
      if (chain.duplicateAt === none && this.#contains(key, chain, version)) {
        chain.duplicateAt = i;
      }
      while (this.#seen.length <= version) {
        this.#seen.push(0);
      }
      this.#seen.set(version, 1);
      elements.push(element);
      versions.push(version);
    }

    const longest = this.longestChainOf(key);
    if (longest === none || versions.length > this.versionsOf(longest).length) {
      this.#longestChains[key] = id;
    }
  }

  /**
   * Whether a chain contains an element. The linear search is skipped if the key has only one
   * chain, because any element that was read must then be in it.
   */
  #contains(key: number, chain: Chain, version: number): boolean {
    return this.isSeen(version) && (this.chainsOf(key).length < 2 || chain.versions.includes(version));
  }
}

/** Whether one list is a prefix of the other. */
function isPrefixCompatible(elements: readonly Value[], list: readonly unknown[]): boolean {
  const minLength = Math.min(elements.length, list.length);
  for (let i = 0; i < minLength; i++) {
    // Most elements are primitives, which need no conversion.
    if (elements[i] !== list[i] && elements[i] !== toValue(list[i])) {
      return false;
    }
  }
  return true;
}
