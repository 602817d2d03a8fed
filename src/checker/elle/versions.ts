import { truncateMiddle } from '../../base/format.ts';
import { IntList } from '../../base/int-list.ts';
import { stringify } from '../../base/stringify.ts';
import { swapNumericType } from '../linearizability/values.ts';

/** A sentinel for a missing version, micro-operation, transaction or position. */
export const none = -1;

/** Thrown for a value that no read could have returned. */
export class InvalidValueError extends Error {}

/**
 * Assigns numbers to keys and their versions (list elements or register values). Numbers are
 * zero-based and assigned in order of appearance. A workload should write each value to a key only
 * once, so that a value identifies its version. `duplicateWrites` records the exceptions.
 */
export class Versions {
  readonly #keyIds = new Map<Value, number>();
  /** The keys that have appeared only as names in maps, by name. */
  readonly #namedKeys = new Map<string, number>();
  /** For each key, a map from value to version. */
  readonly #versionIds: Map<Value, number>[] = [];
  readonly keyValues: Value[] = [];
  /** Each version's value. */
  readonly values: Value[] = [];
  /** Each version's key. */
  readonly keys = new IntList();
  /**
   * For each version, the micro-operation that wrote it, or `none`. Writes by failed transactions
   * are excluded.
   */
  readonly writers = new IntList();
  /** For each version, the micro-operation that wrote it in a failed transaction, or `none`. */
  readonly failedWriters = new IntList();
  /**
   * Tracks values that were written to the same key more than once, not counting failed
   * transactions. Maps the version to the micro-operation of its second write. A read of such a
   * value does not reveal which write it saw.
   */
  readonly duplicateWrites = new Map<number, number>();
  /**
   * The keys to which some value was written more than once, so that their reads cannot be checked.
   * Maps each to the first such version.
   */
  readonly ambiguous = new Map<number, number>();
  /** The versions in which the key has no row. Each delete writes one of its own, a tombstone. */
  readonly absences = new Set<number>();
  /** The versions whose write was called an insert. Only sentences tell them from others. */
  readonly inserts = new Set<number>();

  /**
   * Returns the number of the key that appears as `raw` in the history. A new key gets the next
   * number.
   */
  keyOf(raw: unknown): number {
    const value = toValue(raw);
    let key = this.#keyIds.get(value);
    if (key === undefined) {
      key = this.#namedKeys.get(`${value}`) ?? this.#addKey(value);
      this.#namedKeys.delete(`${value}`);
      this.#keyIds.set(value, key);
      this.keyValues[key] = value;
    }
    return key;
  }

  /**
   * Like `keyOf`, for a name in a map. Maps turn numbers into text, so `"1"` is also the key 1. If
   * the key is new, the first micro-operation that names it decides.
   */
  keyNamed(name: string): number {
    const number = /^(0|-?[1-9]\d*)$/.test(name) ? BigInt(name) : name;
    const value = Number.isSafeInteger(Number(number)) && number !== name ? Number(number) : number;
    const known = this.#keyIds.get(name) ?? this.#keyIds.get(value);
    return known ?? this.#namedKeys.getOrInsertComputed(name, () => this.#addKey(value));
  }

  #addKey(value: Value): number {
    this.#versionIds.push(new Map());
    return this.keyValues.push(value) - 1;
  }

  /** Returns a new version among the `absences`. */
  addAbsence(key: number): number {
    const version = this.idOf(key, `${jsonPrefix}absence ${this.count}`);
    this.absences.add(version);
    return version;
  }

  get keyCount(): number {
    return this.keyValues.length;
  }

  get count(): number {
    return this.values.length;
  }

  /** Returns the version with this value, creating it if needed. */
  idOf(key: number, value: Value): number {
    const ids = this.#versionIds[key]!;
    let id = ids.get(value);
    if (id === undefined) {
      id = this.values.length;
      ids.set(value, id);
      this.values.push(value);
      this.keys.push(key);
      this.writers.push(none);
      this.failedWriters.push(none);
    }
    return id;
  }

  versionsOf(key: number): number[] {
    return [...(this.#versionIds[key]?.values() ?? [])];
  }

  /**
   * Records a write by a transaction that did not fail. This write counts as the source of the
   * version even if a failed transaction wrote the same value.
   */
  recordWrite(version: number, microOperation: number): void {
    if (this.writers.at(version) === none) {
      this.writers.set(version, microOperation);
    } else if (!this.duplicateWrites.has(version)) {
      this.duplicateWrites.set(version, microOperation);
      this.ambiguous.getOrInsert(this.keys.at(version), version);
    }
  }

  formatKey(key: number): string {
    return formatValue(this.keyValues[key] ?? '');
  }

  format(version: number): string {
    if (this.absences.has(version)) {
      return this.isGarbage(version) ? 'nothing' : 'a tombstone';
    }
    return formatValue(this.values[version] ?? '');
  }

  /** Formats a version's key and value for use in a sentence. */
  labels(version: number): { readonly key: string; readonly value: string } {
    return { key: this.formatKey(this.keys.at(version)), value: this.format(version) };
  }

  /**
   * Returns a hint for the report when a read returned a value that nobody wrote. If the same value
   * was written with a different type (`1` versus `"1"`), the hint says so. Otherwise it suggests
   * declaring an initial value with the command-line flags in `options`.
   */
  originHint(version: number, options: string): string {
    const other = swapNumericType(this.values[version]);
    const otherVersion = other === undefined ? undefined : this.#versionIds[this.keys.at(version)]?.get(other);
    if (otherVersion === undefined || this.isGarbage(otherVersion)) {
      return ` (if it predates the history, pass ${options})`;
    }
    const type = typeof other === 'number' ? 'number' : 'string';
    return ` (${other} was written as a ${type})`;
  }

  /** Whether only a failed transaction wrote the version. */
  isAborted(version: number): boolean {
    return this.writers.at(version) === none && this.failedWriters.at(version) !== none;
  }

  /** Whether the version was never written by any transaction. */
  isGarbage(version: number): boolean {
    return this.writers.at(version) === none && this.failedWriters.at(version) === none;
  }
}

/**
 * A key or value from the history, in a form that a Map compares by content. Anything else, such as
 * an array or object, is serialized to a string.
 */
export type Value = string | number | bigint | boolean;

/**
 * The prefix of serialized arrays, objects and other such values. It keeps the array `[1]` distinct
 * from the string `"[1]"`.
 */
const jsonPrefix = '\0';

export function toValue(raw: unknown): Value {
  switch (typeof raw) {
    case 'number':
    case 'string':
    case 'bigint':
    case 'boolean':
      return raw;
    default:
      return jsonPrefix + stringify(raw);
  }
}

/** Formats a value for use in a sentence: a plain word without quotes, anything else as JSON. */
export function formatValue(value: Value): string {
  if (typeof value !== 'string') {
    return stringify(value);
  }
  if (value.startsWith(jsonPrefix)) {
    return truncateMiddle(value.slice(jsonPrefix.length));
  }
  const isPlainWord = /^[\w.-]+$/.test(value) && !/^\d/.test(value);
  return isPlainWord ? value : truncateMiddle(JSON.stringify(value));
}

/** The maximum number of list elements shown in a sentence. */
const maxListedElements = 8;

/**
 * Formats a list for use in a sentence, such as `[1 2 3]`. For a long list, only the tail is shown,
 * since it matters most.
 */
export function formatElements(elements: readonly Value[]): string {
  const last = elements.slice(-maxListedElements).map(formatValue).join(' ');
  return elements.length > maxListedElements ? `[... ${last}]` : `[${last}]`;
}
