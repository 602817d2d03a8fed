// Checks session guarantees in list-append histories. The longest list read from a key gives the
// *order* of that key's appends, and an element's *position* is its index in that list.

import { describeSession, isCommitted, type ReportAnomaly } from '../analysis.ts';
import { none } from '../versions.ts';
import { formatRead, hasUnknownPosition, isAmbiguous, isCompatible, type ListOrder } from './list-order.ts';

/**
 * One process's view of one key: the longest list it has read so far, and the last element it has
 * appended.
 */
interface Session {
  /** The micro-operation that read the longest list, or `none`. */
  read: number;
  /** The length of the longest list that the process has read. */
  readLength: number;
  /** The micro-operation that appended the last element, or `none`. */
  append: number;
  /**
   * The position of the last element that the process appended, or Infinity if no read observed
   * that element.
   */
  appendPosition: number;
}

/**
 * Checks per-key session guarantees (Terry et al. 1994, Bailis et al. 2014). Each process must see
 * versions in order (non-monotonic-reads) and must see its own appends (missing-your-writes). Each
 * of its appends must follow its earlier appends (non-monotonic-writes) and everything it has read
 * (missing-read-write-dependency).
 */
export function reportSessionAnomalies(order: ListOrder, report: ReportAnomaly): void {
  const { count, processes, versions } = order.transactions;
  const sessions = new Map<number, Session>();
  for (let transaction = 0; transaction < count; transaction++) {
    if (!isCommitted(order.transactions, transaction)) {
      continue;
    }
    const sessionFor = (key: number): Session => {
      const id = processes[transaction]! * versions.keyCount + key;
      return sessions.getOrInsertComputed(id, () => ({
        read: none,
        readLength: 0,
        append: none,
        appendPosition: none,
      }));
    };

    // Check all accesses before recording any, because session guarantees do not constrain the
    // order within a transaction.
    const accesses = orderedAccesses(order, transaction);
    for (const access of accesses) {
      checkAccess(order, sessionFor(access.key), access, report);
    }
    for (const access of accesses) {
      recordAccess(sessionFor(access.key), access);
    }
  }
}

/** A read or an append, placed in the order of its key. */
interface Access {
  readonly mop: number;
  readonly key: number;
  readonly isAppend: boolean;
  /**
   * For a read, the length of its list. For an append, the position of its element, or Infinity if
   * no read observed it.
   */
  readonly position: number;
}

/**
 * Returns a transaction's accesses that can be placed in their key's order, except reads of keys
 * that it has already appended to.
 */
function orderedAccesses(order: ListOrder, transaction: number): Access[] {
  const { starts, keys, writes, operands, versions } = order.transactions;
  const accesses: Access[] = [];
  const writtenKeys = new Set<number>();
  for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
    const key = keys[mop]!;
    // The id of the element that was appended, or of the list that was read.
    const operand = operands[mop]!;
    // Skip a key to which several transactions may have appended the same value.
    if (isAmbiguous(versions, key)) {
      continue;
    }

    const isAppend = writes[mop] === 1;
    if (isAppend && !hasUnknownPosition(order, operand)) {
      const position = order.positions[operand]!;
      accesses.push({ mop, key, isAppend, position: position === none ? Number.POSITIVE_INFINITY : position });
      writtenKeys.add(key);
    } else if (!isAppend && !writtenKeys.has(key) && isCompatible(order, operand)) {
      accesses.push({ mop, key, isAppend, position: order.lists.length(operand) });
    }
  }
  return accesses;
}

function checkAccess(
  order: ListOrder,
  session: Session,
  { mop, isAppend, position }: Access,
  report: ReportAnomaly,
): void {
  const reportAfter = (earlier: number, kind: string): void =>
    report(kind, order.transactions.owners[mop]!, () => describeViolation(order, earlier, mop));

  if (isAppend) {
    if (session.appendPosition > position) {
      reportAfter(session.append, 'non-monotonic-writes');
    }
    if (session.readLength > position) {
      reportAfter(session.read, 'missing-read-write-dependency');
    }
  } else {
    if (session.readLength > position) {
      reportAfter(session.read, 'non-monotonic-reads');
    }
    // The read missed the process's own append if the list ends before that element's position.
    if (session.appendPosition >= position) {
      reportAfter(session.append, 'missing-your-writes');
    }
  }
}

function recordAccess(session: Session, { mop, isAppend, position }: Access): void {
  if (isAppend && position > session.appendPosition) {
    session.append = mop;
    session.appendPosition = position;
  } else if (!isAppend && position > session.readLength) {
    session.read = mop;
    session.readLength = position;
  }
}

/**
 * Describes two micro-operations by the same process, of which the second is not ordered after the
 * first.
 */
function describeViolation(order: ListOrder, first: number, second: number) {
  const { transactions } = order;
  const { keys, operands, writes, versions } = transactions;
  const describeOp = (mop: number): string => {
    if (writes[mop] === 0) {
      return `read ${formatRead(order, mop)}`;
    }
    return `appended ${versions.format(operands[mop]!)} to ${versions.formatKey(keys[mop]!)}`;
  };
  const suffix = writes[second] === 1 ? ', which is ordered earlier in the list' : '';
  return describeSession(transactions, [first, second], describeOp, suffix);
}
