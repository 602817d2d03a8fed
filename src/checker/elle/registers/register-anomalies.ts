import { isCommitted, operationIndices, type ReportAnomaly, txnName, writerOf } from '../analysis.ts';
import { describeLostUpdate, LostUpdateDetector, type Update } from '../lost-updates.ts';
import type { Transactions } from '../transactions.ts';
import { none } from './versions.ts';

/**
 * Reports anomalies within a single read (G1a, garbage-read, G1b) or a single transaction (missed-own-write, internal, future-read, lost-update).
 * `isAmbiguous` returns true for a key if several transactions may have written the same value to it.
 */
export function reportRegisterAnomalies(
  transactions: Transactions,
  intermediate: Uint8Array,
  isAmbiguous: (key: number) => boolean,
  report: ReportAnomaly,
): void {
  const { count, starts, owners, writes, keys, operands, versions } = transactions;
  const formatOperand = (mop: number): string =>
    operands[mop] === none ? 'nothing' : versions.format(operands[mop] as number);
  const reportRead = (kind: string, mop: number, involved: readonly number[], detail: () => string): void =>
    report(kind, owners[mop] as number, () => {
      const key = versions.formatKey(keys[mop] as number);
      const reader = txnName(transactions, owners[mop] as number);
      return {
        sentence: `${reader} read ${key} = ${formatOperand(mop)}, ${detail()}.`,
        operations: operationIndices(transactions, involved),
        details: { key, value: formatOperand(mop) },
      };
    });

  for (let mop = 0; mop < owners.length; mop++) {
    const version = operands[mop] as number;
    if (writes[mop] === 1 || version === none || isAmbiguous(keys[mop] as number)) continue;
    const reader = owners[mop] as number;
    const writer = versions.writers.at(version);
    if (versions.isGarbage(version)) {
      const detail = () => `which no transaction wrote${versions.originHint(version, '--initial or --partial')}`;
      reportRead('garbage-read', mop, [reader], detail);
    } else if (versions.isAborted(version)) {
      const failed = owners[versions.failedWriters.at(version)] as number;
      reportRead('G1a', mop, [failed, reader], () => `written by ${txnName(transactions, failed)}, which failed`);
    } else if (intermediate[writer] === 1 && owners[writer] !== reader) {
      const other = owners[writer] as number;
      reportRead('G1b', mop, [other, reader], () => `which ${txnName(transactions, other)} wrote and later overwrote`);
    }
  }

  const slotOf = (read: number): number => {
    const [key, version] = [keys[read] as number, operands[read] as number];
    return version === none ? versions.count + key : version;
  };
  const updates = new LostUpdateDetector(transactions, versions.count + versions.keyCount, slotOf);
  const latest = new Int32Array(versions.keyCount).fill(none);
  const previous = new Int32Array(writes.length).fill(none);
  /** Reports future-read if the transaction read a value that it only wrote later. */
  const checkFutureRead = (write: number): void => {
    for (let before = previous[write] as number; before !== none; before = previous[before] as number) {
      if (writes[before] === 1 || operands[before] !== operands[write]) continue;
      reportRead('future-read', before, [owners[write] as number], () => 'which it only wrote later');
      return;
    }
  };
  for (let transaction = 0; transaction < count; transaction++) {
    if (!isCommitted(transactions, transaction)) continue;
    const [start, end] = [starts[transaction] as number, starts[transaction + 1] as number];
    const reported = new Set<string>();
    for (let mop = start; mop < end; mop++) {
      const key = keys[mop] as number;
      if (isAmbiguous(key)) continue;
      const before = latest[key] as number;
      previous[mop] = before;
      latest[key] = mop;
      if (before === none) continue;
      if (writes[mop] === 1) {
        updates.addWrite(mop, previous);
        checkFutureRead(mop);
      } else if (operands[mop] !== operands[before]) {
        const expected = operands[before] as number;
        const isOwnWrite = expected !== none && writerOf(transactions, expected) === transaction;
        const kind = isOwnWrite ? 'missed-own-write' : 'internal';
        if (reported.has(kind)) continue;
        reported.add(kind);
        const verb = isOwnWrite ? 'written' : 'read';
        reportRead(kind, mop, [transaction], () => `although it had ${verb} ${formatOperand(before)} itself`);
      }
    }
    for (let mop = start; mop < end; mop++) latest[keys[mop] as number] = none;
  }
  for (const lost of updates.lost) {
    const { read } = lost[0] as Update;
    report('lost-update', owners[(lost.at(-1) as Update).write] as number, () =>
      describeLostUpdate(transactions, lost, formatOperand(read), 'wrote it'),
    );
  }
}
