import { IntList } from '../../int-list.ts';
import type { SearchConfiguration } from './configuration.ts';
import type { Outlook } from './outlook.ts';
import { lowest } from './slots.ts';
import { none } from './transitions.ts';

/**
 * A special value in the list of calls that the search can try next. It stands for applying no call, and instead assuming that the next call to
 * complete had no effect.
 */
export const nobody = -1;

/**
 * Selects the calls that the search tries to apply next, each paired with the state it would produce. Calls are tried in order of completion. If the
 * next call to complete can be assumed to have had no effect, that choice is tried first.
 *
 * Many orders can explain the same history. It is enough to find one in which few writes are visible and each takes effect as late as possible. The
 * following calls are therefore skipped:
 * - Interchangeable calls, such as two writes of the same value. Only the one that completes first is tried.
 * - An optional call (one that need not take effect) that changes nothing, or that makes a required call impossible.
 * - An overwrite or optional call whose resulting state no open call can observe, because it can wait. The next call to complete cannot wait. Nor can
 *   an overwrite if the next call to complete is a write that it may have to hide.
 * - An overwrite B directly after an overwrite A that nothing observed, if B was invoked early enough to go before A.
 *
 * This code does not allocate, because the search spends most of its time here.
 */
export class Candidates {
  readonly #here: SearchConfiguration;
  readonly #outlook: Outlook;
  /** The choices that the search has yet to try, as (call, resulting state) pairs. The choices for the most recent search step are on top. */
  readonly stack = new IntList(1 << 8);
  /** The open calls, sorted by completion time. */
  readonly #open: Int32Array;
  #openCount = 0;
  /**
   * Used to skip calls with identical actions while collecting candidates. Both arrays are indexed by action. `#metIn` holds the number of the last
   * collection round that saw the action. `#metAs` is 2 if that round saw it in a required call, and 1 if it saw it only in optional calls.
   */
  readonly #metIn: Int32Array;
  readonly #metAs: Int32Array;
  #round = 0;

  constructor(here: SearchConfiguration, outlook: Outlook) {
    this.#here = here;
    this.#outlook = outlook;
    const { slots } = here.timeline;
    const actions = here.transitions.actions.length;
    this.#open = new Int32Array(slots);
    this.#metIn = new Int32Array(actions);
    this.#metAs = new Int32Array(actions);
  }

  /** Pushes the calls that the search can try from its current configuration, with the first one to try on top. */
  push(unseenSince: number): void {
    const here = this.#here;
    const start = this.stack.length;
    this.#round++;
    this.#readOpen();
    const looksAhead = this.#outlook.looksAhead;
    if (looksAhead) this.#outlook.lookFrom(this.#open, this.#openCount);
    const first = here.timeline.returns[here.position] as number;
    const firstIsDue = here.mustHappen(first) && here.isBlind[first] === 1;
    if (here.canLetGo) this.#add(nobody, here.state);
    for (let place = 0; place < this.#openCount; place++) {
      const call = this.#open[place] as number;
      const must = here.mustHappen(call);
      if (!this.#isNew(here.action[call] as number, must)) continue;
      const overwrites = here.overwrites[call] === 1;
      if (overwrites && here.invoked(call) < unseenSince) continue;
      const canWait = (overwrites || !must) && call !== first && !(overwrites && firstIsDue);
      const next = here.transitions.step(here.state, here.action[call] as number);
      if (next >= 0) this.#consider(call, next, must || overwrites, canWait);
      else if (next < none) {
        for (const one of here.transitions.several(next)) this.#consider(call, one, must || overwrites, canWait);
      }
    }
    // Reverse the new candidates, because the stack is last in, first out.
    this.stack.view().subarray(start).reverse();
  }

  #consider(call: number, next: number, counts: boolean, canWait: boolean): void {
    const here = this.#here;
    if (next === here.state && !counts) return;
    if (here.strands(call, next)) return;
    if (this.#outlook.looksAhead && this.#outlook.isHopeless(call, next)) return;
    if (canWait && !this.#isSeen(next, call)) return;
    this.#add(call, next);
  }

  #add(call: number, state: number): void {
    this.stack.push(call);
    this.stack.push(state);
  }

  #isNew(action: number, must: boolean): boolean {
    const former = this.#metIn[action] === this.#round ? (this.#metAs[action] as number) : 0;
    if (former === 2 || (former === 1 && !must)) return false;
    this.#metIn[action] = this.#round;
    this.#metAs[action] = must ? 2 : 1;
    return true;
  }

  #readOpen(): void {
    const { must, may } = this.#here;
    this.#openCount = 0;
    for (let word = 0; word < must.length; word++) {
      let bits = (must[word] as number) | (may[word] as number);
      for (; bits !== 0; bits &= bits - 1) this.#insertOpen(this.#here.callIn(word * 32 + lowest(bits)));
    }
  }

  #insertOpen(call: number): void {
    const { deadline } = this.#here.timeline;
    const due = deadline[call] as number;
    let place = this.#openCount++;
    for (; place > 0; place--) {
      const former = this.#open[place - 1] as number;
      const formerDue = deadline[former] as number;
      if (formerDue < due || (formerDue === due && former < call)) break;
      this.#open[place] = former;
    }
    this.#open[place] = call;
  }

  /**
   * Whether any open call other than `except` can observe this state. A call can observe a state if it is legal in that state and does more than
   * overwrite it.
   */
  #isSeen(state: number, except: number): boolean {
    const { overwrites, transitions, action } = this.#here;
    for (let place = 0; place < this.#openCount; place++) {
      const call = this.#open[place] as number;
      if (call === except || overwrites[call] === 1) continue;
      if (transitions.step(state, action[call] as number) !== none) return true;
    }
    return false;
  }
}
