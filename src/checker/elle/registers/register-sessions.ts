// `owners[mop]` is a mop's transaction. `operands[mop]` is the version that it read or wrote, or
// `none` if it read the initial state.

import { describeSession, isCommitted, type ReportAnomaly } from '../analysis.ts';
import type { Transactions } from '../transactions.ts';
import { none } from '../versions.ts';

/**
 * One process's last read and last write of one key. Each is `none` if there has been no such
 * access.
 */
interface Session {
  read: number;
  written: number;
  /**
   * The versions that the process read before it read a different one. Reading any of them again is
   * a non-monotonic read. Each maps to the process's last read of it.
   */
  readonly superseded: Map<number, number>;
}

/**
 * Checks per-key session guarantees (Terry et al. 1994). Reports only violations that a single
 * process's reads prove regardless of write order: rereading a version after reading a different
 * one (non-monotonic-reads), or reading the initial state after the process's own write
 * (missing-your-writes).
 *
 * Keys for which `isAmbiguous` returns true are skipped, because a read of such a key cannot be
 * traced to a single write.
 */
export function reportRegisterSessions(
  transactions: Transactions,
  isAmbiguous: (key: number) => boolean,
  report: ReportAnomaly,
): void {
  const { count, starts, keys, writes, processes, versions } = transactions;
  const sessions = new Map<number, Session>();
  for (let transaction = 0; transaction < count; transaction++) {
    if (!isCommitted(transactions, transaction)) {
      continue;
    }

    // The transaction's first access to each key. A read is checked only if it is such a first
    // access.
    const firstAccesses = new Map<number, number>();
    const lastWrites = new Map<number, number>();
    for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
      const key = keys[mop]!;
      if (isAmbiguous(key)) {
        continue;
      }
      firstAccesses.getOrInsert(key, mop);
      if (writes[mop] === 1) {
        lastWrites.set(key, mop);
      }
    }

    for (const [key, mop] of firstAccesses) {
      const sessionKey = processes[transaction]! * versions.keyCount + key;
      const session = sessions.getOrInsertComputed(sessionKey, () => ({
        read: none,
        written: none,
        superseded: new Map(),
      }));
      if (writes[mop] === 0) {
        checkRead(transactions, session, mop, report);
      }
      session.written = lastWrites.get(key) ?? session.written;
    }
  }
}

/**
 * Compares the read `mop` with the process's earlier accesses to the key, and records it in
 * `session`.
 */
function checkRead(transactions: Transactions, session: Session, mop: number, report: ReportAnomaly): void {
  const { operands, versions } = transactions;
  const version = operands[mop]!;
  // Skip a read of a value that was never written or was written only by a failed transaction. It
  // is reported as a different anomaly.
  if (version !== none && versions.writers.at(version) === none) {
    return;
  }

  const { read: lastRead, written, superseded } = session;
  const describeOp = (access: number): string => describeAccess(transactions, access);
  const reportViolation = (kind: string, mops: readonly number[]): void =>
    report(kind, transactions.owners[mop]!, () => describeSession(transactions, mops, describeOp));

  if (version === none && written !== none) {
    reportViolation('missing-your-writes', [written, mop]);
  }

  if (lastRead !== none && operands[lastRead] !== version) {
    const earlier = superseded.get(version);
    if (earlier !== undefined) {
      reportViolation('non-monotonic-reads', [earlier, lastRead, mop]);
    } else if (version === none) {
      reportViolation('non-monotonic-reads', [lastRead, mop]);
    }
    superseded.set(operands[lastRead]!, lastRead);
  }
  session.read = mop;
}

function describeAccess({ operands, keys, writes, versions }: Transactions, mop: number): string {
  const key = versions.formatKey(keys[mop]!);
  const operand = operands[mop]!;
  if (operand === none) {
    return `read the initial value of ${key}`;
  }
  const value = versions.format(operand);
  return writes[mop] === 1 ? `wrote ${value} to ${key}` : `read ${key} = ${value}`;
}
