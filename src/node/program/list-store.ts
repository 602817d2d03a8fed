import type { Scalar } from '../../base/value-checks.ts';
import type { MicroOperation } from './commands.ts';

/**
 * The lists and registers that transactions operate on. A key that was never written reads as an
 * empty list.
 */
export class ListStore {
  #entries = new Map<string, Scalar | readonly Scalar[]>();

  /** Applies a transaction and returns its operations with the read values filled in. */
  apply(operations: readonly MicroOperation[]): readonly MicroOperation[] {
    return operations.map((operation) => {
      const [f, key, value] = operation;
      const current = this.#read(key);
      if (f === 'r') {
        return ['r', key, current] as const;
      }
      if (f === 'w') {
        this.#entries.set(key, value);
      } else {
        const list = Array.isArray(current) ? current : [current];
        this.#entries.set(key, [...list, value]);
      }
      return operation;
    });
  }

  /** Returns the results that a transaction would produce, without applying it. */
  preview(operations: readonly MicroOperation[]): readonly MicroOperation[] {
    const copy = new ListStore();
    copy.restore(operations.map(([, key]) => [key, this.#read(key)]));
    return copy.apply(operations);
  }

  /** Returns all entries, in the order their keys were first written. */
  entries(): readonly (readonly [key: string, value: Scalar | readonly Scalar[]])[] {
    return [...this.#entries];
  }

  restore(entries: readonly (readonly [key: string, value: Scalar | readonly Scalar[]])[]): void {
    this.#entries = new Map(entries);
  }

  #read(key: string): Scalar | readonly Scalar[] {
    return this.#entries.get(key) ?? [];
  }
}
