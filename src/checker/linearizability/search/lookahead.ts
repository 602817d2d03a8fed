import type { Call } from '../model.ts';
import type { SearchConfiguration } from './configuration.ts';

const noCall = -1;

/**
 * Lets the search backtrack early for models whose state only grows until it is overwritten, such
 * as logs. It looks ahead to reads that must happen before anything can overwrite or shrink the
 * state. For example, if such a read returned [1, 2], then appending 2 to an empty log is a dead
 * end, because [2] can never grow into [1, 2].
 *
 * Calls are numbered in the order of their invocations.
 */
export class Lookahead {
  /** The calls, and the point that the search has reached in ordering them. */
  readonly #config: SearchConfiguration;
  readonly #canReach: ((state: unknown, action: unknown) => boolean) | undefined;
  /**
   * Lookup tables indexed by call number. `#nextShrinking[i]` is the first call at or after `i`
   * that may overwrite or shrink the state. `#nextObserving[i]` is the first required read at or
   * after `i`. If there is none, the entry is one past the last call.
   */
  readonly #nextShrinking: Int32Array;
  readonly #nextObserving: Int32Array;
  /**
   * The open call that may remove data from the object, if there is exactly one such call;
   * otherwise `noCall`.
   */
  #soleShrinkingCall = noCall;
  /** The required reads that must happen before the state can shrink. */
  readonly #upcomingReads: Call[] = [];

  constructor(config: SearchConfiguration, canReach: ((state: unknown, action: unknown) => boolean) | undefined) {
    this.#config = config;
    this.#canReach = canReach;

    const count = canReach === undefined ? 0 : config.calls.length;
    this.#nextShrinking = new Int32Array(count + 1).fill(count);
    this.#nextObserving = new Int32Array(count + 1).fill(count);
    for (let call = count - 1; call >= 0; call--) {
      const observes = config.observes[call] === 1 && config.calls[call]?.required === true;
      this.#nextShrinking[call] = mayShrink(config, call) ? call : this.#nextShrinking[call + 1]!;
      this.#nextObserving[call] = observes ? call : this.#nextObserving[call + 1]!;
    }
  }

  /**
   * Whether lookahead is possible. The model must define `canReach`, which says whether a state can
   * still grow into the one that a read returned.
   */
  get isEnabled(): boolean {
    return this.#canReach !== undefined;
  }

  /**
   * Finds the upcoming reads that `isDeadEnd` tests against. Must be called again whenever the
   * search moves. The first `count` entries of `open` are the open calls.
   */
  update(open: Int32Array, count: number): void {
    const config = this.#config;
    this.#soleShrinkingCall = noCall;
    this.#upcomingReads.length = 0;

    for (let index = 0; index < count; index++) {
      const call = open[index]!;
      if (!mayShrink(config, call)) {
        continue;
      }
      if (this.#soleShrinkingCall !== noCall) {
        // Two open calls may shrink the state. Whichever is applied next, the other may still
        // follow, so upcoming reads cannot rule out any state.
        this.#soleShrinkingCall = noCall;
        return;
      }
      this.#soleShrinkingCall = call;
    }
    this.#findUpcomingReads(open, count);
  }

  /**
   * Whether applying `call` would make some required read impossible. `next` is the ID of the state
   * that the call results in.
   */
  isDeadEnd(call: number, next: number): boolean {
    // The reads say nothing about this state if an open call may still shrink it.
    if (this.#soleShrinkingCall !== noCall && this.#soleShrinkingCall !== call) {
      return false;
    }
    const state = this.#config.transitions.state(next);
    return this.#upcomingReads.some((read) => this.#canReach?.(state, read.action) === false);
  }

  /**
   * Collects the required reads that must complete before anything can overwrite the state.
   * Considers the open reads and the next read to be invoked.
   */
  #findUpcomingReads(open: Int32Array, count: number): void {
    const config = this.#config;
    // The number of calls invoked so far, which is also the number of the next call to be invoked.
    const opened = config.timeline.opened[config.position]!;
    const shrinkingCall = this.#nextShrinking[opened]!;
    const mayShrinkFrom = config.calls[shrinkingCall]?.invoked ?? Number.POSITIVE_INFINITY;

    for (let index = 0; index < count; index++) {
      const call = open[index]!;
      if (config.observes[call] === 1 && config.isRequired(call)) {
        this.#addRead(call, mayShrinkFrom);
      }
    }
    this.#addRead(this.#nextObserving[opened]!, mayShrinkFrom);
  }

  #addRead(id: number, mayShrinkFrom: number): void {
    const call = this.#config.calls[id];
    if (call !== undefined && call.completed < mayShrinkFrom) {
      this.#upcomingReads.push(call);
    }
  }
}

/**
 * Whether a call may remove something from the model's state. Only two kinds of call cannot: a read
 * (`observes`), and a write that is legal in every state (`isBlind`) and does not overwrite it,
 * such as an append.
 */
function mayShrink({ observes, isBlind, overwrites }: SearchConfiguration, call: number): boolean {
  return overwrites[call] === 1 || (observes[call] === 0 && isBlind[call] === 0);
}
