// Measures what a run has covered, for the summary of many runs.

import type { Results } from '../../checker/verdict.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';

export const situationKinds = ['workload', 'fault', 'scenario', 'hard-case', 'rare-state'] as const;

/**
 * A coverage target: a workload, a kind of fault, a scenario, a hard case, or a rare internal state
 * that the system reports.
 */
export interface Situation {
  readonly kind: (typeof situationKinds)[number];
  readonly name: string;
}

/** Returns the keys of the situations that a run reached, and of those that it missed. */
export function situationsOf(spec: RunSpec, { faults, hardCases = [] }: Results, rareStates: readonly string[]) {
  const attempt = (kind: Situation['kind'], name: string, isReached = true) => {
    return { key: situationKey({ kind, name }), isReached };
  };
  const attempts = [
    attempt('workload', spec.workload.name),
    attempt('scenario', spec.scenario),
    ...faults.map(({ nemesis, effective }) => attempt('fault', nemesis, effective)),
    ...faults.flatMap(({ action }) =>
      action ? [attempt('fault', `action ${action.name}`, action.error === null || action.reached)] : [],
    ),
    ...hardCases.map(({ name, reached }) => attempt('hard-case', name, reached)),
    ...rareStates.map((name) => attempt('rare-state', name)),
  ];
  const reached = new Set(attempts.filter(({ isReached }) => isReached).map(({ key }) => key));
  const missed = new Set(attempts.map(({ key }) => key).filter((key) => !reached.has(key)));
  return { reached: [...reached].sort(), missed: [...missed].sort() };
}

/** For example, `fault: kill`. */
export function situationKey({ kind, name }: Situation): string {
  return `${kind}: ${name}`;
}

/** The inverse of `situationKey`. */
export function situationOf(key: string): Situation {
  const end = key.indexOf(': ');
  return { kind: key.slice(0, end) as Situation['kind'], name: key.slice(end + 2) };
}

/** Returns the kinds of faults that took effect in a run, sorted by name. */
export function faultsOf({ reached }: { readonly reached: readonly string[] }): readonly string[] {
  return reached.map(situationOf).flatMap(({ kind, name }) => (kind === 'fault' ? name : []));
}

/** Users read these names for the kinds of situations, in the singular and the plural. */
export const situationNouns: Readonly<Record<Situation['kind'], readonly [string, string]>> = {
  workload: ['workload', 'workloads'],
  fault: ['kind of fault', 'kinds of faults'],
  scenario: ['fault scenario', 'fault scenarios'],
  'hard-case': ['scripted hard case', 'scripted hard cases'],
  'rare-state': ['rare protocol state', 'rare protocol states'],
};
