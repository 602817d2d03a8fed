import type { Call, ContainerAction } from '../model.ts';

/**
 * The calls on a container. `coming` and `going` map each value to the call numbers of its insertions and removals respectively, sorted by invocation
 * time.
 */
export interface ContainerCalls {
  readonly calls: readonly Call<ContainerAction>[];
  readonly coming: ReadonlyMap<string, readonly number[]>;
  readonly going: ReadonlyMap<string, readonly number[]>;
  readonly empties: readonly number[];
  readonly takes: readonly number[];
}

export type PairedInTime =
  | { readonly kind: 'paired'; readonly removedBy: Int32Array }
  /** `value` was removed more often than it was inserted. */
  | { readonly kind: 'too-many-removals'; readonly value: string };

/**
 * Matches removals to insertions of the same value, processing the removals in completion order. Each removal is matched to the earliest-completing
 * insertion that began before the removal completed.
 */
export function pairedInTime({ calls, coming, going }: ContainerCalls): PairedInTime {
  const removed = new Int32Array(calls.length).fill(-1);
  for (const [value, removals] of going) {
    const insertions = coming.get(value) ?? [];
    const endOf = (call: number): number => calls[call]?.completed ?? 0;
    /** The insertions that began early enough to be matched, sorted by completion time. Those before index `taken` are already matched. */
    const ready: number[] = [];
    let [taken, next] = [0, 0];
    for (const removal of removals.toSorted((a, b) => endOf(a) - endOf(b))) {
      for (; next < insertions.length && (calls[insertions[next] as number]?.invoked ?? 0) < endOf(removal); next++) {
        const insertion = insertions[next] as number;
        let place = ready.push(insertion) - 1;
        for (; place > taken && endOf(ready[place - 1] as number) > endOf(insertion); place--) {
          ready[place] = ready[place - 1] as number;
        }
        ready[place] = insertion;
      }
      const insertion = ready[taken++];
      if (insertion === undefined) return { kind: 'too-many-removals', value };
      removed[insertion] = removal;
    }
  }
  return { kind: 'paired', removedBy: removed };
}

/** The maximum number of open calls considered at a time. Calls that complete earlier take priority. */
const mostLookedAt = 128;

/**
 * Guesses which insertion each removal took from a FIFO queue that holds duplicate values. Replays the history in chronological order, using these
 * rules:
 * - A removal takes effect as late as possible, at its completion.
 * - It takes the copy of its value whose insertion completed first, provided that the values ahead of that copy can be assigned to other removals in
 *   progress. Otherwise, it tries the next copy.
 * - A removal that found the queue empty takes effect as soon as the removals in progress can account for every value in the queue.
 */
export function pairedInLine(given: ContainerCalls): Int32Array | null {
  return new Line(given).run();
}

/**
 * The insertions or removals that have begun but have not yet been paired with a counterpart, sorted by completion time. Each query passes the
 * current time, which must never decrease.
 */
class Waiting {
  readonly #calls: readonly Call<ContainerAction>[];
  readonly #gone: Uint8Array;
  /** All call numbers, sorted by invocation time. The calls at index `#next` and beyond have not begun yet. */
  readonly #numbers: readonly number[];
  #next = 0;
  readonly #open: number[] = [];
  #head = 0;

  constructor(calls: readonly Call<ContainerAction>[], gone: Uint8Array, numbers: readonly number[]) {
    this.#calls = calls;
    this.#gone = gone;
    this.#numbers = numbers;
  }

  /**
   * Returns the numbers of the unpaired calls that began before `now`, earliest completion first, up to a fixed limit. If `completedBefore` is given,
   * only calls that completed before that time are included.
   */
  open(now: number, completedBefore: number | null = null): number[] {
    this.#openUpTo(now);
    const found: number[] = [];
    for (let place = this.#head; place < this.#open.length && found.length < mostLookedAt; place++) {
      const call = this.#open[place] as number;
      if (completedBefore !== null && this.#completed(call) >= completedBefore) break;
      if (this.#gone[call] === 0) found.push(call);
    }
    return found;
  }

  #openUpTo(now: number): void {
    for (; this.#invoked(this.#numbers[this.#next] ?? -1) < now; this.#next++) {
      const call = this.#numbers[this.#next] as number;
      let place = this.#open.length;
      while (place > this.#head && this.#completed(this.#open[place - 1] as number) > this.#completed(call)) place--;
      this.#open.splice(place, 0, call);
    }
    while (this.#gone[this.#open[this.#head] ?? -1] === 1) this.#head++;
  }

  #invoked(call: number): number {
    return this.#calls[call]?.invoked ?? Number.POSITIVE_INFINITY;
  }

  #completed(call: number): number {
    return this.#calls[call]?.completed ?? Number.POSITIVE_INFINITY;
  }
}

class Line {
  readonly #given: ContainerCalls;
  readonly #removed: Int32Array;
  /** For each call, 1 if it is an insertion or removal that is already matched. */
  readonly #gone: Uint8Array;
  readonly #inside: Waiting;
  readonly #insideByValue = new Map<string, Waiting>();
  readonly #openByValue = new Map<string, Waiting>();
  readonly #takes: Waiting;

  constructor(given: ContainerCalls) {
    const { calls, coming, going, takes } = given;
    this.#given = given;
    this.#removed = new Int32Array(calls.length).fill(-1);
    this.#gone = new Uint8Array(calls.length);
    const waiting = (numbers: readonly number[]): Waiting => new Waiting(calls, this.#gone, numbers);
    this.#inside = waiting([...coming.values()].flat().sort((a, b) => a - b));
    for (const [value, numbers] of coming) this.#insideByValue.set(value, waiting(numbers));
    for (const [value, numbers] of going) this.#openByValue.set(value, waiting(numbers));
    this.#takes = waiting(takes);
  }

  run(): Int32Array | null {
    const { calls, going, empties } = this.#given;
    const isEmpty = new Set(empties);
    const events = [...going.values(), empties].flat().flatMap((call) => [
      { call, time: calls[call]?.invoked ?? 0, isEnd: false },
      { call, time: calls[call]?.completed ?? 0, isEnd: true },
    ]);
    events.sort((a, b) => a.time - b.time);
    const unsatisfied = new Set<number>();
    for (const { call, time, isEnd } of events) {
      if (isEmpty.has(call) && !isEnd) unsatisfied.add(call);
      const isLast = isEnd && unsatisfied.has(call);
      if (unsatisfied.size > 0 && this.#takeAll(time + 1, time + 1, isLast)) unsatisfied.clear();
      if (!isEnd) continue;
      if (isEmpty.has(call)) unsatisfied.delete(call);
      else if (this.#gone[call] === 0 && !this.#take(call, time)) return null;
    }
    return this.#removed;
  }

  /**
   * Matches a removal to an insertion of the same value. All values ahead of that insertion in the queue must first be matched to other removals.
   * Returns whether a match was found.
   */
  #take(removal: number, now: number): boolean {
    const same = this.#insideByValue.get(this.#valueOf(removal))?.open(now) ?? [];
    for (const takes of [false, true]) {
      const insertion = same.find((call) => this.#takeAll(now, this.#given.calls[call]?.invoked ?? 0, takes, removal));
      if (insertion === undefined) continue;
      this.#pair(insertion, removal);
      return true;
    }
    return false;
  }

  /**
   * Clears the front of the queue: pairs every value whose insertion completed before `time` with a removal that is in progress at `now`. The removal
   * `except` is not used. Removals with unknown results are used only if `takes` is true. If some value cannot be paired, returns false without
   * changing anything.
   */
  #takeAll(now: number, time: number, takes: boolean, except = -1): boolean {
    const chosen: (readonly [number, number])[] = [];
    const used = new Set([except]);
    const before = this.#inside.open(now, time);
    if (before.length === mostLookedAt) return false;
    for (const insertion of before) {
      const removal = this.#openFor(insertion, now, takes, used);
      if (removal < 0) return false;
      chosen.push([insertion, removal]);
      used.add(removal);
    }
    for (const [insertion, removal] of chosen) this.#pair(insertion, removal);
    return true;
  }

  /** Returns the call number of an open removal that is not in `except` and may have removed this insertion's value, or -1 if there is none. */
  #openFor(insertion: number, now: number, takes: boolean, except: ReadonlySet<number>): number {
    const open = this.#openByValue.get(this.#valueOf(insertion))?.open(now) ?? [];
    const takers = takes ? [...open, ...this.#takes.open(now)] : open;
    return takers.find((call) => !except.has(call)) ?? -1;
  }

  #pair(insertion: number, removal: number): void {
    // Do not record the match if the removal's result is unknown, because the checker assigns such removals later.
    if (this.#given.calls[removal]?.action.f === 'remove') this.#removed[insertion] = removal;
    this.#gone[insertion] = 1;
    this.#gone[removal] = 1;
  }

  #valueOf(call: number): string {
    const action = this.#given.calls[call]?.action;
    return action?.f === 'insert' || action?.f === 'remove' ? action.value : '';
  }
}
