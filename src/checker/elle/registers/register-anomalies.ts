import { isCommitted, operationIndices, type ReportAnomaly, txnName, writerOf } from '../analysis.ts';
import { describeLostUpdate, LostUpdateDetector } from '../lost-updates.ts';
import type { Transactions } from '../transactions.ts';
import { none } from '../versions.ts';

/**
 * Reports anomalies within a single read (G1a, garbage-read, G1b) or a single transaction
 * (missed-own-write, internal, future-read, lost-update). `isAmbiguous` returns true for a key if
 * several transactions may have written the same value to it.
 */
export function reportRegisterAnomalies(
  transactions: Transactions,
  intermediate: Uint8Array,
  isAmbiguous: (key: number) => boolean,
  report: ReportAnomaly,
): void {
  const { count, starts, owners, writes, keys, operands, versions } = transactions;
  const formatOperand = (mop: number): string => (operands[mop] === none ? 'nothing' : versions.format(operands[mop]!));
  const reportRead = (kind: string, mop: number, involved: readonly number[], detail: () => string): void =>
    report(kind, owners[mop]!, () => {
      const key = versions.formatKey(keys[mop]!);
      const reader = txnName(transactions, owners[mop]!);
      return {
        sentence: `${reader} read ${key} = ${formatOperand(mop)}, ${detail()}.`,
        operations: operationIndices(transactions, involved),
        details: { key, value: formatOperand(mop) },
      };
    });

  for (let mop = 0; mop < owners.length; mop++) {
    const version = operands[mop]!;
    if (writes[mop] === 1 || version === none || isAmbiguous(keys[mop]!)) {
      continue;
    }
    const reader = owners[mop]!;
    const writer = versions.writers.at(version);
    if (versions.isGarbage(version)) {
      const detail = () => `which no transaction wrote${versions.originHint(version, '--initial or --partial')}`;
      reportRead('garbage-read', mop, [reader], detail);
    } else if (versions.isAborted(version)) {
      const failed = owners[versions.failedWriters.at(version)]!;
      reportRead('G1a', mop, [failed, reader], () => `written by ${txnName(transactions, failed)}, which failed`);
    } else if (intermediate[writer] === 1 && owners[writer] !== reader) {
      const other = owners[writer]!;
      reportRead('G1b', mop, [other, reader], () => `which ${txnName(transactions, other)} wrote and later overwrote`);
    }
  }

  const slotOf = (read: number): number => {
    const key = keys[read]!;
    const version = operands[read]!;
    return version === none ? versions.count + key : version;
  };
  const updates = new LostUpdateDetector(transactions, versions.count + versions.keyCount, slotOf);
  const latest = new Int32Array(versions.keyCount).fill(none);
  const previous = new Int32Array(writes.length).fill(none);
  /** Reports future-read if the transaction read a value that it only wrote later. */
  const checkFutureRead = (write: number): void => {
    for (let before = previous[write]!; before !== none; before = previous[before]!) {
      if (writes[before] === 1 || operands[before] !== operands[write]) {
        continue;
      }
      reportRead('future-read', before, [owners[write]!], () => 'which it only wrote later');
      return;
    }
  };
  for (let transaction = 0; transaction < count; transaction++) {
    if (!isCommitted(transactions, transaction)) {
      continue;
    }
    const start = starts[transaction]!;
    const end = starts[transaction + 1]!;
    const reported = new Set<string>();
    for (let mop = start; mop < end; mop++) {
      const key = keys[mop]!;
      if (isAmbiguous(key)) {
        continue;
      }
      const before = latest[key]!;
      previous[mop] = before;
      latest[key] = mop;
      if (before === none) {
        continue;
      }
      if (writes[mop] === 1) {
        updates.addWrite(mop, previous);
        checkFutureRead(mop);
      } else if (operands[mop] !== operands[before]) {
        const expected = operands[before]!;
        const isOwnWrite = expected !== none && writerOf(transactions, expected) === transaction;
        const kind = isOwnWrite ? 'missed-own-write' : 'internal';
        if (reported.has(kind)) {
          continue;
        }
        reported.add(kind);
        const verb = isOwnWrite ? 'written' : 'read';
        reportRead(kind, mop, [transaction], () => `although it had ${verb} ${formatOperand(before)} itself`);
      }
    }
    for (let mop = start; mop < end; mop++) {
      latest[keys[mop]!] = none;
    }
  }
  for (const lost of updates.lost) {
    const { read } = lost[0]!;
    report('lost-update', owners[lost.at(-1)!.write]!, () =>
      describeLostUpdate(transactions, lost, formatOperand(read), 'wrote it'),
    );
  }
}
