import { getOrCreate } from '../../../base/multimap.ts';
import { describeSession, isCommitted, type ReportAnomaly } from '../analysis.ts';
import { none } from '../versions.ts';
import { formatRead, isAmbiguous, isCompatible, type ListOrder } from './list-order.ts';

/**
 * One process's view of one key: the longest list it has read so far, and the last element it has
 * appended.
 */
interface Session {
  read: number;
  /** The length of the longest list that the process has read. */
  length: number;
  append: number;
  /**
   * The position of the last element that the process appended, or Infinity if no read observed
   * that element.
   */
  position: number;
}

/**
 * Checks per-key session guarantees (Terry et al. 1994, Bailis et al. 2014). Each process must see
 * versions in order (non-monotonic-reads) and must see its own appends (missing-your-writes). Each
 * of its appends must follow its earlier appends (non-monotonic-writes) and everything it has read
 * (missing-read-write-dependency).
 */
export function reportSessionAnomalies(order: ListOrder, report: ReportAnomaly): void {
  const { transactions, lists, shared, positions } = order;
  const { count, starts, keys, writes, operands, processes, versions } = transactions;
  const sessions = new Map<number, Session>();
  for (let transaction = 0; transaction < count; transaction++) {
    if (!isCommitted(transactions, transaction)) {
      continue;
    }
    const start = starts[transaction]!;
    const end = starts[transaction + 1]!;
    const writtenKeys = new Set<number>();
    const updates: (() => void)[] = [];
    for (let mop = start; mop < end; mop++) {
      const key = keys[mop]!;
      const operand = operands[mop]!;
      if (isAmbiguous(versions, key)) {
        continue;
      }
      const id = processes[transaction]! * versions.keyCount + key;
      const session = getOrCreate(sessions, id, () => ({ read: none, length: 0, append: none, position: none }));
      if (writes[mop] === 1) {
        const position = positions[operand]!;
        // Skip an element that appears only in reads that contradict the key's longest list. Its
        // position in the append order is unknown.
        if (position === none && lists.isSeen(operand)) {
          continue;
        }
        const rank = position === none ? Number.POSITIVE_INFINITY : position;
        writtenKeys.add(key);
        if (session.position > rank) {
          reportViolation(order, report, 'non-monotonic-writes', session.append, mop);
        }
        if (session.length > rank) {
          reportViolation(order, report, 'missing-read-write-dependency', session.read, mop);
        }
        updates.push(() => {
          if (session.append === none || rank > session.position) {
            Object.assign(session, { append: mop, position: rank });
          }
        });
      } else if (!writtenKeys.has(key) && isCompatible(lists, shared, operand)) {
        const length = lists.length(operand);
        if (session.length > length) {
          reportViolation(order, report, 'non-monotonic-reads', session.read, mop);
        }
        if (session.position >= length) {
          reportViolation(order, report, 'missing-your-writes', session.append, mop);
        }
        updates.push(() => {
          if (length > session.length) {
            Object.assign(session, { read: mop, length });
          }
        });
      }
    }
    // Apply the transaction's reads and writes to the session only at the end, because session
    // guarantees do not constrain the order within a transaction.
    for (const update of updates) {
      update();
    }
  }
}

/**
 * Reports that two micro-operations by the same process violate a session guarantee, because the
 * second is not ordered after the first.
 */
function reportViolation(order: ListOrder, report: ReportAnomaly, kind: string, first: number, second: number): void {
  const { transactions } = order;
  const { keys, operands, writes, versions } = transactions;
  const describeOp = (mop: number): string => {
    if (writes[mop] === 0) {
      return `read ${formatRead(order, mop)}`;
    }
    return `appended ${versions.format(operands[mop]!)} to ${versions.formatKey(keys[mop]!)}`;
  };
  const suffix = writes[second] === 1 ? ', which is ordered earlier in the list' : '';
  report(kind, transactions.owners[second]!, () => describeSession(transactions, [first, second], describeOp, suffix));
}
