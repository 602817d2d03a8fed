// The explorer is a web page for stepping through a model's states. This file defines the JSON that
// its server (`server.ts`) sends to the page. The server keeps no sessions: the page names a state
// by the fingerprints (hashes) of the states along the path to it.

import type { DiagramStep, Expectation } from '../model.ts';
import type { DisplayState } from './display-state.ts';

/** The response to `/api/state/…`: a model state, the path to it, and the actions enabled in it. */
export interface StateResponse {
  /**
   * The steps of the path, starting with the initial state. Empty if the model has several initial
   * states and the user has not chosen one.
   */
  readonly path: readonly StepSummary[];
  /** The state at the end of the path. Null if the user has not chosen an initial state yet. */
  readonly state: DisplayState | null;
  /** The state before the last step. */
  readonly before: DisplayState | null;
  /** Descriptions of what the last step changed. */
  readonly changes: readonly string[];
  readonly withinBoundary: boolean;
  readonly actions: readonly ActionSummary[];
  /** The number of actions that would change nothing. */
  readonly noopCount: number;
  readonly properties: readonly PropertyStatus[];
  /**
   * The sequence diagram as an SVG document. Null if the model has no lifelines or the path has no
   * steps yet.
   */
  readonly diagram: string | null;
}

export interface StepSummary {
  readonly fingerprint: string;
  readonly description: string;
}

export interface ActionSummary {
  readonly description: string;
  /** The action's description without the lifeline name. */
  readonly shortDescription: string;
  /** The fingerprint of the next state. */
  readonly fingerprint: string;
  /**
   * Descriptions of other actions that lead to the same state. They are merged into this entry
   * because the explorer identifies a step only by the state it leads to.
   */
  readonly equivalents: readonly string[];
  /** The index of the lifeline on which the action occurs. Null if the model has no lifelines. */
  readonly lifeline: number | null;
  /** The kind of action. Null if the model has no lifelines. */
  readonly kind: DiagramStep['kind'] | null;
  readonly withinBoundary: boolean;
  /**
   * If the action leads back to a state already on the path, that state's index. Otherwise null.
   */
  readonly cycleIndex: number | null;
}

export interface PropertyStatus {
  readonly name: string;
  readonly expectation: Expectation;
  readonly holds: boolean;
  /**
   * The index of the first state on the path that decides the property. An `always` property is
   * decided when it fails, and a `sometimes` or `eventually` property when it holds.
   */
  readonly decidedAt: number | null;
}

/** The response to `/api/model`. */
export interface ModelResponse {
  readonly name: string;
  /** The command that reopens this model in the explorer. */
  readonly command: string;
  readonly lifelines: readonly string[];
}

/**
 * The status of the background search. `done` means that every state was searched, and `failed`
 * that the model threw an error. `depth`, `time` and `memory` name the limit that stopped the
 * search.
 */
export type SearchStatus = 'searching' | 'done' | 'depth' | 'time' | 'memory' | 'failed';

/** The response to `/api/search`: what the background search has found so far. */
export interface SearchResponse {
  readonly status: SearchStatus;
  readonly description: string;
  /** The number of generated states, including duplicates. `unique` counts each state once. */
  readonly states: number;
  readonly unique: number;
  readonly depth: number;
  readonly seconds: number;
  /** One result per property, in the order the model declares them. */
  readonly properties: readonly PropertyDiscovery[];
}

export interface PropertyDiscovery {
  readonly name: string;
  readonly expectation: Expectation;
  readonly description: string;
  /**
   * The state fingerprints along the shortest example of a `sometimes` property, or the shortest
   * counterexample to an `always` or `eventually` property. Null if none has been found yet.
   */
  readonly path: readonly string[] | null;
}
