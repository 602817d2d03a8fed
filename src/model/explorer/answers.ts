import { ChaosError } from '../../base/errors.ts';
import type { DiagramStep, Model } from '../model.ts';
import { fingerprintsOf, type Path, pathOfFingerprints, statesAlong, textOfState } from '../path.ts';
import { sequenceDiagram } from '../sequence-diagram.ts';
import type { ActionAnswer, PlaceAnswer } from './api.ts';
import { changesBetween, showState } from './shown-state.ts';

/** The maximum path length that the server accepts, in states. The limit is needed because every request replays the whole path. */
const mostStates = 1000;

/**
 * Follows a path of fingerprints and returns everything the page shows about its final state. An empty path selects the initial state. Throws a
 * ChaosError with code `bad-path` if the path is malformed, or `no-such-path` if the model has no such path.
 */
export function placeAt<State, Action>(model: Model<State, Action>, fingerprints: readonly string[]): PlaceAnswer {
  for (const text of fingerprints) checkFingerprint(text);
  if (fingerprints.length > mostStates) {
    throw new ChaosError('bad-path', `a path has ${mostStates} states at most, not ${fingerprints.length}`);
  }
  const initials = model.initialStates();
  const [only] = initials;
  if (fingerprints.length === 0 && (only === undefined || initials.length > 1)) return nowhere(model, initials);
  const path =
    fingerprints.length === 0 ? { initial: only as State, steps: [] } : pathOfFingerprints(model, fingerprints);
  if (path === null) {
    throw new ChaosError('no-such-path', 'this model has no such path: the link is of a model with other options');
  }
  return answerFor(model, path);
}

function checkFingerprint(text: string): void {
  if (/^[0-9a-f]{16}$/.test(text)) return;
  throw new ChaosError(
    'bad-path',
    `${JSON.stringify(text.slice(0, 40))} is no fingerprint: it has 16 digits of 0-9, a-f`,
  );
}

function answerFor<State, Action>(model: Model<State, Action>, path: Path<State, Action>): PlaceAnswer {
  const keys = fingerprintsOf(model, path);
  const states = statesAlong(path);
  const state = states[states.length - 1] as State;
  const before = path.steps.length === 0 ? null : showState(model, states[states.length - 2] as State);
  const shown = showState(model, state);
  return {
    path: keys.map((fingerprint, at) => {
      const step = path.steps[at - 1];
      return { fingerprint, words: step === undefined ? 'the beginning' : model.describeAction(step.action) };
    }),
    state: shown,
    before,
    changes: before === null ? [] : changesBetween(before, shown, model.lifelines ?? []),
    withinBoundary: model.withinBoundary(state),
    ...actionsOf(model, state, keys),
    properties: model.properties.map((property) => {
      const wanted = property.expectation !== 'always';
      const at = states.findIndex((candidate) => property.holds(candidate) === wanted);
      const { name, expectation } = property;
      return { name, expectation, holds: property.holds(state), decidedAt: at === -1 ? null : at };
    }),
    diagram: model.lifelines === undefined || path.steps.length === 0 ? null : sequenceDiagram(model, path),
  };
}

function actionsOf<State, Action>(
  model: Model<State, Action>,
  state: State,
  keys: readonly string[],
): Pick<PlaceAnswer, 'actions' | 'idle'> {
  const found = new Map<string, ActionAnswer & { same: string[] }>();
  let idle = 0;
  for (const action of model.actions(state)) {
    const next = model.next(state, action);
    const fingerprint = next === null ? null : textOfState(model, next);
    if (next === null || fingerprint === null || fingerprint === keys[keys.length - 1]) {
      idle++;
      continue;
    }
    const words = model.describeAction(action);
    const known = found.get(fingerprint);
    if (known !== undefined) {
      if (known.words !== words && !known.same.includes(words)) known.same.push(words);
      continue;
    }
    const step = model.diagramStep?.(state, action) ?? null;
    const before = keys.lastIndexOf(fingerprint);
    found.set(fingerprint, {
      words,
      short: step === null ? words : shortWords(step, model.lifelines ?? []),
      fingerprint,
      same: [],
      lifeline: step?.lifeline ?? null,
      kind: step?.kind ?? null,
      withinBoundary: model.withinBoundary(next),
      backTo: before === -1 ? null : before,
    });
  }
  return { actions: [...found.values()], idle };
}

function shortWords({ kind, label, message }: DiagramStep, lifelines: readonly string[]): string {
  if (message === null) return label;
  return `${kind === 'drop' ? 'lost, ' : ''}from ${lifelines[message.from]}: ${label}`;
}

/** Builds a response that lets the user choose among several initial states. */
function nowhere<State, Action>(model: Model<State, Action>, initials: readonly State[]): PlaceAnswer {
  return {
    path: [],
    state: null,
    before: null,
    changes: [],
    withinBoundary: true,
    actions: initials.map((state, at) => {
      const words = `begin in state ${at + 1}: ${model.describeState(state).join('; ')}`;
      return {
        words,
        short: words,
        fingerprint: textOfState(model, state),
        same: [],
        lifeline: null,
        kind: null,
        withinBoundary: model.withinBoundary(state),
        backTo: null,
      };
    }),
    idle: 0,
    properties: model.properties.map(({ name, expectation }) => ({
      name,
      expectation,
      holds: false,
      decidedAt: null,
    })),
    diagram: null,
  };
}
