import type { Fingerprint } from './fingerprint.ts';
import type { Model } from './model.ts';
import { hashPlain } from './plain-hash.ts';
import { packPlain, unpackPlain } from './plain-values.ts';

/**
 * Defines a model whose states are plain data. Such states can be compared, stored and displayed
 * without custom functions.
 */
export interface PlainModelDefinition<State, Action>
  extends Pick<Model<State, Action>, 'name' | 'properties' | 'initialStates' | 'actions' | 'next'> {
  /** Keeps the state space finite: the search skips states for which this returns false. */
  withinBoundary?(state: State): boolean;
  /**
   * Maps all states that differ only by a permutation of interchangeable parts to one
   * representative, for example by sorting the parts. The search visits only the representative.
   * This is sound if every property has the same value in a state and in its representative.
   */
  representative?(state: State): State;
  describeAction?(action: Action): string;
  describeState?(state: State): readonly string[];
}

/**
 * Creates a checkable model from a definition whose states are plain data. See plain-values.ts for
 * the values that a state may contain.
 */
export function plainModel<State, Action>(definition: PlainModelDefinition<State, Action>): Model<State, Action> {
  const { representative } = definition;
  return {
    name: definition.name,
    properties: definition.properties,
    initialStates: () => definition.initialStates(),
    actions: (state) => definition.actions(state),
    next: (state, action) => definition.next(state, action),
    withinBoundary: (state) => definition.withinBoundary?.(state) ?? true,
    fingerprint: (state: State, into: Fingerprint) => hashPlain(representative?.(state) ?? state, into),
    pack: packPlain,
    // The cast is safe because these integers were produced by `pack`, which encodes a state.
    unpack: (words) => unpackPlain(words) as State,
    describeAction: (action) => definition.describeAction?.(action) ?? JSON.stringify(action),
    describeState: (state) => definition.describeState?.(state) ?? JSON.stringify(state, null, 1).split('\n'),
  };
}
