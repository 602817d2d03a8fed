import { UsageError } from '../../base/errors.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import {
  isAllowedInProfile,
  type SystemConfig,
  swarmFaults,
  withNemesisOptions,
} from '../../controller/spec/default-faults.ts';
import { type RunRequest, resolveSpec, resolveSystemOptions, systemOverrides } from '../../controller/spec/resolve.ts';
import { plainOptions } from '../../controller/spec/run-options.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { kill } from '../../nemesis/faults/kill.ts';
import { membership } from '../../nemesis/faults/membership.ts';
import { network } from '../../nemesis/faults/network.ts';
import { partition } from '../../nemesis/faults/partition.ts';
import { pause } from '../../nemesis/faults/pause.ts';
import { power } from '../../nemesis/faults/power.ts';
import { transfer } from '../../nemesis/faults/transfer.ts';
import {
  getNemesisKind,
  hasSchedule,
  type NemesisSpec,
  nemesisKinds,
  nemesisSpec,
  parseNemesis,
} from '../../nemesis/spec.ts';
import { dependenciesOf, type SystemDefinition } from '../../system/definition.ts';
import { stepKinds } from '../../system/observer.ts';
import { broadcast } from '../../workload/catalog/broadcast.ts';
import { sessions } from '../../workload/catalog/sessions.ts';
import { defaultWorkload, getWorkload, supportedWorkloads } from '../../workload/workloads.ts';
import { drawConnectionRun } from './connection-faults.ts';
import type { OptionSeeds } from './coverage-guide.ts';

/**
 * Chooses the options for one run in a swarm. Options that the user did not specify are randomized,
 * so each run gets a different mix of faults, sizes, rates and timeouts (swarm testing; Groce et
 * al., 2012). Each option is drawn from its own random stream, so specifying one does not affect
 * the others.
 *
 * By default, the options are derived from the run's `seed`. Pass an earlier run's `optionSeeds` to
 * reuse its options with a new seed.
 */
export function drawSpec(
  request: RunRequest,
  seed: number,
  optionSeeds: OptionSeeds = { faults: seed, others: seed },
): RunSpec {
  const random = seededRandom(optionSeeds.others).fork('swarm');
  const faultRandom = seededRandom(optionSeeds.faults).fork('swarm');
  const userRequest = withBugFaults(request, faultRandom.fork('bug'));

  // The cluster comes first, because its size and timeouts decide which faults are possible.
  const { bug } = systemOverrides(userRequest);
  const system = userRequest.system.definition;
  const { swarm, timing } = system.tuning ?? {};
  const nodeCount = userRequest.nodeCount ?? system.nodes ?? drawNodeCount(faultRandom.fork('nodes'), userRequest);
  const timingOptions = {
    ...swarm?.randomTiming(random, userRequest.systemOptions ?? {}),
    ...userRequest.systemOptions,
  };
  const config = { system, nodeCount, options: resolveSystemOptions(userRequest.system, timingOptions) };

  // The faults, with the rate and duration that suit them.
  const scenario = chooseScenario(userRequest, config, optionSeeds.faults);
  const rates = system.program === undefined ? ratesPerS : programRatesPerS;
  const drawnRate = scenario.rate ?? random.fork('rate').pick(rates);
  const rate = userRequest.rate ?? drawnRate;
  const timeLimitMs = userRequest.timeLimitMs ?? scenario.timeLimitMs?.(drawnRate) ?? plainOptions.timeLimitMs.default;
  const nemeses = scenario.nemeses(timeLimitMs);

  // The latencies, the workload, and the system's remaining options.
  const {
    link = drawLinkLatencyUs(random.fork('link latency'), timing?.(config.options).electionTimeoutMs[0]),
    sync = random.fork('sync latency').pick(syncLatenciesUs),
    read = random.fork('read latency').pick(readLatenciesUs),
  } = userRequest.latencyUs ?? {};
  const workload = userRequest.workload?.definition ?? getWorkload(bug?.workload ?? drawWorkload(random, system));
  const drawnOptions = swarm?.randomOptions(random, {
    bug: bug?.name ?? null,
    workload: workload.name,
    nemeses,
    operations: (drawnRate * timeLimitMs) / 1000,
    // An operation takes up to one round trip and one disk sync.
    inFlight: (rate * (2 * link[1] + sync[1])) / 1e6,
  });
  const perNode = random.fork('concurrency').pick(ordersMessages(workload.name) ? [1, 2, 4, 20] : [1, 2, 4]);

  // The user's options override the fields before them. The later fields already respect them.
  const spec = resolveSpec(
    {
      workload: { module: null, definition: workload, options: {} },
      concurrency: { perNode: Math.max(perNode, scenario.minClientsPerNode ?? 1) },
      ...(scenario.recoveryTimeoutMs !== undefined && { recoveryTimeoutMs: scenario.recoveryTimeoutMs }),
      ...userRequest,
      nodeCount,
      nemeses,
      timeLimitMs,
      rate,
      systemOptions: { ...drawnOptions, ...timingOptions },
      latencyUs: { link, sync, read },
    },
    seed,
  );

  // A fault that the system claims to survive must not be skipped silently.
  const unsupported = system.survives?.filter(
    (fault) => getNemesisKind(parseNemesis(fault).name).randomOptions === undefined,
  );
  if (userRequest.nemeses !== undefined || !unsupported?.length) {
    return spec;
  }
  throw new UsageError('bad-option', `survives: cannot generate random faults for ${unsupported.join(', ')}`, {
    remedy: 'Specify the faults with --nemesis, or use --backend docker.',
  });
}

/** What one run of a swarm sets out to test: its faults, and the defaults that suit them. */
interface Scenario {
  nemeses(timeLimitMs: number): readonly NemesisSpec[];
  timeLimitMs?(rate: number): number;
  readonly rate?: number;
  readonly recoveryTimeoutMs?: number;
  readonly minClientsPerNode?: number;
}

/** Chooses the first scenario that applies. */
function chooseScenario(request: RunRequest, config: SystemConfig, seed: number): Scenario {
  const { nemeses: requested } = request;
  if (requested !== undefined) {
    return { nemeses: () => requested };
  }

  const random = seededRandom(seed).fork('swarm');
  const oneIn = (count: number, label: string) => random.fork(label).integer(1, count) === 1;
  const isSingleFault = oneIn(6, 'alone');
  const randomFaults = (ms: number) => drawNemeses(random.fork('nemeses'), config, ms, isSingleFault);

  // Resets and outages of connections, which find bugs in drivers and pools.
  const connections = drawConnectionRun(random.fork('connections'), seed, config, request);
  if (connections !== null) {
    return {
      ...connections,
      nemeses: (ms) => [...connections.nemeses, ...(connections.isMixed ? randomFaults(ms) : [])],
      timeLimitMs: () => connections.timeLimitMs,
    };
  }

  // An isolated leader with many clients, so that its log diverges.
  if (canDiverge(config) && oneIn(5, 'diverge')) {
    return { nemeses: (ms) => [divergence(ms)], minClientsPerNode: 8 };
  }

  // One long fault tests liveness. Many short ones reach rare states.
  if (isSingleFault) {
    return { nemeses: randomFaults };
  }
  return { nemeses: randomFaults, timeLimitMs: mixedDurationMs };
}

/**
 * Whether a swarm may use `partition:shape=diverge`. A system that tunes its swarms has short
 * timeouts, and random faults make its logs diverge.
 */
function canDiverge(config: SystemConfig): boolean {
  const { system, nodeCount } = config;
  const hasLeader = system.status !== undefined && nodeCount > 2 && dependenciesOf(system).size === 0;
  return hasLeader && system.tuning?.swarm === undefined && isAllowedInProfile(config, nemesisSpec(partition.name));
}

function divergence(timeLimitMs: number): NemesisSpec {
  const forMs = Math.min(4000, timeLimitMs / 2);
  return nemesisSpec(partition.name, { shape: 'diverge', every: (1.5 * forMs) / 1000, for: forMs / 1000 });
}

function drawWorkload(random: Random, system: SystemDefinition): string {
  const favored = system.tuning?.swarm?.favoredWorkload;
  if (favored !== undefined && random.fork('sessions').integer(1, 10) === 1) {
    return favored;
  }
  const all = supportedWorkloads(system);
  return (all.length === 0 ? defaultWorkload(system) : random.fork('workload').pick(all)).name;
}

/**
 * Whether a workload's checker only compares the order of delivered messages. That check is cheap,
 * so such a workload may get many clients per node, which makes an isolated leader accumulate many
 * uncommitted entries. Other workloads' checkers could take too long with that many concurrent
 * operations.
 */
function ordersMessages(workload: string): boolean {
  return workload === broadcast.name || workload === sessions.name;
}

/**
 * If the user enabled a planted bug with `--bug` but chose no nemeses, half of the runs get the
 * faults known to expose that bug. Random faults would rarely trigger some of these bugs.
 */
function withBugFaults(request: RunRequest, random: Random): RunRequest {
  const { bug, overrides } = systemOverrides(request);
  if (bug === undefined || request.nemeses !== undefined || random.integer(1, 2) === 1) {
    return request;
  }
  return { ...request, nemeses: bug.nemeses.map(parseNemesis), systemOptions: overrides };
}

/**
 * The virtual duration of a run with multiple nemeses, in milliseconds. It is kept short, because
 * many short runs reach more rare states than a few long ones do.
 */
function mixedDurationMs(rate: number): number {
  return rate >= 200 ? 5000 : 10_000;
}

/**
 * Chooses the node count, usually three or five. If the user specified nemeses, the count is large
 * enough to support them.
 */
function drawNodeCount(random: Random, userRequest: RunRequest): number {
  const sizes = [3, 3, 3, 3, 5, 5, 5, 5, 4, 7, 2, 1];
  const distinctFeasible = [...new Set(sizes)].filter((nodeCount) =>
    isFeasible({ ...userRequest, nodeCount, nemeses: userRequest.nemeses ?? [] }),
  );
  const feasible = sizes.filter((nodeCount) => distinctFeasible.includes(nodeCount));
  return random.pick(feasible.length > 0 ? feasible : sizes);
}

function isFeasible(userRequest: RunRequest): boolean {
  try {
    resolveSpec(userRequest, 0);
    return true;
  } catch (error) {
    if (error instanceof UsageError) {
      return false;
    }
    throw error;
  }
}

/**
 * Network link latency ranges, in microseconds: within a rack, within a data centre, across a city,
 * and over an unreliable path.
 */
const linkLatenciesUs = [
  [10, 50],
  [50, 500],
  [1000, 5000],
  [100, 20_000],
] as const;

/** Disk sync latency ranges, in microseconds, from a fast SSD to a busy hard disk. */
const syncLatenciesUs = [
  [50, 200],
  [200, 2000],
  [1000, 10_000],
  [500, 30_000],
] as const;

/** The possible request rates for a run, in operations per second. */
const ratesPerS = [10, 50, 100, 200, 400];
/**
 * The request rates for Node.js programs, in operations per second. They are low because each
 * operation costs such a program about a millisecond of CPU time.
 */
const programRatesPerS = [5, 10, 30, 100];

/** Disk read latency ranges, in microseconds, from a page cache hit to a busy hard disk. */
const readLatenciesUs = [
  [5, 50],
  [100, 1000],
  [1000, 20_000],
] as const;

/**
 * Chooses the simulated network's latency range, in microseconds. The maximum latency is at most a
 * tenth of the shortest election timeout, because Raft requires message delivery to be much faster
 * than that timeout (Raft paper, section 5.6). If the system does not state it, 300 ms is assumed.
 * Most real timeouts are longer.
 */
function drawLinkLatencyUs(random: Random, minElectionMs = 300) {
  return random.pick(linkLatenciesUs.filter(([, maxUs]) => 10 * maxUs <= minElectionMs * 1000));
}

/**
 * Chooses a run's nemeses and their options.
 *
 * If `isSingleFault` is set, the run gets a single nemesis. Its faults are often long enough to
 * test that the system makes progress during a fault.
 *
 * Otherwise, the run gets one of these, as far as the system supports them:
 * - In a third of the runs, a nemesis that attacks every newly elected leader.
 * - In a quarter of the runs, a nemesis that strikes when a node takes a particular step, such as a
 *   snapshot.
 * - In a twelfth of the runs each, repeated power cuts in the middle of writes, and planned changes
 *   under which no call may fail.
 * - In the remaining runs, a random subset of all nemeses.
 */
function drawNemeses(
  random: Random,
  config: SystemConfig,
  timeLimitMs: number,
  isSingleFault: boolean,
): readonly NemesisSpec[] {
  const { system, nodeCount } = config;
  const machineCount = nodeCount + dependenciesOf(system).size;
  const hasElections = system.tuning?.timing !== undefined;
  // A lone node, or two that need a majority, stop serving under any fault. They get few and short
  // faults, or too little would succeed to check it.
  const toleratesNoFailure = nodeCount <= (hasElections ? 2 : 1);
  // A system that does not state its timeouts may take a second or more to elect a leader. Under
  // frequent faults it would never serve clients.
  const periodsMs = hasElections && !toleratesNoFailure ? [600, 1200, 2000, 5000] : [2000, 5000];

  // One candidate, with options, for each kind of nemesis that this cluster can take.
  const allowed = swarmFaults(config);
  const feasible = nemesisKinds.flatMap((kind) => {
    const tolerated = allowed.filter(({ name }) => name === kind.name);
    if (tolerated.length === 0 || kind.randomOptions === undefined || (kind.needsMultipleNodes && machineCount < 2)) {
      return [];
    }
    // If the `survives` entry has options, such as `kill:target=one`, they are not randomized.
    const { options } = random.fork(`survives ${kind.name}`).pick(tolerated);
    return nemesisSpec(
      kind.name,
      Object.keys(options).length > 0 ? options : kind.randomOptions(random.fork(kind.name), machineCount),
    );
  });

  // Keep each candidate with a chance of a third, and at least one.
  const chosen = feasible.filter(() => !isSingleFault && random.integer(1, 3) === 1);
  if (chosen.length === 0 && feasible.length > 0) {
    chosen.push(random.pick(feasible));
  }

  // Give each a schedule, in which a fault lasts for a random percentage of the period.
  const specs = (toleratesNoFailure ? random.shuffle(chosen).slice(0, 2) : chosen).map((spec) => {
    if (hasSchedule(spec)) {
      return spec;
    }
    // Cap the interval between faults at half the run's duration, so that at least one fault
    // occurs.
    const drawnMs = random.pick(isSingleFault ? [6000, 10_000, 14_000] : periodsMs);
    const everyMs = Math.min(drawnMs, Math.ceil(timeLimitMs / 2));
    const forMs = (everyMs * random.pick(toleratesNoFailure ? [5, 10, 30] : [30, 60, 80])) / 100;
    return withNemesisOptions(spec, { every: everyMs / 1000, for: forMs / 1000 });
  });
  return isSingleFault ? specs : drawTargetedNemeses(random, config, timeLimitMs, specs);
}

/** In most runs, replaces the random `specs` by nemeses that aim at leaders or at certain steps. */
function drawTargetedNemeses(
  random: Random,
  { system, nodeCount }: SystemConfig,
  timeLimitMs: number,
  specs: readonly NemesisSpec[],
): readonly NemesisSpec[] {
  // Whether faults may deliberately target the leader. This needs at least three nodes and a
  // `status` function to find the leader. The system must also have no `survives` list, which would
  // restrict the faults.
  const canTargetLeader = system.status !== undefined && system.survives === undefined && nodeCount > 2;
  const diceRoll = random.integer(1, 12);
  // Faults triggered by events such as elections need an observer that reports those events, and
  // admin commands that provoke them.
  const { changeMembers, transferLeadership } = system.administration ?? {};
  const supportsStepTriggers = [system.observer?.createMonitor, changeMembers, transferLeadership].every(
    (part) => part !== undefined,
  );

  // Rolls 1 to 4 attack new leaders. With step triggers, 5 to 7 strike at a step, 8 cuts the power
  // during a write, and 9 makes planned changes. All other rolls keep the random nemeses.
  if (!canTargetLeader || diceRoll > (supportsStepTriggers ? 9 : 4)) {
    return specs;
  }
  if (diceRoll === 9) {
    return drawPlannedChanges(random, timeLimitMs);
  }
  if (diceRoll === 8) {
    const target = random.pick(['leader', 'one', 'all']);
    return [nemesisSpec(power.name, { target, call: random.integer(1, 4), every: 0.6, for: 0.1 })];
  }
  if (diceRoll > 4) {
    return drawStepNemeses(random, specs);
  }

  const leaderNemeses = nemesisKinds.filter(({ leaderOptions }) => leaderOptions !== undefined);
  const { name, leaderOptions } = random.integer(1, 2) === 1 ? partition : random.pick(leaderNemeses);
  const spec = nemesisSpec(name, { ...leaderOptions, every: 'election' });
  // Combine the leader-targeting nemesis with at most one other. With more, leaders would often be
  // deposed before doing anything. The most likely second nemesis delays or reorders messages,
  // because only then can an old leader's requests arrive after the next leader has taken over.
  const delayNemesis = nemesisSpec(network.name, { fault: random.pick(['reorder', 'delay']), every: 1.2, for: 0.9 });
  return [[spec], [spec, random.pick(specs)], [spec, delayNemesis]][random.integer(0, 2)] ?? [spec];
}

/**
 * Chooses leadership transfers or membership changes. In half of the runs, a minority is down most
 * of the time, which leaves a bare majority.
 */
function drawPlannedChanges(random: Random, timeLimitMs: number): readonly NemesisSpec[] {
  const schedule = { every: 1.2, for: 0.6 };
  const changes = [
    nemesisSpec(transfer.name, { hops: random.pick([1, 3]), ...schedule }),
    nemesisSpec(membership.name, schedule),
  ];
  const killMinority = nemesisSpec(kill.name, {
    target: 'minority',
    every: timeLimitMs / 1000,
    for: (0.9 * timeLimitMs) / 1000,
  });
  return random.integer(1, 2) === 1 ? [random.pick(changes)] : [random.pick(changes), killMinority];
}

/**
 * Chooses a nemesis whose faults are triggered when a node takes a particular step, such as a
 * snapshot. Some steps, such as a membership change or a restart, do not happen under client load
 * alone, so a second nemesis is added to cause them. If the step is becoming a candidate, half of
 * the runs add leadership transfers, which start an election while the old leader is still running.
 */
function drawStepNemeses(random: Random, specs: readonly NemesisSpec[]): readonly NemesisSpec[] {
  const kind = random.pick([kill, power, pause, partition]);
  const step = random.pick(stepKinds);
  // The fault targets either the node taking the step or the leader, which is often waiting for
  // that node.
  const target = random.integer(1, 3) === 1 ? 'leader' : 'one';
  const targetOptions = kind === partition ? { shape: `isolate-${target}` } : { target };
  const spec = nemesisSpec(kind.name, { ...targetOptions, every: step, for: random.pick([0.05, 0.2, 1]) });

  // The nemesis that provokes the step, or null for none.
  const cause = {
    candidacy: random.integer(1, 2) === 1 ? null : nemesisSpec(transfer.name, { hops: 3, every: 1.2, for: 0.6 }),
    snapshot: null,
    'config-change': nemesisSpec(membership.name, { every: 1.2, for: 0.6 }),
    start: nemesisSpec(random.pick([kill, power]).name, { every: 1.2, for: 0.6 }),
    'catch-up': nemesisSpec(partition.name, { shape: 'isolate-one', every: 1.2, for: 0.8 }),
  }[step];
  if (cause !== null) {
    return [spec, cause];
  }
  return random.integer(1, 2) === 1 ? [spec] : [spec, random.pick(specs)];
}
