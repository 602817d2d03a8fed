// The terms of the linearizability checker, and the helpers that its models share.
//
// - A *model* specifies an object, such as a register, as if it had a single client.
// - An *action* is an operation with its result, such as "read returned 3".
// - A *call* is an action with the interval in which it took effect. It is *required* if it
//   certainly did, and *optional* if it may not have, as after a timeout.
// - A *problem* asks whether the calls on one object have an order that the model allows.
//
// Time is the position in the history, so no two events are simultaneous.

import { stringify } from '../../base/stringify.ts';
import { isRecord } from '../../base/value-checks.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import { booleanResult } from '../boolean-results.ts';

/**
 * The specification of a sequential object: its states and the effect of each operation. A history
 * is linearizable if its operations can be put in an order that is legal for this object, with each
 * taking effect between its invocation and its completion.
 *
 * All functions are pure. An `Action` is an operation together with its result. A `State` is
 * immutable.
 */
export interface SequentialModel<State = unknown, Action = unknown> {
  readonly name: string;
  /** Alternative names that users can use to select the model. */
  readonly aliases?: readonly string[];
  readonly summary: string;
  /** The names of the operations that the model supports. */
  readonly functions: readonly string[];
  /**
   * This model's defaults for interpreting a history, such as what a read of nil means. They apply
   * to all file formats; users can override them.
   */
  readonly semantics?: Partial<Semantics>;
  /**
   * Preprocesses operations that can only be interpreted in the context of the whole history. For
   * example, a refused lock acquire proves nothing if it overlaps another acquire. Returns all
   * operations, rewritten or not.
   */
  preprocess?(pairs: readonly Pair[]): readonly Pair[];
  /**
   * Returns the state before the first operation. Throws an InvalidOpError if the initial value is
   * invalid for this object.
   */
  initial(semantics: Semantics): State;
  /**
   * Converts an operation and its result to an action. Returns null if the operation carries no
   * information, because it failed or is a read that never returned. Only `ok` and `fail`
   * completions count as results. Throws an InvalidOpError if the model does not accept the
   * operation.
   */
  action(pair: Pair, semantics: Semantics): Action | null;
  /**
   * Whether an operation's completion shows what the operation did. For example, a dequeue that
   * completed without a value does not. Such an operation is treated as if it never returned.
   */
  hasKnownResult?(invocation: Operation, completion: Operation): boolean;
  /**
   * Whether an operation belongs to this model. Used to distinguish models that share operation
   * names. By default, any operation with a known name is accepted.
   */
  accepts?(operation: Operation): boolean;
  /**
   * Returns a function that maps each operation to the name of the state partition it accesses, so
   * that partitions can be checked separately. Returns null if the operations may affect each
   * other.
   */
  partition?(pairs: readonly Pair[]): ((pair: Pair) => string) | null;
  /** Returns the possible next states, or an empty list if the action is illegal in this state. */
  step(state: State, action: Action): readonly State[];
  /** Returns a string that uniquely identifies a state. The search uses it for memoization. */
  stateKey(state: State): string;
  /** Returns a key for an action. Two actions may share a key only if they are interchangeable. */
  actionKey(action: Action): string;
  effect(action: Action): ActionEffect;
  /**
   * Some systems return a version number with each result, such as etcd's revision. This method
   * says whether an action creates a version, reads one, and so on. It returns undefined if the
   * action's version is not to be checked, as for a cas that failed. A model without this method
   * refuses operations that have a `version`.
   */
  versionRole?(action: Action): VersionRole | undefined;
  /**
   * Returns the same action with an unknown result, for an operation that never returned. Returns
   * null if such an action would have no effect.
   */
  withoutResult(action: Action): Action | null;
  /**
   * Returns the only state in which an action is legal (`from`) and the resulting state (`to`).
   * `from` is null if the action is legal in any state, and `to` is null if the action changes
   * nothing. A model may define this method only if all of its actions can be described this way.
   */
  transition?(action: Action): { readonly from: State | null; readonly to: State | null };
  /**
   * Whether `action` could still be legal at some later point, if the object is now in `state` and
   * is not overwritten in between. For example, an append-only string that is now "ab" can later be
   * read as "abc", but never as "b". Must return true when in doubt.
   */
  canReach?(state: State, action: Action): boolean;
  /**
   * Whether `action` is illegal in `state` and in every state that can follow. Unlike the result of
   * `canReach`, this must hold even if the object is overwritten. The search avoids states that
   * rule out a required call that is still in progress. Must return false when in doubt.
   */
  rulesOut?(state: State, action: Action): boolean;
  /**
   * Replaces a problem's actions with simpler ones, without affecting whether the calls are
   * linearizable. Returns null if nothing can be simplified.
   */
  reduce?(calls: readonly Call<Action>[], initial: State): Reduction<State, Action> | null;
  /**
   * Tries to decide a problem with a fast, model-specific algorithm. Returns null if the algorithm
   * does not apply. The caller verifies the result, so a wrong result cannot cause a wrong verdict.
   * The algorithm must call `checkBudget` periodically; `checkBudget` throws when time runs out.
   */
  decide?(problem: Problem<State, Action>, checkBudget: BudgetCheck): Decision<Action> | null;
  /**
   * A wildcard that stands for an unknown state. Any action that is legal in some state is legal in
   * this one. If a set of calls has no legal order even from this state, it has none whatever came
   * before it.
   */
  readonly anyState?: State;
  /**
   * The same object while calls that the history does not show take effect at any time. A model
   * omits this if such calls can lead from every state to every other.
   */
  readonly amidUnseenCalls?: SequentialModel<unknown, Action>;
  describeState(state: State): string;
  describe(action: Action): ActionText;
}

/**
 * The assumptions that the search may make about an action:
 * - `observe` never changes the state.
 * - `update` may depend on the state and change it in any way.
 * - `blind` is legal in every state.
 * - `overwrite` is legal in every state and always results in the same state.
 */
export type ActionEffect = 'observe' | 'update' | 'blind' | 'overwrite';

/**
 * How an action relates to the object's version number:
 * - `write` creates a higher version.
 * - `grant` acquires a lock, and creates a higher fencing token.
 * - `read` returns the current version.
 * - `delete` removes the key. If versions are counted per key, they may then start again.
 * - `miss` is a read that found no value. Its version matters only if all keys share one sequence
 *   of versions.
 */
export type VersionRole = 'read' | 'miss' | 'write' | 'grant' | 'delete';

/** Throws BudgetExceeded if the time is up. */
export type BudgetCheck = () => void;

/**
 * Rules for interpreting a history that differ between tools: the initial value, and the meaning of
 * a nil read or a failed cas.
 */
export interface Semantics {
  /**
   * A single initial value for all objects, or a record that maps each key to its initial value. If
   * undefined, the model's default is used.
   */
  readonly initial?: unknown;
  /**
   * How to interpret a read that returned nil: either the object has no value (`absent`), or the
   * result is `unknown`.
   */
  readonly nilRead: 'absent' | 'unknown';
  /**
   * How to interpret a failed cas. With `value-differed`, the cas found a different value, unless
   * it reports an error other than `cas-mismatch`. With `never-happened`, a failed cas carries no
   * information. If undefined, only a failure with the code `cas-mismatch` found a different value.
   */
  readonly failedCas?: 'value-differed' | 'never-happened' | undefined;
}

/**
 * Returns a key's initial value. If the history uses keys and `initial` is a record such as
 * `{ x: 1, y: 2 }`, the key is looked up in it. Otherwise, `initial` itself is the value.
 */
export function initialAt(initial: unknown, key: Operation['key']): unknown {
  if (key === undefined || !isRecord(initial)) {
    return initial;
  }
  return Object.hasOwn(initial, `${key}`) ? initial[`${key}`] : undefined;
}

/**
 * The conventions of the harness's own histories: `null` means no value, and `cas-mismatch` means
 * that a cas found a different value.
 */
export const defaultSemantics: Semantics = { nilRead: 'absent', failedCas: 'value-differed' };

/** An action that takes effect once, after `invoked` and before `completed`. */
export interface Call<Action = unknown> {
  readonly action: Action;
  /**
   * The history indices of the call's invocation and completion. `completed` is Infinity if the
   * call never completed.
   */
  readonly invoked: number;
  readonly completed: number;
  /** Whether the call definitely took effect. If not, the call is optional. */
  readonly required: boolean;
}

export interface Problem<State = unknown, Action = unknown> {
  readonly model: SequentialModel<State, Action>;
  readonly initial: State;
  /** The calls, sorted by invocation time. */
  readonly calls: readonly Call<Action>[];
}

export interface Reduction<State = unknown, Action = unknown> {
  readonly initial: State;
  /**
   * For each call, a simpler action that gives the same linearizability verdict, or null if the
   * call cannot affect the verdict.
   */
  readonly actions: readonly (Action | null)[];
}

/**
 * A call that is part of a *contradiction*, a set of calls that has no legal order. It may be a
 * weakened copy of the original call, such as a read that lists only the values that matter. If
 * even the weakened calls have no legal order, neither do the originals.
 */
export interface CallRef<Action = unknown> {
  /** The index of the original call in `Problem.calls`. */
  readonly id: number;
  readonly call: Call<Action>;
}

/**
 * The result of a model's `decide`. It is either a legal order, given as indexes into
 * `Problem.calls`, or a small set of calls that has no legal order. Such a set proves that the
 * whole problem is not linearizable.
 */
export type Decision<Action = unknown> =
  | { readonly kind: 'linearizable'; readonly order: ArrayLike<number> }
  | { readonly kind: 'contradiction'; readonly items: readonly CallRef<Action>[] };

/**
 * A human-readable description of an action: its name (`read`), its outcome (`returned 1`), and a
 * short form that combines both (`read of 1`).
 */
export interface ActionText {
  readonly name: string;
  readonly outcome: string;
  readonly brief: string;
}

/**
 * Thrown when the model does not accept an operation. The message only says what is wrong; the code
 * that catches the error adds which operation it was.
 */
export class InvalidOpError extends Error {
  override readonly name = 'InvalidOpError';
}

export function requireArray(value: unknown, label: string): readonly unknown[] {
  if (Array.isArray(value)) {
    return value;
  }
  throw new InvalidOpError(`${label} must be a list`);
}

/** Returns an operation's value in string form. Throws an InvalidOpError if it has none. */
export function requireValue({ value }: Operation): string {
  if (value === undefined) {
    throw new InvalidOpError('a value is required');
  }
  return stringify(value);
}

/**
 * Returns what a read returned, with null for nil. Returns undefined if the read carries no
 * information.
 */
export function readResult({ completion }: Pair, { nilRead }: Semantics): unknown {
  if (completion?.type !== 'ok') {
    return undefined;
  }
  return completion.value ?? (nilRead === 'unknown' ? undefined : null);
}

export function parseCas({ value }: Operation): readonly [from: unknown, to: unknown] {
  if (Array.isArray(value) && value.length === 2) {
    return [value[0], value[1]];
  }
  throw new InvalidOpError('the value of a cas must be [from, to]');
}

/** A register operation and its result. Values are strings produced by `stringify`. */
export type RegisterAction =
  | { readonly f: 'read'; readonly value: string }
  | { readonly f: 'write'; readonly value: string }
  | { readonly f: 'cas'; readonly from: string; readonly to: string }
  /** A cas that found a value other than `from`. */
  | { readonly f: 'differs'; readonly from: string; readonly to: string };

/** An operation on a queue. */
export type ContainerAction =
  | { readonly f: 'insert'; readonly value: string }
  | { readonly f: 'remove'; readonly value: string }
  /** A removal that found the container empty. */
  | { readonly f: 'empty' }
  /** A removal with an unknown result. The container may have been empty. */
  | { readonly f: 'take' };

export type ContainerProblem = Problem<unknown, ContainerAction>;

export type SetAction =
  /**
   * `changed` is true if the operation modified the set, false if it did not, and null if that is
   * unknown.
   */
  | { readonly f: 'add' | 'remove'; readonly element: string; readonly changed: boolean | null }
  | { readonly f: 'contains'; readonly element: string; readonly found: boolean }
  /**
   * `total` is the number of elements that the read returned. `elements` lists them all, except in
   * a weakened copy of the read (see `CallRef`).
   */
  | { readonly f: 'read'; readonly elements: readonly string[]; readonly total: number };

export type LogAction =
  | { readonly f: 'append'; readonly value: string }
  /**
   * `total` is the number of values that the read returned. `values` lists them all, except in a
   * weakened copy of the read (see `CallRef`). `text` joins `values`, as in `,1,2,3`.
   */
  | { readonly f: 'read'; readonly values: readonly string[]; readonly text: string; readonly total: number };

/**
 * Creates the action for a read of an append-only log. `LogAction` describes the parameters.
 */
export function createLogRead(values: readonly string[], total: number): LogAction & { readonly f: 'read' } {
  // Joining the values with commas is unambiguous, because string values are quoted.
  return { f: 'read', values, text: ['', ...values].join(','), total };
}

/**
 * Returns `cas` if the cas may have changed the value, `differs` if it found a different value, and
 * null if its result carries no information.
 */
export function classifyCas(pair: Pair, { failedCas }: Semantics): 'cas' | 'differs' | null {
  const { completion } = pair;
  if (booleanResult(pair) === false) {
    return 'differs';
  }
  if (completion?.type !== 'fail') {
    return 'cas';
  }
  const code = completion.error?.code ?? (failedCas === 'value-differed' ? 'cas-mismatch' : undefined);
  return code === 'cas-mismatch' && failedCas !== 'never-happened' ? 'differs' : null;
}
