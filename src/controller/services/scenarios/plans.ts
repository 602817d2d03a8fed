// Plans the load and the faults with which a swarm (many randomized, simulated runs) tests a
// service. These scenarios provoke race conditions, and test database drivers and connection pools.
// One run with the right fault shows most such bugs. Each time that a scenario recurs, its `turn`
// selects another strength or target. The nemesis options `at`, `every` and `for` are in seconds.

import { present } from '../../../base/assert.ts';
import { type ResetFault, resetFaults } from '../../../base/ports/conditions.ts';
import { capabilitiesOf } from '../../../cluster/capabilities.ts';
import { httpErrors } from '../../../nemesis/faults/http-errors.ts';
import { databasesWithLateWrites, lateWrites } from '../../../nemesis/faults/late-writes.ts';
import { allowsAbsence, stepsOf } from '../../../nemesis/player/fault-steps.ts';
import { nemesisSpec } from '../../../nemesis/spec.ts';
import {
  dependenciesOf,
  isWorker,
  optionalDependenciesOf,
  optionalFailoverMs,
  survives,
} from '../../../system/dependencies.ts';
import { maySurvive } from '../../../system/scenarios.ts';
import { allowedFaults, allows } from '../../scenarios/allowed-faults.ts';
import { overlappingFaults } from '../../scenarios/mixed.ts';
import {
  hasDependencies,
  type Plan,
  type ScenarioContext,
  type ScenarioRun,
  type SystemConfig,
} from '../../scenarios/scenario.ts';

const resetRunMs = 10_000;
/** The reset rates to cycle through. A connection leak shows only after many resets. */
const resetPercents = [20, 50, 10];
/**
 * The default time limit of a run, for each episode. It covers the longest outage and its backoff.
 */
const maxEpisodeMs = 600_000;
/** The nemeses of outages in which a dependency does not respond, and in which it refuses. */
const silentNemeses = ['partition', 'pause', 'restart'];
const refusingNemeses = ['kill', 'network', 'restart'];
/** A request may wait for several calls to an optional dependency before it falls back. */
const minFallbackOpTimeoutMs = 5000;

/** Whether the nodes have dependencies, or are Node.js programs that may connect to each other. */
export function hasConnections(config: SystemConfig): boolean {
  return hasDependencies(config) || (config.system.program !== undefined && config.nodeCount > 1);
}

/**
 * Whether some dependency defines how to recognize its response to a commit. The fault
 * `drop-commits` needs that, because it resets the connection instead of delivering this response.
 */
function hasCommits({ system }: SystemConfig): boolean {
  return [...dependenciesOf(system).values()].some(({ acknowledgesCommit }) => acknowledgesCommit !== undefined);
}

/**
 * Whether the system has a database, which is a dependency that is not a Node.js program, and the
 * user has either chosen no nemeses or allowed `late-writes`, the one that `races` uses.
 */
export function mayRace(context: ScenarioContext): boolean {
  const hasDatabase = [...dependenciesOf(context.system).values()].some(({ program }) => !program);
  return hasDatabase && (!context.given.nemeses?.length || allows(context, lateWrites.name));
}

/**
 * Plans a load that provokes race conditions: up to four operations start in the same instant. If
 * possible, the `late-writes` nemesis also delays SQL writes, so that more transactions overlap.
 */
export function races(run: ScenarioRun): Plan {
  const { timeLimitMs = 3000 } = run.given;
  const isAllowed = run.given.nemeses?.length ?? maySurvive(run.system, run.options, lateWrites.name);
  const hasLateWrites =
    isAllowed && capabilitiesOf(run).controlsHardware && databasesWithLateWrites(run.system).length > 0;
  const nemeses = hasLateWrites ? [nemesisSpec(lateWrites.name, { at: 0, for: timeLimitMs / 1000 })] : [];
  return { source: 'timed', nemeses, timeLimitMs, burst: 4, rate: 30, concurrency: { count: 12 } };
}

/** The resets take turns. `mixed` stands for several of them, together with other random faults. */
export function resetTurns(config: SystemConfig): readonly (ResetFault | 'all' | 'mixed')[] {
  const commits = hasCommits(config) ? 'drop-commits' : 'all';
  return hasDependencies(config)
    ? ['drop-responses', 'cut-responses', 'reset-handshakes', commits, 'reset-idle', 'mixed']
    : ['mixed'];
}

export function resets(run: ScenarioRun): Plan {
  const turn = wrappedAt(resetTurns(run), run.turn);
  if (turn !== 'all' && turn !== 'mixed') {
    return { ...resetPlan(run, [turn]), ...(turn === 'reset-idle' && { rate: 10 }) };
  }
  // Several kinds at once also disrupt reconnecting. Connections between nodes may be one-way or
  // never idle, so two random kinds might both have no effect on them.
  const all = run.random.shuffle(resetFaults.filter((fault) => fault !== 'drop-commits' || hasCommits(run)));
  const plan = resetPlan(run, turn === 'mixed' && hasDependencies(run) ? all.slice(0, 2) : all);
  const others = turn === 'mixed' ? overlappingFaults(run, run.given.timeLimitMs ?? resetRunMs) : [];
  return { ...plan, nemeses: [...plan.nemeses, ...others] };
}

function resetPlan(run: ScenarioRun, faults: readonly ResetFault[]): Plan {
  const { system, given, random } = run;
  const repetition = Math.floor(run.turn / resetTurns(run).length);
  const { timeLimitMs = resetRunMs } = given;
  const names = [...dependenciesOf(system).keys()];
  // Odd repetitions hit only one dependency, so that requests get past their calls to the others.
  const hitsAll = repetition % 2 === 0 || names.length < 2 || faults.includes('drop-commits');
  const nodes = hitsAll ? names.join('+') : wrappedAt(names, (repetition - 1) / 2);
  const options = {
    ...(names.length === 0 ? { target: 'all' } : { nodes }),
    percent: Math.ceil(wrappedAt(resetPercents, repetition) / faults.length),
    // In seconds: a period is 40% of the run, and a fault lasts for 25% of the run.
    every: timeLimitMs / 2500,
    for: timeLimitMs / 4000,
  };
  return {
    source: 'timed',
    nemeses: faults.map((fault) => nemesisSpec('network', { fault, ...options })),
    rate: random.pick([30, 60]),
    timeLimitMs,
  };
}

/** Plans HTTP errors from the stubs that stand in for outside services. */
export function stubErrors({ random, given: { timeLimitMs = 15_000 } }: ScenarioRun): Plan {
  // SDKs retry for a second or two. Only errors that outlast those retries reach the service's own
  // code.
  const options = { percent: random.pick([70, 100]), every: timeLimitMs / 3000, for: timeLimitMs / 6000 };
  return { source: 'timed', nemeses: [nemesisSpec(httpErrors.name, options)], rate: 30, timeLimitMs };
}

/**
 * Plans episodes (grammar.ts). In a swarm, refusing and silent outages take turns, because a reset
 * would cure a connection that hangs after a silent one.
 */
export function outages(run: ScenarioRun): Plan {
  const { system } = run;
  const episodes = hasDependencies(run) ? 2 : 1;
  const all = allowedFaults(run).filter((spec) => stepsOf(spec, system).length > 0);
  const names = run.turn % 2 === 0 && hasDependencies(run) ? refusingNemeses : silentNemeses;
  const some = all.filter(({ name }) => names.includes(name));
  const takesTurns = run.isRandomized && run.given.nemeses === undefined;
  return {
    source: 'random',
    nemeses: takesTurns && some.some((spec) => allowsAbsence(spec, system)) ? some : all,
    episodes,
    timeLimitMs: episodes * maxEpisodeMs,
    // With a low rate and low latencies, an outage finds connections idle. Resets hit busy ones.
    ...(capabilitiesOf(run).controlsHardware && { rate: 16, latencyUs: { link: [50, 500], sync: [50, 200] } }),
  };
}

/**
 * Plans rolling restarts with SIGTERM. Slow links keep requests in flight when the signal arrives.
 * Odd turns also restart the service's background workers.
 */
export function deployment(run: ScenarioRun): Plan {
  const { timeLimitMs = 6000 } = run.given;
  const schedule = { signal: 'term', every: timeLimitMs / 2000, for: timeLimitMs / 20_000 };
  const workers = [...dependenciesOf(run.system)]
    .filter(([, dependency]) => isWorker(dependency) && survives(dependency, 'restart'))
    .map(([name]) => name);
  const stopsWorkers = workers.length > 0 && run.turn % 2 === 1 && allows(run, 'kill');
  return {
    source: 'timed',
    nemeses: [
      nemesisSpec('restart', { addresses: 'same', ...schedule }),
      ...(stopsWorkers ? [nemesisSpec('kill', { nodes: workers.join('+'), ...schedule })] : []),
    ],
    rate: 60,
    concurrency: { perNode: 4 },
    latencyUs: { link: [2000, 10_000] },
    timeLimitMs,
  };
}

/**
 * Returns the operation timeout for an outage of an optional dependency, and how long that outage
 * must last. The clients may all be waiting for an excused timeout when the time to fall back ends,
 * so it covers that timeout and the next one.
 */
function optionalOutageTiming({ system, given }: ScenarioRun) {
  const defaultMs = Math.max(minFallbackOpTimeoutMs, system.tuning?.defaults?.opTimeoutMs ?? 0);
  const opTimeoutMs = given.opTimeoutMs ?? ([defaultMs, defaultMs] as const);
  const waitMs = Math.max(minFallbackOpTimeoutMs, opTimeoutMs[0]);
  return { opTimeoutMs, forMs: (system.failoverMs ?? optionalFailoverMs) + 2 * waitMs };
}

/**
 * Plans two outages of an optional dependency, such as a cache. First it is stopped and restarted
 * without its data, and later it is cut off by a partition.
 */
export function optionalOutage(run: ScenarioRun): Plan {
  const { system, turn } = run;
  const nodes = wrappedAt(optionalDependenciesOf(system), turn);
  // A dependency with `chooseServer` is backed by a server outside the simulation, so it has no
  // simulated disk to erase.
  const data = dependenciesOf(system).get(nodes)?.chooseServer === undefined ? 'erase' : 'keep';
  const { opTimeoutMs, forMs } = optionalOutageTiming(run);
  const forS = forMs / 1000 + 2;
  const nemeses = [
    nemesisSpec('kill', { nodes, signal: 'term', data, at: 3, for: forS }),
    nemesisSpec('partition', { nodes, at: 3 + 2 * forS, for: forS }),
  ].filter(({ name }) => allows(run, name));
  const timeLimitMs = Math.ceil(5 + 3 * forS) * 1000;
  return { source: 'timed', nemeses, rate: 10, opTimeoutMs, latencyUs: { link: [50, 500] }, timeLimitMs };
}

/**
 * Returns the first fault of a default run: it cuts off the optional dependencies, until a request
 * that waits for them must have timed out. There is none if it would take most of the time limit.
 */
export function firstOptionalOutage(run: ScenarioRun): Pick<Plan, 'nemeses' | 'opTimeoutMs'> {
  const nodes = optionalDependenciesOf(run.system).join('+');
  const { opTimeoutMs, forMs } = optionalOutageTiming(run);
  const fits = (run.given.timeLimitMs ?? Number.POSITIVE_INFINITY) >= forMs + 6000;
  return nodes !== '' && run.given.nemeses === undefined && allows(run, 'partition') && fits
    ? { nemeses: [nemesisSpec('partition', { nodes, at: 3, for: forMs / 1000 })], opTimeoutMs }
    : { nemeses: [] };
}

function wrappedAt<Item>(items: readonly Item[], index: number): Item {
  return present(items[index % items.length], 'there is nothing to choose from');
}
