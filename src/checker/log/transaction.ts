// Tracks whether a transaction on a Kafka-like log committed, and checks that its records are all
// in the log, in the order in which it sent them. See "Offsets" in
// docs/concepts/checkers.md.
//
// Each key is a partition with a log of its own. An `Entry` holds what is known about one record:
// `position` is its offset, or `none` if unknown, and `delivery` is a poll that returned it. Points
// in time, such as `invoked` and `committed`, are indexes into the history.

import { stringify } from '../../base/stringify.ts';
import type { Operation } from '../../history/operation.ts';
import { claimsOf, type Entry, none, quote, responseTo, type Witness } from './log.ts';
import type { Send } from './micro-ops.ts';
import { reportMismatchedAck } from './order.ts';
import type { Partition } from './partition.ts';

export interface KeyedEntry {
  readonly partition: Partition;
  readonly entry: Entry;
}

export interface PolledEntry extends KeyedEntry {
  readonly witness: Witness;
}

export class Transaction {
  readonly invoked: number;
  /** The records that the transaction sent and polled, each in the transaction's own order. */
  readonly sent: readonly KeyedEntry[];
  readonly polled: PolledEntry[] = [];
  #isAborted = false;
  /** The history index of the completion that acknowledged the commit, or Infinity. */
  #acknowledged = Number.POSITIVE_INFINITY;
  /**
   * The results of an `info` completion. They count only if the transaction turns out to have
   * committed.
   */
  #indeterminate: { readonly sends: readonly Send[]; readonly witness: Witness } | undefined;

  constructor(invoked: number, sent: readonly KeyedEntry[]) {
    this.invoked = invoked;
    this.sent = sent;
  }

  complete(invocation: Operation, completion: Operation, sends: readonly Send[]): void {
    const witness = responseTo(invocation, completion);
    if (completion.type === 'fail') {
      this.#isAborted = true;
      for (const { entry } of this.sent) {
        entry.failed = completion.index;
      }
    } else if (completion.type === 'info') {
      this.#indeterminate = { sends, witness };
    } else if (invocation.f === 'txn' || sends.some(({ ack }) => ack !== undefined)) {
      // An `ok` proves that a `txn` committed. A plain `send` must also have returned an offset.
      this.#acknowledged = completion.index;
      this.#acknowledge(sends, witness, 'claim');
    }
  }

  /**
   * Returns the history index of the first evidence that the transaction committed: its
   * acknowledgement, or a poll of one of its records. Returns undefined if there is none, or if the
   * transaction aborted.
   */
  committedBy(): number | undefined {
    const index = this.sent.reduce((min, { entry }) => Math.min(min, entry.delivery?.index ?? min), this.#acknowledged);
    return this.#isAborted || index === Number.POSITIVE_INFINITY ? undefined : index;
  }

  /** Accepts the offsets in an `info` completion. Call it if the transaction has committed. */
  acknowledgeLate(): void {
    if (this.#indeterminate !== undefined) {
      this.#acknowledge(this.#indeterminate.sends, this.#indeterminate.witness, 'place');
    }
  }

  /**
   * Records the offsets that a completion gives for the sent records. The method `claim` also
   * raises the high-water mark. `place` does not, because an `info` completion does not show when
   * the log reached those offsets.
   */
  #acknowledge(sends: readonly Send[], witness: Witness, method: 'claim' | 'place'): void {
    for (const [index, { key, value, ack }] of sends.entries()) {
      const { partition, entry } = this.sent[index]!;
      if (ack?.key === key && stringify(ack.value) === stringify(value)) {
        partition.log[method](entry, ack.offset, witness);
      } else if (ack !== undefined) {
        const microOp = ['send', ack.key, [ack.offset, ack.value]];
        reportMismatchedAck(partition.log, entry, { ...witness, value: microOp, position: ack.offset });
      }
    }
  }
}

export function checkSendOrder({ sent, invoked }: Transaction): void {
  const latest = new Map<Partition, Entry>();
  for (const { partition, entry } of sent.filter((record) => record.entry.position !== none)) {
    const previous = latest.get(partition);
    latest.set(partition, entry);
    if (previous === undefined || previous.position <= entry.position) {
      continue;
    }
    const { log } = partition;
    const [first, second] = [claimsOf(previous)[0]!, claimsOf(entry)[0]!];
    log.report('int-nonmonotonic-send', second.index, () => ({
      sentence: `A transaction sent ${quote(previous.value)} before ${quote(entry.value)} (operation #${invoked}), but ${log.describe(first)}, and ${log.describe(second)}`,
      operations: [invoked, first.index, second.index],
      details: { message: entry.value, position: entry.position },
    }));
  }
}

/**
 * Reports a committed transaction if one of its records cannot be anywhere in its log. If
 * `trustsFinalReads` is set, a complete final read counts as proof of where the log ends.
 */
export function checkAtomicity(transaction: Transaction, trustsFinalReads: boolean): void {
  const { sent, invoked } = transaction;
  const committed = transaction.committedBy()!;
  for (const record of sent) {
    const { partition, entry } = record;
    const proof = entry.delivery === undefined ? proveAbsent(record, committed, trustsFinalReads) : undefined;
    if (proof !== undefined) {
      partition.log.report('torn-transaction', committed, () => ({
        sentence: `A transaction sent ${quote(entry.value)} (operation #${invoked}), and operation #${committed} shows that it committed, but the record is not in the log ${proof.extent}`,
        operations: [invoked, committed, proof.index],
        details: { message: entry.value, position: proof.position },
      }));
      return;
    }
  }
}

/**
 * Tries to prove that a committed record, which no consumer polled, is not in the log. It finds the
 * lowest offset that the record could have. The proof is then either a record at a lower offset
 * that was sent after the commit, or a final read that ends below that offset. Returns undefined if
 * there is no proof.
 */
function proveAbsent({ partition, entry }: KeyedEntry, committed: number, trustsFinalReads: boolean) {
  const { log } = partition;
  let lowest = entry.position;
  if (lowest === none) {
    lowest = partition.firstFreeOffset(log.highWaterMark.before(entry.invoked).position + 1);
    const later = partition.lowestSentAfter(committed);
    if (later !== undefined && later.position < lowest) {
      const claim = claimsOf(later)[0]!;
      const extent = `before one that was sent afterwards: ${log.describe(claim)}`;
      return { index: claim.index, position: claim.position, extent };
    }
  }

  const isPastEnd = trustsFinalReads && lowest > log.highWaterMark.position;
  const read = isPastEnd ? partition.completeReadAfter(committed, lowest) : undefined;
  if (read === undefined) {
    return undefined;
  }
  const extent = `up to the end of the final read of ${read.reader} (operation #${read.index})`;
  return { index: read.index, position: lowest, extent };
}
