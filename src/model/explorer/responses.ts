// Builds the responses for the model explorer, a web page on which a user steps through a model.

import { ChaosError } from '../../base/errors.ts';
import type { DiagramStep, Model, Property } from '../model.ts';
import { fingerprintsOf, type Path, pathOfFingerprints, stateFingerprint, statesAlong } from '../path.ts';
import { sequenceDiagram } from '../sequence-diagram.ts';
import type { ActionSummary, PropertyStatus, StateResponse } from './api.ts';
import { describeChanges, toDisplayState } from './display-state.ts';

/**
 * The maximum path length that the server accepts, in states. The limit is needed because every
 * request replays the whole path.
 */
const maxPathLength = 1000;

/**
 * Follows a path of fingerprints and returns everything the page shows about its final state. An
 * empty path selects the initial state. Throws a ChaosError with code `bad-path` if the path is
 * malformed, or `no-such-path` if the model has no such path.
 */
export function getStateResponse<State, Action>(
  model: Model<State, Action>,
  fingerprints: readonly string[],
): StateResponse {
  for (const text of fingerprints) {
    checkFingerprint(text);
  }
  if (fingerprints.length > maxPathLength) {
    throw new ChaosError('bad-path', `path too long: ${fingerprints.length} states (the maximum is ${maxPathLength})`);
  }

  const initials = model.initialStates();
  if (fingerprints.length === 0) {
    const [initial] = initials;
    if (initial === undefined || initials.length > 1) {
      return listInitialStates(model, initials);
    }
    return buildStateResponse(model, { initial, steps: [] });
  }

  const path = pathOfFingerprints(model, fingerprints);
  if (path === null) {
    throw new ChaosError('no-such-path', 'no such path in this model: the link may be for different model options');
  }
  return buildStateResponse(model, path);
}

function checkFingerprint(text: string): void {
  if (/^[0-9a-f]{16}$/.test(text)) {
    return;
  }
  throw new ChaosError(
    'bad-path',
    `${JSON.stringify(text.slice(0, 40))} is not a fingerprint: expected 16 hexadecimal digits`,
  );
}

function buildStateResponse<State, Action>(model: Model<State, Action>, path: Path<State, Action>): StateResponse {
  const fingerprints = fingerprintsOf(model, path);
  const states = statesAlong(path);
  const state = states.at(-1)!;
  const before = path.steps.length === 0 ? null : toDisplayState(model, states.at(-2)!);
  const displayed = toDisplayState(model, state);

  return {
    path: fingerprints.map((fingerprint, index) => {
      const step = path.steps[index - 1];
      return { fingerprint, description: step === undefined ? 'initial state' : model.describeAction(step.action) };
    }),
    state: displayed,
    before,
    changes: before === null ? [] : describeChanges(before, displayed, model.lifelines ?? []),
    withinBoundary: model.withinBoundary(state),
    ...actionsOf(model, state, fingerprints),
    properties: model.properties.map((property) => propertyStatus(property, states)),
    diagram: model.lifelines === undefined || path.steps.length === 0 ? null : sequenceDiagram(model, path),
  };
}

function propertyStatus<State>(property: Property<State>, states: readonly State[]): PropertyStatus {
  const { name, expectation } = property;
  // An `always` property is decided where it first fails, and the others where they first hold.
  const decidingValue = expectation !== 'always';
  const index = states.findIndex((state) => property.holds(state) === decidingValue);
  return { name, expectation, holds: property.holds(states.at(-1)!), decidedAt: index === -1 ? null : index };
}

/**
 * Lists the actions enabled in a state, merging those that lead to the same next state. Actions
 * that change nothing are only counted. `fingerprints` is the path to the state.
 */
function actionsOf<State, Action>(
  model: Model<State, Action>,
  state: State,
  fingerprints: readonly string[],
): Pick<StateResponse, 'actions' | 'noopCount'> {
  const byFingerprint = new Map<string, ActionSummary & { equivalents: string[] }>();
  let noopCount = 0;
  for (const action of model.actions(state)) {
    const next = model.next(state, action);
    const fingerprint = next === null ? null : stateFingerprint(model, next);
    if (next === null || fingerprint === null || fingerprint === fingerprints.at(-1)) {
      noopCount++;
      continue;
    }

    const description = model.describeAction(action);
    const existing = byFingerprint.get(fingerprint);
    if (existing !== undefined) {
      if (existing.description !== description && !existing.equivalents.includes(description)) {
        existing.equivalents.push(description);
      }
      continue;
    }

    const step = model.diagramStep?.(state, action) ?? null;
    const indexOnPath = fingerprints.lastIndexOf(fingerprint);
    byFingerprint.set(fingerprint, {
      description,
      shortDescription: step === null ? description : describeStepBriefly(step, model.lifelines ?? []),
      fingerprint,
      equivalents: [],
      lifeline: step?.lifeline ?? null,
      kind: step?.kind ?? null,
      withinBoundary: model.withinBoundary(next),
      cycleIndex: indexOnPath === -1 ? null : indexOnPath,
    });
  }
  return { actions: [...byFingerprint.values()], noopCount };
}

function describeStepBriefly({ kind, label, message }: DiagramStep, lifelines: readonly string[]): string {
  if (message === null) {
    return label;
  }
  return `${kind === 'drop' ? 'lost, ' : ''}from ${lifelines[message.from]}: ${label}`;
}

/** Builds a response that lets the user choose among several initial states. */
function listInitialStates<State, Action>(model: Model<State, Action>, initials: readonly State[]): StateResponse {
  return {
    path: [],
    state: null,
    before: null,
    changes: [],
    withinBoundary: true,
    actions: initials.map((state, index) => {
      const description = `start in state ${index + 1}: ${model.describeState(state).join('; ')}`;
      return {
        description,
        shortDescription: description,
        fingerprint: stateFingerprint(model, state),
        equivalents: [],
        lifeline: null,
        kind: null,
        withinBoundary: model.withinBoundary(state),
        cycleIndex: null,
      };
    }),
    noopCount: 0,
    properties: model.properties.map(({ name, expectation }) => ({
      name,
      expectation,
      holds: false,
      decidedAt: null,
    })),
    diagram: null,
  };
}
