import type { SearchConfiguration } from './configuration.ts';
import type { Call } from './model.ts';

/**
 * Lets the search backtrack early for models whose state only grows until it is overwritten, such as logs. If a required read must happen before
 * anything can overwrite or shrink the state, the current state must be able to grow into the one that the read returned. If it cannot, no order of
 * the remaining calls is valid.
 */
export class Outlook {
  readonly #here: SearchConfiguration;
  readonly #precedes: ((state: unknown, action: unknown) => boolean) | undefined;
  /**
   * For each call, `#nextOverwriting` holds the next call that may shrink the state, and `#nextObserving` holds the next required read. Either may be
   * the call itself.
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

  /** Whether the model defines `precedes`, which lookahead requires. */
  get looksAhead(): boolean {
    return this.#precedes !== undefined;
  }

  /** Prepares `isHopeless` for the current configuration. The first `count` entries of `open` are the open calls. */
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
