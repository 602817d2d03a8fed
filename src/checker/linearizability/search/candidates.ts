import { IntList } from '../../int-list.ts';
import type { SearchConfiguration } from './configuration.ts';
import type { Lookahead } from './lookahead.ts';
import { lowestSetBit } from './slots.ts';
import { none } from './transitions.ts';

/**
 * A special value in the list of calls that the search can try next. It stands for applying no
 * call, and instead assuming that the next call to complete had no effect.
 */
export const skipCall = -1;

/**
 * Selects the calls that the search tries to apply next, each paired with the state it would
 * produce. Calls are tried in order of completion. If the next call to complete can be assumed to
 * have had no effect, that choice is tried first.
 *
 * Many orders can explain the same history. It is enough to find one in which few writes are
 * visible and each takes effect as late as possible. The following calls are therefore skipped:
 * - Interchangeable calls, such as two writes of the same value. Only the one that completes first
 *   is tried.
 * - An optional call (one that need not take effect) that changes nothing, or that makes a required
 *   call impossible.
 * - An overwrite or optional call whose resulting state no open call can observe, because it can
 *   wait. The next call to complete cannot wait. Nor can an overwrite if the next call to complete
 *   is a write that it may have to hide.
 * - An overwrite B directly after an overwrite A that nothing observed, if B was invoked early
 *   enough to go before A.
 *
 * This code does not allocate, because the search spends most of its time here.
 */
export class Candidates {
  readonly #config: SearchConfiguration;
  readonly #lookahead: Lookahead;
  /**
   * The choices that the search has yet to try, as (call, resulting state) pairs. The choices for
   * the most recent search step are on top.
   */
  readonly stack = new IntList(1 << 8);
  /** The open calls, sorted by completion time. */
  readonly #open: Int32Array;
  #openCount = 0;
  /**
   * Used to skip calls with identical actions while collecting candidates. Both arrays are indexed
   * by action. `#seenInRound` holds the number of the last collection round that saw the action.
   * `#seenAs` is 2 if that round saw it in a required call, and 1 if it saw it only in optional
   * calls.
   */
  readonly #seenInRound: Int32Array;
  readonly #seenAs: Int32Array;
  #round = 0;

  constructor(config: SearchConfiguration, lookahead: Lookahead) {
    this.#config = config;
    this.#lookahead = lookahead;
    const { slots } = config.timeline;
    const actions = config.transitions.actions.length;
    this.#open = new Int32Array(slots);
    this.#seenInRound = new Int32Array(actions);
    this.#seenAs = new Int32Array(actions);
  }

  /**
   * Pushes the calls that could be linearized next onto the stack, with the first one to try on
   * top.
   */
  push(unseenSince: number): void {
    const config = this.#config;
    const start = this.stack.length;
    this.#round++;
    this.#collectOpen();
    const hasLookahead = this.#lookahead.isEnabled;
    if (hasLookahead) {
      this.#lookahead.update(this.#open, this.#openCount);
    }
    const first = config.timeline.returns[config.position]!;
    const isFirstRequired = config.isRequired(first) && config.isBlind[first] === 1;
    if (config.canSkip) {
      this.#add(skipCall, config.state);
    }
    for (let index = 0; index < this.#openCount; index++) {
      const call = this.#open[index]!;
      const isRequired = config.isRequired(call);
      if (!this.#isNew(config.action[call]!, isRequired)) {
        continue;
      }
      const overwrites = config.overwrites[call] === 1;
      if (overwrites && config.invoked(call) < unseenSince) {
        continue;
      }
      const canWait = (overwrites || !isRequired) && call !== first && !(overwrites && isFirstRequired);
      const next = config.transitions.step(config.state, config.action[call]!);
      if (next >= 0) {
        this.#consider(call, next, isRequired || overwrites, canWait);
      } else if (next < none) {
        for (const nextState of config.transitions.statesFor(next)) {
          this.#consider(call, nextState, isRequired || overwrites, canWait);
        }
      }
    }
    // Reverse the new candidates, because the stack is last in, first out.
    this.stack.view().subarray(start).reverse();
  }

  #consider(call: number, next: number, isSignificant: boolean, canWait: boolean): void {
    const config = this.#config;
    if (next === config.state && !isSignificant) {
      return;
    }
    if (config.isDeadEnd(call, next)) {
      return;
    }
    if (this.#lookahead.isEnabled && this.#lookahead.isDeadEnd(call, next)) {
      return;
    }
    if (canWait && !this.#isObservable(next, call)) {
      return;
    }
    this.#add(call, next);
  }

  #add(call: number, state: number): void {
    this.stack.push(call);
    this.stack.push(state);
  }

  #isNew(action: number, isRequired: boolean): boolean {
    const seenAs = this.#seenInRound[action] === this.#round ? this.#seenAs[action]! : 0;
    if (seenAs === 2 || (seenAs === 1 && !isRequired)) {
      return false;
    }
    this.#seenInRound[action] = this.#round;
    this.#seenAs[action] = isRequired ? 2 : 1;
    return true;
  }

  #collectOpen(): void {
    const { required, optional } = this.#config;
    this.#openCount = 0;
    for (let word = 0; word < required.length; word++) {
      let bits = required[word]! | optional[word]!;
      for (; bits !== 0; bits &= bits - 1) {
        this.#insertOpen(this.#config.callInSlot(word * 32 + lowestSetBit(bits)));
      }
    }
  }

  #insertOpen(call: number): void {
    const { deadline } = this.#config.timeline;
    const due = deadline[call]!;
    let index = this.#openCount++;
    for (; index > 0; index--) {
      const previous = this.#open[index - 1]!;
      const previousDue = deadline[previous]!;
      if (previousDue < due || (previousDue === due && previous < call)) {
        break;
      }
      this.#open[index] = previous;
    }
    this.#open[index] = call;
  }

  /**
   * Whether any open call other than `except` can observe this state. A call can observe a state if
   * it is legal in that state and does more than overwrite it.
   */
  #isObservable(state: number, except: number): boolean {
    const { overwrites, transitions, action } = this.#config;
    for (let index = 0; index < this.#openCount; index++) {
      const call = this.#open[index]!;
      if (call === except || overwrites[call] === 1) {
        continue;
      }
      if (transitions.step(state, action[call]!) !== none) {
        return true;
      }
    }
    return false;
  }
}
