// The plans of the scenarios outside swarms: for a single run, or a series of runs in Docker. A
// handful of runs cannot rely on lucky timing. Their faults therefore have fixed schedules, or are
// *paced*: each fault waits for the cluster to react to the previous one.
//
// A plan is null if its scenario does not fit the run. `run.given` holds the options that the user
// set. A plan's `substitutes` replace its nemeses if this machine can inject none of them. The
// nemesis options `at`, `every`, `for`, `from` and `until` are in seconds unless they name a unit.

import { nodeNames } from '../../base/node-names.ts';
import { pausesThread } from '../../nemesis/faults/thread-pause.ts';
import { getNemesisKind, hasSchedule, type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';
import {
  allowedActions,
  allowedFaults,
  allows,
  fitsCluster,
  plainActions,
  withNemesisOptions,
} from '../../planning/allowed-faults.ts';
import { hasSpareReplica, type Plan, type ScenarioRun } from '../../planning/scenario.ts';
import { oneShotSchedule, repeatSchedule } from '../../planning/schedules.ts';
import { nodeActionsOf } from '../../system/actions.ts';
import { existingNodesOf } from '../../system/image.ts';
import { kindOf } from '../../system/kind.ts';
import { listedFaults } from '../../system/scenarios.ts';
import { commonRules, rulesOf } from '../kinds.ts';
import { plainOptions } from '../spec/run-options.ts';
import { canPaceFaults, divergedLogCases, includesHardCases } from './pace.ts';

/** Databases commonly take up to 10 seconds to detect a dead leader and elect a new one. */
export const defaultFailoverMs = 15_000;

/**
 * Plans a heavy load, because it takes many transactions to hit a race condition. Some races occur
 * only among rows that were just inserted, so keys are replaced quickly.
 */
export function fullSpeed(run: ScenarioRun): Plan {
  const { timeLimitMs = 60_000 } = run.given;
  return {
    nemeses: [...commonRules.withDependencyFaults([], run, timeLimitMs), ...plainActions(run, 1)],
    substitutes: [],
    timeLimitMs,
    rate: 2000,
    concurrency: { count: 20 },
    readers: { count: 0 },
    opTimeoutMs: [10_000, 10_000],
    transactions: { keys: 6, writes: 4 },
  };
}

/**
 * Plans pauses of the leader, followed by partitions that make logs diverge.
 *
 * Half of the clients have a long timeout, so that they are still waiting when the leader resumes,
 * and see what it does with an expired lease. The other half time out early, so that they are free
 * to write to its successor, and then to the old leader again.
 */
export function pauses(run: ScenarioRun): Plan | null {
  const { status, failoverMs = defaultFailoverMs } = run.system;
  const pause = nemesisSpec('pause', { target: 'leader', ...repeatSchedule(run, 8, 6) });

  // The partitions use the same 24 clients as the pauses. That many clients leave a deposed leader
  // with many uncommitted entries, and those with long timeouts see whether it acknowledges them.
  // If the system has no `status` function to find the leader, each node is cut off in turn.
  // Otherwise the four hard cases of `divergedLogCases` get 45 s, plus the time for one failover.
  const isolateEach = nemesisSpec('partition', { shape: 'isolate-one', every: 7.5, for: 6 });
  const consensus =
    status === undefined
      ? { durationMs: run.nodeCount * 10_000, nemeses: [isolateEach] }
      : { durationMs: 45_000 + failoverMs, nemeses: [divergedLogCases] };

  const faults = inPhases(run, { durationMs: 60_000, nemeses: [pause] }, consensus);
  return faults && { ...faults, concurrency: { count: 24 }, opTimeoutMs: [2000, 15_000] };
}

/**
 * Plans crashes of all nodes. The first is early, when a new cluster may not have persisted any
 * state. The final reads are delayed, as some systems lose data in a cleanup 30 s after an
 * election.
 */
export function crashes(run: ScenarioRun): Plan | null {
  const durationMs = 40_000;
  const { timeLimitMs = durationMs } = run.given;
  const crashAt = (name: string, atS: number) =>
    nemesisSpec(name, { target: 'all', ...oneShotSchedule(timeLimitMs / durationMs, atS, 1) });
  const nemeses = [crashAt('kill', 3), crashAt('kill', 20), crashAt('kill', 36), crashAt('power', 28)];

  const faults = inPhases(run, { durationMs, nemeses }, null);
  return faults && { ...faults, rate: 300, quietTimeMs: Math.min(35_000, timeLimitMs) };
}

/**
 * Plans six partitions, enough for every shape (way of splitting the nodes). Each key gets many
 * writes, so that it stays in use from before a partition until after it.
 */
export function partitions(run: ScenarioRun): Plan | null {
  const { status } = run.system;
  const shapes = nemesisSpec('partition', repeatSchedule(run, 9, 6));

  const elections = nemesisSpec('partition', { shape: 'isolate-leader', every: 'election', for: 3 });
  const transfers = allows(run, 'transfer') ? [nemesisSpec('transfer', { every: 1, for: 0.5 })] : [];
  const consensus = status === undefined ? null : { durationMs: 15_000, nemeses: [elections, ...transfers] };

  const faults = inPhases(run, { durationMs: 60_000, nemeses: [shapes] }, consensus);
  return faults && { ...faults, rate: 200, transactions: { keys: 3, writes: 200 } };
}

/**
 * Plans a long partition of one node after another, so that each serves reads while it catches up.
 *
 * The other nodes restart during the partition. That forces a snapshot transfer in systems that
 * keep thousands of entries in memory for a slow follower. In the second half of the run, the
 * operator's actions also run on the node while it catches up.
 */
export function catchUp(run: ScenarioRun): Plan | null {
  const periodS = 15;
  const { timeLimitMs = allows(run, 'action') ? 90_000 : 60_000 } = run.given;
  const outageCount = Math.floor(timeLimitMs / 1000 / periodS);
  if (outageCount === 0 || !allows(run, 'partition')) {
    return null;
  }

  // Skip the restarts if a failover may take longer than one period.
  const restartsOthers = allows(run, 'kill') && (run.system.failoverMs ?? 0) <= periodS * 1000;
  const nodes = run.random.shuffle(existingNodesOf(run.system)?.names ?? nodeNames(run.nodeCount));
  const nemeses = Array.from({ length: outageCount }, (_, outage) => {
    const absent = nodes[outage % nodes.length]!;
    const others = nodes.filter((node) => node !== absent).join('+');
    const at = outage * periodS + 2;
    return [
      nemesisSpec('partition', { nodes: absent, at, for: 9 }),
      ...(restartsOthers ? [nemesisSpec('kill', { nodes: others, at: at + 5, for: 0.1 })] : []),
      ...(outage < outageCount / 2 ? [] : maintenance(run, absent, at + 8.5)),
    ];
  }).flat();
  return { nemeses, timeLimitMs, rate: 400, readers: { perNode: 6 } };
}

/** Repeats all actions on a node for a while. A slow disk makes them overlap its other work. */
function maintenance(run: ScenarioRun, node: string, from: number): readonly NemesisSpec[] {
  const durationS = 4;
  const names = allows(run, 'action') ? [...nodeActionsOf(run.system).keys()] : [];
  const schedule = { from, until: from + durationS, every: 0.1, for: 0.01 };
  const actions = names.map((name) => nemesisSpec('action', { name, nodes: node, fault: 'none', ...schedule }));

  const allowsSlowDisk = allows(run, 'disk') || listedFaults(run.system, run.options)?.includes('disk:fault=slow');
  const slowDisk = nemesisSpec('disk', { nodes: node, fault: 'slow', delay: '100ms', at: from, for: durationS });
  return allowsSlowDisk && fitsCluster(run, slowDisk) ? [slowDisk, ...actions] : actions;
}

/** Plans crashes of the smallest allowed cluster, where replicas are least able to mask a loss. */
export function smallestCluster(run: ScenarioRun): Plan | null {
  // Each crash comes once all nodes have acknowledged a new write. Disk calls are counted from that
  // moment. With `call: 1`, the first power cut comes just before call 1, the second just before
  // call 2, and so on.
  const crashes = [
    nemesisSpec('power', { target: 'all', call: 1, every: 'write', for: '10ms' }),
    nemesisSpec('kill', { target: 'all', every: 'write', for: '10ms' }),
  ];
  const [crash, substitute] = crashes.filter(({ name }) => allows(run, name));
  return crash === undefined || run.given.nodeCount !== undefined
    ? null
    : {
        nemeses: [crash],
        substitutes: substitute && [substitute],
        nodeCount: run.system.minNodes ?? run.nodeCount,
        rate: 300,
      };
}

/**
 * Plans pauses of single threads while the leadership keeps moving, so that pauses coincide with
 * role changes. A pause outlasts a typical election timeout, so the thread wakes in a later term.
 */
export function threadPauses(run: ScenarioRun): Plan {
  const { timeLimitMs = 90_000 } = run.given;
  const elections = allows(run, 'transfer')
    ? nemesisSpec('transfer', { hops: 1, ...repeatSchedule(run, 0.3, 0.1) })
    : nemesisSpec('partition', { shape: 'isolate-leader', ...repeatSchedule(run, 6, 3) });
  const pause = nemesisSpec('pause', { method: 'thread', target: 'one', ...repeatSchedule(run, 5, 4) });
  return { nemeses: allows(run, elections.name) ? [elections, pause] : [pause], timeLimitMs };
}

/** Plans operator actions in quick succession, which short faults interrupt. */
export function interruptedActions(run: ScenarioRun): Plan {
  const { timeLimitMs = run.backend === 'sim' ? 20_000 : 90_000 } = run.given;
  // In Docker, use a high rate, so that writes are in flight during an action of milliseconds.
  const load = run.backend === 'docker' && { rate: 500 };
  const nemeses = allowedActions(run).map((spec) => withNemesisOptions(spec, repeatSchedule(run, 0.5, 0.1)));
  return { nemeses, timeLimitMs, ...load };
}

/** Faults, and the time that they need. */
interface Phase {
  readonly durationMs: number;
  readonly nemeses: readonly NemesisSpec[];
}

/**
 * Plans the allowed faults of `first`. Those of `consensus`, which aim at elections and log repair,
 * follow if the system is replicated and survives partitions. Returns null if no fault is left.
 */
function inPhases(run: ScenarioRun, first: Phase, consensus: Phase | null): Plan | null {
  const firstNemeses = first.nemeses.filter(({ name }) => allows(run, name));
  const second = hasSpareReplica(run) && allows(run, 'partition') ? consensus : null;

  // The second phase takes the whole run if the first has no faults.
  const firstMs = firstNemeses.length === 0 && second ? 0 : first.durationMs;
  const fullMs = firstMs + (second?.durationMs ?? 0);
  const { timeLimitMs = fullMs } = run.given;

  // A run longer than `fullMs` stretches both phases. A shorter one has no time for the second.
  const switchS = Math.floor((timeLimitMs * firstMs) / fullMs / 1000);
  const nemeses =
    second && timeLimitMs >= fullMs
      ? [
          ...firstNemeses.map((spec) => withNemesisOptions(spec, { until: switchS })),
          ...second.nemeses.map((spec) => withNemesisOptions(spec, { from: switchS })),
        ]
      : firstNemeses;
  return nemeses.length === 0
    ? null
    : {
        timeLimitMs,
        nemeses: [...commonRules.withDependencyFaults(nemeses, run, timeLimitMs), ...plainActions(run, 4)],
      };
}

/** Plans the default mix of the allowed faults: paced if possible, and otherwise on timers. */
export function standard(run: ScenarioRun): Plan {
  return canPaceFaults(run) ? pacedStandard(run) : timedStandard(run);
}

/** The default and the minimum run time for each kind of fault. */
const usualMsPerKind = 6000;
const minMsPerKind = 3000;

/** Paced faults come one at a time, so a run with more kinds of them is longer. */
function pacedStandard(run: ScenarioRun): Plan {
  const all = standardFaults(run);
  if (run.given.timeLimitMs === undefined && includesHardCases(run, all)) {
    return { nemeses: commonRules.withDependencyFaults(all, run, plainOptions.timeLimitMs.default) };
  }
  const { timeLimitMs = Math.max(plainOptions.timeLimitMs.default, all.length * usualMsPerKind) } = run.given;
  return {
    nemeses: commonRules.withDependencyFaults(firstFaults(all, timeLimitMs / minMsPerKind), run, timeLimitMs),
    timeLimitMs,
  };
}

/**
 * Shortens the list to `count` nemeses, or to two if `count` is smaller. Actions, and faults with
 * their own schedule, are kept even beyond that limit.
 */
function firstFaults(specs: readonly NemesisSpec[], count: number): readonly NemesisSpec[] {
  return specs.filter((spec, index) => index + 1 <= Math.max(2, count) || spec.name === 'action' || hasSchedule(spec));
}

function timedStandard(run: ScenarioRun): Plan {
  const usualMs = plainOptions.timeLimitMs.default;
  const { timeLimitMs = usualMs } = run.given;
  // Omit pauses if partitions and kills already leave little healthy time.
  const isCrowded = allows(run, 'partition') && allows(run, 'kill');
  const all = standardFaults(run).filter((spec) => spec.name !== 'pause' || !isCrowded || hasSchedule(spec));
  const rules = rulesOf(kindOf(run.system));
  const { failoverMs = rules.failsOver(run.system) ? defaultFailoverMs : 0 } = run.system;
  const planOfKind = rules.planStandard?.(all, run, { usualMs, failoverMs });
  if (planOfKind) {
    return planOfKind;
  }

  const specs = kindOf(run.system) === 'replicated' ? firstFaults(all, timeLimitMs / usualMsPerKind) : all;
  const hasOthers = specs.some(({ name }) => briefFaultStartS[name] === undefined);
  const scheduled = specs.map((spec) => {
    const startS = briefFaultStartS[spec.name];
    const isScheduled = hasSchedule(spec) || 'times' in spec.options || 'call' in spec.options;
    if (startS === undefined || !hasOthers || isScheduled) {
      return spec;
    }
    return withNemesisOptions(spec, oneShotSchedule(timeLimitMs / usualMs, startS, 2));
  });
  return { nemeses: commonRules.withDependencyFaults(scheduled, run, timeLimitMs) };
}

function standardFaults(run: ScenarioRun): readonly NemesisSpec[] {
  const all = allowedFaults(run).filter(({ name }) => run.backend === 'sim' || !getNemesisKind(name).needsSimulator);
  // Omit thread pauses by default. They conflict with other faults, and have their own scenario.
  return all.every(pausesThread) ? all : all.filter((spec) => !pausesThread(spec));
}

/**
 * The second at which the standard scenario injects a clock, disk or power fault. If the run has
 * other nemeses, each of these kinds gets only one short fault, or the cluster would hardly ever be
 * healthy enough to be checked. The times differ because all three hit the leader, and a clock or
 * disk fault has no effect on a node without power.
 */
const briefFaultStartS: Readonly<Partial<Record<string, number>>> = { clock: 0.2, disk: 8, power: 26 };
