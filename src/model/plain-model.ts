import type { Fingerprint } from './fingerprint.ts';
import type { Model, Property } from './model.ts';
import { hashPlain } from './plain-hash.ts';
import { plainOfWords, plainWords } from './plain-values.ts';

/** Defines a model whose states are plain data. Such states can be compared, stored and displayed without custom functions. */
export interface Rules<State, Action> {
  readonly name: string;
  readonly properties: readonly Property<State>[];
  initialStates(): readonly State[];
  actions(state: State): readonly Action[];
  next(state: State, action: Action): State | null;
  withinBoundary?(state: State): boolean;
  /**
   * Maps all states that differ only by a permutation of interchangeable parts to one representative, for example by sorting the parts. The search
   * visits only the representative. This is sound if every property has the same value in a state and in its representative.
   */
  representative?(state: State): State;
  describeAction?(action: Action): string;
  describeState?(state: State): readonly string[];
}

/** Creates a model from rules. See `Plain` in plain-values.ts for the values that a state may contain. */
export function plainModel<State, Action>(rules: Rules<State, Action>): Model<State, Action> {
  const { representative } = rules;
  return {
    name: rules.name,
    properties: rules.properties,
    initialStates: () => rules.initialStates(),
    actions: (state) => rules.actions(state),
    next: (state, action) => rules.next(state, action),
    withinBoundary: (state) => rules.withinBoundary?.(state) ?? true,
    fingerprint: (state: State, into: Fingerprint) => hashPlain(representative?.(state) ?? state, into),
    pack: plainWords,
    // The cast is safe because the words were produced by `pack`, which encodes a state.
    unpack: (words) => plainOfWords(words) as State,
    describeAction: (action) => rules.describeAction?.(action) ?? JSON.stringify(action),
    describeState: (state) => rules.describeState?.(state) ?? JSON.stringify(state, null, 1).split('\n'),
  };
}
