// Finds the anomalies of list-append histories that need no dependency graph, such as a read of an
// element that a failed transaction appended. The README has a table of their names.
//
// `list-append.ts` defines the terms. A key's *append order* is the longest list read from it.

import { beganAfter, isCommitted, operationIndices, type ReportAnomaly, txnName, writerOf } from '../analysis.ts';
import { describeLostUpdate, LostUpdateDetector, type Update } from '../lost-updates.ts';
import { intermediateWrites, linkMopsByKey, type Transactions } from '../transactions.ts';
import { formatElements, formatValue, none } from '../versions.ts';
import {
  findLongerRead,
  formatRead,
  hasUnknownPosition,
  isAmbiguous,
  isCompatible,
  type ListOrder,
} from './list-order.ts';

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

/** What is wrong with a read. */
interface ReadProblem {
  /** The rest of a sentence that begins like `T5 read x = [1 2]`. */
  readonly detail: string;
  /** The list element that proves the anomaly. */
  readonly element?: string;
  /** The other transactions involved. */
  readonly others?: readonly number[];
}

class ListScan {
  readonly #order: ListOrder;
  readonly #transactions: Transactions;
  readonly #report: ReportAnomaly;
  /**
   * For each chain, the position of its first invalid element, or `none`. `#abortedAt` is for
   * elements that only a failed transaction appended, and `#garbageAt` for elements that nobody
   * appended.
   */
  readonly #abortedAt: Int32Array;
  readonly #garbageAt: Int32Array;
  /**
   * For each micro-operation, 1 if it is an append and the same transaction later appends to the
   * same key.
   */
  readonly #intermediate: Uint8Array;
  /** For each micro-operation, its transaction's previous one on the same key, or `none`. */
  readonly #previousOnKey: Int32Array;

  constructor(order: ListOrder, report: ReportAnomaly) {
    this.#order = order;
    this.#transactions = order.transactions;
    this.#report = report;
    const { versions } = order.transactions;
    this.#abortedAt = firstMatches(order, (version) => versions.isAborted(version));
    this.#garbageAt = firstMatches(order, (version) => versions.isGarbage(version));
    this.#intermediate = intermediateWrites(order.transactions);
    this.#previousOnKey = linkMopsByKey(order.transactions);
  }

  /**
   * Checks each read, and reports duplicate-elements, G1a (aborted read), garbage-read, G1b
   * (intermediate read) and incompatible-order.
   */
  checkReads(): void {
    const { lists } = this.#order;
    const { owners, writes, keys, operands, versions } = this.#transactions;
    const contradicted = new Set<number>();
    for (let mop = 0; mop < owners.length; mop++) {
      const list = operands[mop]!;
      if (writes[mop] === 1 || lists.length(list) === 0) {
        continue;
      }
      const key = keys[mop]!;
      if (isAmbiguous(versions, key)) {
        continue;
      }
      this.#checkElements(mop);

      // One contradiction is enough for a key: many later reads would repeat it.
      if (!isCompatible(this.#order, list) && !contradicted.has(key)) {
        contradicted.add(key);
        this.#reportIncompatible(mop);
      }
    }
  }

  /** Checks that a non-empty read returned only elements that it may see. */
  #checkElements(mop: number): void {
    const { lists } = this.#order;
    const { owners, operands, versions } = this.#transactions;
    const list = operands[mop]!;
    if (lists.duplicateAt(list) !== none) {
      this.#reportDuplicate(mop, lists.duplicateAt(list));
    }

    // The read is a prefix of its chain, so it has a bad element only if it reaches that far.
    const length = lists.length(list);
    const chain = lists.chain(list);
    const elements = lists.versionsOf(chain);
    const abortedPosition = this.#abortedAt[chain]!;
    if (abortedPosition !== none && abortedPosition < length) {
      this.#reportAbortedRead(mop, elements[abortedPosition]!);
    }
    const garbagePosition = this.#garbageAt[chain]!;
    if (garbagePosition !== none && garbagePosition < length) {
      this.#reportGarbage(mop, elements[garbagePosition]!);
    }

    const lastAppend = versions.writers.at(lists.last(list));
    if (lastAppend !== none && this.#intermediate[lastAppend] === 1 && owners[lastAppend] !== owners[mop]) {
      this.#reportIntermediate(mop, lastAppend);
    }
  }

  /**
   * Checks each committed transaction, and reports missed-own-write, internal, future-read,
   * G-cursor and lost-update.
   */
  checkTransactions(): void {
    const updates = new LostUpdateDetector(this.#transactions, this.#order.successors.length, (mop) =>
      this.#slotOf(mop),
    );
    for (let transaction = 0; transaction < this.#transactions.count; transaction++) {
      if (isCommitted(this.#transactions, transaction)) {
        this.#checkTransaction(transaction, updates);
      }
    }
    for (const appends of updates.lost) {
      this.#reportLostUpdate(appends);
    }
  }

  /**
   * Compares each operation with the transaction's earlier ones on its key. Reports internal and
   * future-read at most once.
   */
  #checkTransaction(transaction: number, updates: LostUpdateDetector): void {
    const { starts, writes } = this.#transactions;
    let hasInconsistentRead = false;
    let hasFutureRead = false;

    for (let mop = starts[transaction]!; mop < starts[transaction + 1]!; mop++) {
      if (this.#previousOnKey[mop] === none) {
        continue;
      }
      if (writes[mop] === 1) {
        if (!hasFutureRead) {
          hasFutureRead = this.#reportIfReadEarlier(mop);
        }
        const readMop = updates.addWrite(mop, this.#previousOnKey);
        if (readMop !== none) {
          this.#checkUpdate(readMop, mop);
        }
      } else if (!this.#isInternallyConsistent(mop)) {
        if (this.#missesOwnWrite(mop)) {
          this.#reportInconsistent('missed-own-write', mop);
        } else if (!hasInconsistentRead) {
          this.#reportInconsistent('internal', mop);
        }
        hasInconsistentRead = true;
      }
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

      // The first failed append since the last committed one.
      let aborted: number = none;
      for (const version of lists.versionsOf(longest)) {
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

  #reportDuplicate(mop: number, position: number): void {
    this.#reportRead('duplicate-elements', mop, () => {
      const element = this.#formatElementAt(mop, position);
      return { detail: `, where ${element} appears twice although it was appended once`, element };
    });
  }

  #reportAbortedRead(mop: number, version: number): void {
    const { owners, versions } = this.#transactions;
    const writer = owners[versions.failedWriters.at(version)]!;
    // A failed transaction that began only after the reader ended cannot be the source.
    if (beganAfter(this.#transactions, writer, owners[mop]!)) {
      this.#reportRead('garbage-read', mop, () => {
        const element = versions.format(version);
        return {
          detail: `, but no transaction had yet tried to append ${element}${versions.originHint(version, '--partial')}`,
          element,
        };
      });
      return;
    }

    this.#reportRead('G1a', mop, () => {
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
      return { detail: `, but no transaction appended ${element} to ${this.#formatKey(mop)}${origin}`, element };
    });
  }

  #reportIntermediate(mop: number, appendMop: number): void {
    const { owners, operands, versions, keys, writes } = this.#transactions;
    this.#reportRead('G1b', mop, () => {
      const writer = owners[appendMop]!;
      // Find the writer's next append to the key. There is one, since this append is intermediate.
      let next = appendMop + 1;
      while (writes[next] !== 1 || keys[next] !== keys[appendMop]) {
        next++;
      }
      const element = versions.format(operands[appendMop]!);
      const later = versions.format(operands[next]!);
      const name = txnName(this.#transactions, writer);
      const detail = `, which ends with the intermediate append of ${element} by ${name}, which later appended ${later}`;
      return { detail, element, others: [writer] };
    });
  }

  #reportIncompatible(mop: number): void {
    const { lists, sharedLengths } = this.#order;
    const { owners, keys, operands } = this.#transactions;
    this.#reportRead('incompatible-order', mop, () => {
      const common = sharedLengths[lists.chain(operands[mop]!)]!;
      const other = findLongerRead(this.#order, keys[mop]!, common);
      const element = this.#formatElementAt(mop, common);
      const otherElement = this.#formatElementAt(other, common);
      const difference = `at position ${common + 1}, the first has ${element} and the second ${otherElement}`;
      const detail = `, but ${this.#describeRead(other)}: neither is a prefix of the other; ${difference}`;
      return { detail, others: [owners[other]!] };
    });
  }

  /**
   * Returns what a read should return, given the earlier operations of its transaction: the list
   * that the transaction last read from the key (`earlierList`, or `none`), followed by the
   * versions that it has `appended` since.
   */
  #expectationOf(mop: number): { readonly earlierList: number; readonly appended: readonly number[] } {
    const { operands, writes } = this.#transactions;
    const appended: number[] = [];
    let earlier = this.#previousOnKey[mop]!;
    while (earlier !== none && writes[earlier] === 1) {
      appended.push(operands[earlier]!);
      earlier = this.#previousOnKey[earlier]!;
    }
    return { earlierList: earlier === none ? none : operands[earlier]!, appended: appended.reverse() };
  }

  /**
   * Whether a read agrees with its own transaction's earlier reads and appends (Cerone's INT
   * axiom). After reading [1] and appending 2, it must read [1 2]. Without that first read, any
   * list that ends with 2 will do.
   */
  #isInternallyConsistent(mop: number): boolean {
    const { lists } = this.#order;
    const { earlierList, appended } = this.#expectationOf(mop);
    const list = this.#transactions.operands[mop]!;
    const chain = lists.chain(list);
    const prefixLength = lists.length(list) - appended.length;
    if (prefixLength < 0) {
      return false;
    }

    if (earlierList !== none) {
      if (lists.length(earlierList) !== prefixLength) {
        return false;
      }
      const earlierChain = lists.chain(earlierList);
      if (prefixLength > 0 && chain !== earlierChain && lists.commonPrefixLength(chain, earlierChain) < prefixLength) {
        return false;
      }
    }
    return appended.every((version, i) => lists.versionsOf(chain)[prefixLength + i] === version);
  }

  #reportInconsistent(kind: 'missed-own-write' | 'internal', mop: number): void {
    this.#reportRead(kind, mop, () => {
      const { earlierList, appended } = this.#expectationOf(mop);
      const ownAppends = appended.map((version) => this.#transactions.versions.values[version]!);
      const expected =
        earlierList === none
          ? `a list that ends with ${formatElements(ownAppends)}`
          : formatElements([...this.#order.lists.elements(earlierList), ...ownAppends]);
      return { detail: `, but its own earlier reads and appends imply ${expected}` };
    });
  }

  /** Whether a read misses an earlier append by its own transaction. */
  #missesOwnWrite(mop: number): boolean {
    const { operands, writes } = this.#transactions;
    for (let earlier = this.#previousOnKey[mop]!; earlier !== none; earlier = this.#previousOnKey[earlier]!) {
      if (writes[earlier] === 1 && !this.#contains(operands[mop]!, operands[earlier]!)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Reports future-read if a transaction read an element before it appended it. Returns whether it
   * did.
   */
  #reportIfReadEarlier(mop: number): boolean {
    const { lists } = this.#order;
    const { operands, writes, versions } = this.#transactions;
    const version = operands[mop]!;
    if (!lists.isSeen(version)) {
      return false;
    }

    for (let earlier = this.#previousOnKey[mop]!; earlier !== none; earlier = this.#previousOnKey[earlier]!) {
      const list = operands[earlier]!;
      if (writes[earlier] === 1 || !this.#contains(list, version)) {
        continue;
      }
      const detail = `, with ${versions.format(version)}, which it only appended later`;
      this.#reportRead('future-read', earlier, () => ({ detail }));
      return true;
    }
    return false;
  }

  #contains(list: number, version: number): boolean {
    const { lists, positions } = this.#order;
    const position = positions[version]!;
    if (lists.chain(list) === none) {
      return false;
    }
    if (isCompatible(this.#order, list)) {
      return position !== none && position < lists.length(list);
    }
    return lists.versionsOf(lists.chain(list)).slice(0, lists.length(list)).includes(version);
  }

  /**
   * Returns a number that identifies the key and the list that a read returned, so two reads get
   * the same number if they saw the same state. It is also an index into `successors`, which holds
   * the transaction that appended the next element to that list. Returns `none` if the read cannot
   * be placed in the key's append order.
   */
  #slotOf(mop: number): number {
    const { lists, offsets } = this.#order;
    const { keys, operands, versions } = this.#transactions;
    const key = keys[mop]!;
    const list = operands[mop]!;
    if (isAmbiguous(versions, key) || !isCompatible(this.#order, list)) {
      return none;
    }
    return offsets[key]! + lists.length(list);
  }

  /**
   * Reports G-cursor if another transaction appended to a key between this transaction's read of
   * the key and its append.
   */
  #checkUpdate(readMop: number, appendMop: number): void {
    const { successors } = this.#order;
    const { owners, operands, versions } = this.#transactions;
    const version = operands[appendMop]!;
    const next = successors[this.#slotOf(readMop)] ?? none;
    if (next === none || next === owners[appendMop] || hasUnknownPosition(this.#order, version)) {
      return;
    }
    this.#reportRead('G-cursor', readMop, () => {
      const name = txnName(this.#transactions, owners[appendMop]!);
      const other = txnName(this.#transactions, next);
      const interference = `${other} had appended in between, which ${name} did not see`;
      const detail = ` and then appended ${versions.format(version)} to it, but ${interference}`;
      return { detail, others: [next] };
    });
  }

  #reportLostUpdate(updates: readonly Update[]): void {
    const { lists } = this.#order;
    const { operands, owners } = this.#transactions;
    this.#report('lost-update', owners[updates.at(-1)!.write]!, () => {
      const first = updates[0]!;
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
      const lost = versions.format(aborted);
      const committed = versions.format(version);
      const writerName = txnName(this.#transactions, writer);
      const failedName = txnName(this.#transactions, failed);
      return {
        sentence: `${writerName} appended ${committed} to ${key} after ${lost} from ${failedName}, which failed.`,
        operations: operationIndices(this.#transactions, [failed, writer]),
        details: { key, element: lost },
      };
    });
  }

  /**
   * Reports an anomaly in the read `mop`. `describe` is called only if the result will list the
   * anomaly, rather than merely count it.
   */
  #reportRead(kind: string, mop: number, describe: () => ReadProblem): void {
    this.#report(kind, this.#transactions.owners[mop]!, () => {
      const { detail, others = [], element } = describe();
      const key = this.#formatKey(mop);
      return {
        sentence: `${this.#describeRead(mop)}${detail}.`,
        operations: operationIndices(this.#transactions, [...others, this.#transactions.owners[mop]!]),
        details: element === undefined ? { key } : { key, element },
      };
    });
  }

  #formatElementAt(mop: number, position: number): string {
    const list = this.#transactions.operands[mop]!;
    return formatValue(this.#order.lists.elements(list)[position] ?? '');
  }

  /** Describes a read, such as `T5 read x = [1 2]`. */
  #describeRead(mop: number): string {
    const reader = txnName(this.#transactions, this.#transactions.owners[mop]!);
    return `${reader} read ${formatRead(this.#order, mop)}`;
  }

  #formatKey(mop: number): string {
    const { keys, versions } = this.#transactions;
    return versions.formatKey(keys[mop]!);
  }
}

/** For each chain, returns the position of its first element that matches, or `none`. */
function firstMatches({ lists }: ListOrder, matches: (version: number) => boolean): Int32Array {
  return Int32Array.from({ length: lists.chainCount }, (_, chain) => lists.versionsOf(chain).findIndex(matches));
}
