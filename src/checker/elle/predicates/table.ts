// The keys of a history as the rows of a table: the states that each can have, and which rows a
// predicate concerns. A *state* is a version that a transaction installed, or `none` for the start.

import { binarySearch } from '../../../base/binary-search.ts';
import type { Transactions } from '../transactions.ts';
import { none, type Value, type Versions } from '../versions.ts';
import { isRange, meets, type Ordered, orderOf, orderOfCondition, type Predicate, type Range } from './predicate.ts';

const columns = ['key', 'value'] as const;

type Column = (typeof columns)[number];
type Order = ReturnType<typeof orderOf>;

/** The keys or values of one order, ascending, each with its row. */
interface Index {
  readonly operands: readonly Ordered[];
  readonly keys: readonly number[];
}

export class Table {
  readonly #keyValues: readonly Value[];
  readonly #initial: readonly (Value | undefined)[];
  /** The value of each version, or undefined if the row is absent in it. */
  readonly #values: (Value | undefined)[];
  readonly #versionKeys: Versions['keys'];
  readonly #states: number[][];
  readonly #indexes = { key: new Map<Order, Index>(), value: new Map<Order, Index>() };
  /** The orders that occur in each column. */
  readonly #orders = { key: new Set<Order>(), value: new Set<Order>() };

  /**
   * `initial` has the value of each key at the start. `intermediate` has 1 for each write that its
   * own transaction overwrote.
   */
  constructor({ versions }: Transactions, initial: readonly (Value | undefined)[], intermediate: Uint8Array) {
    this.#keyValues = versions.keyValues;
    this.#versionKeys = versions.keys;
    this.#initial = initial;
    this.#values = [...versions.values];
    for (const version of versions.absences) {
      this.#values[version] = undefined;
    }
    this.#states = versions.keyValues.map(() => [none]);
    for (let version = 0; version < versions.count; version++) {
      const write = versions.writers.at(version);
      if (write !== none && intermediate[write] === 0) {
        this.#states[versions.keys.at(version)]!.push(version);
      }
    }
    for (const column of columns) {
      this.#forEachOperand(column, (operand) => this.#orders[column].add(orderOf(operand)));
    }
  }

  statesOf(key: number): readonly number[] {
    return this.#states[key]!;
  }

  valueIn(key: number, state: number): Value | undefined {
    return state === none ? this.#initial[key] : this.#values[state];
  }

  /** Whether the predicate's ranges can be compared with every key and value in the table. */
  isComparable(predicate: Predicate): boolean {
    return columns.every((column) => {
      const order = isRange(predicate[column]) ? orderOfCondition(predicate[column]) : undefined;
      const orders = this.#orders[column];
      return order === undefined || orders.size === Number(orders.has(order));
    });
  }

  /** Returns keys that meet the predicate's condition, among them all with a matching state. */
  candidates({ key, value }: Predicate): readonly number[] {
    const byKey = this.#lookUp('key', key);
    if (byKey !== null) {
      return byKey;
    }
    const others = new Set(this.#lookUp('value', value) ?? this.#states.keys());
    return [...others].filter((each) => meets(key, this.#keyValues[each]!));
  }

  /** Returns null if the condition has no bound. */
  #lookUp(column: Column, condition: Predicate[Column]): number[] | null {
    const order = orderOfCondition(condition);
    if (order === undefined) {
      return null;
    }
    const { operands, keys } = this.#indexes[column].getOrInsertComputed(order, () => this.#index(column, order));
    const [from, below] = isRange(condition) ? condition : ([condition, undefined] as [Range[0], undefined]);
    const start = from === null ? 0 : binarySearch(0, keys.length, (i) => operands[i]! >= from);
    let end = start;
    while (
      end < keys.length &&
      (below === undefined ? operands[end] === from : below === null || operands[end]! < below)
    ) {
      end++;
    }
    return keys.slice(start, end);
  }

  #index(column: Column, order: Order): Index {
    const entries: { readonly operand: Ordered; readonly key: number }[] = [];
    this.#forEachOperand(column, (operand, key) => {
      if (orderOf(operand) === order) {
        entries.push({ operand: operand as Ordered, key });
      }
    });
    entries.sort((a, b) => (a.operand < b.operand ? -1 : Number(a.operand > b.operand)));
    return { operands: entries.map(({ operand }) => operand), keys: entries.map(({ key }) => key) };
  }

  #forEachOperand(column: Column, visit: (operand: Value, key: number) => void): void {
    const visitDefined = (operand: Value | undefined, key: number) => operand !== undefined && visit(operand, key);
    (column === 'key' ? this.#keyValues : this.#initial).forEach(visitDefined);
    // A transaction also sees its own intermediate writes, which are no states.
    for (let version = 0; column === 'value' && version < this.#values.length; version++) {
      visitDefined(this.#values[version], this.#versionKeys.at(version));
    }
  }
}
