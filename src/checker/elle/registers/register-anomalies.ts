import { isCommitted, operationIndices, type ReportAnomaly, txnName, writerOf } from '../analysis.ts';
import { describeLostUpdate, LostUpdateDetector, type Update } from '../lost-updates.ts';
import type { Transactions } from '../transactions.ts';
import { none } from './versions.ts';

/**
 * Reports anomalies within a single read (G1a, garbage-read, G1b) or a single transaction (missed-own-write, internal, future-read, lost-update).
 * `isAmbiguous` returns true for a key if several transactions may have written the same value to it.
 */
export class RegisterScan {
  readonly #transactions: Transactions;
  readonly #intermediate: Uint8Array;
  readonly #isAmbiguous: (key: number) => boolean;
  readonly #report: ReportAnomaly;

  constructor(
    transactions: Transactions,
    intermediate: Uint8Array,
    isAmbiguous: (key: number) => boolean,
    report: ReportAnomaly,
  ) {
    this.#transactions = transactions;
    this.#intermediate = intermediate;
    this.#isAmbiguous = isAmbiguous;
    this.#report = report;
  }

  checkReads(): void {
    const { owners, writes, keys, operands, versions } = this.#transactions;
    for (let mop = 0; mop < owners.length; mop++) {
      const version = operands[mop] as number;
      if (writes[mop] === 1 || version === none || this.#isAmbiguous(keys[mop] as number)) continue;
      const reader = owners[mop] as number;
      const writer = versions.writers.at(version);
      if (versions.isGarbage(version)) {
        const detail = (): string =>
          `which no transaction wrote${versions.originHint(version, '--initial or --partial')}`;
        this.#reportRead('garbage-read', mop, [reader], detail);
      } else if (versions.isAborted(version)) {
        const failed = owners[versions.failedWriters.at(version)] as number;
        const detail = (): string => `written by ${txnName(this.#transactions, failed)}, which failed`;
        this.#reportRead('G1a', mop, [failed, reader], detail);
      } else if (this.#intermediate[writer] === 1 && owners[writer] !== reader) {
        const other = owners[writer] as number;
        const detail = (): string => `which ${txnName(this.#transactions, other)} wrote and later overwrote`;
        this.#reportRead('G1b', mop, [other, reader], detail);
      }
    }
  }

  checkTransactions(): void {
    const { outcomes, starts, writes, keys, operands, versions } = this.#transactions;
    const slotOf = (read: number): number => {
      const [key, version] = [keys[read] as number, operands[read] as number];
      return version === none ? versions.count + key : version;
    };
    const updates = new LostUpdateDetector(this.#transactions, versions.count + versions.keyCount, slotOf);
    const latest = new Int32Array(versions.keyCount).fill(none);
    const previous = new Int32Array(writes.length).fill(none);
    for (let transaction = 0; transaction < outcomes.length; transaction++) {
      if (!isCommitted(this.#transactions, transaction)) continue;
      const [start, end] = [starts[transaction] as number, starts[transaction + 1] as number];
      const reported = new Set<string>();
      for (let mop = start; mop < end; mop++) {
        const key = keys[mop] as number;
        if (this.#isAmbiguous(key)) continue;
        const before = latest[key] as number;
        previous[mop] = before;
        latest[key] = mop;
        if (before === none) continue;
        if (writes[mop] === 1) {
          updates.addWrite(mop, previous);
          this.#checkFutureRead(mop, previous);
        } else if (operands[mop] !== operands[before]) {
          const expected = operands[before] as number;
          const isOwnWrite = expected !== none && writerOf(this.#transactions, expected) === transaction;
          const kind = isOwnWrite ? 'missed-own-write' : 'internal';
          if (reported.has(kind)) continue;
          reported.add(kind);
          const verb = isOwnWrite ? 'written' : 'read';
          const detail = (): string => `although it had ${verb} ${this.#formatValue(before)} itself`;
          this.#reportRead(kind, mop, [transaction], detail);
        }
      }
      for (let mop = start; mop < end; mop++) latest[keys[mop] as number] = none;
    }
    for (const lost of updates.lost) {
      const { read } = lost[0] as Update;
      const describe = () => describeLostUpdate(this.#transactions, lost, this.#formatValue(read), 'wrote it');
      this.#report('lost-update', describe);
    }
  }

  /** Reports future-read if the transaction read a value that it only wrote later. */
  #checkFutureRead(mop: number, previous: Int32Array): void {
    const { owners, writes, operands } = this.#transactions;
    for (let before = previous[mop] as number; before !== none; before = previous[before] as number) {
      if (writes[before] === 1 || operands[before] !== operands[mop]) continue;
      this.#reportRead('future-read', before, [owners[mop] as number], () => 'which it only wrote later');
      return;
    }
  }

  #reportRead(kind: string, mop: number, involved: readonly number[], detail: () => string): void {
    const { owners, keys, versions } = this.#transactions;
    this.#report(kind, () => {
      const key = versions.formatKey(keys[mop] as number);
      const reader = txnName(this.#transactions, owners[mop] as number);
      return {
        sentence: `${reader} read ${key} = ${this.#formatValue(mop)}, ${detail()}.`,
        operations: operationIndices(this.#transactions, involved),
        details: { key, value: this.#formatValue(mop) },
      };
    });
  }

  #formatValue(mop: number): string {
    const { operands, versions } = this.#transactions;
    const version = operands[mop] as number;
    return version === none ? 'nothing' : versions.format(version);
  }
}
