// Wraps a model so that its state includes the object's version number, such as an etcd revision or
// a fencing token. The linearizability search then finds one order that explains both the values
// and the versions that calls returned.
//
// A version is represented by its *rank*, its position among the sorted versions of its key. A
// *restart* is a delete after which the key's versions may start again from the beginning.

import type { SequentialModel, VersionRole } from './model.ts';

/** The rank of a call without a version, and of a state in which any version may come next. */
export const noRank = -1;

export interface VersionedAction {
  /** The wrapped model's action: what the call did, such as a write of 5. */
  readonly action: unknown;
  /**
   * How the call relates to the version. A `write`, or the `grant` of a lock, creates a higher
   * version, and a `read` returns the current one. Undefined if the call's version is ignored.
   */
  readonly role: VersionRole | 'restart' | undefined;
  /** The position of the call's version among all versions of its key, or `noRank`. */
  readonly rank: number;
  readonly isOptional: boolean;
  /**
   * Whether the call may be concurrent with a restart. If its version is too low now, the call may
   * then still be legal after that restart.
   */
  readonly overlapsRestart: boolean;
}

interface VersionedState {
  readonly value: unknown;
  /** The rank of the highest version so far. */
  readonly rank: number;
  /** Whether the value has changed since a call returned the highest version. */
  readonly hasChanged: boolean;
  /** Whether a delete returned the highest version, and nothing has been written since. */
  readonly isDeleted: boolean;
  /**
   * Whether the last call was an optional write. `step` then rejects a call that overwrites the
   * value: nothing would have seen the optional write, so leaving it out explains the history
   * equally well. The search would otherwise try every subset of such writes.
   */
  readonly isUnobserved: boolean;
}

export function withoutVersion(value: unknown): VersionedState {
  return { value, rank: noRank, hasChanged: false, isDeleted: false, isUnobserved: false };
}

export function versionedModel(model: SequentialModel): SequentialModel<VersionedState, VersionedAction> {
  const { name, summary, functions } = model;
  return {
    name,
    summary,
    functions,
    initial: (semantics) => withoutVersion(model.initial(semantics)),
    // This is never called, because `versions.ts` wraps actions that are already parsed.
    action: () => null,
    step: (state, versioned) => step(model, state, versioned),
    stateKey: ({ value, rank, hasChanged, isDeleted, isUnobserved }) =>
      `${rank} ${hasChanged} ${isDeleted} ${isUnobserved} ${model.stateKey(value)}`,
    actionKey: ({ action, role, rank, isOptional }) => `${role} ${rank} ${isOptional} ${model.actionKey(action)}`,
    // `observe` tells the search that an action never changes the state, so that it can be applied
    // without trying other orders. Here a read may raise the state's version. That is safe, because
    // the search takes this shortcut only after checking that the state stays the same.
    effect: ({ action }) => (model.effect(action) === 'observe' ? 'observe' : 'update'),
    rulesOut: (state, versioned) => !versioned.overlapsRestart && isTooLow(state, versioned),
    withoutResult: (versioned) => {
      const action = model.withoutResult(versioned.action);
      return action === null ? null : { ...versioned, action, rank: noRank, isOptional: true };
    },
    reduce: (calls, initial) => {
      // The wrapped model's `reduce` simplifies the calls before the search, and may drop optional
      // ones. Mark restarts as required to keep them, because a restart allows lower versions even
      // if no read observes the delete.
      const plain = calls.map(({ action: { action, role }, invoked, completed, required }) => ({
        action,
        invoked,
        completed,
        required: required || role === 'restart',
      }));
      const reduced = model.reduce?.(plain, initial.value) ?? null;
      return (
        reduced && {
          initial: withoutVersion(reduced.initial),
          actions: reduced.actions.map((action, id) => (action === null ? null : { ...calls[id]!.action, action })),
        }
      );
    },
    ...(model.anyState !== undefined && { anyState: withoutVersion(model.anyState) }),
    describeState: ({ value }) => model.describeState(value),
    describe: ({ action }) => model.describe(action),
  };
}

function step(model: SequentialModel, state: VersionedState, versioned: VersionedAction): VersionedState[] {
  const { action, role, rank, isOptional } = versioned;
  if (isTooLow(state, versioned) || (state.isUnobserved && model.effect(action) === 'overwrite')) {
    return [];
  }
  return model.step(state.value, action).map((value) => {
    if (role === 'restart') {
      return withoutVersion(value);
    }
    if (rank !== noRank) {
      return { value, rank, hasChanged: false, isDeleted: role === 'delete', isUnobserved: false };
    }
    const hasChanged = state.hasChanged || model.stateKey(value) !== model.stateKey(state.value);
    const isDeleted = state.isDeleted && !createsVersion(role);
    return { value, rank: state.rank, hasChanged, isDeleted, isUnobserved: isOptional };
  });
}

export function createsVersion(role: VersionedAction['role']): boolean {
  return role === 'write' || role === 'grant';
}

/**
 * Whether a call's version is too low to follow `state`. No version may be below the highest so
 * far. It must be strictly higher if the call itself changes the object, or reads a value that has
 * changed since the highest version was returned.
 */
function isTooLow(state: VersionedState, { role, rank }: VersionedAction): boolean {
  const mustIncrease =
    createsVersion(role) || (role === 'read' && state.hasChanged) || (role === 'delete' && !state.isDeleted);
  return rank !== noRank && (mustIncrease ? rank <= state.rank : rank < state.rank);
}
