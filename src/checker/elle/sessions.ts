import { entryOf } from '../../base/multimap.ts';
import { describeSession, isCommitted, type Report } from './analysis.ts';
import { isAmbiguous, isOnTrunk, type ListOrder } from './lists/list-order.ts';
import { none, shownList } from './registers/versions.ts';

/** One process's view of one key: the longest list it has read so far, and the last element it has appended. */
interface Session {
  read: number;
  /** The length of the longest list that the process has read. */
  length: number;
  append: number;
  /** The position of the last element that the process appended, or Infinity if no read observed that element. */
  place: number;
}

/**
 * Checks per-key session guarantees (Terry et al. 1994, Bailis et al. 2014). Each process must see versions in order (non-monotonic-reads) and must
 * see its own appends (missing-your-writes). Each of its appends must follow its earlier appends (non-monotonic-writes) and everything it has read
 * (missing-read-write-dependency).
 */
export function reportSessionAnomalies(order: ListOrder, report: Report): void {
  const { transactions, lists, shared, places } = order;
  const { count, begins, keys, writes, operands, processes, versions } = transactions;
  const sessions = new Map<number, Session>();
  for (let transaction = 0; transaction < count; transaction++) {
    if (!isCommitted(transactions, transaction)) continue;
    const [begin, end] = [begins[transaction] as number, begins[transaction + 1] as number];
    const own = new Set<number>();
    const seen: (() => void)[] = [];
    for (let micro = begin; micro < end; micro++) {
      const [key, operand] = [keys[micro] as number, operands[micro] as number];
      if (isAmbiguous(versions, key)) continue;
      const name = (processes[transaction] as number) * versions.keyCount + key;
      const session = entryOf(sessions, name, () => ({ read: none, length: 0, append: none, place: none }));
      if (writes[micro] === 1) {
        const place = places[operand] as number;
        // Skip an element that appears only in reads that contradict the key's longest list. Its position in the append order is unknown.
        if (place === none && lists.isSeen(operand)) continue;
        const at = place === none ? Number.POSITIVE_INFINITY : place;
        own.add(key);
        if (session.place > at) tell(order, report, 'non-monotonic-writes', session.append, micro);
        if (session.length > at) tell(order, report, 'missing-read-write-dependency', session.read, micro);
        seen.push(() => {
          if (session.append === none || at > session.place) Object.assign(session, { append: micro, place: at });
        });
      } else if (!own.has(key) && isOnTrunk(lists, shared, operand)) {
        const length = lists.length(operand);
        if (session.length > length) tell(order, report, 'non-monotonic-reads', session.read, micro);
        if (session.place >= length) tell(order, report, 'missing-your-writes', session.append, micro);
        seen.push(() => {
          if (length > session.length) Object.assign(session, { read: micro, length });
        });
      }
    }
    // Apply the transaction's reads and writes to the session only at the end, because session guarantees do not constrain the order within a
    // transaction.
    for (const take of seen) take();
  }
}

/** Reports that two micro-operations by the same process violate a session guarantee, because the second is not ordered after the first. */
function tell(order: ListOrder, report: Report, kind: string, first: number, second: number): void {
  const { transactions, lists } = order;
  const { keys, operands, writes, versions } = transactions;
  const did = (micro: number): string => {
    const [key, operand] = [versions.keyText(keys[micro] as number), operands[micro] as number];
    if (writes[micro] === 1) return `appended ${versions.text(operand)} to ${key}`;
    return `read ${key} = ${shownList(lists.elements(operand))}`;
  };
  const after = writes[second] === 1 ? ', which has its place before that' : '';
  report(kind, () => describeSession(transactions, [first, second], did, after));
}
