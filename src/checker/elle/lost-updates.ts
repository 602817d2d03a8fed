import { abbreviate, formatList } from '../../base/format.ts';
import type { Anomaly } from '../verdict.ts';
import { operationIndices, txnName } from './analysis.ts';
import type { Transactions } from './transactions.ts';
import { none } from './versions.ts';

/**
 * A read of a key followed by a write to that key in the same transaction. The fields identify the
 * two micro-operations.
 */
export interface Update {
  readonly read: number;
  readonly write: number;
}

/**
 * Finds lost updates, in which several transactions read the same version of a key and then write
 * the key. The check does not depend on write order or on later reads, so it catches cases that the
 * cycle search misses.
 */
export class LostUpdateDetector {
  readonly #transactions: Transactions;
  readonly #slotOf: (read: number) => number;
  /**
   * For each version, the first read-then-write found that started from it: `#reads` holds its read
   * and `#writes` its write, or `none`. A second one for the same version is a lost update.
   */
  readonly #reads: Int32Array;
  readonly #writes: Int32Array;
  readonly #conflicts = new Map<number, Update[]>();

  /**
   * A *slot* is a number below `slots` that identifies one version of one key. `slotOf` returns the
   * slot of the version that a read observed, or `none` if it is unknown.
   */
  constructor(transactions: Transactions, slots: number, slotOf: (read: number) => number) {
    this.#transactions = transactions;
    this.#slotOf = slotOf;
    this.#reads = new Int32Array(slots).fill(none);
    this.#writes = new Int32Array(slots).fill(none);
  }

  /**
   * Records a write by a committed transaction. If it is the transaction's first write to the key
   * and follows a read of a known version of that key, returns the last such read. Otherwise
   * returns `none`.
   *
   * `previous` links each micro-operation to the same transaction's previous one on the same key.
   */
  addWrite(write: number, previous: Int32Array): number {
    const { writes } = this.#transactions;
    // A transaction has at most one update per key: its first write to the key, paired with the
    // last read before that write.
    for (let before = previous[write]!; before !== none; before = previous[before]!) {
      if (writes[before] === 1) {
        return none;
      }
    }

    const read = previous[write]!;
    const slot = read === none ? none : this.#slotOf(read);
    if (slot === none) {
      return none;
    }

    if (this.#reads[slot] === none) {
      this.#reads[slot] = read;
      this.#writes[slot] = write;
      return read;
    }

    const first = { read: this.#reads[slot]!, write: this.#writes[slot]! };
    this.#conflicts.getOrInsert(slot, [first]).push({ read, write });
    return read;
  }

  /** The lost updates: groups of two or more updates that started from the same version. */
  get lost(): Iterable<readonly Update[]> {
    return this.#conflicts.values();
  }
}

/** The maximum number of transactions named in a sentence. */
const maxListed = 3;

/**
 * Describes a lost update in a sentence. `readText` is the display text for the version that all
 * the transactions read.
 */
export function describeLostUpdate(
  transactions: Transactions,
  updates: readonly Update[],
  readText: string,
  verb: string,
): Omit<Anomaly, 'kind'> {
  const { owners, keys, operands, versions } = transactions;
  const writers = updates.map(({ write }) => owners[write]!);
  const names = abbreviate(writers, maxListed, (writer) => txnName(transactions, writer));
  const values = updates.slice(0, maxListed).map(({ write }) => versions.format(operands[write]!));
  const firstWrite = updates[0]!.write;
  const key = versions.formatKey(keys[firstWrite]!);
  const quantifier = updates.length === 2 ? 'both' : 'all';
  const reading = `${formatList(names)} ${quantifier} read ${key} = ${readText}`;
  const writing = `${verb} (${values.join(', ')})`;
  return {
    sentence: `${reading} and then ${writing}, so at most one of them saw the version that it overwrote.`,
    operations: operationIndices(transactions, writers),
    details: { key },
  };
}
