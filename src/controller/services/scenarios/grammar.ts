// Draws the episodes (history/episode.ts) in which a dependency is the focus:
//
//   leave    it stops, is cut off, or refuses connections
//   change   [nodes and workers restart, or are deployed]   time passes
//   return   it returns   up to two strikes while the service reconnects
//   settle   all heals, and every node must serve again
//
// Some bugs need a process that starts during an outage. Others need one that lives through all of
// it, and a restart would cure them. So episodes alternate: a short outage with restarts, and then
// a long one without.

import type { Random } from '../../../base/random.ts';
import type { Cluster } from '../../../cluster/cluster.ts';
import type { Episode, FaultStepKind, RoleStep, StepWait } from '../../../history/episode.ts';
import { StepDrawer, type Vocabulary } from '../../../nemesis/sources/step-drawer.ts';
import type { Dependency } from '../../../system/definition.ts';
import { dependenciesOf, isWorker, survives } from '../../../system/dependencies.ts';

/**
 * Client libraries typically give up after 6 to 60 s, which a long outage exceeds if time is
 * virtual. The time before an outage lets enough operations succeed for a verdict.
 */
const durationsMs = {
  virtual: { before: [15_000], short: [3000, 8000, 20_000], long: [70_000, 120_000] },
  real: { before: [6000], short: [5000, 8000], long: [20_000] },
};

/** The fault that a dependency must survive for each step that stops it. */
const claims: Readonly<Partial<Record<FaultStepKind, string>>> = {
  kill: 'kill',
  terminate: 'restart',
  'cut-power': 'power',
  pause: 'pause',
};
const crashes: readonly FaultStepKind[] = ['kill', 'terminate', 'cut-power'];
const silences: readonly FaultStepKind[] = ['isolate', 'isolate', 'pause'];

/** Draws the nth episode of a service's run. */
export function drawOutage(random: Random, vocabulary: Vocabulary, nth: number, cluster: Cluster): Episode {
  return outage(random, vocabulary, cluster, { hasRestarts: nth % 2 === 1 });
}

/** Restarts no node, so it also suits replicas, whose failed starts nothing supervises. */
export function drawLongOutage(random: Random, vocabulary: Vocabulary, cluster: Cluster): Episode {
  return outage(random, vocabulary, cluster, { hasRestarts: false });
}

/** If no dependency can leave, a node does. */
function outage(
  random: Random,
  vocabulary: Vocabulary,
  { system }: Cluster,
  { hasRestarts }: { hasRestarts: boolean },
): Episode {
  // The load goes on between the strikes, and `failoverMs` must not expire before the backoff has.
  const electionMs = Math.min(vocabulary.electionMs, system.failoverMs ?? Infinity);
  const draw = new StepDrawer(random, { ...vocabulary, electionMs });
  const time = (part: keyof typeof durationsMs.real): StepWait => ({
    for: 'time',
    delayMs: draw.pick(durationsMs[vocabulary.isRealTime ? 'real' : 'virtual'][part]),
  });

  const dependencies = [...dependenciesOf(system).values()];
  const [focus] = random
    .shuffle([...dependencies.entries()])
    .map(([index, dependency]) => ({ index, absences: isWorker(dependency) ? [] : absencesOf(dependency, draw) }))
    .filter(({ absences }) => absences.length > 0);
  const absences = focus?.absences ?? [...crashes, ...silences, 'refuse'];
  const restarts = focus !== undefined && hasRestarts ? restart(draw, dependencies.filter(isWorker)) : [];
  const strike = () => draw.step([...absences, 'reset-connections', 'slow-links'], ['focus'], draw.moment());

  return {
    focus:
      focus === undefined
        ? { role: 'instance', choice: draw.fraction() }
        : { role: 'dependency', choice: (focus.index + 0.5) / dependencies.length },
    electionMs,
    settlesSilently: true,
    steps: [
      ...draw.step(absences, ['focus'], time('before')),
      ...restarts,
      ...draw.step(['return'], ['focus'], time(restarts.length > 0 ? 'short' : 'long')),
      ...draw.briefly(draw.some(0, 2, strike)),
      ...draw.step(['settle'], ['all'], draw.moment()),
    ],
  };
}

/** If a dependency may not crash, the network refuses its connections instead. */
function absencesOf(dependency: Dependency, draw: StepDrawer): readonly FaultStepKind[] {
  const isPossible = (kind: FaultStepKind) => draw.has(kind) && tolerates(dependency, kind);
  return [...(crashes.some(isPossible) ? crashes : (['refuse'] as const)), ...silences].filter(isPossible);
}

function tolerates(dependency: Dependency, kind: FaultStepKind): boolean {
  const claim = claims[kind];
  return claim === undefined || survives(dependency, claim);
}

function restart(draw: StepDrawer, workers: readonly Dependency[]): RoleStep[] {
  const ofWorkers = crashes.filter((kind) => workers.length > 0 && workers.every((each) => tolerates(each, kind)));
  const restarts = draw.briefly([
    ...draw.step([...crashes, 'deploy'], ['one', 'all'], draw.moment()),
    ...draw.step(ofWorkers, ['workers'], draw.moment()),
  ]);
  // A service may connect only at its first request.
  return restarts.length > 0 ? [...restarts, ...draw.step(['write'], ['all'], { for: 'time', delayMs: 1000 })] : [];
}
