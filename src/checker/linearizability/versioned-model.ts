// Wraps a model so that its state includes the object's version number, such as an etcd revision or
// a fencing token. The linearizability search then finds one order that explains both the values
// and the versions that calls returned.
//
// A version is represented by its *rank*, its position among the sorted versions of its key. A
// *restart* is a delete after which the key's versions may start again from the beginning. A call
// is *optional* if it may not have taken effect.

import type { SequentialModel, VersionRole } from './model.ts';

/** The rank of a call without a version, and of a state in which any version may come next. */
export const noRank = -1;

export interface VersionedAction {
  readonly action: unknown;
  readonly role: VersionRole | 'restart' | undefined;
  /** The position of the call's version among all versions of its key, or `noRank`. */
  readonly rank: number;
  readonly isOptional: boolean;
  /** Whether the call may overlap a restart, so that a low version may still become legal. */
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
   * Whether the last call was an optional write. `step` then rejects an overwrite, because the
   * order without the optional write is just as good. The search would otherwise try every subset
   * of such writes.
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
    // A read counts as `observe` although it may raise the state's version. This is safe, because
    // the search applies a read eagerly only if the state stays the same.
    effect: ({ action }) => (model.effect(action) === 'observe' ? 'observe' : 'update'),
    rulesOut: (state, versioned) => !versioned.overlapsRestart && isTooLow(state, versioned),
    withoutResult: (versioned) => {
      const action = model.withoutResult(versioned.action);
      return action === null ? null : { ...versioned, action, rank: noRank, isOptional: true };
    },
    reduce: (calls, initial) => {
      // Mark restarts as required, so that the model does not drop them. A restart allows lower
      // versions even if no read observes the delete.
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

function isTooLow(state: VersionedState, { role, rank }: VersionedAction): boolean {
  const mustIncrease =
    createsVersion(role) || (role === 'read' && state.hasChanged) || (role === 'delete' && !state.isDeleted);
  return rank !== noRank && (mustIncrease ? rank <= state.rank : rank < state.rank);
}
