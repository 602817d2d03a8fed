import type { Fingerprint } from './fingerprint.ts';
import type { StateView } from './state-view.ts';

/**
 * A system described as states and the actions that lead from one state to another. Every method
 * must depend only on its arguments, because searches replay paths and each thread has its own copy
 * of the model.
 */
export interface Model<State, Action> {
  readonly name: string;
  readonly properties: readonly Property<State>[];
  initialStates(): readonly State[];
  /** Returns the actions enabled in a state, always in the same order. */
  actions(state: State): readonly Action[];
  /**
   * Returns the state after an action, or null if the action has no effect. Must not modify
   * `state`.
   */
  next(state: State, action: Action): State | null;
  /**
   * Whether a state is within the model's boundary, a user-defined limit that keeps the state space
   * finite. The search neither checks nor expands states outside it.
   */
  withinBoundary(state: State): boolean;
  /**
   * Computes a state's fingerprint. Equal states have equal fingerprints, and any two distinct
   * states collide with probability 2^-64. In a model with symmetry, states that differ only by a
   * permutation of the actors share a fingerprint, so the search visits only one of them.
   */
  fingerprint(state: State, into: Fingerprint): void;
  /**
   * Encodes a state as 32-bit integers, so that a search can store it until it is expanded and pass
   * it to other threads running the same model.
   */
  pack(state: State): readonly number[];
  unpack(words: readonly number[]): State;
  /** Optional memory shared by every thread's copy of the model. */
  readonly memory?: unknown;
  /** Returns a human-readable description of an action. */
  describeAction(action: Action): string;
  describeState(state: State): readonly string[];
  /**
   * Returns a structured view of the state for display on a page, or null if the output of
   * `describeState` is sufficient.
   */
  viewState?(state: State): StateView | null;
  /** The names of the lifelines in a sequence diagram. Only actor models have them. */
  readonly lifelines?: readonly string[];
  /** Converts an action to a sequence diagram step. */
  diagramStep?(state: State, action: Action): DiagramStep;
}

/**
 * `always`: holds in every state. `sometimes`: holds in at least one state. `eventually`: holds in
 * at least one state of every path.
 */
export type Expectation = 'always' | 'sometimes' | 'eventually';

/**
 * A condition that the search checks. The search looks for a counterexample to an `always` or
 * `eventually` property, and for an example of a `sometimes` property. A counterexample to
 * `eventually` is a path that reaches a terminal state without the condition ever holding. Cycles
 * do not count, nor do paths cut off by a limit or the boundary.
 */
export interface Property<State> {
  readonly name: string;
  readonly expectation: Expectation;
  holds(state: State): boolean;
}

/** One step in a sequence diagram. Lifelines are identified by index. */
export interface DiagramStep {
  readonly lifeline: number;
  /** The indexes of any other lifelines affected by this step's event. */
  readonly others?: readonly number[];
  readonly kind: 'deliver' | 'drop' | 'timeout' | 'input' | 'choice' | 'crash' | 'recover';
  /**
   * Describes the message that was delivered or dropped, such as `vote (term 1, granted)`. For
   * other steps, describes the event, such as `election timeout`.
   */
  readonly label: string;
  /**
   * The message that this step delivers or drops, or null if there is none. Identical in-flight
   * messages share an `id`.
   *
   * The message's arrow normally starts at the step whose `sent` list contains that `id`. If there
   * is no such step, `sentIn` gives the index of the step at which the arrow starts. It may be
   * fractional: 1.5 means between steps 1 and 2.
   */
  readonly message: { readonly id: number; readonly from: number; readonly sentIn?: number } | null;
  /** The messages that this step sends, in order. */
  readonly sent: readonly { readonly id: number; readonly to: number; readonly label: string }[];
  /**
   * Short notes shown next to the lifeline, for events such as a new leader, a commit or a failed
   * assertion.
   */
  readonly notes: readonly string[];
}
