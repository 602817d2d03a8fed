import { entryOf } from '../../../base/multimap.ts';
import { describeSession, isCommitted, type Report } from '../analysis.ts';
import type { Transactions } from '../transactions.ts';
import { none } from './versions.ts';

/** One process's last read and last write of one key. Each is `none` if there has been no such access. */
interface Session {
  read: number;
  written: number;
  /**
   * The versions that the process read before it read a different one. Reading any of them again is a non-monotonic read. Each maps to the process's
   * last read of it.
   */
  readonly left: Map<number, number>;
}

/**
 * Checks per-key session guarantees (Terry et al. 1994). Reports only violations that a single process's reads prove regardless of write order:
 * rereading a version after reading a different one (non-monotonic-reads), or reading the initial state after the process's own write
 * (missing-your-writes).
 */
export function reportRegisterSessions(
  transactions: Transactions,
  isUnclear: (key: number) => boolean,
  report: Report,
): void {
  const { count, begins, keys, writes, processes, versions } = transactions;
  const sessions = new Map<number, Session>();
  for (let transaction = 0; transaction < count; transaction++) {
    if (!isCommitted(transactions, transaction)) continue;
    // The transaction's first access to each key. Later accesses to the same key are ignored.
    const first = new Map<number, number>();
    const written = new Map<number, number>();
    for (let micro = begins[transaction] as number; micro < (begins[transaction + 1] as number); micro++) {
      const key = keys[micro] as number;
      if (isUnclear(key)) continue;
      if (!first.has(key)) first.set(key, micro);
      if (writes[micro] === 1) written.set(key, micro);
    }
    for (const [key, micro] of first) {
      const name = (processes[transaction] as number) * versions.keyCount + key;
      const session = entryOf(sessions, name, () => ({ read: none, written: none, left: new Map() }));
      if (writes[micro] === 0) takeRead(transactions, session, micro, report);
      session.written = written.get(key) ?? session.written;
    }
  }
}

function takeRead(transactions: Transactions, session: Session, micro: number, report: Report): void {
  const { operands, keys, writes, versions } = transactions;
  const version = operands[micro] as number;
  // Skip a read of a value that was never written or was written only by a failed transaction. It is reported as a different anomaly.
  if (version !== none && versions.writers.at(version) === none) return;
  const { read: last, written, left } = session;
  const key = versions.keyText(keys[micro] as number);
  const did = (each: number): string => {
    const found = operands[each] as number;
    if (found === none) return `read ${key} as it was at first`;
    const value = versions.text(found);
    return writes[each] === 1 ? `wrote ${value} to ${key}` : `read ${key} = ${value}`;
  };
  const tell = (kind: string, micros: readonly number[]): void =>
    report(kind, () => describeSession(transactions, micros, did));
  if (version === none && written !== none) tell('missing-your-writes', [written, micro]);
  if (last !== none && operands[last] !== version) {
    const earlier = left.get(version);
    if (earlier !== undefined) tell('non-monotonic-reads', [earlier, last, micro]);
    else if (version === none) tell('non-monotonic-reads', [last, micro]);
    left.set(operands[last] as number, last);
  }
  session.read = micro;
}
