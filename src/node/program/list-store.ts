import { binarySearch } from '../../base/binary-search.ts';
import type { Scalar } from '../../base/value-checks.ts';
import type { MicroOperation, Ranges } from './commands.ts';

/**
 * The lists and registers that transactions operate on. A key that was never written reads as an
 * empty list.
 */
export class ListStore {
  #entries = new Map<string, Scalar | readonly Scalar[]>();
  /** The keys in order, from the first read of a range on. */
  #sortedKeys: string[] | null = null;

  /** Applies a transaction and returns its operations with the read values filled in. */
  apply(operations: readonly MicroOperation[]): readonly MicroOperation[] {
    return operations.map((operation): MicroOperation => {
      const [f, key, value] = operation;
      if (f === 'rp') {
        return [f, key, this.#readRows(key)];
      }
      const current = this.#read(key);
      if (f === 'r') {
        return [f, key, current];
      }
      if (f === 'delete') {
        const hadRow = this.#entries.delete(key);
        this.#sortedKeys?.splice(this.#positionOf(key), Number(hadRow));
        return [f, key, hadRow];
      }
      if (!this.#entries.has(key)) {
        this.#sortedKeys?.splice(this.#positionOf(key), 0, key);
      }
      this.#entries.set(key, f === 'append' ? [...(Array.isArray(current) ? current : [current]), value] : value);
      return operation;
    });
  }

  /** Returns the results that a transaction would produce, without applying it. */
  preview(operations: readonly MicroOperation[]): readonly MicroOperation[] {
    const keys = operations.flatMap(([f, key]) => (f === 'rp' ? this.#keysIn(key) : [key]));
    const copy = new ListStore();
    copy.restore(keys.filter((key) => this.#entries.has(key)).map((key) => [key, this.#read(key)]));
    return copy.apply(operations);
  }

  /** Returns all entries, in the order their keys were first written. */
  entries(): readonly (readonly [key: string, value: Scalar | readonly Scalar[]])[] {
    return [...this.#entries];
  }

  restore(entries: readonly (readonly [key: string, value: Scalar | readonly Scalar[]])[]): void {
    this.#entries = new Map(entries);
    this.#sortedKeys = null;
  }

  #readRows(ranges: Ranges): [key: string, value: number][] {
    const [from, below] = ranges.value;
    return this.#keysIn(ranges).flatMap((key) => {
      const value = this.#entries.get(key);
      return typeof value === 'number' && value >= from && value < below ? [[key, value]] : [];
    });
  }

  #keysIn({ key: [from, below] }: Ranges): string[] {
    this.#sortedKeys ??= [...this.#entries.keys()].sort();
    return this.#sortedKeys.slice(this.#positionOf(from), this.#positionOf(below));
  }

  #positionOf(key: string): number {
    const keys = this.#sortedKeys ?? [];
    return binarySearch(0, keys.length, (position) => keys[position]! >= key);
  }

  #read(key: string): Scalar | readonly Scalar[] {
    return this.#entries.get(key) ?? [];
  }
}
