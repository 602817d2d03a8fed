// The fast linearizability check for queues (`queue.ts`) needs unique values. If a value was
// inserted several times, this file guesses which copy each removal took, so that the copies can be
// treated as different elements. A wrong guess cannot cause a wrong verdict, but leaves the history
// to the general search, which may not finish.
//
// For example, one enqueue of 5 runs from time 1 to 9, another from 2 to 3, and a dequeue returns 5
// from 4 to 5. Both copies are possible, but the second is the better guess: it had to be in the
// queue by then, whereas the first can still enter later.
//
// The result is the array `removedBy`, which maps the call number of each insertion to the call
// number of its removal, or to -1. A *call number* is an index into `calls`. A call is *open* if it
// has begun and has not been matched yet, even if it has already completed.

import type { Call, ContainerAction } from '../model.ts';

/**
 * The calls on a container. `inserts` and `removals` map each value to the call numbers of its
 * insertions and removals respectively, sorted by invocation time.
 */
export interface ContainerCalls {
  readonly calls: readonly Call<ContainerAction>[];
  readonly inserts: ReadonlyMap<string, readonly number[]>;
  readonly removals: ReadonlyMap<string, readonly number[]>;
  /** The removals that found the container empty. */
  readonly emptyRemovals: readonly number[];
  /** The removals whose result is unknown. Each may have removed any value. */
  readonly pendingRemovals: readonly number[];
}

export type TimeMatching =
  | { readonly kind: 'paired'; readonly removedBy: Int32Array }
  /** `value` was removed more often than it was inserted. */
  | { readonly kind: 'too-many-removals'; readonly value: string };

/**
 * Matches removals to insertions of the same value, processing the removals in completion order.
 * Each removal is matched to the earliest-completing insertion that began before the removal
 * completed.
 */
export function matchByTime({ calls, inserts, removals: removalsByValue }: ContainerCalls): TimeMatching {
  const removedBy = new Int32Array(calls.length).fill(-1);
  const startOf = (call: number): number => calls[call]!.invoked;
  const endOf = (call: number): number => calls[call]!.completed;

  for (const [value, removals] of removalsByValue) {
    const insertions = inserts.get(value) ?? [];
    /**
     * The insertions that began before the current removal completed, sorted by completion time.
     * The first `matchedCount` already have a removal.
     */
    const ready: number[] = [];
    let matchedCount = 0;
    let next = 0;

    for (const removal of removals.toSorted((a, b) => endOf(a) - endOf(b))) {
      while (next < insertions.length && startOf(insertions[next]!) < endOf(removal)) {
        insertByCompletion(calls, ready, matchedCount, insertions[next]!);
        next++;
      }
      const insertion = ready[matchedCount];
      if (insertion === undefined) {
        return { kind: 'too-many-removals', value };
      }
      removedBy[insertion] = removal;
      matchedCount++;
    }
  }
  return { kind: 'paired', removedBy };
}

/**
 * Inserts a call into the part of `list` from index `start` on, which is sorted by completion time.
 */
function insertByCompletion(calls: readonly Call[], list: number[], start: number, call: number): void {
  const endOf = (id: number): number => calls[id]!.completed;
  let index = list.length;
  while (index > start && endOf(list[index - 1]!) > endOf(call)) {
    index--;
  }
  list.splice(index, 0, call);
}

/**
 * The maximum number of open calls considered at a time. Calls that complete earlier take priority.
 */
const maxOpenCalls = 128;

/**
 * Guesses which insertion each removal took from a FIFO queue that holds duplicate values. Replays
 * the history in chronological order, using these rules:
 * - A removal takes effect as late as possible, at its completion.
 * - It takes the copy of its value whose insertion completed first, provided that the values ahead
 *   of that copy can be assigned to other removals in progress. Otherwise, it tries the next copy.
 * - A removal that found the queue empty takes effect as soon as the removals in progress can
 *   account for every value in the queue.
 *
 * Returns null if these rules leave a removal without an insertion.
 */
export function matchByQueueOrder(input: ContainerCalls): Int32Array | null {
  return new QueueMatcher(input).run();
}

/**
 * The insertions or removals that have begun but have not yet been paired with a counterpart,
 * sorted by completion time. Each query passes the current time, which must never decrease.
 */
class UnmatchedCalls {
  readonly #calls: readonly Call<ContainerAction>[];
  readonly #isMatched: Uint8Array;
  /**
   * All call numbers, sorted by invocation time. The calls at index `#next` and beyond have not
   * begun yet.
   */
  readonly #ids: readonly number[];
  #next = 0;
  /** The calls that have begun, by completion time. All those before index `#head` are matched. */
  readonly #open: number[] = [];
  #head = 0;

  constructor(calls: readonly Call<ContainerAction>[], isMatched: Uint8Array, ids: readonly number[]) {
    this.#calls = calls;
    this.#isMatched = isMatched;
    this.#ids = ids;
  }

  /**
   * Returns the numbers of the unpaired calls that began before `now`, earliest completion first,
   * up to a fixed limit. If `completedBefore` is given, only calls that completed before that time
   * are included.
   */
  open(now: number, completedBefore: number | null = null): number[] {
    this.#openUpTo(now);
    this.#skipMatched();

    const result: number[] = [];
    for (let index = this.#head; index < this.#open.length && result.length < maxOpenCalls; index++) {
      const call = this.#open[index]!;
      if (completedBefore !== null && this.#calls[call]!.completed >= completedBefore) {
        break;
      }
      if (this.#isMatched[call] === 0) {
        result.push(call);
      }
    }
    return result;
  }

  #openUpTo(now: number): void {
    for (; this.#next < this.#ids.length; this.#next++) {
      const call = this.#ids[this.#next]!;
      if (this.#calls[call]!.invoked >= now) {
        return;
      }
      insertByCompletion(this.#calls, this.#open, this.#head, call);
    }
  }

  #skipMatched(): void {
    for (; this.#head < this.#open.length; this.#head++) {
      const call = this.#open[this.#head]!;
      if (this.#isMatched[call] === 0) {
        return;
      }
    }
  }
}

/** Which values to clear from the front of the queue, and with which removals. */
interface Drain {
  /** All values whose insertion completed before this time must leave. */
  readonly insertedBefore: number;
  /** The removals that are in progress at this time may take them. */
  readonly now: number;
  /**
   * Whether removals that never returned may be used too. They fit any value, so they are the last
   * resort.
   */
  readonly usePending: boolean;
  /** A removal that must not be used. */
  readonly except?: number;
}

class QueueMatcher {
  readonly #input: ContainerCalls;
  readonly #removedBy: Int32Array;
  /** For each call, 1 if it is an insertion or removal that is already matched. */
  readonly #isMatched: Uint8Array;
  readonly #queued: UnmatchedCalls;
  readonly #queuedByValue = new Map<string, UnmatchedCalls>();
  readonly #removalsByValue = new Map<string, UnmatchedCalls>();
  readonly #pendingRemovals: UnmatchedCalls;

  constructor(input: ContainerCalls) {
    const { calls, inserts, removals, pendingRemovals } = input;
    this.#input = input;
    this.#removedBy = new Int32Array(calls.length).fill(-1);
    this.#isMatched = new Uint8Array(calls.length);

    const unmatched = (ids: readonly number[]): UnmatchedCalls => new UnmatchedCalls(calls, this.#isMatched, ids);
    this.#queued = unmatched([...inserts.values()].flat().sort((a, b) => a - b));
    for (const [value, ids] of inserts) {
      this.#queuedByValue.set(value, unmatched(ids));
    }
    for (const [value, ids] of removals) {
      this.#removalsByValue.set(value, unmatched(ids));
    }
    this.#pendingRemovals = unmatched(pendingRemovals);
  }

  run(): Int32Array | null {
    const { calls, removals, emptyRemovals } = this.#input;
    const isEmpty = new Set(emptyRemovals);
    const events = [...removals.values(), emptyRemovals].flat().flatMap((call) => [
      { call, time: calls[call]!.invoked, isEnd: false },
      { call, time: calls[call]!.completed, isEnd: true },
    ]);
    events.sort((a, b) => a.time - b.time);

    // The removals in progress that reported an empty queue, and for which the replay has not yet
    // found a moment at which the queue is empty.
    const unsatisfied = new Set<number>();
    for (const { call, time, isEnd } of events) {
      if (isEmpty.has(call) && !isEnd) {
        unsatisfied.add(call);
      }
      const isLastChance = isEnd && unsatisfied.has(call);
      const justAfter = time + 1;
      if (
        unsatisfied.size > 0 &&
        this.#drainFront({ insertedBefore: justAfter, now: justAfter, usePending: isLastChance })
      ) {
        unsatisfied.clear();
      }

      if (!isEnd) {
        continue;
      }
      if (isEmpty.has(call)) {
        unsatisfied.delete(call);
      } else if (this.#isMatched[call] === 0 && !this.#match(call, time)) {
        return null;
      }
    }
    return this.#removedBy;
  }

  /**
   * Matches a removal to an insertion of the same value. All values ahead of that insertion in the
   * queue must first be matched to other removals. Returns whether a match was found.
   */
  #match(removal: number, now: number): boolean {
    const copies = this.#queuedByValue.get(this.#valueOf(removal))?.open(now) ?? [];
    for (const usePending of [false, true]) {
      const insertion = copies.find((call) =>
        this.#drainFront({ insertedBefore: this.#input.calls[call]!.invoked, now, usePending, except: removal }),
      );
      if (insertion === undefined) {
        continue;
      }
      this.#pair(insertion, removal);
      return true;
    }
    return false;
  }

  /**
   * Pairs each value at the front of the queue with a removal. If some value cannot be paired,
   * returns false without changing anything.
   */
  #drainFront(drain: Drain): boolean {
    const before = this.#queued.open(drain.now, drain.insertedBefore);
    // Give up if the list has the maximum length, because `open` may have truncated it.
    if (before.length === maxOpenCalls) {
      return false;
    }

    const chosen: { readonly insertion: number; readonly removal: number }[] = [];
    const used = new Set(drain.except === undefined ? [] : [drain.except]);
    for (const insertion of before) {
      const removal = this.#findRemoval(insertion, drain, used);
      if (removal === undefined) {
        return false;
      }
      chosen.push({ insertion, removal });
      used.add(removal);
    }

    for (const { insertion, removal } of chosen) {
      this.#pair(insertion, removal);
    }
    return true;
  }

  /**
   * Returns the call number of an open removal that is not in `except` and may have removed this
   * insertion's value, if any.
   */
  #findRemoval(insertion: number, { now, usePending }: Drain, except: ReadonlySet<number>): number | undefined {
    const open = this.#removalsByValue.get(this.#valueOf(insertion))?.open(now) ?? [];
    const candidates = usePending ? [...open, ...this.#pendingRemovals.open(now)] : open;
    return candidates.find((call) => !except.has(call));
  }

  #pair(insertion: number, removal: number): void {
    // Do not record the match if the removal's result is unknown, because `queue.ts` later decides
    // which values such removals took.
    if (this.#input.calls[removal]?.action.f === 'remove') {
      this.#removedBy[insertion] = removal;
    }
    this.#isMatched[insertion] = 1;
    this.#isMatched[removal] = 1;
  }

  #valueOf(call: number): string {
    const action = this.#input.calls[call]?.action;
    return action?.f === 'insert' || action?.f === 'remove' ? action.value : '';
  }
}
