// Says what a run's nemeses allow its sweep to do. Each fault is a step that one of them allows, so
// a system gets only those that it claims to survive.

import { faultSteps } from '../../history/episode.ts';
import { nodeActionsOf } from '../../system/actions.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import type { NemesisSpec } from '../nemesis.ts';
import { stepsOf } from '../player/fault-steps.ts';
import { type Cause, causesOf, routineCause } from './causes.ts';
import { type Selection, selectsCause } from './selection.ts';
import type { Means } from './steps.ts';
import { maySuit, type StrikeName, strikeNames, strikes, strikesOf } from './strikes.ts';

const causeSteps = ['isolate', 'transfer', 'toggle-member', 'restore-members', 'replace', 'action'];
const sweepSteps = faultSteps.filter(
  (kind) => causeSteps.includes(kind) || strikeNames.some((name) => strikes[name].kinds.includes(kind)),
);

/** The steps of a sweep that a nemesis allows. */
export function sweepStepsOf(spec: NemesisSpec, system: SystemDefinition) {
  return stepsOf(spec, system, sweepSteps);
}

export interface Repertoire {
  readonly means: Means;
  /** The first is the routine, which is there even if it is not selected. */
  readonly causes: readonly Cause[];
  readonly strikes: readonly StrikeName[];
}

export function repertoireOf(
  system: SystemDefinition,
  nemeses: readonly NemesisSpec[],
  selection: Selection,
  cluster: Pick<Means, 'hasSpareReplica' | 'isRealTime' | 'electionMs'>,
): Repertoire {
  const kinds = nemeses.flatMap((spec) => sweepStepsOf(spec, system));
  const actions = kinds.includes('action') ? [...nodeActionsOf(system).keys()] : [];
  const means = { ...cluster, kinds, actions, hasBallast: system.ballast !== undefined };
  const causes = causesOf(means).filter(({ name }) => name === routineCause || selectsCause(selection, name));
  const isDue = (strike: StrikeName) =>
    (selection.strikes?.includes(strike) ?? true) &&
    (selection.point !== undefined || causes.slice(1).some(({ name }) => maySuit(strike, name, means)));
  return { means, causes, strikes: strikesOf(means).filter(isDue) };
}
