// Checks that the readers of a log get all its entries. The log is one that clients see, such as a
// stream of broadcasts or of a store's updates, and not Raft's internal log. A reader lacks an
// entry if it read past the entry's position without receiving it (a *skip*), or if its final read
// ends before that position (a *shortfall*). An `Absence` is the range of positions in either case.
//
// A *reader* is a consumer, a watcher, or a node that delivers broadcasts. A *member* is the node
// whose copy of the log is read.

import { formatCount } from '../../base/format.ts';
import { type Operation, sessionOf } from '../../history/operation.ts';
import {
  type Absence,
  claimsOf,
  type Entry,
  type EntryFilter,
  everyEntry,
  indicesBetween,
  type Log,
  none,
  type Witness,
} from './log.ts';
import { checkOrder } from './order.ts';

/**
 * The position that a reader must read next, and the history index of the operation that set this
 * position.
 */
export interface Cursor {
  readonly next: number;
  readonly since: number;
}

/**
 * Returns the witness for a response to a consumer or watcher, with a name for the reader such as
 * `consumer 3 on n1`.
 */
export function readBy(role: string, invocation: Operation, completion: Operation): Witness {
  const node = completion.node ?? invocation.node;
  const client = `${role} ${sessionOf(invocation)}`;
  return { index: completion.index, node, reader: node === undefined ? client : `${client} on ${node}` };
}

/**
 * Returns the name of the member that an operation reads from: its node, or its process if the
 * history names no node.
 */
export function memberOf(invocation: Operation): string {
  return invocation.node ?? `process ${sessionOf(invocation)}`;
}

/**
 * Tracks how far a member has got in the log. The same class tracks an individual reader once it
 * has made a final read.
 */
class Member {
  /** The highest position reached, according to the last final read and any later responses. */
  reached = none;
  /**
   * The positions that the last final read should have reached but did not. Cleared if a later
   * response gets further.
   */
  shortfall: Absence | undefined;
  /** Selects the entries that must be received. A watcher needs only the updates of its keys. */
  readonly concerns: EntryFilter;
  readonly #log: Log;

  constructor(log: Log, concerns: EntryFilter) {
    this.#log = log;
    this.concerns = concerns;
  }

  advance(position: number): void {
    if (position > this.reached) {
      this.reached = position;
      this.shortfall = undefined;
    }
  }

  /**
   * Records a final read that began at the history index `invoked`, and has nothing beyond the
   * position `end`. It should have reached the highest position that any earlier response showed.
   */
  finish(end: number, invoked: number, witness: Witness): void {
    const last = this.#log.highWaterMark.before(invoked).position;
    this.reached = end;
    this.shortfall = end < last ? { first: end + 1, last, witness, concerns: this.concerns } : undefined;
  }
}

/** Tracks the readers of one log, and reports the entries that they lack. */
export class Readers {
  readonly #log: Log;
  readonly #members = new Map<string, Member>();
  /**
   * The readers that have made a final read and are still open. Each must reach the end of the log
   * itself, even if another reader of the same member has done so.
   */
  readonly #finished = new Map<Operation['process'], Member>();
  /**
   * The ranges of positions that readers skipped, grouped by the readers' filters. Equal ranges are
   * stored once, because all readers skip the same holes.
   */
  readonly #skips = new Map<EntryFilter, Map<string, Absence>>();
  #lost = new Set<Entry>();

  constructor(log: Log) {
    this.#log = log;
  }

  member(name: string, concerns = everyEntry): Member {
    return this.#members.getOrInsertComputed(name, () => new Member(this.#log, concerns));
  }

  /** Records that the reader of `process`, and so its member, has reached a position. */
  advance(process: Operation['process'], member: Member, position: number): void {
    member.advance(position);
    this.#finished.get(process)?.advance(position);
  }

  /**
   * Records a final read that has nothing beyond `end`, both for the reader that made it and for
   * its member.
   */
  finish(invocation: Operation, member: Member, end: number, witness: Witness): void {
    const reader = new Member(this.#log, member.concerns);
    this.#finished.set(sessionOf(invocation), reader);
    reader.finish(end, invocation.index, witness);
    member.finish(end, invocation.index, witness);
  }

  /** Records that the reader of `process` has ended. Its member must still catch up. */
  close(process: Operation['process']): void {
    this.#finished.delete(process);
  }

  /** Records that a cursor passed positions without a delivery. The range may be empty. */
  skip(absence: Absence): void {
    const { first, last, concerns } = absence;
    if (first <= last) {
      const ranges = this.#skips.getOrInsertComputed(concerns, () => new Map());
      ranges.getOrInsertComputed(`${first} ${last}`, () => absence);
    }
  }

  /** Reports a reader that received `position` although its cursor was already past it. */
  reportWentBack(position: number, cursor: Cursor, witness: Witness): void {
    const log = this.#log;
    log.report('went-back', witness.index, () => ({
      sentence: `${witness.reader} went back to ${log.name(position)} (operation #${witness.index}), although it was to continue at ${cursor.next} (operation #${cursor.since})`,
      operations: [cursor.since, witness.index],
      nodes: [witness.node],
      details: { position, expected: cursor.next },
    }));
  }

  skips(): Absence[] {
    return [...this.#skips.values()].flatMap((ranges) => [...ranges.values()]);
  }

  shortfalls(): Absence[] {
    const all = this.#membersAndReaders().flatMap(({ shortfall }) => shortfall ?? []);
    // Remove duplicates, because a reader and its member may have a shortfall from the same read.
    return [...new Map(all.map((shortfall) => [shortfall.witness, shortfall])).values()];
  }

  /**
   * Checks the log's order, the skips and the shortfalls, once the whole history has been read.
   * `cutShort` is the reason why the run did not wait long enough for readers to catch up, if any.
   * Shortfalls are then counted but not reported. Returns the total number of entries in the
   * shortfalls.
   */
  check(cutShort: string | undefined): number {
    const log = this.#log;
    this.#lost = checkOrder(log);
    for (const skips of this.#skips.values()) {
      this.#checkSkips([...skips.values()]);
    }

    let missing = 0;
    for (const shortfall of this.shortfalls()) {
      const missed = log.missedBy(shortfall);
      // Without holes, each position holds an entry, even if no response says which.
      const count = log.variant.hasHoles ? missed.length : shortfall.last - shortfall.first + 1;
      missing += count;
      if (count > 0 && cutShort === undefined) {
        this.#reportShortfall(shortfall, missed, count);
      }
    }
    return missing;
  }

  /** Whether `check` has reported the entry as lost. */
  isLost(entry: Entry): boolean {
    return this.#lost.has(entry);
  }

  #membersAndReaders(): Member[] {
    return [...this.#members.values(), ...this.#finished.values()];
  }

  /**
   * Reports skipped entries: as `lost` if no reader received them, and otherwise as a `gap`. All
   * `skips` must have the same filter. They may overlap, but each entry is visited only once.
   */
  #checkSkips(skips: readonly Absence[]): void {
    const delivered: Entry[] = [];
    let visited = none;
    for (const skip of skips.toSorted((a, b) => a.first - b.first)) {
      const { first, last, witness } = skip;
      for (const entry of this.#log.missedBy({ ...skip, first: Math.max(first, visited + 1) })) {
        if (entry.delivery === undefined) {
          this.#reportLost(entry, witness, `nobody delivered it, and ${witness.reader} read past it`);
        } else {
          delivered.push(entry);
        }
      }
      visited = Math.max(visited, last);
    }

    for (const skip of skips) {
      this.#checkGap(skip, delivered);
    }
  }

  /** Reports a `gap` if a skipped range contains entries that some reader did receive. */
  #checkGap({ first, last, witness }: Absence, delivered: readonly Entry[]): void {
    const log = this.#log;
    const [start, end] = indicesBetween(delivered, first, last);
    if (start === end) {
      return;
    }
    log.report('gap', witness.index, () => {
      const skipped = delivered.slice(start, end);
      const claim = claimsOf(skipped[0]!)[0]!;
      const more = skipped.length === 1 ? '' : ` and ${formatCount(skipped.length - 1)} more`;
      return {
        sentence: `${witness.reader} skipped ${log.name(claim.position)}${more} (operation #${witness.index}), although ${log.describe(claim)}`,
        operations: [claim.index, witness.index],
        nodes: [witness.node],
        details: { message: claim.entry.value, position: claim.position, last: skipped.at(-1)!.position },
      };
    });
  }

  #reportShortfall({ first, last, witness }: Absence, missed: readonly Entry[], count: number): void {
    const log = this.#log;
    const members = this.#membersAndReaders();
    const isKept = (entry: Entry) =>
      members.some(({ reached, concerns }) => reached >= entry.position && concerns(entry));

    const lost = missed.filter((entry) => entry.acknowledged !== none && !isKept(entry));
    for (const entry of lost) {
      const problem = `nobody has it in the end: the final read of ${witness.reader} has nothing from ${log.name(first)} on`;
      this.#reportLost(entry, witness, problem);
    }
    if (lost.length >= count) {
      return;
    }

    const proof = log.highWaterMark.firstReaching(last).index;
    log.report('not-converged', witness.index, () => ({
      sentence: `${witness.reader} did not catch up: its final read has nothing from ${log.name(first)} on (operation #${witness.index}), although the log had reached ${last} (operation #${proof})`,
      operations: [proof, witness.index],
      nodes: [witness.node],
      details: { message: missed[0]?.value, position: first, last, missing: count },
    }));
  }

  #reportLost(entry: Entry, witness: Witness, problem: string): void {
    if (this.#lost.has(entry)) {
      return;
    }
    const log = this.#log;
    this.#lost.add(entry);
    log.report('lost', entry.acknowledged, () => ({
      sentence: `The ${log.variant.entry} ${log.describe(claimsOf(entry)[0]!)}, but ${problem} (operation #${witness.index})`,
      operations: [entry.acknowledged, witness.index],
      nodes: [witness.node],
      details: { message: entry.value, position: entry.position },
    }));
  }
}
