import type { Budget } from '../../budget.ts';
import type { Call, Problem } from '../model.ts';
import { type Needs, needsOf } from './needs.ts';
import { addSlot, isIn, lowest, removeSlot } from './slots.ts';
import { type CallTimeline, timelineOf } from './timeline.ts';
import { callOf, dropped, entryKindOf, freed, passed, Trail, used, usedThoughFree } from './trail.ts';
import { Transitions } from './transitions.ts';

/**
 * The current position of a search: the completions passed so far, the object's state, and the open calls. A call is open if it has been invoked but
 * not yet placed in the order. An open call is either required to take effect (`must`) or optional (`may`). Every change is recorded in an undo log,
 * the trail, so that the search can backtrack.
 *
 * A *blind* call is a write that is legal in every state. When a call overwrites the state, all open blind calls become optional, because each can be
 * assumed to have happened just before the overwrite. This saves the search from guessing the order of writes that were never read.
 */
export class SearchConfiguration {
  readonly transitions: Transitions;
  readonly timeline: CallTimeline;
  readonly calls: readonly Call[];
  /** For each call, 1 if it definitely took effect. */
  readonly #required: Int32Array;
  /**
   * Four arrays indexed by call. `action` holds the number that identifies the call's action. The others hold 1 for true and 0 for false: `observes`
   * if the call never changes the state, `overwrites` if it replaces the state entirely, and `isBlind` if it is a write that is legal in every state.
   */
  readonly action: Int32Array;
  readonly observes: Int32Array;
  readonly overwrites: Int32Array;
  readonly isBlind: Int32Array;
  readonly #needs: Needs | null;

  readonly must: Int32Array;
  readonly may: Int32Array;
  readonly #callIn: Int32Array;
  position = 0;
  state: number;
  readonly #trail = new Trail();

  constructor(problem: Problem, budget: Budget) {
    const { model, initial, calls } = problem;
    this.calls = calls;
    this.transitions = new Transitions(model, budget);
    this.timeline = timelineOf(calls);
    this.state = this.transitions.stateNumber(initial);
    const words = Math.max(1, Math.ceil(this.timeline.slots / 32));
    this.action = new Int32Array(calls.length);
    this.#required = new Int32Array(calls.length);
    this.observes = new Int32Array(calls.length);
    this.overwrites = new Int32Array(calls.length);
    this.isBlind = new Int32Array(calls.length);
    this.must = new Int32Array(words);
    this.may = new Int32Array(words);
    this.#callIn = new Int32Array(32 * words).fill(-1);
    for (let call = 0; call < calls.length; call++) {
      const { action, required } = calls[call] as Call;
      this.action[call] = this.transitions.actionNumber(action);
      this.#required[call] = required ? 1 : 0;
    }
    const effects = this.transitions.actions.map((action) => model.effect(action));
    for (let call = 0; call < calls.length; call++) {
      const effect = effects[this.action[call] as number];
      if (effect === 'observe') this.observes[call] = 1;
      else if (effect !== 'update') this.isBlind[call] = 1;
      if (effect === 'overwrite') this.overwrites[call] = 1;
    }
    this.#needs = needsOf(problem, this.transitions);
  }

  /**
   * Starts the search by opening the calls invoked before the first completion. This is not done in the constructor because it runs the model, which
   * may exceed the budget.
   */
  begin(): void {
    if (!this.atEnd) this.#open(0);
  }

  get atEnd(): boolean {
    return this.position === this.timeline.returns.length;
  }

  get trailLength(): number {
    return this.#trail.length;
  }

  get bytes(): number {
    return this.transitions.bytes + this.#trail.bytes;
  }

  /** Returns the open call in this slot. A slot is the call's bit position in the `must` and `may` sets. */
  callIn(slot: number): number {
    return this.#callIn[slot] as number;
  }

  invoked(call: number): number {
    return (this.calls[call] as Call).invoked;
  }

  completed(call: number): number {
    return (this.calls[call] as Call).completed;
  }

  mustHappen(call: number): boolean {
    return isIn(this.must, this.timeline.slot[call] as number);
  }

  /**
   * Whether an open call that must still take effect is a write that is legal in every state. An overwrite could hide such a write, which would make
   * it optional.
   */
  get awaitsOverwrite(): boolean {
    for (let word = 0; word < this.must.length; word++) {
      for (let bits = this.must[word] as number; bits !== 0; bits &= bits - 1) {
        if (this.isBlind[this.callIn(word * 32 + lowest(bits))] === 1) return true;
      }
    }
    return false;
  }

  /** Whether a call would replace a state that other calls still need and that no later call can restore. */
  strands(call: number, next: number): boolean {
    if (this.#needs === null || next === this.state) return false;
    return this.#needs.strandedBy(call, this.mustHappen(call), this.state);
  }

  take(call: number, next: number): void {
    this.#use(call);
    if (this.overwrites[call] === 1) this.#freeBlind();
    this.state = next;
  }

  /**
   * Applies every open read that is legal in the current state, since nothing is gained by deferring it. Then advances to the next completion whose
   * call has not yet taken effect. Returns whether any read was applied.
   */
  settle(): boolean {
    let observed = this.#observe();
    const { returns, slot } = this.timeline;
    while (!this.atEnd) {
      const place = slot[returns[this.position] as number] as number;
      if (isIn(this.must, place) || isIn(this.may, place)) break;
      if (this.#pass()) observed = true;
    }
    return observed;
  }

  /**
   * Whether the next call to complete can be treated as having no effect. It must be optional, and no required call may depend on its resulting
   * state.
   */
  get canLetGo(): boolean {
    const call = this.timeline.returns[this.position] as number;
    if (this.mustHappen(call)) return false;
    return this.#needs?.canDoWithout(call, this.state) ?? true;
  }

  /** Treats the next call to complete as having no effect, and advances past its completion. Returns whether any read was applied. */
  letGo(): boolean {
    const call = this.timeline.returns[this.position] as number;
    removeSlot(this.may, this.timeline.slot[call] as number);
    this.#needs?.count(call, -1);
    this.#trail.record(call, dropped);
    const observed = this.#pass();
    return this.settle() || observed;
  }

  /** Backtracks by undoing changes until the undo log has the given length. The object's state is not in that log, so the caller must restore it. */
  undoTo(trailLength: number): void {
    while (this.#trail.length > trailLength) {
      const entry = this.#trail.pop();
      if (entry === passed) this.#unpass();
      else this.#restore(callOf(entry), entryKindOf(entry));
    }
  }

  /**
   * Returns the calls in the order in which they took effect. Calls whose effect was immediately overwritten are placed just before the overwrite.
   */
  order(): Int32Array {
    return this.#trail.order(this.calls.length);
  }

  #use(call: number): void {
    const place = this.timeline.slot[call] as number;
    const free = isIn(this.may, place);
    removeSlot(free ? this.may : this.must, place);
    this.#needs?.count(call, -1);
    this.#trail.record(call, free ? usedThoughFree : used);
  }

  #freeBlind(): void {
    for (let word = 0; word < this.must.length; word++) {
      for (let bits = this.must[word] as number; bits !== 0; bits &= bits - 1) {
        const slot = word * 32 + lowest(bits);
        const call = this.callIn(slot);
        if (this.isBlind[call] !== 1) continue;
        removeSlot(this.must, slot);
        addSlot(this.may, slot);
        this.#trail.record(call, freed);
      }
    }
  }

  #observe(): boolean {
    let observed = false;
    for (let word = 0; word < this.must.length; word++) {
      for (let bits = this.must[word] as number; bits !== 0; bits &= bits - 1) {
        const call = this.callIn(word * 32 + lowest(bits));
        if (!this.#observesNow(call)) continue;
        this.#use(call);
        observed = true;
      }
    }
    return observed;
  }

  #observesNow(call: number): boolean {
    if (this.observes[call] !== 1) return false;
    return this.transitions.step(this.state, this.action[call] as number) === this.state;
  }

  /**
   * Opens the calls invoked before the next completion, starting at call number `first`. Returns whether any of them was a read that is legal in the
   * current state.
   */
  #open(first: number): boolean {
    const { opened, slot } = this.timeline;
    const end = opened[this.position] as number;
    for (let call = first; call < end; call++) {
      const place = slot[call] as number;
      addSlot(this.#required[call] === 1 ? this.must : this.may, place);
      this.#callIn[place] = call;
    }
    let observed = false;
    for (let call = first; call < end; call++) {
      if (!this.mustHappen(call) || !this.#observesNow(call)) continue;
      this.#use(call);
      observed = true;
    }
    return observed;
  }

  #pass(): boolean {
    this.#trail.recordPassed();
    this.position++;
    return !this.atEnd && this.#open(this.timeline.opened[this.position - 1] as number);
  }

  #unpass(): void {
    const { opened, slot, before } = this.timeline;
    const first = opened[this.position - 1] as number;
    const end = this.atEnd ? first : (opened[this.position] as number);
    for (let call = end - 1; call >= first; call--) {
      const place = slot[call] as number;
      removeSlot(this.must, place);
      removeSlot(this.may, place);
      this.#callIn[place] = before[call] as number;
    }
    this.position--;
  }

  #restore(call: number, kind: number): void {
    const place = this.timeline.slot[call] as number;
    if (kind === freed) {
      removeSlot(this.may, place);
      addSlot(this.must, place);
      return;
    }
    addSlot(kind === used ? this.must : this.may, place);
    this.#needs?.count(call, 1);
  }
}
