import type { Call } from '../model.ts';
import type { SearchConfiguration } from './configuration.ts';

/**
 * Lets the search backtrack early for models whose state only grows until it is overwritten, such as logs. It looks ahead to reads that must happen
 * before anything can overwrite or shrink the state. For example, if such a read returned [1, 2], then appending 2 to an empty log is a dead end,
 * because [2] can never grow into [1, 2].
 */
export class Outlook {
  readonly #here: SearchConfiguration;
  readonly #precedes: ((state: unknown, action: unknown) => boolean) | undefined;
  /**
   * Lookup tables indexed by call number. `#nextOverwriting[i]` is the first call at or after `i` that may overwrite or shrink the state.
   * `#nextObserving[i]` is the first required read at or after `i`.
   */
  readonly #nextOverwriting: Int32Array;
  readonly #nextObserving: Int32Array;
  /** The open call that may shrink the state, if there is exactly one; otherwise -1. */
  #onlyShrinking = -1;
  /** The required reads that must happen before the state can shrink. */
  readonly #watchers: Call[] = [];

  constructor(here: SearchConfiguration, precedes: ((state: unknown, action: unknown) => boolean) | undefined) {
    this.#here = here;
    this.#precedes = precedes;
    const count = precedes === undefined ? 0 : here.calls.length;
    this.#nextOverwriting = new Int32Array(count + 1).fill(count);
    this.#nextObserving = new Int32Array(count + 1).fill(count);
    for (let call = count - 1; call >= 0; call--) {
      const observes = here.observes[call] === 1 && here.calls[call]?.required === true;
      this.#nextOverwriting[call] = mayShrink(here, call) ? call : (this.#nextOverwriting[call + 1] as number);
      this.#nextObserving[call] = observes ? call : (this.#nextObserving[call + 1] as number);
    }
  }

  /** Whether lookahead is possible. The model must define `precedes`, which says whether a state can still grow into the one that a read returned. */
  get looksAhead(): boolean {
    return this.#precedes !== undefined;
  }

  /**
   * Finds the upcoming reads that `isHopeless` tests against. Must be called again whenever the search moves. The first `count` entries of `open` are
   * the open calls.
   */
  lookFrom(open: Int32Array, count: number): void {
    const here = this.#here;
    this.#onlyShrinking = -1;
    this.#watchers.length = 0;
    for (let place = 0; place < count; place++) {
      const call = open[place] as number;
      if (!mayShrink(here, call)) continue;
      if (this.#onlyShrinking !== -1) {
        this.#onlyShrinking = -1;
        return;
      }
      this.#onlyShrinking = call;
    }
    this.#findWatchers(open, count);
  }

  /** Whether applying a call that results in the state `next` would make some required read impossible. */
  isHopeless(call: number, next: number): boolean {
    if (this.#onlyShrinking !== -1 && this.#onlyShrinking !== call) return false;
    const state = this.#here.transitions.state(next);
    return this.#watchers.some((watcher) => this.#precedes?.(state, watcher.action) === false);
  }

  /**
   * Collects the required reads that must complete before anything can overwrite the state. Considers the open reads and the next read to be invoked.
   */
  #findWatchers(open: Int32Array, count: number): void {
    const here = this.#here;
    const opened = here.timeline.opened[here.position] as number;
    const overwriting = this.#nextOverwriting[opened] as number;
    const overwrittenFrom = here.calls[overwriting]?.invoked ?? Number.POSITIVE_INFINITY;
    for (let place = 0; place < count; place++) {
      const call = open[place] as number;
      if (here.observes[call] === 1 && here.mustHappen(call)) this.#watch(call, overwrittenFrom);
    }
    this.#watch(this.#nextObserving[opened] as number, overwrittenFrom);
  }

  #watch(number: number, overwrittenFrom: number): void {
    const call = this.#here.calls[number];
    if (call !== undefined && call.completed < overwrittenFrom) this.#watchers.push(call);
  }
}

/** Whether a call can remove something from the model's state. */
function mayShrink({ observes, isBlind, overwrites }: SearchConfiguration, call: number): boolean {
  return overwrites[call] === 1 || (observes[call] === 0 && isBlind[call] === 0);
}
