import { IntList } from '../int-list.ts';
import { graphOf } from './cycles/graph.ts';
import { none, type Versions } from './registers/versions.ts';
import { outcomes, type Transactions } from './transactions.ts';

/**
 * The reads and writes through which register transactions affect each other, stored as flat integer arrays. If a transaction writes a key several
 * times, only its last write counts. A read is ignored if the same transaction has already written the key.
 *
 * A *state* is anything that a key can hold: a written value (a version) or the key's initial value. With V versions in total, states 0 to V - 1 are
 * the versions, and state V + k is the initial state of key k.
 */
export interface Accesses {
  /**
   * `reads` holds the states that each transaction read, in read order. Transaction `t` occupies the range [`readBegins[t]`, `readBegins[t + 1]`).
   */
  readonly readBegins: Int32Array;
  readonly reads: Int32Array;
  /**
   * `writes` holds the versions that each transaction wrote, sorted by key. Transaction `t` occupies the range [`writeBegins[t]`,
   * `writeBegins[t + 1]`).
   */
  readonly writeBegins: Int32Array;
  readonly writes: Int32Array;
  /** `writers` maps each state to the transaction that wrote it, or `none`. `keys` maps each state to its key. */
  readonly writers: Int32Array;
  readonly keys: Int32Array;
  readonly keyCount: number;
}

/**
 * Extracts the externally visible reads and writes from a history. `isLeftOut` selects keys to ignore because several transactions may have written
 * the same value to them. A transaction with an unknown outcome is included only if another transaction read from it; otherwise it cannot affect the
 * result.
 */
export function accessesOf(
  transactions: Transactions,
  intermediate: Uint8Array,
  isLeftOut: (key: number) => boolean,
): Accesses {
  const { count, begins, owners, writes: isWrite, keys, operands, versions } = transactions;
  const states = versions.count + versions.keyCount;
  const stateKeys = new Int32Array(states);
  const writers = new Int32Array(states).fill(none);
  const leftOut = Uint8Array.from({ length: versions.keyCount }, (_, key) => (isLeftOut(key) ? 1 : 0));
  for (let version = 0; version < versions.count; version++) {
    const key = versions.keys.at(version);
    stateKeys[version] = key;
    const micro = versions.writers.at(version);
    if (micro !== none && intermediate[micro] !== 1 && leftOut[key] === 0) writers[version] = owners[micro] as number;
  }
  for (let key = 0; key < versions.keyCount; key++) stateKeys[versions.count + key] = key;

  const readBegins = new Int32Array(count + 1);
  const reads = new IntList(owners.length);
  const wasRead = new Uint8Array(count);
  const writtenBy = new Int32Array(versions.keyCount).fill(none);
  for (let transaction = 0; transaction < count; transaction++) {
    for (let micro = begins[transaction] as number; micro < (begins[transaction + 1] as number); micro++) {
      const key = keys[micro] as number;
      if (isWrite[micro] === 1) {
        writtenBy[key] = transaction;
        continue;
      }
      const version = operands[micro] as number;
      const writer = version === none ? none : (writers[version] as number);
      // Whether the read observed the initial state or another transaction's final write. Reads of intermediate or never-written values are reported
      // as separate anomalies.
      const isKnown = version === none || (writer !== none && writer !== transaction);
      if (writtenBy[key] === transaction || leftOut[key] === 1 || !isKnown) continue;
      reads.push(version === none ? versions.count + key : version);
      if (writer !== none) wasRead[writer] = 1;
    }
    readBegins[transaction + 1] = reads.length;
  }

  const happened = (transaction: number): boolean =>
    transactions.outcomes[transaction] === outcomes.ok || wasRead[transaction] === 1;
  const { begins: writeBegins, edges: writes } = graphOf(count, ...written(writers, stateKeys, versions, happened));
  return {
    ...{ readBegins, reads: reads.view(), writeBegins, writes },
    ...{ writers, keys: stateKeys, keyCount: versions.keyCount },
  };
}

/** Returns the accesses with each transaction's reads restricted to the keys that it also writes. */
export function updatesOnly(accesses: Accesses): Accesses {
  const { readBegins, reads, writeBegins, writes, keys, keyCount } = accesses;
  const begins = new Int32Array(readBegins.length);
  const kept = new IntList(reads.length);
  const writtenBy = new Int32Array(keyCount).fill(none);
  for (let transaction = 0; transaction + 1 < readBegins.length; transaction++) {
    for (let at = writeBegins[transaction] as number; at < (writeBegins[transaction + 1] as number); at++) {
      writtenBy[keys[writes[at] as number] as number] = transaction;
    }
    for (let at = readBegins[transaction] as number; at < (readBegins[transaction + 1] as number); at++) {
      const state = reads[at] as number;
      if (writtenBy[keys[state] as number] === transaction) kept.push(state);
    }
    begins[transaction + 1] = kept.length;
  }
  return { ...accesses, readBegins: begins, reads: kept.view() };
}

/** Returns the final writes of all transactions that took effect, sorted by key, as parallel arrays of writers and versions. */
function written(
  writers: Int32Array,
  keys: Int32Array,
  { count, keyCount }: Versions,
  happened: (transaction: number) => boolean,
): [writers: Int32Array, versions: Int32Array] {
  const left = new IntList(count);
  for (let version = 0; version < count; version++) {
    const writer = writers[version] as number;
    if (writer !== none && happened(writer)) left.push(version);
  }
  const versions = left.view();
  const sorted = graphOf(keyCount, placedAt(keys, versions), versions).edges;
  return [placedAt(writers, sorted), sorted];
}

/** Returns a column's values at the given indices. */
function placedAt(column: Int32Array, places: Int32Array): Int32Array {
  const values = new Int32Array(places.length);
  for (let at = 0; at < places.length; at++) values[at] = column[places[at] as number] as number;
  return values;
}
