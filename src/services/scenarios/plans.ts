// Plans the load and the faults with which a swarm (many randomized, simulated runs) tests a
// service. These scenarios provoke race conditions, and test database drivers and connection pools.
// One run with the right fault shows most such bugs. Each time that a scenario recurs, its
// `repetition` selects another strength or target.
//
// A plan is made from a `ScenarioRun`. Its `repetition` counts how often the seeds have cycled
// through all scenarios, and `given` holds the user's own settings. The nemesis options `at`,
// `every` and `for` are in seconds.

import { present } from '../../base/assert.ts';
import { type ResetFault, resetFaults } from '../../base/ports/conditions.ts';
import { httpErrors } from '../../nemesis/faults/http-errors.ts';
import { databasesWithLateWrites, lateWrites } from '../../nemesis/faults/late-writes.ts';
import { nemesisSpec } from '../../nemesis/spec.ts';
import { allows } from '../../planning/allowed-faults.ts';
import { overlappingFaults } from '../../planning/random-faults.ts';
import {
  hasDependencies,
  type Plan,
  type ScenarioContext,
  type ScenarioRun,
  type SystemConfig,
} from '../../planning/scenario.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import {
  dependenciesOf,
  isWorker,
  optionalDependenciesOf,
  optionalFailoverMs,
  survives,
} from '../../system/dependencies.ts';
import { maySurvive } from '../../system/scenarios.ts';

const resetRunMs = 10_000;
/** The reset rates to cycle through. A connection leak shows only after many resets. */
const resetPercents = [20, 50, 10];
/**
 * The outage durations to cycle through, in seconds. Client libraries typically give up after 6 to
 * 60 seconds. The longest outage comes first, because it exceeds all of those limits.
 */
const outagesS = [120, 20, 45, 30, 70];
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
export function hasCommits({ system }: SystemConfig): boolean {
  return [...dependenciesOf(system).values()].some(({ acknowledgesCommit }) => acknowledgesCommit !== undefined);
}

/**
 * Whether the system has a database, which is a dependency that is not a Node.js program, and the
 * user has either chosen no nemeses or allowed `late-writes`, the one that `races` uses.
 */
export function mayRace(context: ScenarioContext): boolean {
  const hasDatabase = [...dependenciesOf(context.system).values()].some(({ program }) => !program);
  return hasDatabase && (context.given.nemeses === undefined || allows(context, lateWrites.name));
}

/**
 * Plans a load that provokes race conditions: up to four operations start in the same instant. If
 * possible, the `late-writes` nemesis also delays SQL writes, so that more transactions overlap.
 */
export function races(run: ScenarioRun): Plan {
  const { timeLimitMs = 3000 } = run.given;
  const isAllowed = maySurvive(run.system, run.options, lateWrites.name) || allows(run, lateWrites.name);
  const hasLateWrites = isAllowed && databasesWithLateWrites(run.system).length > 0;
  const nemeses = hasLateWrites ? [nemesisSpec(lateWrites.name, { at: 0, for: timeLimitMs / 1000 })] : [];
  return { nemeses, timeLimitMs, burst: 4, rate: 30, concurrency: { count: 12 } };
}

/** Plans all kinds of connection reset at once, which also disrupts reconnecting after a reset. */
export function allResets(run: ScenarioRun): Plan {
  return resets(run, shuffledResets(run));
}

/** Plans two kinds of connection reset, together with other random faults. */
export function mixedResets(run: ScenarioRun): Plan {
  // Without dependencies, the resets hit connections between nodes. These may be one-way or never
  // idle, so two random kinds might both have no effect. Use every kind in that case.
  const plan = hasDependencies(run) ? resets(run, shuffledResets(run).slice(0, 2)) : allResets(run);
  return { ...plan, nemeses: [...plan.nemeses, ...overlappingFaults(run, run.given.timeLimitMs ?? resetRunMs)] };
}

function shuffledResets(run: ScenarioRun): readonly ResetFault[] {
  return run.random.shuffle(resetFaults.filter((fault) => fault !== 'drop-commits' || hasCommits(run)));
}

export function resets({ system, given, random, repetition }: ScenarioRun, faults: readonly ResetFault[]): Plan {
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
  return { nemeses: [nemesisSpec(httpErrors.name, options)], rate: 30, timeLimitMs };
}

/**
 * Plans a long outage in which a dependency refuses connections or does not respond. Repetitions
 * cycle through the dependencies. If there are none, a node is isolated instead.
 */
export function outage(run: ScenarioRun, kind: 'refusing' | 'silent'): Plan | null {
  const { system, repetition } = run;
  const dependencies = [...dependenciesOf(system)];
  const [nodes, dependency] = dependencies.length === 0 ? [] : wrappedAt(dependencies, repetition);
  const stop = kind === 'refusing' ? 'kill' : 'pause';
  const canStop = dependency !== undefined && survives(dependency, stop) && allows(run, stop);

  const forS = wrappedAt(outagesS, Math.floor(repetition / Math.max(1, dependencies.length)));
  const atS = forS / 4;
  const options = { ...(nodes === undefined ? { shape: 'isolate-one' } : { nodes }), at: atS, for: forS };
  // Unless `canStop` holds, imitate the outage in the network. To refuse connections, the network
  // resets each handshake, as a proxy in front of a stopped server would.
  const onLinks =
    kind === 'refusing'
      ? nemesisSpec('network', { fault: 'reset-handshakes', percent: 100, ...options })
      : nemesisSpec('partition', options);
  // If `canStop` holds, kill the dependency for every refusing outage, and pause it for every third
  // silent one.
  const spec = canStop && (kind === 'refusing' || repetition % 3 === 2) ? nemesisSpec(stop, options) : onLinks;
  if (!allows(run, spec.name)) {
    return null;
  }
  return {
    nemeses: [spec],
    // The load is low, but 80 operations come before the outage, which is enough for a verdict.
    rate: Math.ceil(80 / atS),
    // Use low latencies, so that the outage finds connections idle. Other scenarios hit busy ones.
    latencyUs: { link: [50, 500], sync: [50, 200] },
    // `failoverMs` is the time within which a system under load must serve requests again. After so
    // long an outage, a database driver may rightly back off for longer. The load therefore ends at
    // most `failoverMs` after the outage, before that limit can be exceeded.
    timeLimitMs: (atS + forS) * 1000 + Math.min(4000, system.failoverMs ?? 4000),
    // A driver that triples its delay after each attempt may sleep for twice as long as the outage
    // has lasted.
    recoveryTimeoutMs: (system.tuning?.defaults?.recoveryTimeoutMs ?? 30_000) + 2 * forS * 1000,
  };
}

/**
 * Plans rolling restarts with SIGTERM. Slow links keep requests in flight when the signal arrives.
 * Odd repetitions also restart the service's background workers.
 */
export function deployment(run: ScenarioRun): Plan {
  const { timeLimitMs = 6000 } = run.given;
  const schedule = { signal: 'term', every: timeLimitMs / 2000, for: timeLimitMs / 20_000 };
  const workers = [...dependenciesOf(run.system)]
    .filter(([, dependency]) => isWorker(dependency) && survives(dependency, 'restart'))
    .map(([name]) => name);
  const stopsWorkers = workers.length > 0 && run.repetition % 2 === 1 && allows(run, 'kill');
  return {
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

/** The dependencies other than workers that keep their data through a kill, or through SIGTERM. */
export function dependenciesSurviving(system: SystemDefinition, fault: 'kill' | 'restart'): readonly string[] {
  return [...dependenciesOf(system)]
    .filter(([, dependency]) => !isWorker(dependency) && survives(dependency, fault))
    .map(([name]) => name);
}

/**
 * Plans a restart of dependencies. The load outlasts the recovery timeout, to detect errors that
 * never stop.
 */
export function dependencyRestart(run: ScenarioRun): Plan {
  const names = dependenciesSurviving(run.system, 'restart');
  const nodes = run.repetition % 2 === 0 ? names.join('+') : wrappedAt(names, (run.repetition - 1) / 2);
  // A circuit breaker may open at the end of the outage, and stay open for 30 s, which is the
  // default recovery timeout. Allow 5 s more, so that the breaker has time to close.
  const recoveryTimeoutMs = (run.system.tuning?.defaults?.recoveryTimeoutMs ?? 30_000) + 5000;
  return {
    nemeses: [nemesisSpec('kill', { nodes, signal: 'term', at: 5, for: 1 })],
    rate: 8,
    latencyUs: { link: [50, 500] },
    timeLimitMs: Math.max(run.given.recoveryTimeoutMs ?? recoveryTimeoutMs, run.system.failoverMs ?? 0) + 25_000,
    recoveryTimeoutMs,
  };
}

/**
 * Returns the operation timeout for an outage of an optional dependency, and how long that outage
 * must last. The clients may all be waiting for an excused timeout when the time to fall back ends,
 * so it covers that timeout and the next one.
 */
export function optionalOutageTiming({ system, given }: ScenarioRun) {
  const defaultMs = Math.max(minFallbackOpTimeoutMs, system.tuning?.defaults?.opTimeoutMs ?? 0);
  const opTimeoutMs = given.opTimeoutMs ?? ([defaultMs, defaultMs] as const);
  const waitMs = Math.max(minFallbackOpTimeoutMs, opTimeoutMs[0]);
  return { opTimeoutMs, forMs: (system.failoverMs ?? optionalFailoverMs) + 2 * waitMs };
}

/**
 * Plans two outages of an optional dependency, such as a cache. First it is stopped and restarted
 * without its data, and later it is cut off by a partition.
 */
export function optionalOutage(run: ScenarioRun): Plan | null {
  const { system, repetition } = run;
  const nodes = wrappedAt(optionalDependenciesOf(system), repetition);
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
  return nemeses.length === 0 ? null : { nemeses, rate: 10, opTimeoutMs, latencyUs: { link: [50, 500] }, timeLimitMs };
}

function wrappedAt<Item>(items: readonly Item[], index: number): Item {
  return present(items[index % items.length], 'there is nothing to choose from');
}
