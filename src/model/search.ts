// What the model checker's searches share: their limits, their results, and how to read a result.
//
// A `sometimes` property claims that some reachable state satisfies it, so the search looks for an
// example. For every other kind of property, the search looks for a counterexample.

import type { Discovery, SearchCounts } from './expander.ts';
import type { Model, Property } from './model.ts';
import { type Path, pathTo } from './path.ts';
import type { VisitedSet } from './visited-set.ts';

export interface SearchLimits {
  /**
   * The maximum path length, in states. An initial state has depth 1, as in the Stateright model
   * checker. Default: no limit.
   */
  readonly depth?: number | undefined;
  /** Called periodically during a search. Returns a reason to stop, or null to continue. */
  stop?(progress: SearchProgress): 'time' | 'memory' | 'interrupt' | null;
  progress?(progress: SearchProgress): void;
}

export interface SearchProgress extends Readonly<SearchCounts> {
  /** The memory used by the visited set and the frontier, in bytes. */
  readonly bytes: number;
}

/**
 * The reason a search stopped before visiting every state. `found` means that it found a
 * counterexample, or that all properties are `sometimes` properties and each has an example.
 * `too-large` means that the model has more distinct node states and messages than it can number.
 */
export type StopReason = 'depth' | 'time' | 'memory' | 'interrupt' | 'found' | 'too-large';

export interface SearchResult<State, Action> extends Readonly<SearchCounts> {
  /**
   * The reason the search stopped early, or null if it visited every state within the model's
   * boundary, the limit that keeps the state space finite.
   */
  readonly stopReason: StopReason | null;
  /** The path length, in states, up to which the search has visited every reachable state. */
  readonly completeDepth: number;
  readonly findings: readonly PropertyResult<State, Action>[];
}

/** A search's result for one property. */
export interface PropertyResult<State, Action> {
  readonly property: Property<State>;
  /**
   * An example of a `sometimes` property, or a counterexample to any other kind of property. Null
   * if the search found none.
   */
  readonly path: Path<State, Action> | null;
}

/**
 * The outcome of checking a property:
 *
 * - `violated`: a counterexample exists.
 * - `holds`: a `sometimes` property has an example, or an exhaustive search found no counterexample
 *   to another kind of property.
 * - `never`: no state satisfies a `sometimes` property.
 * - `open`: the search stopped before it could decide.
 */
export type PropertyOutcome = 'violated' | 'holds' | 'never' | 'open';

/** Returns what one of a search's findings says about its property. */
export function outcomeOf<State, Action>(
  result: SearchResult<State, Action>,
  finding: PropertyResult<State, Action>,
): PropertyOutcome {
  const wantsExample = finding.property.expectation === 'sometimes';
  if (finding.path !== null) {
    return wantsExample ? 'holds' : 'violated';
  }

  // Having found no path proves something only if the search was exhaustive.
  if (result.stopReason !== null) {
    return 'open';
  }
  return wantsExample ? 'never' : 'holds';
}

/**
 * Whether the error indicates that the model has grown too large. The findings so far remain valid.
 */
export function isTooLarge(thrown: unknown): boolean {
  return (thrown as { code?: unknown } | null)?.code === 'model-too-large';
}

/**
 * Returns a finding for every property. `discoveries` maps a property's index to the fingerprint (a
 * hash in two halves, `high` and `low`) of the final state of its example or counterexample, from
 * which the path is reconstructed.
 */
export function collectFindings<State, Action>(
  model: Model<State, Action>,
  visited: VisitedSet,
  discoveries: ReadonlyMap<number, Discovery>,
): PropertyResult<State, Action>[] {
  return model.properties.map((property, index) => {
    const discovery = discoveries.get(index);
    return { property, path: discovery === undefined ? null : pathTo(model, visited, discovery.high, discovery.low) };
  });
}

/**
 * Whether a search can stop early. It can once it has a counterexample to any property. If all
 * properties are `sometimes` properties, it can stop once each has an example.
 */
export function isDecided<State, Action>(
  model: Model<State, Action>,
  discovered: { has(property: number): boolean },
): boolean {
  const indexes = [...model.properties.keys()];
  if (indexes.length === 0) {
    return false;
  }
  const violated = indexes.some(
    (index) => discovered.has(index) && model.properties[index]?.expectation !== 'sometimes',
  );
  return violated || indexes.every((index) => discovered.has(index));
}
