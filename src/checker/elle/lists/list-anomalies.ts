import { isCommitted, operationIndices, type ReportAnomaly, txnName, writerOf } from '../analysis.ts';
import { describeLostUpdate, LostUpdateDetector, type Update } from '../lost-updates.ts';
import { intermediateWrites, type Transactions } from '../transactions.ts';
import { formatElements, formatValue, none } from '../versions.ts';
import { findLongerRead, formatRead, isAmbiguous, isCompatible, type ListOrder } from './list-order.ts';

/**
 * Reports the list anomalies that need no cycle search. Makes three passes: over the reads, over
 * the transactions, and over each key's append order.
 */
export function reportListAnomalies(order: ListOrder, report: ReportAnomaly): void {
  const scan = new ListScan(order, report);
  scan.checkReads();
  scan.checkTransactions();
  scan.checkOrders();
}

class ListScan {
  readonly #order: ListOrder;
  readonly #transactions: Transactions;
  readonly #report: ReportAnomaly;
  /**
   * For each stored list (chain), the position of its first invalid element, or `none`.
   * `#abortedAt` is for elements that only a failed transaction appended, and `#garbageAt` for
   * elements that nobody appended.
   */
  readonly #abortedAt: Int32Array;
  readonly #garbageAt: Int32Array;
  /**
   * For each micro-operation, 1 if it is an append and the same transaction later appends to the
   * same key.
   */
  readonly #intermediate: Uint8Array;
  /** For each key, the current transaction's latest micro-operation on that key. */
  readonly #latest: Int32Array;

  constructor(order: ListOrder, report: ReportAnomaly) {
    this.#order = order;
    this.#transactions = order.transactions;
    this.#report = report;
    const { versions } = order.transactions;
    this.#abortedAt = firstMatches(order, (version) => versions.isAborted(version));
    this.#garbageAt = firstMatches(order, (version) => versions.isGarbage(version));
    this.#intermediate = intermediateWrites(order.transactions);
    this.#latest = new Int32Array(versions.keyCount).fill(none);
  }

  /**
   * Checks each read, and reports duplicate-elements, G1a, garbage-read, G1b and
   * incompatible-order.
   */
  checkReads(): void {
    const { lists, shared } = this.#order;
    const { owners, writes, keys, operands, versions } = this.#transactions;
    const contradicted = new Set<number>();
    for (let mop = 0; mop < owners.length; mop++) {
      const read = operands[mop]!;
      if (writes[mop] === 1 || lists.length(read) === 0) {
        continue;
      }
      const key = keys[mop]!;
      if (isAmbiguous(versions, key)) {
        continue;
      }
      const length = lists.length(read);
      const chain = lists.chain(read);
      if (lists.duplicateAt(read) !== none) {
        this.#reportDuplicate(mop, lists.duplicateAt(read));
      }
      const elements = lists.versionsOf(chain);
      const aborted = this.#abortedAt[chain]!;
      if (aborted !== none && aborted < length) {
        this.#reportAbortedRead(mop, elements[aborted]!);
      }
      const garbage = this.#garbageAt[chain]!;
      if (garbage !== none && garbage < length) {
        this.#reportGarbage(mop, elements[garbage]!);
      }
      const last = versions.writers.at(lists.last(read));
      if (last !== none && this.#intermediate[last] === 1 && owners[last] !== owners[mop]) {
        this.#reportIntermediate(mop, last);
      }
      if (!isCompatible(lists, shared, read) && !contradicted.has(key)) {
        contradicted.add(key);
        this.#reportIncompatible(mop);
      }
    }
  }

  /**
   * Checks each transaction and reports missed-own-write, internal, future-read, G-cursor and
   * lost-update. The first three are reported only once per transaction.
   */
  checkTransactions(): void {
    const { outcomes, starts, writes, keys } = this.#transactions;
    const updates = new LostUpdateDetector(this.#transactions, this.#order.successors.length, (mop) =>
      this.#slotOf(mop),
    );
    const previous = new Int32Array(writes.length).fill(none);
    for (let transaction = 0; transaction < outcomes.length; transaction++) {
      if (!isCommitted(this.#transactions, transaction)) {
        continue;
      }
      const start = starts[transaction]!;
      const end = starts[transaction + 1]!;
      let isConsistent = true;
      let noFutureRead = true;
      for (let mop = start; mop < end; mop++) {
        const key = keys[mop]!;
        const before = this.#latest[key]!;
        previous[mop] = before;
        this.#latest[key] = mop;
        if (before === none) {
          continue;
        }
        if (writes[mop] === 0) {
          isConsistent = this.#checkInternal(mop, previous, isConsistent) && isConsistent;
        } else if (noFutureRead) {
          noFutureRead = this.#checkFutureRead(mop, previous);
        }
        const read = writes[mop] === 1 ? updates.addWrite(mop, previous) : none;
        if (read !== none) {
          this.#checkUpdate(read, mop);
        }
      }
      for (let mop = start; mop < end; mop++) {
        this.#latest[keys[mop]!] = none;
      }
    }
    for (const appends of updates.lost) {
      this.#reportLostUpdate(appends);
    }
  }

  /**
   * Checks each key's append order and reports dirty-update, in which a committed transaction's
   * element follows a failed transaction's element.
   */
  checkOrders(): void {
    const { lists, longestChains } = this.#order;
    const { versions } = this.#transactions;
    longestChains.forEach((longest, key) => {
      if (longest === none || this.#abortedAt[longest]! === none || isAmbiguous(versions, key)) {
        return;
      }
      const elements = lists.versionsOf(longest);
      let aborted: number = none;
      for (let i = 0; i < elements.length; i++) {
        const version = elements[i]!;
        const writer = writerOf(this.#transactions, version);
        if (versions.isAborted(version)) {
          if (aborted === none) {
            aborted = version;
          }
        } else if (writer !== none && isCommitted(this.#transactions, writer)) {
          if (aborted !== none) {
            this.#reportDirtyUpdate(aborted, version);
          }
          aborted = none;
        }
      }
    });
  }

  #reportDuplicate(mop: number, i: number): void {
    this.#reportRead('duplicate-elements', mop, () => {
      const element = this.#elementAt(mop, i);
      return { detail: `, where ${element} appears twice although it was appended once`, element };
    });
  }

  #reportAbortedRead(mop: number, version: number): void {
    const { owners, versions } = this.#transactions;
    this.#reportRead('G1a', mop, () => {
      const writer = owners[versions.failedWriters.at(version)]!;
      const element = versions.format(version);
      const detail = `, including ${element} from ${txnName(this.#transactions, writer)}, which failed`;
      return { detail, element, others: [writer] };
    });
  }

  #reportGarbage(mop: number, version: number): void {
    const { versions } = this.#transactions;
    this.#reportRead('garbage-read', mop, () => {
      const element = versions.format(version);
      const origin = versions.originHint(version, '--partial');
      return { detail: `, but no transaction appended ${element} to ${this.#key(mop)}${origin}`, element };
    });
  }

  #reportIntermediate(mop: number, write: number): void {
    const { owners, operands, versions, keys, writes } = this.#transactions;
    this.#reportRead('G1b', mop, () => {
      const writer = owners[write]!;
      let next = write + 1;
      while (writes[next] !== 1 || keys[next] !== keys[write]) {
        next++;
      }
      const element = versions.format(operands[write]!);
      const later = versions.format(operands[next]!);
      const name = txnName(this.#transactions, writer);
      const detail = `, which ends with the intermediate append of ${element} by ${name}, which later appended ${later}`;
      return { detail, element, others: [writer] };
    });
  }

  #reportIncompatible(mop: number): void {
    const { lists, shared } = this.#order;
    const { owners, keys, operands } = this.#transactions;
    this.#reportRead('incompatible-order', mop, () => {
      const common = shared[lists.chain(operands[mop]!)]!;
      const other = findLongerRead(this.#order, keys[mop]!, common);
      const [element, otherElement] = [mop, other].map((item) => this.#elementAt(item, common));
      const detail = `, but ${this.#describeRead(other)}: neither is a prefix of the other; at position ${common + 1}, the first has ${element} and the second ${otherElement}`;
      return { detail, others: [owners[other]!] };
    });
  }

  /**
   * Returns whether a read is consistent with its own transaction's earlier reads and appends
   * (Cerone's INT axiom). A read that lacks one of those appends is always reported, as
   * missed-own-write. Any other inconsistency is reported as internal, but only if it is the
   * transaction's first (`isFirst`).
   */
  #checkInternal(mop: number, previous: Int32Array, isFirst: boolean): boolean {
    const { lists } = this.#order;
    const { operands, writes, versions } = this.#transactions;
    const appended: number[] = [];
    let before = previous[mop]!;
    for (; before !== none && writes[before] === 1; before = previous[before]!) {
      appended.push(operands[before]!);
    }
    appended.reverse();
    const read = operands[mop]!;
    const length = lists.length(read);
    const baseLength = before === none ? length - appended.length : lists.length(operands[before]!);
    let matches = baseLength >= 0 && length === baseLength + appended.length;
    const chain = lists.chain(read);
    if (matches && before !== none && baseLength > 0) {
      const earlier = lists.chain(operands[before]!);
      matches = chain === earlier || lists.commonPrefixLength(chain, earlier) >= baseLength;
    }
    for (let i = 0; matches && i < appended.length; i++) {
      matches = lists.versionsOf(chain)[baseLength + i] === appended[i];
    }
    if (matches) {
      return true;
    }
    const isMissing = this.#missesOwnWrite(mop, previous);
    if (!isMissing && !isFirst) {
      return false;
    }
    this.#reportRead(isMissing ? 'missed-own-write' : 'internal', mop, () => {
      const ownAppends = appended.map((version) => versions.values[version]!);
      const base = before === none ? [] : lists.elements(operands[before]!);
      const expected =
        before === none
          ? `a list that ends with ${formatElements(ownAppends)}`
          : formatElements([...base, ...ownAppends]);
      return { detail: `, but its own earlier reads and appends imply ${expected}` };
    });
    return false;
  }

  /** Whether a read misses an earlier append by its own transaction. */
  #missesOwnWrite(mop: number, previous: Int32Array): boolean {
    const { operands, writes } = this.#transactions;
    for (let before = previous[mop]!; before !== none; before = previous[before]!) {
      if (writes[before] === 1 && !this.#contains(operands[mop]!, operands[before]!)) {
        return true;
      }
    }
    return false;
  }

  /** Whether an appended element is absent from all earlier reads in the same transaction. */
  #checkFutureRead(mop: number, previous: Int32Array): boolean {
    const { lists } = this.#order;
    const { operands, writes, versions } = this.#transactions;
    const version = operands[mop]!;
    if (!lists.isSeen(version)) {
      return true;
    }
    for (let before = previous[mop]!; before !== none; before = previous[before]!) {
      const read = operands[before]!;
      if (writes[before] === 1 || !this.#contains(read, version)) {
        continue;
      }
      const detail = `, with ${versions.format(version)}, which it only appended later`;
      this.#reportRead('future-read', before, () => ({ detail }));
      return false;
    }
    return true;
  }

  #contains(read: number, version: number): boolean {
    const { lists, positions, shared } = this.#order;
    const position = positions[version]!;
    if (lists.chain(read) === none) {
      return false;
    }
    if (isCompatible(lists, shared, read)) {
      return position !== none && position < lists.length(read);
    }
    return lists.versionsOf(lists.chain(read)).slice(0, lists.length(read)).includes(version);
  }

  /**
   * Returns a number that identifies the key and the list that a read returned, so two reads get
   * the same number if they saw the same state. It is also an index into `successors`. Returns
   * `none` if the read cannot be placed in the key's append order.
   */
  #slotOf(mop: number): number {
    const { lists, shared, offsets } = this.#order;
    const { keys, operands, versions } = this.#transactions;
    const key = keys[mop]!;
    const read = operands[mop]!;
    if (isAmbiguous(versions, key) || !isCompatible(lists, shared, read)) {
      return none;
    }
    return offsets[key]! + lists.length(read);
  }

  /**
   * Reports G-cursor if another transaction appended to a key between this transaction's read of
   * the key and its append.
   */
  #checkUpdate(read: number, write: number): void {
    const { positions, successors, lists } = this.#order;
    const { owners, operands, versions } = this.#transactions;
    const version = operands[write]!;
    const next = successors[this.#slotOf(read)] ?? none;
    if (next === none || next === owners[write] || (positions[version] === none && lists.isSeen(version))) {
      return;
    }
    this.#reportRead('G-cursor', read, () => {
      const [name, other] = [owners[write]!, next].map((item) => txnName(this.#transactions, item));
      const detail = ` and then appended ${versions.format(version)} to it, but ${other} had appended in between, which ${name} did not see`;
      return { detail, others: [next] };
    });
  }

  #reportLostUpdate(updates: readonly Update[]): void {
    const { lists } = this.#order;
    const { operands, owners } = this.#transactions;
    this.#report('lost-update', owners[updates.at(-1)!.write]!, () => {
      const [first] = updates as readonly [Update];
      const readText = formatElements(lists.elements(operands[first.read]!));
      return describeLostUpdate(this.#transactions, updates, readText, 'appended to it');
    });
  }

  #reportDirtyUpdate(aborted: number, version: number): void {
    const { owners, versions } = this.#transactions;
    const writer = writerOf(this.#transactions, version);
    this.#report('dirty-update', writer, () => {
      const failed = owners[versions.failedWriters.at(aborted)]!;
      const { key } = versions.labels(version);
      const [lost, committed] = [aborted, version].map((item) => versions.format(item));
      return {
        sentence: `${txnName(this.#transactions, writer)} appended ${committed} to ${key} after ${lost} from ${txnName(this.#transactions, failed)}, which failed.`,
        operations: operationIndices(this.#transactions, [failed, writer]),
        details: { key, element: lost },
      };
    });
  }

  /**
   * Reports an anomaly in the read `mop`. `describe` returns a description of the problem, the
   * element that proves it, and the other transactions involved.
   */
  #reportRead(
    kind: string,
    mop: number,
    describe: () => { readonly detail: string; readonly element?: string; readonly others?: readonly number[] },
  ): void {
    this.#report(kind, this.#transactions.owners[mop]!, () => {
      const { detail, others = [], ...element } = describe();
      return {
        sentence: `${this.#describeRead(mop)}${detail}.`,
        operations: operationIndices(this.#transactions, [...others, this.#transactions.owners[mop]!]),
        details: { key: this.#key(mop), ...element },
      };
    });
  }

  #elementAt(mop: number, position: number): string {
    return formatValue(this.#order.lists.elements(this.#transactions.operands[mop]!)[position] ?? '');
  }

  /** Describes a read, such as `T5 read x = [1 2]`. */
  #describeRead(mop: number): string {
    const reader = txnName(this.#transactions, this.#transactions.owners[mop]!);
    return `${reader} read ${formatRead(this.#order, mop)}`;
  }

  #key(mop: number): string {
    const { keys, versions } = this.#transactions;
    return versions.formatKey(keys[mop]!);
  }
}

function firstMatches({ lists }: ListOrder, matches: (version: number) => boolean): Int32Array {
  return Int32Array.from({ length: lists.chainCount }, (_, chain) => lists.versionsOf(chain).findIndex(matches));
}
