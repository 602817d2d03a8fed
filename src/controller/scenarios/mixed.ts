// Plans the scenario `mixed`: some of the allowed faults, each on a random timer.

import { capabilitiesOf } from '../../cluster/capabilities.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { getNemesisKind, isModule, nemesisSpec } from '../../nemesis/spec.ts';
import { hasTiming } from '../../nemesis/timing.ts';
import { kindOf } from '../../system/kind.ts';
import { allowedFaults, isLimitedCrash, withNemesisOptions } from './allowed-faults.ts';
import { hasSpareReplica, machineCountOf, type Plan, type ScenarioRun } from './scenario.ts';

export function mixed(run: ScenarioRun): Plan {
  const { timeLimitMs = capabilitiesOf(run).hasVirtualTime ? 10_000 : 30_000 } = run.given;
  return { source: 'timed', nemeses: overlappingFaults(run, timeLimitMs), timeLimitMs };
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
  const specs = [...Map.groupBy(allowed, ({ name }) => name)].map(([name, ofKind]) => {
    const random = run.random.fork(name);
    const spec = random.pick(ofKind);
    const isOpen = run.isRandomized && !isModule(name) && Object.keys(spec.options).length === 0;
    return isOpen ? nemesisSpec(name, getNemesisKind(name).randomOptions?.(random, machineCountOf(run))) : spec;
  });
  return run.random.shuffle(specs);
}

/**
 * Gives a nemesis a schedule, unless it has one. The interval between faults (`every`) is drawn
 * from `periodsMs`, and the duration of a fault (`for`) is a random share of that interval.
 */
function schedule(run: ScenarioRun, spec: NemesisSpec, periodsMs: readonly number[], timeLimitMs: number): NemesisSpec {
  if (hasTiming(spec)) {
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
