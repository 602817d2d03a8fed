import { binarySearch } from '../../base/binary-search.ts';
import { stringify } from '../../base/stringify.ts';
import type { Operation } from '../../history/operation.ts';
import type { AnomalyCollector } from '../verdict.ts';
import { type Cursor, memberOf, Readers } from './agreement.ts';
import { type Entry, everyEntry, Log, none, type Witness } from './log.ts';
import type { LogRecord } from './micro-ops.ts';

/** Maps the anomaly names that all log checkers share to the names in Jepsen's Kafka workload. */
const kinds = {
  'failed-but-delivered': 'G1a',
  'split-brain': 'inconsistent-offsets',
  gap: 'poll-skip',
  'went-back': 'nonmonotonic-poll',
  realtime: 'nonmonotonic-send',
};

interface Range {
  readonly first: number;
  last: number;
}

/**
 * One partition of a Kafka-like system: the log of one key, and the consumers that read it. An
 * `Entry` holds what is known about one record: `position` is its offset, and `invoked` is the
 * history index at which it was sent.
 */
export class Partition {
  readonly key: string;
  readonly log: Log;
  readonly readers: Readers;
  readonly #byValue = new Map<string, Entry>();
  readonly #finalReads: { readonly invoked: number; readonly end: number; readonly witness: Witness }[] = [];
  /** For `firstFreeOffset`, the cached ranges of offsets that hold a record or were skipped. */
  #taken: readonly Range[] | undefined;
  /** For `lowestSentAfter`, the cached result of `sentAfterAllLower`. */
  #lowestSent: readonly Entry[] | undefined;

  constructor(key: string, findings: AnomalyCollector) {
    this.key = key;
    this.log = new Log({ entry: 'record', position: 'offset', hasHoles: true, kinds }, key, findings);
    this.readers = new Readers(this.log);
  }

  entry(value: unknown): Entry {
    return this.#byValue.getOrInsertComputed(stringify(value), () => this.log.add(value));
  }

  /** Records that a consumer polled a record, and returns its entry. */
  deliver([offset, value]: LogRecord, cursor: Cursor | undefined, witness: Witness): Entry {
    const entry = this.entry(value);
    this.log.claim(entry, offset, witness);
    if (cursor !== undefined && offset < cursor.next) {
      this.readers.reportWentBack(offset, cursor, witness);
    } else if (cursor !== undefined) {
      // Note any offsets that the consumer passed over. That is legal if they hold no record.
      this.readers.skip({ first: cursor.next, last: offset - 1, witness, concerns: everyEntry });
    }
    return entry;
  }

  /** Records that a final read, made at the end of the run, found no record after offset `end`. */
  finish(invocation: Operation, end: number, witness: Witness): void {
    this.readers.finish(invocation, this.readers.member(memberOf(invocation)), end, witness);
    this.#finalReads.push({ invoked: invocation.index, end, witness });
  }

  // The remaining methods may only be called once the whole history has been read.

  /**
   * Finds a final read which shows that the log ends before `offset`. The read must have begun
   * after the history index `index`, and reached the highest offset in any response. A read whose
   * end is at or past `offset` does not count, even if it lacks that offset, because the consumer
   * may have used `seek` to jump over it.
   */
  completeReadAfter(index: number, offset: number): Witness | undefined {
    const highest = this.log.highWaterMark.position;
    return this.#finalReads.findLast(({ invoked, end }) => invoked > index && end >= highest && end < offset)?.witness;
  }

  /**
   * Returns the lowest offset from `offset` on where an unseen record could be: no known record has
   * that offset, and no consumer has skipped it.
   */
  firstFreeOffset(offset: number): number {
    this.#taken ??= mergeRanges([
      ...this.#placed().map(({ position }) => ({ first: position, last: position })),
      ...this.readers.skips(),
    ]);
    const taken = this.#taken;
    const range = taken[binarySearch(0, taken.length, (index) => taken[index]!.last >= offset)];
    return range !== undefined && range.first <= offset ? range.last + 1 : offset;
  }

  /** Finds the record with the lowest offset among those that were sent after a history index. */
  lowestSentAfter(index: number): Entry | undefined {
    this.#lowestSent ??= sentAfterAllLower(this.#placed());
    const entries = this.#lowestSent;
    return entries[binarySearch(0, entries.length, (candidate) => entries[candidate]!.invoked > index)];
  }

  /** The entries whose offsets are known. */
  #placed(): Entry[] {
    return this.log.entries.filter(({ position }) => position !== none);
  }
}

/**
 * Returns the entries that were sent later than all entries at lower offsets. The result is sorted
 * both by offset and by invocation, which allows a binary search.
 */
function sentAfterAllLower(entries: readonly Entry[]): Entry[] {
  const kept: Entry[] = [];
  for (const entry of entries.toSorted((a, b) => a.position - b.position)) {
    if (entry.invoked > (kept.at(-1)?.invoked ?? none)) {
      kept.push(entry);
    }
  }
  return kept;
}

function mergeRanges(ranges: readonly Readonly<Range>[]): Range[] {
  const merged: Range[] = [];
  for (const { first, last } of ranges.toSorted((a, b) => a.first - b.first)) {
    const previous = merged.at(-1);
    if (previous !== undefined && first <= previous.last + 1) {
      previous.last = Math.max(previous.last, last);
    } else {
      merged.push({ first, last });
    }
  }
  return merged;
}
