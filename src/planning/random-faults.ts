// Plans the swarm scenarios `mixed`, `heavyLoad` and `calm`. Their faults come on a timer, and may
// last for several seconds. `run.given` holds the settings that the user has specified.

import type { Random } from '../base/random.ts';
import { hasSchedule, type NemesisSpec, nemesisKinds, nemesisSpec } from '../nemesis/spec.ts';
import type { SystemDefinition } from '../system/definition.ts';
import { kindOf } from '../system/kind.ts';
import { allowedFaults, isLimitedCrash, isSchedulable, plainActions, withNemesisOptions } from './allowed-faults.ts';
import { hasSpareReplica, machineCountOf, type Plan, type ScenarioRun } from './scenario.ts';

/** Plans several kinds of faults, which may overlap. */
export function mixed(run: ScenarioRun): Plan {
  const { timeLimitMs = 10_000 } = run.given;
  return { nemeses: overlappingFaults(run, timeLimitMs), timeLimitMs };
}

/** Like `mixed`, but under a high load. Returns null if the user has set the rate. */
export function heavyLoad(run: ScenarioRun): Plan | null {
  if (run.given.rate !== undefined) {
    return null;
  }
  const { timeLimitMs = 5000 } = run.given;
  return { nemeses: overlappingFaults(run, timeLimitMs), timeLimitMs, rate: run.random.pick([200, 400]) };
}

/**
 * Plans long faults of one kind under a light load. Liveness can be checked only during a fault
 * that outlasts a failover.
 *
 * The operator's actions run before the first fault. The closing phase retests only actions that
 * have worked before, so it would otherwise miss an action that the first fault breaks for good.
 */
export function calm(run: ScenarioRun): Plan {
  const { timeLimitMs = 30_000 } = run.given;
  const candidates = shuffledFaults(run);
  const chosen = candidates.find(({ name }) => name !== 'action') ?? candidates[0];
  const faults = chosen === undefined ? [] : [schedule(run, chosen, [6000, 10_000, 14_000], timeLimitMs)];
  const load = { timeLimitMs, rate: run.random.pick([10, 30]) };

  // `plainActions` plans actions without faults of their own, here at intervals of 0.25 seconds.
  const actions = run.given.timeLimitMs === undefined ? plainActions(run, 0.25) : [];
  if (chosen === undefined || chosen.name === 'action' || !isSchedulable(chosen) || actions.length === 0) {
    return { nemeses: faults, ...load };
  }
  const faultsBeginS = 3;
  const nemeses = [
    ...actions.map((spec) => withNemesisOptions(spec, { until: faultsBeginS })),
    ...faults.map((spec) => withNemesisOptions(spec, { from: faultsBeginS })),
  ];
  return { nemeses, ...load };
}

/**
 * Chooses the operations per second of a run whose scenario leaves that open. Node.js programs get
 * fewer, because each operation costs them about a millisecond of CPU time.
 */
export function drawRate(random: Random, { program }: SystemDefinition): number {
  return random.fork('rate').pick(program === undefined ? [10, 50, 100] : [5, 10, 30, 100]);
}

/** Chooses each allowed fault with a chance of a third, and at least one. */
export function overlappingFaults(run: ScenarioRun, timeLimitMs: number): readonly NemesisSpec[] {
  const candidates = shuffledFaults(run);
  const count = Math.max(1, candidates.filter(() => run.random.integer(1, 3) === 1).length);
  const drawn = candidates.slice(0, toleratesNoFailure(run) ? Math.min(2, count) : count);
  // Always include a crash of only some nodes, such as `kill:target=one`, if the user asked for it.
  // Most other scenarios must leave it out: they would crash one node after another with no time to
  // catch up, which erases all data of a system that keeps it only in memory.
  const required = run.given.nemeses !== undefined && hasSpareReplica(run) ? candidates.filter(isLimitedCrash) : [];
  const chosen = [...new Set([...drawn, ...required])];

  // A system that does not state its timeouts may take a second or more to elect a leader. Under
  // frequent faults it would never serve clients.
  const recoversFast = run.system.tuning?.timing !== undefined && !toleratesNoFailure(run);
  const periodsMs = recoversFast ? [600, 1200, 2000, 5000] : [2000, 5000];
  return chosen.map((spec) => schedule(run, spec, periodsMs, timeLimitMs));
}

/** One allowed nemesis of each kind, in random order. Those without options get random ones. */
function shuffledFaults(run: ScenarioRun): readonly NemesisSpec[] {
  const allowed = allowedFaults(run);
  const specs = nemesisKinds.flatMap((kind) => {
    const ofKind = allowed.filter(({ name }) => name === kind.name);
    if (ofKind.length === 0 || kind.randomOptions === undefined) {
      return [];
    }
    const random = run.random.fork(kind.name);
    const spec = random.pick(ofKind);
    return Object.keys(spec.options).length > 0
      ? spec
      : nemesisSpec(kind.name, kind.randomOptions(random, machineCountOf(run)));
  });
  return run.random.shuffle(specs);
}

/**
 * Gives a nemesis a schedule, unless it has one. The interval between faults (`every`) is drawn
 * from `periodsMs`, and the duration of a fault (`for`) is a random share of that interval.
 */
function schedule(run: ScenarioRun, spec: NemesisSpec, periodsMs: readonly number[], timeLimitMs: number): NemesisSpec {
  if (hasSchedule(spec)) {
    return spec;
  }
  // At least one fault must fit into the run.
  const everyMs = Math.min(run.random.pick(periodsMs), Math.ceil(timeLimitMs / 2));
  const forMs = (everyMs * run.random.pick(toleratesNoFailure(run) ? [5, 10, 30] : [30, 60, 80])) / 100;
  return withNemesisOptions(spec, { every: everyMs / 1000, for: forMs / 1000 });
}

/**
 * Whether any fault stops the system, as with one node or two replicas. Such a system gets few and
 * short faults, or too few operations would succeed for a verdict.
 */
function toleratesNoFailure({ system, nodeCount }: ScenarioRun): boolean {
  return nodeCount <= (kindOf(system) === 'replicated' ? 2 : 1);
}
