// Checks that consumers of a Kafka-like log poll a transaction's records only after it can have
// committed.
//
// A transaction must commit after the transactions whose records it polled. A depth-first search
// along these dependencies finds two anomalies:
//
// - `G1c`: the dependencies form a cycle, as when A polls B's record and B polls A's.
// - `precommitted-read`: a record was polled too early. For example, A polls B's record, so A
//   commits after B begins. But a consumer had polled A's record before B began.
//
// An `Entry` is a record. Its `invoked` is the history index at which its send began, and its
// `delivery` is a poll that returned it. A witness is such a poll's completion.

import { abbreviate } from '../../base/format.ts';
import { type Entry, quote } from './log.ts';
import type { PolledEntry, Transaction } from './transaction.ts';

const maxListedReads = 8;

interface Visit {
  readonly transaction: Transaction;
  /** The index in `polled` of the dependency that the search is following. */
  next: number;
  /** The transaction's index in the search's path, or undefined once the search has left it. */
  depth: number | undefined;
  /**
   * The history index of the latest invocation that must precede the transaction's commit. `cause`
   * is the polled record through which the transaction depends on that invocation.
   */
  notBefore: number;
  cause?: PolledEntry;
  isReported?: boolean;
  /** Whether it has been reported as read before it committed, by a poll of its own. */
  readsItself?: boolean;
}

export function checkCommittedReads(transactions: readonly Transaction[]): void {
  const readers = transactions.filter(({ polled }) => polled.length > 0);
  const writers = new Map<Entry, Transaction>(
    readers.flatMap((transaction) => transaction.sent.map(({ entry }) => [entry, transaction] as const)),
  );
  const visits = new Map<Transaction, Visit>();
  const path: Visit[] = [];
  const enter = (transaction: Transaction): void => {
    const visit = { transaction, next: 0, depth: path.length, notBefore: transaction.invoked };
    visits.set(transaction, visit);
    path.push(visit);
  };

  for (const root of readers) {
    if (!visits.has(root)) {
      enter(root);
    }
    while (path.length > 0) {
      const visit = path.at(-1)!;
      const read = visit.transaction.polled[visit.next];
      const writer = read && writers.get(read.entry);
      if (read === undefined) {
        path.pop();
        visit.depth = undefined;
        if (!visit.readsItself) {
          checkCommitTime(visit);
        }
      } else if (writer !== undefined && !visits.has(writer)) {
        enter(writer);
      } else {
        follow(path, read, writer && visits.get(writer));
        visit.next++;
      }
    }
  }
}

/**
 * Processes one record that the last transaction on the path polled: updates `notBefore`, and
 * reports a cycle if the record's writer is on the path. `writer` is undefined if the search does
 * not visit the writer, for example because it polled nothing.
 */
function follow(path: readonly Visit[], read: PolledEntry, writer: Visit | undefined): void {
  const visit = path.at(-1)!;
  const notBefore = writer?.notBefore ?? read.entry.invoked;
  if (notBefore > visit.notBefore) {
    visit.notBefore = notBefore;
    visit.cause = read;
  }
  if (writer?.depth === undefined || visit.isReported) {
    return;
  }

  visit.isReported = true;
  visit.readsItself = writer === visit;
  read.partition.log.report(writer === visit ? 'precommitted-read' : 'G1c', read.witness.index, () => {
    const reads = path.slice(writer.depth).map(({ transaction, next }) => transaction.polled[next]!);
    const problem =
      writer === visit
        ? 'A transaction polled its own record before it committed'
        : "Transactions polled each other's records, so none can have committed first";
    return {
      sentence: `${problem}: ${abbreviate(reads, maxListedReads, describeRead).join('; ')}`,
      operations: reads.slice(0, maxListedReads).flatMap(({ entry, witness }) => [entry.invoked, witness.index]),
      details: { message: read.entry.value, position: read.entry.position },
    };
  });
}

/** Reports a record that was polled before the earliest moment at which its sender could commit. */
function checkCommitTime({ transaction, notBefore, cause }: Visit): void {
  const early = transaction.sent.find(({ entry }) => entry.delivery !== undefined && entry.delivery.index < notBefore);
  // If `cause` is undefined, an early record was polled before its own transaction began.
  // `order.ts` reports that as a `phantom`.
  if (early === undefined || cause === undefined) {
    return;
  }
  const { partition, entry } = early;
  const witness = entry.delivery!;
  partition.log.report('precommitted-read', witness.index, () => ({
    sentence: `${describeRead({ ...early, witness })}, but that transaction was still open when operation #${notBefore} began, because ${describeRead(cause)}`,
    operations: [entry.invoked, witness.index, notBefore, cause.witness.index],
    nodes: [witness.node],
    details: { message: entry.value, position: entry.position },
  }));
}

function describeRead({ partition, entry, witness }: PolledEntry): string {
  return `${witness.reader} polled ${quote(entry.value)} of key ${quote(partition.key)} (operation #${witness.index}), which operation #${entry.invoked} sent`;
}
