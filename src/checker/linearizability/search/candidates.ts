// Chooses the branches of the linearizability search (`search.ts`).
//
// An *overwrite* is a call that replaces the whole state. It *hides* a write that is ordered just
// before it, because no read can see that write.
//
// Calls, actions and states are represented by numbers. `config` is the point that the search has
// reached: its position in the history, the object's state, and the open calls.

import { IntList } from '../../../base/int-list.ts';
import type { SequentialModel } from '../model.ts';
import type { SearchConfiguration } from './configuration.ts';
import type { Lookahead } from './lookahead.ts';
import { lowestSlot, withoutLowestBit } from './slots.ts';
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
 *   be placed later instead. There are two exceptions. The next call to complete must be placed
 *   now. And if that call is a required write, overwrites are tried too, since one may hide it.
 * - An overwrite B directly after an overwrite A that nothing observed, if B was invoked early
 *   enough to go before A.
 *
 * This code does not allocate, because the search spends most of its time here.
 */
export class Candidates {
  readonly #config: SearchConfiguration;
  /** Detects states from which the result of a later read can no longer be reached. */
  readonly #lookahead: Lookahead;
  /** The model's test for whether a state makes an action impossible from then on. */
  readonly #rulesOut: SequentialModel['rulesOut'];
  /**
   * The choices that the search has yet to try, as (call, resulting state) pairs. The choices for
   * the most recent search step are on top.
   */
  readonly stack = new IntList(1 << 8);
  /** The open calls, sorted by completion time. */
  readonly #open: Int32Array;
  #openCount = 0;
  /**
   * For each action, the last pass in which any open call had this action, and the last pass in
   * which a required call had it. A pass is one invocation of `push`. Calls with the same action
   * are interchangeable, so only the first is tried.
   */
  readonly #seenInPass: Int32Array;
  readonly #seenRequiredInPass: Int32Array;
  #pass = 0;

  constructor(config: SearchConfiguration, lookahead: Lookahead, rulesOut: SequentialModel['rulesOut']) {
    this.#config = config;
    this.#lookahead = lookahead;
    this.#rulesOut = rulesOut;
    const { slots } = config.timeline;
    const actions = config.transitions.actions.length;
    this.#open = new Int32Array(slots);
    this.#seenInPass = new Int32Array(actions);
    this.#seenRequiredInPass = new Int32Array(actions);
  }

  /**
   * Pushes the calls that could be linearized next onto the stack, with the first one to try on
   * top.
   *
   * `unseenSince` implements the last rule above. If the previous call was an overwrite A that
   * nothing observed, it is the time of the first completion after A. Overwrites that were invoked
   * before then could have gone before A, and are left out. A value of 0 leaves out nothing.
   */
  push(unseenSince: number): void {
    const config = this.#config;
    const start = this.stack.length;
    this.#pass++;
    this.#collectOpen();
    if (this.#lookahead.isEnabled) {
      this.#lookahead.update(this.#open, this.#openCount);
    }

    const completing = config.timeline.returns[config.position]!;
    const completingNeedsHiding = config.isRequired(completing) && config.isBlind[completing] === 1;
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

      const isDue = call === completing || (overwrites && completingNeedsHiding);
      const canWait = (overwrites || !isRequired) && !isDue;
      const next = config.transitions.step(config.state, config.action[call]!);
      if (next >= 0) {
        this.#consider(call, next, canWait);
      } else if (next < none) {
        // `none` (-1) means that the call is illegal. A lower number stands for several states.
        for (const nextState of config.transitions.statesFor(next)) {
          this.#consider(call, nextState, canWait);
        }
      }
    }

    // Reverse the new candidates, because the stack is last in, first out. This also reverses each
    // pair, so a call is popped before its state.
    this.stack.view().subarray(start).reverse();
  }

  /**
   * Adds a call that leads to the state `next` as a candidate, unless it is an optional call
   * without effect, leads to a dead end, or can wait because no open call observes `next`.
   */
  #consider(call: number, next: number, canWait: boolean): void {
    const config = this.#config;
    if (next === config.state && !config.isRequired(call) && config.overwrites[call] === 0) {
      return;
    }
    if (config.isDeadEnd(call, next) || (this.#rulesOut !== undefined && this.#rulesOutOpenCall(next, call))) {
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

  /** Whether this state makes a required open call other than `except` impossible. */
  #rulesOutOpenCall(state: number, except: number): boolean {
    const config = this.#config;
    const modelState = config.transitions.state(state);
    for (let index = 0; index < this.#openCount; index++) {
      const call = this.#open[index]!;
      if (call !== except && config.isRequired(call) && this.#rulesOut?.(modelState, config.calls[call]!.action)) {
        return true;
      }
    }
    return false;
  }

  #add(call: number, state: number): void {
    this.stack.push(call);
    this.stack.push(state);
  }

  /**
   * Records an action, and returns whether no earlier call of this pass can stand in for it. An
   * optional call cannot stand in for a required one.
   */
  #isNew(action: number, isRequired: boolean): boolean {
    const seenInPass = isRequired ? this.#seenRequiredInPass : this.#seenInPass;
    if (seenInPass[action] === this.#pass) {
      return false;
    }
    this.#seenInPass[action] = this.#pass;
    if (isRequired) {
      this.#seenRequiredInPass[action] = this.#pass;
    }
    return true;
  }

  #collectOpen(): void {
    const { required, optional } = this.#config;
    this.#openCount = 0;
    for (let word = 0; word < required.length; word++) {
      for (let bits = required[word]! | optional[word]!; bits !== 0; bits = withoutLowestBit(bits)) {
        this.#insertOpen(this.#config.callInSlot(lowestSlot(word, bits)));
      }
    }
  }

  /**
   * Inserts a call into `#open`, which is sorted by completion time. Calls that never complete come
   * last, in invocation order.
   */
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
