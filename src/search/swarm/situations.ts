// Measures what a run has covered, for the summaries of swarms and nightly runs.

import type { Results } from '../../checker/verdict.ts';

export const situationKinds = ['workload', 'fault', 'scenario', 'hard-case', 'rare-state'] as const;

/**
 * A coverage target: a workload, a kind of fault, a scenario, a hard case, or a rare internal state
 * that the system reports.
 */
export interface Situation {
  readonly kind: (typeof situationKinds)[number];
  readonly name: string;
}

export interface SituationCount extends Situation {
  /** The number of runs that reached the situation and have a verdict. It may be zero. */
  readonly runs: number;
}

interface RunFacts extends Pick<Results, 'valid' | 'faults' | 'hardCases'> {
  readonly workload: string;
  readonly scenario: string | undefined;
  readonly rareStates: readonly string[];
}

/** Lists each situation of one run once. A fault is reached only if it took effect. */
export function situationsOf(run: RunFacts): readonly SituationCount[] {
  const { valid, workload, scenario, faults, hardCases = [], rareStates } = run;
  const count = (kind: Situation['kind'], name: string, isReached = true): SituationCount => {
    return { kind, name, runs: isReached && valid !== 'unknown' ? 1 : 0 };
  };
  const attempts = [
    count('workload', workload),
    ...(scenario === undefined ? [] : [count('scenario', scenario)]),
    ...faults.map(({ nemesis, effective }) => count('fault', nemesis, effective)),
    ...faults.flatMap(({ action }) =>
      action ? [count('fault', `action ${action.name}`, action.error === null || action.reached)] : [],
    ),
    ...hardCases.map(({ name, reached }) => count('hard-case', name, reached)),
    ...rareStates.map((name) => count('rare-state', name)),
  ];
  // Sort successful attempts last, because the map keeps the last entry for each situation.
  attempts.sort((a, b) => a.runs - b.runs);
  return [...new Map(attempts.map((attempt) => [situationKey(attempt), attempt])).values()];
}

/** For example, `fault: kill`. */
export function situationKey({ kind, name }: Situation): string {
  return `${kind}: ${name}`;
}

/** Counts the valid runs of a workload in which exactly these kinds of faults took effect. */
export interface PassedRuns {
  readonly workload: string;
  readonly faults: readonly string[];
  readonly runs: number;
}

/** Returns the kinds of faults that took effect, sorted by name. */
export function effectiveFaultsOf(situations: readonly SituationCount[] = []): readonly string[] {
  return situations.flatMap(({ kind, name, runs }) => (kind === 'fault' && runs > 0 ? name : [])).sort();
}

/** Users read these names for the kinds of situations, in the singular and the plural. */
export const situationNouns: Readonly<Record<Situation['kind'], readonly [string, string]>> = {
  workload: ['workload', 'workloads'],
  fault: ['kind of fault', 'kinds of faults'],
  scenario: ['fault scenario', 'fault scenarios'],
  'hard-case': ['scripted hard case', 'scripted hard cases'],
  'rare-state': ['rare protocol state', 'rare protocol states'],
};
