// Draws the options of a simulated run from its seed. Its scenario decides the faults and the load.
// Options that neither the scenario nor the user sets are random, so each run
// gets a different mix of sizes, latencies and timeouts (swarm testing; Groce et al., 2012). Each
// option is drawn from its own random stream, so specifying one does not change the others.

import { UsageError } from '../../base/errors.ts';
import { type Random, seededRandom } from '../../base/random.ts';
import type { NamedPlan } from '../../controller/scenarios/choice.ts';
import { plainOptions } from '../../controller/spec/run-options.ts';
import { hasStepwiseEpisodes, type RunSpec } from '../../controller/spec/run-spec.ts';
import { traitsOf } from '../../nemesis/spec.ts';
import type { SystemDefinition } from '../../system/definition.ts';
import { broadcast } from '../../workload/catalog/broadcast.ts';
import { sessions } from '../../workload/catalog/sessions.ts';
import { defaultWorkload, getWorkload, supportedWorkloads } from '../../workload/workloads.ts';
import { mayChooseSize } from '../scenarios/allowed-faults.ts';
import { contextFor } from '../scenarios/choice.ts';
import { type Plan, type Scenario, type ScenarioContext, unmetNeedOf } from '../scenarios/scenario.ts';
import type { RunRequest } from './run-request.ts';

/**
 * The cluster sizes for scenarios with short faults, and for the others. In both lists,
 * repeating a size makes it more likely.
 */
const smallNodeCounts = [3, 3, 3, 3, 3, 4, 5];
const usualNodeCounts = [3, 3, 3, 3, 5, 5, 5, 5, 4, 7, 2, 1];
/** An estimate, from which a system chooses the size of its messages and snapshots. */
const operationsPerEpisode = 50;

/** The steps of resolve.ts that drawing needs. */
interface Resolver {
  contextOf(request: RunRequest): ScenarioContext;
  plan(request: RunRequest): NamedPlan;
  complete(request: RunRequest, plan: NamedPlan): RunSpec;
}

/** Throws a UsageError if the user's options conflict. */
export function drawSpec(request: RunRequest, scenario: Scenario, seed: number, resolver: Resolver): RunSpec {
  const random = seededRandom(seed).fork('swarm');
  const context = contextFor(scenario, resolver.contextOf(request));
  const { hasShortFaults = false } = scenario;
  const fixedOptions = { ...scenario.systemOptions, ...context.bug?.options, ...request.systemOptions };
  const systemOptions = {
    ...context.system.tuning?.swarm?.randomTiming(random, fixedOptions, hasShortFaults),
    ...fixedOptions,
  };

  // Some faults need a cluster of a certain size, so the run gets the first size that works.
  const { nodes, minNodes = nodes ?? 1 } = context.system;
  const usualCounts = nodes === undefined ? usualNodeCounts : [nodes, nodes, nodes, nodes, 5, minNodes];
  const drawnCounts = [hasShortFaults ? smallNodeCounts : [], usualCounts].flatMap(random.fork('nodes').shuffle);
  const otherCounts = mayChooseSize(context) ? drawnCounts.filter((count) => count >= minNodes) : [];
  const nodeCounts = [...new Set([...otherCounts, context.nodeCount])].filter(
    (nodeCount) => unmetNeedOf(scenario, { ...context, nodeCount }) === undefined,
  );

  const spec = firstFeasible(nodeCounts, (nodeCount) => {
    const sized = { ...request, nodeCount, systemOptions };
    const plan = resolver.plan(sized);
    const drawn = drawForCluster(sized, resolver.contextOf(sized), plan, random);
    return resolver.complete({ ...drawn, nodeCount: plan.nodeCount ?? nodeCount }, plan);
  });
  // The closing phases of a swarm's runs add up, and whole ones would take a third of its CPU time.
  // A service keeps them, because it is more likely to fail only some requests, or only at times.
  return spec.system.kind === 'replicated' ? { ...spec, hasShortClosing: true } : spec;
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
function drawForCluster(request: RunRequest, context: ScenarioContext, plan: Plan, random: Random): RunRequest {
  const { system, options, bug } = context;
  const { swarm, timing } = system.tuning ?? {};
  // Each operation costs a Node.js program about a millisecond of CPU time.
  const rates = system.program === undefined ? [10, 50, 100] : [5, 10, 30, 100];
  const { nemeses, rate: drawnRate = random.fork('rate').pick(rates) } = plan;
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
    traits: nemeses.map(traitsOf),
    options,
    hasShortFaults: hasStepwiseEpisodes(plan) || plan.source === 'overlap',
    operations: plan.episodes === undefined ? (drawnRate * timeLimitMs) / 1000 : plan.episodes * operationsPerEpisode,
    // The number of concurrent operations is their rate times their duration, which is up to one
    // round trip and one disk sync. Index 1 is the maximum of a latency range.
    inFlight: (rate * (2 * link[1] + sync[1])) / 1e6,
  });
  const perNode = random.fork('concurrency').pick(ordersMessages(workload.name) ? [1, 2, 4, 20] : [1, 2, 4]);

  return {
    workload: { module: null, definition: workload, options: {} },
    concurrency: plan.concurrency ?? { perNode },
    ...request,
    rate,
    systemOptions: { ...drawnOptions, ...request.systemOptions },
    latencyUs: { link, sync, read },
  };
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
