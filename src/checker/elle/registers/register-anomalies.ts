// Finds the anomalies of register histories that can be detected without knowing the order of
// writes. The README of `elle/` has a table of their names.
//
// Mops and versions are represented by numbers (see `transactions.ts`). These arrays are indexed by
// mop: `owners` has its transaction, `keys` its key, `operands` the version that it read or wrote,
// and `writes` has 1 for a write.

import { beganAfter, isCommitted, operationIndices, type ReportAnomaly, txnName, writerOf } from '../analysis.ts';
import { describeLostUpdate, LostUpdateDetector } from '../lost-updates.ts';
import { linkMopsByKey, type Transactions } from '../transactions.ts';
import { none } from '../versions.ts';
import { stateOf } from './accesses.ts';

/**
 * Reports anomalies within a single read (G1a, garbage-read, G1b) or a single transaction
 * (missed-own-write, internal, future-read, lost-update). `intermediate` has 1 for each write that
 * its own transaction overwrote. `isAmbiguous` returns true for a key if several transactions may
 * have written the same value to it.
 */
export function reportRegisterAnomalies(
  transactions: Transactions,
  intermediate: Uint8Array,
  isAmbiguous: (key: number) => boolean,
  report: ReportAnomaly,
): void {
  const scan = new RegisterScan(transactions, isAmbiguous, report);
  scan.checkReads(intermediate);
  scan.checkTransactions();
}

class RegisterScan {
  readonly #transactions: Transactions;
  readonly #isAmbiguous: (key: number) => boolean;
  readonly #report: ReportAnomaly;
  /** For each micro-operation, its transaction's previous one on the same key, or `none`. */
  readonly #previous: Int32Array;

  constructor(transactions: Transactions, isAmbiguous: (key: number) => boolean, report: ReportAnomaly) {
    this.#transactions = transactions;
    this.#isAmbiguous = isAmbiguous;
    this.#report = report;
    this.#previous = linkMopsByKey(transactions);
  }

  #reportGarbage(mop: number, problem: string): void {
    const { owners, operands, versions } = this.#transactions;
    const detail = () => `${problem}${versions.originHint(operands[mop]!, '--initial or --partial')}`;
    this.#reportRead('garbage-read', mop, [owners[mop]!], detail);
  }

  /** Checks where each value that was read came from. */
  checkReads(intermediate: Uint8Array): void {
    const transactions = this.#transactions;
    const { owners, writes, keys, operands, versions } = transactions;
    for (let mop = 0; mop < owners.length; mop++) {
      const version = operands[mop]!;
      if (writes[mop] === 1 || version === none || versions.absences.has(version) || this.#isAmbiguous(keys[mop]!)) {
        continue;
      }

      const reader = owners[mop]!;
      const write = versions.writers.at(version);
      if (versions.isGarbage(version)) {
        this.#reportGarbage(mop, 'which no transaction wrote');
      } else if (versions.isAborted(version)) {
        const failed = owners[versions.failedWriters.at(version)]!;
        if (beganAfter(transactions, failed, reader)) {
          this.#reportGarbage(mop, 'which no transaction had yet tried to write');
          continue;
        }
        this.#reportRead(
          'G1a',
          mop,
          [failed, reader],
          () => `written by ${txnName(transactions, failed)}, which failed`,
        );
      } else if (intermediate[write] === 1 && owners[write] !== reader) {
        const other = owners[write]!;
        this.#reportRead(
          'G1b',
          mop,
          [other, reader],
          () => `which ${txnName(transactions, other)} wrote and later overwrote`,
        );
      }
    }
  }

  /** Checks each committed transaction by itself, and then reports the lost updates among them. */
  checkTransactions(): void {
    const transactions = this.#transactions;
    const { count, owners, keys, operands, versions } = transactions;
    const stateReadBy = (read: number): number => stateOf(transactions, keys[read]!, operands[read]!);
    const updates = new LostUpdateDetector(transactions, versions.count + versions.keyCount, stateReadBy);
    for (let transaction = 0; transaction < count; transaction++) {
      if (isCommitted(transactions, transaction)) {
        this.#checkTransaction(transaction, updates);
      }
    }

    for (const lost of updates.lost) {
      const { read } = lost[0]!;
      const lastWriter = owners[lost.at(-1)!.write]!;
      this.#report('lost-update', lastWriter, () =>
        describeLostUpdate(transactions, lost, this.#formatOperand(read), 'wrote it'),
      );
    }
  }

  /**
   * Checks that each read returns what the transaction itself last read or wrote at that key. Also
   * passes the writes to `updates`, and checks that none of them was read in advance.
   */
  #checkTransaction(transaction: number, updates: LostUpdateDetector): void {
    const { starts, writes, keys, operands } = this.#transactions;
    const reportedKinds = new Set<string>();
    for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
      const before = this.#previous[mop]!;
      if (before === none || this.#isAmbiguous(keys[mop]!)) {
        continue;
      }

      if (writes[mop] === 1) {
        updates.addWrite(mop, this.#previous);
        this.#checkFutureRead(mop);
      } else if (operands[mop] !== operands[before]) {
        const expected = operands[before]!;
        const isOwnWrite = expected !== none && writerOf(this.#transactions, expected) === transaction;
        const kind = isOwnWrite ? 'missed-own-write' : 'internal';
        if (reportedKinds.has(kind)) {
          continue;
        }
        reportedKinds.add(kind);
        if (isOwnWrite && this.#transactions.versions.absences.has(expected)) {
          this.#reportUndeleted(mop);
          continue;
        }
        const verb = isOwnWrite ? 'written' : 'read';
        this.#reportRead(
          kind,
          mop,
          [transaction],
          () => `although it had ${verb} ${this.#formatOperand(before)} itself`,
        );
      }
    }
  }

  #reportUndeleted(read: number): void {
    const transactions = this.#transactions;
    const reader = transactions.owners[read]!;
    const key = transactions.versions.formatKey(transactions.keys[read]!);
    this.#report('missed-own-write', reader, () => ({
      sentence: `${txnName(transactions, reader)} found row ${key}, although it had deleted it itself.`,
      operations: operationIndices(transactions, [reader]),
      details: { key },
    }));
  }

  /** Reports future-read if the transaction read a value that it only wrote later. */
  #checkFutureRead(write: number): void {
    const { owners, writes, operands } = this.#transactions;
    for (let before = this.#previous[write]!; before !== none; before = this.#previous[before]!) {
      if (writes[before] === 0 && operands[before] === operands[write]) {
        this.#reportRead('future-read', before, [owners[write]!], () => 'which it only wrote later');
        return;
      }
    }
  }

  /**
   * Reports an anomaly in the read `mop`. The `involved` transactions are its evidence. `detail`
   * completes a sentence such as "T1 read x = 5, ...".
   */
  #reportRead(kind: string, mop: number, involved: readonly number[], detail: () => string): void {
    const transactions = this.#transactions;
    const { owners, keys, versions } = transactions;
    this.#report(kind, owners[mop]!, () => {
      const key = versions.formatKey(keys[mop]!);
      const reader = txnName(transactions, owners[mop]!);
      return {
        sentence: `${reader} read ${key} = ${this.#formatOperand(mop)}, ${detail()}.`,
        operations: operationIndices(transactions, involved),
        details: { key, value: this.#formatOperand(mop) },
      };
    });
  }

  #formatOperand(mop: number): string {
    const version = this.#transactions.operands[mop]!;
    return version === none ? 'nothing' : this.#transactions.versions.format(version);
  }
}
