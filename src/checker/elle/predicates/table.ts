// The keys of a history as the rows of a table: the states that each can have, and which rows a
// predicate concerns. A *state* is a version that a transaction installed, or `none` for the start.

import { binarySearch } from '../../../base/binary-search.ts';
import type { Transactions } from '../transactions.ts';
import { none, type Value } from '../versions.ts';
import { isRange, matches, type Ordered, orderOf, orderOfCondition, type Predicate, type Range } from './predicate.ts';

const columns = ['key', 'value'] as const;

interface IndexEntry {
  readonly operand: Ordered;
  readonly key: number;
}

export class Table {
  readonly #transactions: Transactions;
  readonly #initial: readonly (Value | undefined)[];
  readonly #states: number[][];
  readonly #indexes = new Map<string, readonly IndexEntry[]>();
  #orders: Record<'key' | 'value', ReadonlySet<unknown>> | undefined;

  /**
   * `initial` has the value of each key at the start. `intermediate` has 1 for each write that its
   * own transaction overwrote.
   */
  constructor(transactions: Transactions, initial: readonly (Value | undefined)[], intermediate: Uint8Array) {
    const { versions } = transactions;
    this.#transactions = transactions;
    this.#initial = initial;
    this.#states = versions.keyValues.map(() => [none]);
    for (let version = 0; version < versions.count; version++) {
      const write = versions.writers.at(version);
      if (write !== none && intermediate[write] === 0) {
        this.#states[versions.keys.at(version)]!.push(version);
      }
    }
  }

  statesOf(key: number): readonly number[] {
    return this.#states[key]!;
  }

  matches(predicate: Predicate, key: number, state: number): boolean {
    return matches(predicate, this.#transactions.versions.keyValues[key]!, this.#valueOf(key, state));
  }

  /** Whether the predicate's ranges can be compared with every key and value in the table. */
  isComparable(predicate: Predicate): boolean {
    const { keyValues } = this.#transactions.versions;
    this.#orders ??= {
      key: new Set(keyValues.map(orderOf)),
      value: new Set(
        this.#states.flatMap((states, key) => states.flatMap((state) => this.#valueOf(key, state) ?? []).map(orderOf)),
      ),
    };
    return columns.every((column) => {
      const order = isRange(predicate[column]) ? orderOfCondition(predicate[column]) : undefined;
      return order === undefined || this.#orders![column].isSubsetOf(new Set([order]));
    });
  }

  /** Returns each key that may have a matching version, and perhaps others. */
  candidates(predicate: Predicate): Iterable<number> {
    for (const column of columns) {
      const condition = predicate[column];
      const order = orderOfCondition(condition);
      if (order !== undefined) {
        const index = this.#indexes.getOrInsertComputed(`${column} ${order}`, () => this.#index(column, order));
        return keysIn(index, condition as Range | Ordered);
      }
    }
    return this.#states.keys();
  }

  #index(column: 'key' | 'value', order: string): IndexEntry[] {
    const { versions } = this.#transactions;
    const entries = versions.keyValues.flatMap((name, key) => {
      const operands =
        column === 'key' ? [name] : [none, ...versions.versionsOf(key)].map((state) => this.#valueOf(key, state));
      return operands.filter((operand) => orderOf(operand) === order).map((operand) => ({ operand, key }));
    }) as IndexEntry[];
    return entries.sort((a, b) => (a.operand < b.operand ? -1 : Number(a.operand > b.operand)));
  }

  #valueOf(key: number, state: number): Value | undefined {
    const { versions } = this.#transactions;
    if (state === none) {
      return this.#initial[key];
    }
    return versions.absences.has(state) ? undefined : versions.values[state];
  }
}

function keysIn(index: readonly IndexEntry[], condition: Range | Ordered): Set<number> {
  const first = (isReached: (operand: Ordered) => boolean): number =>
    binarySearch(0, index.length, (i) => isReached(index[i]!.operand));
  const [from, below] = isRange(condition) ? condition : [condition, undefined];
  const start = first((operand) => from === null || operand >= from);
  const end = first((operand) => (below === undefined ? operand > from : below !== null && operand >= below));
  const keys = new Set<number>();
  for (let i = start; i < end; i++) {
    keys.add(index[i]!.key);
  }
  return keys;
}
