// Chooses the options of one run in a swarm, from its seed alone. The seed's scenario decides the
// faults and the load. Options that neither the scenario nor the user sets are random, so each run
// gets a different mix of sizes, latencies and timeouts (swarm testing; Groce et al., 2012). Each
// option is drawn from its own random stream, so specifying one does not change the others.

import { UsageError } from '../../base/errors.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import { chooseScenario, type NamedPlan, planRun, type ScenarioChoice } from '../../controller/scenarios/choice.ts';
import { type RunRequest, resolveSpec, scenarioContext } from '../../controller/spec/resolve.ts';
import { plainOptions } from '../../controller/spec/run-options.ts';
import type { RunSpec } from '../../controller/spec/run-spec.ts';
import { stepsOf } from '../../nemesis/episodes/steps.ts';
import { formatNemeses, getNemesisKind, type NemesisSpec, parseNemesis } from '../../nemesis/spec.ts';
import { allowedFaults, isSchedulable, mayChooseSize, survivesFullRestart } from '../../planning/allowed-faults.ts';
import { drawRate } from '../../planning/random-faults.ts';
import { isApplicable, type ScenarioContext } from '../../planning/scenario.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { listedFaults } from '../../system/scenarios.ts';
import { broadcast } from '../../workload/catalog/broadcast.ts';
import { sessions } from '../../workload/catalog/sessions.ts';
import { defaultWorkload, getWorkload, supportedWorkloads } from '../../workload/workloads.ts';

/**
 * The cluster sizes for dense scenarios, which inject faults in rapid succession. In both lists,
 * repeating a size makes it more likely.
 */
const denseNodeCounts = [3, 3, 3, 3, 3, 4, 5];
const usualNodeCounts = [3, 3, 3, 3, 5, 5, 5, 5, 4, 7, 2, 1];
/** An estimate, from which a system chooses the size of its messages and snapshots. */
const operationsPerEpisode = 50;

/** Returns the spec of a swarm's run. Throws a UsageError if the user's options conflict. */
export function drawSpec(request: RunRequest, seed: number): RunSpec {
  const random = seededRandom(seed).fork('swarm');
  const context = scenarioContext(request, 'swarm');
  requireSteps(context);
  const choice = leavesScheduleOpen(request) ? chooseScenario(context, seed) : null;
  const isDense = choice?.scenario.isDense === true;
  const fixedOptions = { ...choice?.scenario.systemOptions?.(context), ...request.systemOptions };
  const systemOptions = {
    ...context.system.tuning?.swarm?.randomTiming(random, fixedOptions, isDense),
    ...fixedOptions,
  };

  // Some faults need a cluster of a certain size, so the run gets the first size that works.
  const { nodes, minNodes = nodes ?? 1 } = context.system;
  const usualCounts = nodes === undefined ? usualNodeCounts : [nodes, nodes, nodes, nodes, 5, minNodes];
  const drawnCounts = [isDense ? denseNodeCounts : [], usualCounts].flatMap(random.fork('nodes').shuffle);
  const otherCounts = mayChooseSize(context) ? drawnCounts.filter((count) => count >= minNodes) : [];
  const nodeCounts = [...new Set([...otherCounts, context.nodeCount])].filter(
    (nodeCount) => choice === null || isApplicable(choice.scenario, { ...context, nodeCount }),
  );
  const spec = firstFeasible(nodeCounts, (nodeCount) =>
    drawForCluster({ ...request, nodeCount, systemOptions }, choice, random, seed),
  );
  requireRandomFaults(context);
  return spec;
}

/**
 * Whether a scenario may plan the faults. It may if the user did not specify nemeses, or specified
 * them without saying when their faults occur. Otherwise every run uses them exactly as given.
 */
function leavesScheduleOpen({ nemeses }: RunRequest): boolean {
  return nemeses === undefined || (nemeses.length > 0 && nemeses.every(isSchedulable));
}

/**
 * Returns the spec for the first cluster size that the options allow. If there is none, throws the
 * error for the largest size, which is least likely to be a complaint about too few nodes.
 */
function firstFeasible(nodeCounts: readonly number[], draw: (nodeCount: number) => RunSpec): RunSpec {
  for (const nodeCount of nodeCounts) {
    try {
      return draw(nodeCount);
    } catch (error) {
      if (!(error instanceof UsageError)) {
        throw error;
      }
    }
  }
  return draw(Math.max(...nodeCounts));
}

/**
 * Draws the remaining options of a run. The number of nodes and the system's timeouts have been
 * chosen already, and are in `request`.
 */
function drawForCluster(request: RunRequest, choice: ScenarioChoice | null, random: Random, seed: number): RunSpec {
  const context = scenarioContext(request, 'swarm');
  const { system, options, bug } = context;
  const { swarm, timing } = system.tuning ?? {};

  const plan: Partial<NamedPlan> = choice === null ? {} : planRun(choice, context);
  const { scenario, nemeses = request.nemeses ?? [], rate: drawnRate = drawRate(random, system) } = plan;
  const { rate = drawnRate, timeLimitMs = plan.timeLimitMs ?? plainOptions.timeLimitMs.default } = request;

  // The latencies, the workload, and the system's remaining options.
  const {
    link = drawLinkLatencyUs(random.fork('link latency'), timing?.(options).electionTimeoutMs[0]),
    sync = random.fork('sync latency').pick(syncLatenciesUs),
    read = random.fork('read latency').pick(readLatenciesUs),
  } = { ...plan.latencyUs, ...request.latencyUs };
  const workload =
    request.workload?.definition ?? getWorkload(bug?.workload ?? plan.workloadName ?? drawWorkload(random, system));
  const drawnOptions = swarm?.randomOptions(random, {
    bug: bug?.name ?? null,
    workload: workload.name,
    nemeses,
    options,
    hasEpisodes: plan.episodes !== undefined,
    operations: plan.episodes === undefined ? (drawnRate * timeLimitMs) / 1000 : plan.episodes * operationsPerEpisode,
    // The number of concurrent operations is their rate times their duration, which is up to one
    // round trip and one disk sync. Index 1 is the maximum of a latency range.
    inFlight: (rate * (2 * link[1] + sync[1])) / 1e6,
  });
  const perNode = random.fork('concurrency').pick(ordersMessages(workload.name) ? [1, 2, 4, 20] : [1, 2, 4]);

  // Later fields win: the scenario's plan overrides the random choices, and the user's request
  // overrides both. The fields after `...request` already take the user's options into account.
  const drawn: RunRequest = {
    workload: { module: null, definition: workload, options: {} },
    concurrency: { perNode },
    ...(request.nemeses && survivesFullRestart(context, request.nemeses) && { finalRestart: 'all' }),
    ...plan,
    ...request,
    nemeses: request.nemeses ?? nemeses,
    timeLimitMs,
    rate,
    systemOptions: { ...drawnOptions, ...request.systemOptions },
    latencyUs: { link, sync, read },
  };
  // A scenario may use only some of the user's nemeses. Resolve the spec with all of them first, so
  // that all are validated, and then again with the scenario's selection. Only the user's own
  // `--episodes` must have a step for each of them.
  if (scenario === undefined) {
    return resolveSpec(drawn, seed);
  }
  if (request.nemeses !== undefined) {
    const { episodes: _, ...withoutEpisodes } = drawn;
    resolveSpec(request.episodes === undefined ? withoutEpisodes : drawn, seed);
  }
  return { ...resolveSpec({ ...drawn, nemeses }, seed), scenario };
}

/**
 * Throws a UsageError if the system claims to survive a fault that a swarm cannot generate. That
 * fault would otherwise be skipped silently.
 */
function requireRandomFaults({ system, options, given: { nemeses } }: ScenarioContext): void {
  const survives = listedFaults(system, options) ?? [];
  const unsupported = survives.filter((fault) => getNemesisKind(parseNemesis(fault).name).randomOptions === undefined);
  if (nemeses === undefined && unsupported.length > 0) {
    throw new UsageError('bad-option', `survives: cannot generate random faults for ${unsupported.join(', ')}`, {
      remedy: 'Specify the faults with --nemesis, or use --backend docker.',
    });
  }
}

/**
 * A bare name in `--nemesis` inherits options from `survives`, which `--episodes` may not honour.
 */
function requireSteps(context: ScenarioContext): void {
  const { system, given } = context;
  const hasSteps = (spec: NemesisSpec) => stepsOf(spec, system).length > 0;
  for (const { name } of given.episodes === undefined ? [] : (given.nemeses ?? []).filter(hasSteps)) {
    const claims = allowedFaults(context).filter((spec) => spec.name === name);
    if (claims.length > 0 && !claims.some(hasSteps)) {
      throw new UsageError(
        'bad-option',
        `--episodes has no step for ${formatNemeses(claims)}, to which \`survives\` limits ${name}`,
        {
          remedy: `Omit ${name} from --nemesis, or omit --episodes.`,
        },
      );
    }
  }
}

/**
 * Picks a random workload, and favours those with a client of their own. A workload that borrows
 * another's client, as `session-guarantees` borrows the `register` client, checks less or calls
 * fewer of the client's methods.
 */
function drawWorkload(random: Random, system: SystemDefinition): string {
  const mayBorrow = random.fork('borrowed client').integer(1, 4) === 1;
  const candidates = supportedWorkloads(system).filter(({ client }) => mayBorrow || client === undefined);
  return (candidates.length === 0 ? defaultWorkload(system) : random.fork('workload').pick(candidates)).name;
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
