import type { Budget } from '../../budget.ts';
import type { Call, Problem } from '../model.ts';
import { addSlot, hasSlot, lowestSlot, removeSlot, withoutLowestBit } from './slots.ts';
import { countStateDemand, type StateDemand } from './state-demand.ts';
import { buildCallTimeline, type CallTimeline } from './timeline.ts';
import { advanced, callOf, entryKindOf, madeOptional, skipped, Trail, usedOptional, usedRequired } from './trail.ts';
import { Transitions } from './transitions.ts';

/**
 * The linearizability search walks through the completions of a history's calls in time order, and
 * builds a linearization (*the order*) as it goes. Calls are identified by their indices in
 * `calls`. This class holds where the search stands: the completions passed so far, the object's
 * state, and the open calls. A call is open if it has been invoked but not yet placed in the order.
 * An open call is either required to take effect (`required`) or optional (`optional`), for example
 * because its outcome is unknown. Every change is recorded in an undo log, the trail, so that the
 * search can backtrack.
 *
 * A *blind* call is a write that is legal in every state. When a call overwrites the state, all
 * open blind calls become optional, because each can be assumed to have happened just before the
 * overwrite. This saves the search from guessing the order of writes that were never read.
 */
export class SearchConfiguration {
  readonly transitions: Transitions;
  /**
   * `timeline.returns` lists the calls in completion order, and `timeline.opened[p]` is the number
   * of calls invoked before completion `p`.
   */
  readonly timeline: CallTimeline;
  readonly calls: readonly Call[];
  /** For each call, 1 if it definitely took effect. */
  readonly #opensAsRequired: Int32Array;
  /**
   * Four arrays indexed by call. `action` holds the number that identifies what the call does, such
   * as "write 3". The others hold 1 for true and 0 for false: `observes` if the call never changes
   * the state, `overwrites` if it replaces the state entirely, and `isBlind` if it is a write that
   * is legal in every state.
   */
  readonly action: Int32Array;
  readonly observes: Int32Array;
  readonly overwrites: Int32Array;
  readonly isBlind: Int32Array;
  /**
   * Counts, for each state, the remaining calls that need it and those that can produce it. For
   * example, a read of 3 needs the state 3, and a write of 3 produces it.
   */
  readonly #stateDemand: StateDemand | null;

  /**
   * The open calls, as two disjoint bit sets. Each call has a *slot*, its bit position, which a
   * later call may reuse.
   */
  readonly required: Int32Array;
  readonly optional: Int32Array;
  readonly #callInSlot: Int32Array;
  /** The number of completions passed so far. */
  position = 0;
  /** The object's state, as numbered by `transitions`. */
  state: number;
  readonly #trail = new Trail();

  constructor(problem: Problem, budget: Budget) {
    const { model, initial, calls } = problem;
    this.calls = calls;
    this.transitions = new Transitions(model, budget);
    this.timeline = buildCallTimeline(calls);
    this.state = this.transitions.stateNumber(initial);

    const wordCount = Math.max(1, Math.ceil(this.timeline.slots / 32));
    this.required = new Int32Array(wordCount);
    this.optional = new Int32Array(wordCount);
    this.#callInSlot = new Int32Array(32 * wordCount).fill(-1);

    this.action = new Int32Array(calls.length);
    this.#opensAsRequired = new Int32Array(calls.length);
    for (let call = 0; call < calls.length; call++) {
      const { action, required } = calls[call]!;
      this.action[call] = this.transitions.actionNumber(action);
      this.#opensAsRequired[call] = required ? 1 : 0;
    }

    this.observes = new Int32Array(calls.length);
    this.overwrites = new Int32Array(calls.length);
    this.isBlind = new Int32Array(calls.length);
    const effects = this.transitions.actions.map((action) => model.effect(action));
    for (let call = 0; call < calls.length; call++) {
      const effect = effects[this.action[call]!];
      this.observes[call] = effect === 'observe' ? 1 : 0;
      this.overwrites[call] = effect === 'overwrite' ? 1 : 0;
      this.isBlind[call] = effect === 'blind' || effect === 'overwrite' ? 1 : 0;
    }

    this.#stateDemand = countStateDemand(problem, this.transitions);
  }

  /**
   * Starts the search by opening the calls invoked before the first completion. This is not done in
   * the constructor because opening a read evaluates it on the object's model, which may exceed the
   * budget.
   */
  start(): void {
    if (!this.atEnd) {
      this.#open(0);
    }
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

  /** Returns the open call that occupies this slot. */
  callInSlot(slot: number): number {
    return this.#callInSlot[slot]!;
  }

  invoked(call: number): number {
    return this.calls[call]!.invoked;
  }

  completed(call: number): number {
    return this.calls[call]!.completed;
  }

  /** Whether the call is open and must still take effect. */
  isRequired(call: number): boolean {
    return hasSlot(this.required, this.timeline.slot[call]!);
  }

  /** Whether any required open call is blind, so that an overwrite would make it optional. */
  get awaitsOverwrite(): boolean {
    for (let word = 0; word < this.required.length; word++) {
      for (let bits = this.required[word]!; bits !== 0; bits = withoutLowestBit(bits)) {
        const call = this.callInSlot(lowestSlot(word, bits));
        if (this.isBlind[call] === 1) {
          return true;
        }
      }
    }
    return false;
  }

  /**
   * Whether a call would replace a state that other calls still need and that no later call can
   * restore.
   */
  isDeadEnd(call: number, next: number): boolean {
    if (this.#stateDemand === null || next === this.state) {
      return false;
    }
    return this.#stateDemand.isDeadEnd(call, this.isRequired(call), this.state);
  }

  /** Places an open call next in the order. `next` is the state that it produces. */
  apply(call: number, next: number): void {
    this.#markApplied(call);
    if (this.overwrites[call] === 1) {
      this.#relaxBlindWrites();
    }
    this.state = next;
  }

  /**
   * Applies every open read that is legal in the current state, since nothing is gained by
   * deferring it. Then advances to the next completion whose call has not yet taken effect. Returns
   * whether any read was applied.
   */
  applyReads(): boolean {
    let hasAppliedRead = this.#applyOpenReads();
    const { returns, slot } = this.timeline;
    while (!this.atEnd) {
      const completing = returns[this.position]!;
      const slotIndex = slot[completing]!;
      if (hasSlot(this.required, slotIndex) || hasSlot(this.optional, slotIndex)) {
        break;
      }
      if (this.#advance()) {
        hasAppliedRead = true;
      }
    }
    return hasAppliedRead;
  }

  /**
   * Whether the next call to complete can be treated as having no effect. It must be optional, and
   * no required call may depend on its resulting state.
   */
  get canSkip(): boolean {
    const call = this.timeline.returns[this.position]!;
    if (this.isRequired(call)) {
      return false;
    }
    return this.#stateDemand?.canSkip(call, this.state) ?? true;
  }

  /**
   * Treats the next call to complete as having no effect, and advances past its completion. Returns
   * whether any read was applied.
   */
  skip(): boolean {
    const call = this.timeline.returns[this.position]!;
    removeSlot(this.optional, this.timeline.slot[call]!);
    this.#stateDemand?.count(call, -1);
    this.#trail.record(call, skipped);
    const hasAppliedRead = this.#advance();
    return this.applyReads() || hasAppliedRead;
  }

  /**
   * Backtracks by undoing changes until the undo log has the given length. The object's state is
   * not in that log, so the caller must restore it.
   */
  undoTo(trailLength: number): void {
    while (this.#trail.length > trailLength) {
      const entry = this.#trail.pop();
      if (entry === advanced) {
        this.#undoAdvance();
      } else {
        this.#restore(callOf(entry), entryKindOf(entry));
      }
    }
  }

  /**
   * Returns the calls in the order in which they took effect. Calls whose effect was immediately
   * overwritten are placed just before the overwrite.
   */
  order(): Int32Array {
    return this.#trail.order(this.calls.length);
  }

  #markApplied(call: number): void {
    const slotIndex = this.timeline.slot[call]!;
    const isOptional = hasSlot(this.optional, slotIndex);
    removeSlot(isOptional ? this.optional : this.required, slotIndex);
    this.#stateDemand?.count(call, -1);
    this.#trail.record(call, isOptional ? usedOptional : usedRequired);
  }

  /** Makes the open blind calls optional, after an overwrite that may have hidden them. */
  #relaxBlindWrites(): void {
    for (let word = 0; word < this.required.length; word++) {
      for (let bits = this.required[word]!; bits !== 0; bits = withoutLowestBit(bits)) {
        const slot = lowestSlot(word, bits);
        const call = this.callInSlot(slot);
        if (this.isBlind[call] !== 1) {
          continue;
        }
        removeSlot(this.required, slot);
        addSlot(this.optional, slot);
        this.#trail.record(call, madeOptional);
      }
    }
  }

  #applyOpenReads(): boolean {
    let hasAppliedRead = false;
    for (let word = 0; word < this.required.length; word++) {
      for (let bits = this.required[word]!; bits !== 0; bits = withoutLowestBit(bits)) {
        const call = this.callInSlot(lowestSlot(word, bits));
        if (!this.#isLegalRead(call)) {
          continue;
        }
        this.#markApplied(call);
        hasAppliedRead = true;
      }
    }
    return hasAppliedRead;
  }

  #isLegalRead(call: number): boolean {
    if (this.observes[call] !== 1) {
      return false;
    }
    return this.transitions.step(this.state, this.action[call]!) === this.state;
  }

  /**
   * Opens the calls invoked before the next completion, starting at call number `first`. Returns
   * whether any of them was a read that is legal in the current state.
   */
  #open(first: number): boolean {
    const { opened, slot } = this.timeline;
    const end = opened[this.position]!;
    for (let call = first; call < end; call++) {
      const slotIndex = slot[call]!;
      addSlot(this.#opensAsRequired[call] === 1 ? this.required : this.optional, slotIndex);
      this.#callInSlot[slotIndex] = call;
    }

    let hasAppliedRead = false;
    for (let call = first; call < end; call++) {
      if (!this.isRequired(call) || !this.#isLegalRead(call)) {
        continue;
      }
      this.#markApplied(call);
      hasAppliedRead = true;
    }
    return hasAppliedRead;
  }

  /**
   * Passes the next completion, and opens the calls invoked before the one after it. Returns
   * whether any read was applied.
   */
  #advance(): boolean {
    this.#trail.recordAdvance();
    this.position++;
    if (this.atEnd) {
      return false;
    }
    const firstUnopened = this.timeline.opened[this.position - 1]!;
    return this.#open(firstUnopened);
  }

  #undoAdvance(): void {
    const { opened, slot, previousInSlot } = this.timeline;
    const first = opened[this.position - 1]!;
    const end = this.atEnd ? first : opened[this.position]!;
    for (let call = end - 1; call >= first; call--) {
      const slotIndex = slot[call]!;
      removeSlot(this.required, slotIndex);
      removeSlot(this.optional, slotIndex);
      this.#callInSlot[slotIndex] = previousInSlot[call]!;
    }
    this.position--;
  }

  /** Undoes an entry of the trail: puts the call back into the set that it came from. */
  #restore(call: number, kind: number): void {
    const slotIndex = this.timeline.slot[call]!;
    if (kind === madeOptional) {
      removeSlot(this.optional, slotIndex);
      addSlot(this.required, slotIndex);
      return;
    }
    addSlot(kind === usedRequired ? this.required : this.optional, slotIndex);
    this.#stateDemand?.count(call, 1);
  }
}
