// Builds the steps of a sweep's episodes from those that a run may take.

import type { FaultStepKind, RoleStep, StepWait } from '../../history/episode.ts';

/** The faults and actions that a run may use on one group. */
export interface Means {
  readonly kinds: readonly FaultStepKind[];
  /** The names of the system's actions, if the run may call them. */
  readonly actions: readonly string[];
  /** Whether the group can work without one node, and shows how it elects a leader. */
  readonly hasSpareReplica: boolean;
  readonly hasBallast: boolean;
  readonly isRealTime: boolean;
  readonly electionMs: number;
}

export const progress: StepWait = { for: 'progress' };
export const response: StepWait = { for: 'response' };

type Details = Partial<Pick<RoleStep, 'wait' | 'forMs' | 'amount' | 'choice' | 'size'>>;

export function step(kind: RoleStep['kind'], target: RoleStep['target'] = 'all', details: Details = {}): RoleStep {
  return { kind, target, choice: 0, size: 0, ...details };
}

/** Returns a step of the first of these kinds that the run allows, or none. */
export function firstAllowed(
  means: Means,
  kinds: readonly FaultStepKind[],
  target: RoleStep['target'],
  details: Details = {},
): RoleStep[] {
  const kind = kinds.find((each) => means.kinds.includes(each));
  return kind === undefined ? [] : [step(kind, target, details)];
}

/** A kill goes first, so that a bug of power cuts does not end every episode. */
export const crashes: readonly FaultStepKind[] = ['kill', 'cut-power'];
export const absences: readonly FaultStepKind[] = ['isolate', ...crashes];

export function writes(amount: number, wait?: StepWait): RoleStep {
  return step('flood', 'all', { amount, ...(wait && { wait }) });
}

/** Enough writes to give an action some work. Simulated servers keep far fewer entries. */
export function someWrites({ isRealTime }: Means, wait?: StepWait): RoleStep {
  return writes(isRealTime ? 60 : 12, wait);
}

export function action({ actions }: Means, name: string, target: RoleStep['target']): RoleStep {
  return step('action', target, { choice: (actions.indexOf(name) + 0.5) / actions.length });
}

/** Runs each of the system's actions, one after another. */
export function allActions(means: Means, target: RoleStep['target']): RoleStep[] {
  return means.actions.map((name) => ({ wait: response, ...action(means, name, target) }));
}
