import { isCommitted, nameOf, operationsOf, type Report, writerOf } from '../analysis.ts';
import { describeLostUpdate, LostUpdates, type Update } from '../lost-updates.ts';
import { elementText, none, shownList, type Value } from '../registers/versions.ts';
import { intermediateWrites, type Transactions } from '../transactions.ts';
import { isAmbiguous, isOnTrunk, type ListOrder } from './list-order.ts';

/**
 * Reports the list anomalies that need no cycle search. Makes three passes: over the reads, over the transactions, and over each key's append order.
 */
export function reportListAnomalies(order: ListOrder, report: Report): void {
  const scan = new Scan(order, report);
  scan.reads();
  scan.transactions();
  scan.orders();
}

class Scan {
  readonly #order: ListOrder;
  readonly #transactions: Transactions;
  readonly #report: Report;
  /**
   * For each stored list (chain), the position of its first invalid element, or `none`. `#abortedAt` is for elements that only a failed transaction
   * appended, and `#garbageAt` for elements that nobody appended.
   */
  readonly #abortedAt: Int32Array;
  readonly #garbageAt: Int32Array;
  /** For each micro-operation, 1 if it is an append and the same transaction later appends to the same key. */
  readonly #intermediate: Uint8Array;
  /** For each key, the current transaction's latest micro-operation on that key. */
  readonly #latest: Int32Array;

  constructor(order: ListOrder, report: Report) {
    this.#order = order;
    this.#transactions = order.transactions;
    this.#report = report;
    const { versions } = order.transactions;
    this.#abortedAt = firstPlaces(order, (version) => versions.isAborted(version));
    this.#garbageAt = firstPlaces(order, (version) => versions.isGarbage(version));
    this.#intermediate = intermediateWrites(order.transactions);
    this.#latest = new Int32Array(versions.keyCount).fill(none);
  }

  /** Checks each read, and reports duplicate-elements, G1a, garbage-read, G1b and incompatible-order. */
  reads(): void {
    const { lists, shared } = this.#order;
    const { owners, writes, keys, operands, versions } = this.#transactions;
    const contradicted = new Set<number>();
    for (let micro = 0; micro < owners.length; micro++) {
      const read = operands[micro] as number;
      if (writes[micro] === 1 || lists.length(read) === 0) continue;
      const key = keys[micro] as number;
      if (isAmbiguous(versions, key)) continue;
      const length = lists.length(read);
      const chain = lists.chain(read);
      if (lists.duplicateAt(read) !== none) this.#duplicate(micro, lists.duplicateAt(read));
      const aborted = this.#abortedAt[chain] as number;
      if (aborted !== none && aborted < length) this.#aborted(micro, aborted);
      const garbage = this.#garbageAt[chain] as number;
      if (garbage !== none && garbage < length) this.#garbage(micro, garbage);
      const last = versions.writers.at(lists.last(read));
      if (last !== none && this.#intermediate[last] === 1 && owners[last] !== owners[micro]) {
        this.#intermediateRead(micro, last);
      }
      if (!isOnTrunk(lists, shared, read) && !contradicted.has(key)) {
        contradicted.add(key);
        this.#incompatible(micro);
      }
    }
  }

  /**
   * Checks each transaction and reports missed-own-write, internal, future-read, G-cursor and lost-update. The first three are reported only once per
   * transaction.
   */
  transactions(): void {
    const { outcomes, begins, writes, keys } = this.#transactions;
    const updates = new LostUpdates(this.#transactions, this.#order.successors.length, (micro) => this.#slotOf(micro));
    const previous = new Int32Array(writes.length).fill(none);
    for (let transaction = 0; transaction < outcomes.length; transaction++) {
      if (!isCommitted(this.#transactions, transaction)) continue;
      const begin = begins[transaction] as number;
      const end = begins[transaction + 1] as number;
      let isInternal = true;
      let isTimely = true;
      for (let micro = begin; micro < end; micro++) {
        const key = keys[micro] as number;
        const before = this.#latest[key] as number;
        previous[micro] = before;
        this.#latest[key] = micro;
        if (before === none) continue;
        if (writes[micro] === 0) isInternal = this.#isExpected(micro, previous, isInternal) && isInternal;
        else if (isTimely) isTimely = this.#isNew(micro, previous);
        const read = writes[micro] === 1 ? updates.take(micro, previous) : none;
        if (read !== none) this.#checkUpdate(read, micro);
      }
      for (let micro = begin; micro < end; micro++) this.#latest[keys[micro] as number] = none;
    }
    for (const appends of updates.lost) this.#lostUpdate(appends);
  }

  /** Checks each key's append order and reports dirty-update, in which a committed transaction's element follows a failed transaction's element. */
  orders(): void {
    const { lists, longestChains } = this.#order;
    const { versions } = this.#transactions;
    longestChains.forEach((longest, key) => {
      if (longest === none || (this.#abortedAt[longest] as number) === none || isAmbiguous(versions, key)) return;
      const elements = lists.versionsOf(longest);
      let aborted: number = none;
      for (let at = 0; at < elements.length; at++) {
        const version = elements[at] as number;
        const writer = writerOf(this.#transactions, version);
        if (versions.isAborted(version)) {
          if (aborted === none) aborted = version;
        } else if (writer !== none && isCommitted(this.#transactions, writer)) {
          if (aborted !== none) this.#dirtyUpdate(aborted, version);
          aborted = none;
        }
      }
    });
  }

  #duplicate(micro: number, at: number): void {
    this.#tell('duplicate-elements', micro, () => {
      const element = this.#elementAt(micro, at);
      return { why: `, where ${element} stands twice, though it was appended once`, element };
    });
  }

  #aborted(micro: number, at: number): void {
    const { lists } = this.#order;
    const { owners, operands, versions } = this.#transactions;
    this.#tell('G1a', micro, () => {
      const version = lists.versionsOf(lists.chain(operands[micro] as number))[at] as number;
      const writer = owners[versions.failedWriters.at(version)] as number;
      const element = versions.text(version);
      const why = `, with ${element} of ${nameOf(this.#transactions, writer)}, which failed`;
      return { why, element, others: [writer] };
    });
  }

  #garbage(micro: number, at: number): void {
    this.#tell('garbage-read', micro, () => {
      const element = this.#elementAt(micro, at);
      const { operands, versions } = this.#transactions;
      const { lists } = this.#order;
      const version = lists.versionsOf(lists.chain(operands[micro] as number))[at] as number;
      const origin = versions.originInWords(version, '--partial');
      return { why: `, but nobody appended ${element} to ${this.#key(micro)}${origin}`, element };
    });
  }

  #intermediateRead(micro: number, write: number): void {
    const { owners, operands, versions, keys, writes } = this.#transactions;
    this.#tell('G1b', micro, () => {
      const writer = owners[write] as number;
      let next = write + 1;
      while (writes[next] !== 1 || keys[next] !== keys[write]) next++;
      const [element, later] = [write, next].map((each) => versions.text(operands[each] as number)) as [string, string];
      const name = nameOf(this.#transactions, writer);
      const why = `, which ends with ${element} of ${name}, though that went on to append ${later}`;
      return { why, element, others: [writer] };
    });
  }

  #incompatible(micro: number): void {
    const { lists, shared, longestChains } = this.#order;
    const { owners, keys, operands, writes } = this.#transactions;
    this.#tell('incompatible-order', micro, () => {
      const longest = longestChains[keys[micro] as number];
      const common = shared[lists.chain(operands[micro] as number)] as number;
      const other = owners.findIndex((_, at) => {
        const read = operands[at] as number;
        const isOfKey = writes[at] === 0 && keys[at] === keys[micro];
        return isOfKey && lists.chain(read) === longest && lists.length(read) > common;
      });
      const [here, there] = [micro, other].map((each) => this.#elementAt(each, common));
      const why = `, but ${this.#reading(other)}: neither is a beginning of the other, as the first has ${here} in place ${common + 1}, and the second ${there}`;
      return { why, others: [owners[other] as number] };
    });
  }

  /**
   * Returns whether a read is consistent with its own transaction's earlier reads and appends (Cerone's INT axiom). A read that lacks one of those
   * appends is always reported, as missed-own-write. Any other inconsistency is reported as internal, but only if it is the transaction's first
   * (`isFirst`).
   */
  #isExpected(micro: number, previous: Int32Array, isFirst: boolean): boolean {
    const { lists } = this.#order;
    const { operands, writes, versions } = this.#transactions;
    const appended: number[] = [];
    let before = previous[micro] as number;
    for (; before !== none && writes[before] === 1; before = previous[before] as number) {
      appended.push(operands[before] as number);
    }
    appended.reverse();
    const read = operands[micro] as number;
    const length = lists.length(read);
    const known = before === none ? length - appended.length : lists.length(operands[before] as number);
    let fits = known >= 0 && length === known + appended.length;
    if (fits && before !== none && known > 0) fits = this.#beginAlike(read, operands[before] as number, known);
    const chain = lists.chain(read);
    for (let at = 0; fits && at < appended.length; at++) {
      fits = lists.versionsOf(chain)[known + at] === appended[at];
    }
    if (fits) return true;
    const isMissing = this.#missesOwn(micro, previous);
    if (!isMissing && !isFirst) return false;
    this.#tell(isMissing ? 'missed-own-write' : 'internal', micro, () => {
      const own = appended.map((version) => versions.values[version] as Value);
      const base = before === none ? [] : lists.elements(operands[before] as number);
      const expected = before === none ? `a list that ends with ${shownList(own)}` : shownList([...base, ...own]);
      return { why: `, but by what it had read and appended itself it should have found ${expected}` };
    });
    return false;
  }

  /** Whether a read misses an earlier append by its own transaction. */
  #missesOwn(micro: number, previous: Int32Array): boolean {
    const { operands, writes } = this.#transactions;
    for (let before = previous[micro] as number; before !== none; before = previous[before] as number) {
      if (writes[before] === 1 && !this.#shows(operands[micro] as number, operands[before] as number)) return true;
    }
    return false;
  }

  #beginAlike(a: number, b: number, length: number): boolean {
    const { lists } = this.#order;
    const [first, second] = [lists.chain(a), lists.chain(b)];
    if (first === second) return true;
    const [left, right] = [lists.versionsOf(first), lists.versionsOf(second)];
    for (let at = 0; at < length; at++) if (left[at] !== right[at]) return false;
    return true;
  }

  /** Whether an appended element is absent from all earlier reads in the same transaction. */
  #isNew(micro: number, previous: Int32Array): boolean {
    const { lists } = this.#order;
    const { operands, writes, versions } = this.#transactions;
    const version = operands[micro] as number;
    if (!lists.isSeen(version)) return true;
    for (let before = previous[micro] as number; before !== none; before = previous[before] as number) {
      const read = operands[before] as number;
      if (writes[before] === 1 || !this.#shows(read, version)) continue;
      const why = `, with ${versions.text(version)}, which it appended itself only later`;
      this.#tell('future-read', before, () => ({ why }));
      return false;
    }
    return true;
  }

  #shows(read: number, version: number): boolean {
    const { lists, places, shared } = this.#order;
    const place = places[version] as number;
    if (lists.chain(read) === none) return false;
    if (isOnTrunk(lists, shared, read)) return place !== none && place < lists.length(read);
    return lists.versionsOf(lists.chain(read)).slice(0, lists.length(read)).includes(version);
  }

  /**
   * Returns a number that identifies the key and the list that a read returned, so two reads get the same number if they saw the same state. It is
   * also an index into `successors`. Returns `none` if the read cannot be placed in the key's append order.
   */
  #slotOf(micro: number): number {
    const { lists, shared, offsets } = this.#order;
    const { keys, operands, versions } = this.#transactions;
    const [key, read] = [keys[micro] as number, operands[micro] as number];
    if (isAmbiguous(versions, key) || !isOnTrunk(lists, shared, read)) return none;
    return (offsets[key] as number) + lists.length(read);
  }

  /** Reports G-cursor if another transaction appended to a key between this transaction's read of the key and its append. */
  #checkUpdate(read: number, write: number): void {
    const { places, successors, lists } = this.#order;
    const { owners, operands, versions } = this.#transactions;
    const version = operands[write] as number;
    const next = successors[this.#slotOf(read)] ?? none;
    if (next === none || next === owners[write] || (places[version] === none && lists.isSeen(version))) return;
    this.#tell('G-cursor', read, () => {
      const [name, other] = [owners[write] as number, next].map((each) => nameOf(this.#transactions, each));
      const why = ` and then appended ${versions.text(version)} to it, but ${other} had appended in between, which ${name} did not see`;
      return { why, others: [next] };
    });
  }

  #lostUpdate(updates: readonly Update[]): void {
    const { lists } = this.#order;
    const { operands } = this.#transactions;
    this.#report('lost-update', () => {
      const [first] = updates as readonly [Update];
      const found = shownList(lists.elements(operands[first.read] as number));
      return describeLostUpdate(this.#transactions, updates, found, 'appended to it');
    });
  }

  #dirtyUpdate(aborted: number, version: number): void {
    const { owners, versions } = this.#transactions;
    this.#report('dirty-update', () => {
      const failed = owners[versions.failedWriters.at(aborted)] as number;
      const writer = writerOf(this.#transactions, version);
      const key = versions.keyText(versions.keys.at(version));
      const [lost, kept] = [aborted, version].map((each) => versions.text(each));
      return {
        sentence: `${nameOf(this.#transactions, writer)} appended ${kept} to ${key} upon ${lost} of ${nameOf(this.#transactions, failed)}, which failed.`,
        operations: operationsOf(this.#transactions, [failed, writer]),
        details: { key, element: lost },
      };
    });
  }

  /**
   * Reports an anomaly in the read `micro`. `tell` returns a description of the problem, the element that proves it, and the other transactions
   * involved.
   */
  #tell(
    kind: string,
    micro: number,
    tell: () => { readonly why: string; readonly element?: string; readonly others?: readonly number[] },
  ): void {
    this.#report(kind, () => {
      const { why, others = [], ...element } = tell();
      return {
        sentence: `${this.#reading(micro)}${why}.`,
        operations: operationsOf(this.#transactions, [...others, this.#transactions.owners[micro] as number]),
        details: { key: this.#key(micro), ...element },
      };
    });
  }

  #elementAt(micro: number, place: number): string {
    return elementText(this.#order.lists.elements(this.#transactions.operands[micro] as number)[place] ?? '');
  }

  /** Describes a read, such as `T5 read x = [1 2]`. */
  #reading(micro: number): string {
    const { lists } = this.#order;
    const { owners, operands } = this.#transactions;
    const reader = nameOf(this.#transactions, owners[micro] as number);
    return `${reader} read ${this.#key(micro)} = ${shownList(lists.elements(operands[micro] as number))}`;
  }

  #key(micro: number): string {
    const { keys, versions } = this.#transactions;
    return versions.keyText(keys[micro] as number);
  }
}

function firstPlaces({ lists }: ListOrder, matches: (version: number) => boolean): Int32Array {
  return Int32Array.from({ length: lists.chainCount }, (_, chain) => lists.versionsOf(chain).findIndex(matches));
}
