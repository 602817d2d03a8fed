// The model of an ordered log that three checkers share: `total-order`, `log` and `watch`, called
// the *variants*. "Ordered logs" in docs/concepts/checkers.md has their guarantees.
//
// Each variant reads the history once, and tells a `Log` what the responses show. A *claim* says
// that an entry is at a position. It is either an *acknowledgement* to the entry's writer, or a
// *delivery* to a reader. In a correct history all claims about an entry agree, so only its first
// acknowledgement and first delivery are kept, and memory does not grow with the number of readers.
// Claims that contradict an earlier claim are kept as *conflicts*.
//
// Most rules can only be applied at the end, because a write may be acknowledged or refused long
// after readers have passed its position. The rules are in `order.ts` and `agreement.ts`.

import { binarySearch } from '../../base/binary-search.ts';
import { truncateMiddle } from '../../base/format.ts';
import { stringify } from '../../base/stringify.ts';
import type { Operation } from '../../history/operation.ts';
import { type AnomalyCollector, sortedIndices } from '../verdict.ts';
import { HighWaterMark } from './high-water-mark.ts';

/** Stands for a history index or a position that does not exist, or is not known. */
export const none = -1;

/** A response that an anomaly can cite as evidence. */
export interface Witness {
  /** The history index of the completion. */
  readonly index: number;
  readonly node: string | undefined;
  /** The reader's name in sentences, such as `n1 (boot 2)`. Undefined for an acknowledgement. */
  readonly reader: string | undefined;
}

/**
 * A value that was written to the log or delivered from it. There may be millions of entries, so
 * the fields avoid nested objects where possible.
 */
export class Entry {
  readonly value: unknown;
  /**
   * The invocation index of the entry's first write that did not fail. If all its writes failed,
   * this refers to the first write.
   */
  invoked = none;
  /**
   * If all writes of the entry failed, the completion index of the last write. Otherwise `none`.
   */
  failed = none;
  /**
   * The position that the first claim gave the entry. The fields below hold the first
   * acknowledgement (its history index and node) and the first delivery at this position.
   */
  position = none;
  acknowledged = none;
  acknowledgedBy: string | undefined;
  delivery: Witness | undefined;

  constructor(value: unknown) {
    this.value = value;
  }
}

export interface Claim extends Witness {
  readonly entry: Entry;
  readonly position: number;
}

/**
 * Selects the entries that a reader must receive. A watcher needs only the updates of the keys that
 * it watches, and other readers need all entries.
 */
export type EntryFilter = (entry: Entry) => boolean;

export const everyEntry: EntryFilter = () => true;

/** A range of positions, from `first` to `last`, in which a reader received no entry. */
export interface Absence {
  readonly first: number;
  readonly last: number;
  readonly witness: Witness;
  readonly concerns: EntryFilter;
}

/**
 * The description of an anomaly. `Log.report` adds the log's key and the sentence's final period.
 */
interface Report {
  readonly sentence: string;
  readonly operations: readonly number[];
  readonly nodes?: readonly (string | undefined)[];
  readonly details: { readonly position: number; readonly [name: string]: unknown };
}

/**
 * What differs between the variants: whether a position may have no entry (a hole), and the words
 * that descriptions of anomalies use for an entry and a position.
 */
interface Variant {
  readonly hasHoles: boolean;
  readonly entry: 'message' | 'record' | 'update';
  readonly position: 'position' | 'offset' | 'revision';
  /** Maps the shared kinds of anomalies to the variant's names, where those differ. */
  readonly kinds?: Readonly<Record<string, string>>;
}

/** One log, as far as a history shows it. */
export class Log {
  readonly variant: Variant;
  readonly entries: Entry[] = [];
  /** The highest position that responses had shown at each point of the history. */
  readonly highWaterMark = new HighWaterMark();
  /**
   * For each position, the claims that conflict with an earlier claim: the position already had
   * another entry, or the entry another position.
   */
  readonly conflicts = new Map<number, Claim[]>();
  /** For an entry that was written in several attempts, the indices of all their operations. */
  readonly attempts = new Map<Entry, readonly number[]>();

  readonly #key: Operation['key'];
  readonly #findings: AnomalyCollector;
  /** The entry that was first claimed at each position. The array may be sparse. */
  readonly #byPosition: Entry[] = [];
  /** The positions and readers of each entry's conflicts, so that none is kept twice. */
  readonly #conflictIds = new Map<Entry, Set<string>>();
  #sorted: readonly Entry[] | undefined;

  constructor(variant: Variant, key: Operation['key'], findings: AnomalyCollector) {
    this.variant = variant;
    this.#key = key;
    this.#findings = findings;
  }

  add(value: unknown): Entry {
    const entry = new Entry(value);
    this.entries.push(entry);
    return entry;
  }

  at(position: number): Entry | undefined {
    return this.#byPosition[position];
  }

  /** Records an acknowledgement or, if the witness has a reader, a delivery. */
  claim(entry: Entry, position: number, witness: Witness): void {
    this.highWaterMark.raise(position, witness.index);
    this.place(entry, position, witness);
  }

  /**
   * Records a claim without raising the high-water mark, for a response that does not show when the
   * log reached the position.
   */
  place(entry: Entry, position: number, witness: Witness): void {
    this.#byPosition[position] ??= entry;
    if (entry.position === none) {
      entry.position = position;
      this.#sorted = undefined;
    }

    if (entry.position === position && witness.reader !== undefined) {
      entry.delivery ??= witness;
    } else if (entry.position === position && entry.acknowledged === none) {
      entry.acknowledged = witness.index;
      entry.acknowledgedBy = witness.node;
    }

    if (entry.position !== position || this.#byPosition[position] !== entry) {
      const known = this.#conflictIds.getOrInsertComputed(entry, () => new Set());
      const id = `${position} ${witness.reader ?? ''}`;
      if (!known.has(id)) {
        known.add(id);
        this.conflicts.getOrInsert(position, []).push(claimBy(witness, entry, position));
      }
    }
  }

  /** Records a linearizable read of the log's end, which began at the history index `invoked`. */
  readEnd(position: number, invoked: number, { index, node }: Witness): void {
    const known = this.highWaterMark.before(invoked);
    this.highWaterMark.raise(position, index);
    if (position >= known.position) {
      return;
    }
    this.report('stale-read', index, () => ({
      sentence: `A read${node === undefined ? '' : ` on ${node}`} found the end of the log at ${this.name(position)} (operation #${index}), but ${this.name(known.position)} had been reached before it began (operation #${known.index})`,
      operations: [known.index, invoked, index],
      nodes: [node],
      details: { position: known.position, end: position, message: this.at(known.position)?.value },
    }));
  }

  /**
   * Returns the entries that a reader should have received in a range where it got none, in log
   * order.
   */
  missedBy({ first, last, concerns }: Absence): Entry[] {
    this.#sorted ??= this.entries.filter(({ position }) => position !== none).sort((a, b) => a.position - b.position);
    return this.#sorted.slice(...indicesBetween(this.#sorted, first, last)).filter(concerns);
  }

  /**
   * Adds an anomaly. `mark` is the history index of the operation that went wrong. `describe` is
   * called only if the anomaly is listed in the results, rather than just counted.
   */
  report(kind: string, mark: number, describe: () => Report): void {
    this.#findings.add(this.variant.kinds?.[kind] ?? kind, mark, () => {
      const { sentence, operations, nodes = [], details } = describe();
      const key = this.#key;
      const named = [...new Set(nodes.filter((node) => node !== undefined))];
      return {
        sentence: key === undefined ? `${sentence}.` : `Key ${stringify(key)}: ${sentence}.`,
        operations: sortedIndices(operations),
        nodes: named.length === 0 ? undefined : named,
        details: key === undefined ? details : { key, ...details },
      };
    });
  }

  /** Names a position, as in `offset 12`. */
  name(position: number): string {
    return `${this.variant.position} ${position}`;
  }

  /** Describes a claim, as in `n1 delivered "a" at position 3 (operation #9)`. */
  describe({ entry, position, index, node, reader }: Claim): string {
    const where = `at ${this.name(position)} (operation #${index})`;
    if (reader !== undefined) {
      return `${reader} delivered ${quote(entry.value)} ${where}`;
    }
    return `${quote(entry.value)} was acknowledged${node === undefined ? '' : ` by ${node}`} ${where}`;
  }
}

/** Finds the entries at the positions from `first` to `last`. `end` is exclusive. */
export function indicesBetween(sorted: readonly Entry[], first: number, last: number): [start: number, end: number] {
  const start = binarySearch(0, sorted.length, (index) => sorted[index]!.position >= first);
  return [start, binarySearch(start, sorted.length, (index) => sorted[index]!.position > last)];
}

export function quote(value: unknown): string {
  return truncateMiddle(stringify(value));
}

/** The witness for the response to a write, or to a read of the log's end. */
export function responseTo(invocation: Operation, completion: Operation): Witness {
  return { index: completion.index, node: completion.node ?? invocation.node, reader: undefined };
}

/** The claims of an entry's first position: its acknowledgement, and then its first delivery. */
export function claimsOf(entry: Entry): Claim[] {
  const { position, acknowledged, acknowledgedBy, delivery } = entry;
  const claims: Claim[] = [];
  if (acknowledged !== none) {
    claims.push({ entry, position, index: acknowledged, node: acknowledgedBy, reader: undefined });
  }
  if (delivery !== undefined) {
    claims.push(claimBy(delivery, entry, position));
  }
  return claims;
}

/**
 * Builds a claim. It avoids spread syntax for speed, because a reader that has diverged causes a
 * conflict at every later position.
 */
function claimBy({ index, node, reader }: Witness, entry: Entry, position: number): Claim {
  return { entry, position, index, node, reader };
}

/** Whether the entry may be in the log, although no response shows it there. */
export function isUnplaced({ invoked, failed, position }: Entry): boolean {
  return position === none && invoked !== none && failed === none;
}
