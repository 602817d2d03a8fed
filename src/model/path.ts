// Paths through a model, and how to recover them. To save memory, a search keeps only fingerprints,
// not states or actions. A path is rebuilt by *replay*: from the initial state, try each action
// until one leads to the next fingerprint.
//
// The search stores a state under its *key*, which combines the fingerprint with the pending
// properties. If none is pending, the two are equal.

import { assert, present } from '../base/assert.ts';
import { allBits, eventuallyBits, pendingProperties } from './expander.ts';
import { addSalt, type Fingerprint, formatFingerprint, newFingerprint } from './fingerprint.ts';
import type { Model } from './model.ts';
import type { VisitedSet } from './visited-set.ts';

/** A path through a model: an initial state followed by a sequence of actions. */
export interface Path<State, Action> {
  readonly initial: State;
  readonly steps: readonly PathStep<State, Action>[];
}

export interface PathStep<State, Action> {
  readonly action: Action;
  /** The state after the action. */
  readonly state: State;
}

/** Returns the states along a path: the initial state, then the state after each step. */
export function statesAlong<State, Action>({ initial, steps }: Path<State, Action>): State[] {
  return [initial, ...steps.map(({ state }) => state)];
}

/**
 * Returns the fingerprints of the states along a path, in the form used by reports and by the URLs
 * of the explorer, the web page for browsing a model.
 */
export function fingerprintsOf<State, Action>(model: Model<State, Action>, path: Path<State, Action>): string[] {
  return statesAlong(path).map((state) => stateFingerprint(model, state));
}

/**
 * Returns the path whose states have the given fingerprints, or null if there is none. With
 * symmetry reduction, several paths share the same fingerprints, and this returns one of them.
 */
export function pathOfFingerprints<State, Action>(
  model: Model<State, Action>,
  fingerprints: readonly string[],
): Path<State, Action> | null {
  return replay(model, fingerprints, (state) => ({ key: stateFingerprint(model, state), pending: 0 }));
}

/**
 * Returns the path by which a search first reached a state. `high` and `low` are the two halves of
 * the state's 64-bit key in the visited set.
 */
export function pathTo<State, Action>(
  model: Model<State, Action>,
  visited: VisitedSet,
  high: number,
  low: number,
): Path<State, Action> {
  // Follow the parents back to the initial state, whose parent is (0, 0).
  const keys: string[] = [];
  const key = Int32Array.of(high, low);
  while (key[0] !== 0 || key[1] !== 0) {
    keys.unshift(formatFingerprint(key[0]!, key[1]!));
    // Overwrites `key` with its parent's key.
    const isVisited = visited.parentOf(key, key);
    assert(isVisited, 'a visited state must have a parent');
  }
  return pathOfKeys(model, keys);
}

/**
 * Returns the path whose states have the given keys. Throws if there is none.
 */
function pathOfKeys<State, Action>(model: Model<State, Action>, keys: readonly string[]): Path<State, Action> {
  const bits = eventuallyBits(model.properties);
  const path = replay(model, keys, (state, pendingBefore) => {
    const pending = pendingProperties(model.properties, bits, state, pendingBefore ?? allBits(bits));
    return { key: stateKey(model, state, pending), pending };
  });
  return present(path, 'a model must depend only on its arguments, so that paths can be replayed');
}

/** Returns a state's fingerprint as a hexadecimal string. */
export function stateFingerprint<State, Action>(model: Model<State, Action>, state: State): string {
  return stateKey(model, state, 0);
}

/**
 * Returns a state's key as a hexadecimal string, given the bitmask of the `eventually` properties
 * that have not held yet.
 */
function stateKey<State, Action>(model: Model<State, Action>, state: State, pending: number): string {
  const key: Fingerprint = newFingerprint();
  model.fingerprint(state, key);
  addSalt(key, pending);
  return formatFingerprint(key[0]!, key[1]!);
}

/**
 * Reconstructs a path from the keys of its states, by trying each action until one leads to the
 * next key. Returns null if there is no such path.
 *
 * `keyOf` computes a state's key. Its `pendingBefore` argument is a bitmask of the `eventually`
 * properties that had not yet held as of the previous state, or null for an initial state.
 */
function replay<State, Action>(
  model: Model<State, Action>,
  keys: readonly string[],
  keyOf: (state: State, pendingBefore: number | null) => { key: string; pending: number },
): Path<State, Action> | null {
  for (const key of keys) {
    assert(/^[0-9a-f]{16}$/.test(key), `a fingerprint has 16 hexadecimal digits, not ${key}`);
  }

  const initials = model.initialStates().filter((candidate) => keyOf(candidate, null).key === keys[0]);
  if (initials.length === 0) {
    return null;
  }

  const initial = initials[0] as State;
  let state = initial;
  let { pending } = keyOf(initial, null);
  const steps: PathStep<State, Action>[] = [];
  for (const key of keys.slice(1)) {
    const step = findStep(model, state, (candidate) => keyOf(candidate, pending).key === key);
    if (step === null) {
      return null;
    }
    pending = keyOf(step.state, pending).pending;
    steps.push(step);
    state = step.state;
  }
  return { initial, steps };
}

function findStep<State, Action>(
  model: Model<State, Action>,
  from: State,
  isTarget: (state: State) => boolean,
): PathStep<State, Action> | null {
  for (const action of model.actions(from)) {
    const state = model.next(from, action);
    if (state !== null && isTarget(state)) {
      return { action, state };
    }
  }
  return null;
}
