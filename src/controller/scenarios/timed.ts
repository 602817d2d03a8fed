// The plans of the scenarios with fixed schedules. A handful of runs in containers cannot rely on
// lucky timing. The nemesis options `at`, `every` and `for` are in seconds unless they name a unit.

import { nodeNames } from '../../base/node-names.ts';
import type { NemesisSpec } from '../../nemesis/nemesis.ts';
import { nemesisSpec } from '../../nemesis/spec.ts';
import { existingNodesOf } from '../../system/image.ts';
import { commonRules } from '../kinds.ts';
import { allows, plainActions } from './allowed-faults.ts';
import type { Plan, ScenarioRun } from './scenario.ts';
import { oneShotSchedule, repeatSchedule } from './schedules.ts';

/**
 * Plans a heavy load, because it takes many transactions to hit a race condition. Some races occur
 * only among rows that were just inserted, so keys are replaced quickly.
 */
export function fullSpeed(run: ScenarioRun): Plan {
  return {
    ...timedPlan(run, [], 60_000, 1),
    rate: 2000,
    concurrency: { count: 20 },
    readers: { count: 0 },
    opTimeoutMs: [10_000, 10_000],
    transactions: { keys: 6, writes: 4 },
  };
}

/**
 * Plans pauses of the leader.
 *
 * Half of the clients have a long timeout, so that they are still waiting when the leader resumes,
 * and see what it does with an expired lease. The other half time out early, so that they are free
 * to write to its successor, and then to the old leader again.
 */
export function pauses(run: ScenarioRun): Plan {
  const pause = nemesisSpec('pause', { target: 'leader', ...repeatSchedule(run, 8, 6) });
  return { ...timedPlan(run, [pause], 60_000), concurrency: { count: 24 }, opTimeoutMs: [2000, 15_000] };
}

/**
 * Plans crashes of all nodes. The first is early, when a new cluster may not have persisted any
 * state. The final reads are delayed, as some systems lose data in a cleanup 30 s after an
 * election.
 */
export function crashes(run: ScenarioRun): Plan {
  const durationMs = 40_000;
  const { timeLimitMs = durationMs } = run.given;
  const crashAt = (name: string, atS: number) =>
    nemesisSpec(name, { target: 'all', ...oneShotSchedule(timeLimitMs / durationMs, atS, 1) });
  const nemeses = [crashAt('kill', 3), crashAt('kill', 20), crashAt('kill', 36), crashAt('power', 28)];

  const allowed = nemeses.filter(({ name }) => allows(run, name));
  return { ...timedPlan(run, allowed, durationMs), rate: 300, quietTimeMs: Math.min(35_000, timeLimitMs) };
}

/**
 * Plans six partitions, enough for every shape (way of splitting the nodes). Each key gets many
 * writes, so that it stays in use from before a partition until after it.
 */
export function partitions(run: ScenarioRun): Plan {
  const shapes = nemesisSpec('partition', repeatSchedule(run, 9, 6));
  return { ...timedPlan(run, [shapes], 60_000), rate: 200, transactions: { keys: 3, writes: 200 } };
}

export const catchUpPeriodS = 15;

/**
 * Plans a long partition of one node after another, so that each serves reads while it catches up.
 *
 * The other nodes restart during the partition. That forces a snapshot transfer in systems that
 * keep thousands of entries in memory for a slow follower.
 */
export function catchUp(run: ScenarioRun): Plan {
  const { timeLimitMs = 60_000 } = run.given;
  const outageCount = Math.floor(timeLimitMs / 1000 / catchUpPeriodS);

  // Skip the restarts if a failover may take longer than one period.
  const restartsOthers = allows(run, 'kill') && (run.system.failoverMs ?? 0) <= catchUpPeriodS * 1000;
  const nodes = run.random.shuffle(existingNodesOf(run.system)?.names ?? nodeNames(run.nodeCount));
  const nemeses = Array.from({ length: outageCount }, (_, outage) => {
    const absent = nodes[outage % nodes.length]!;
    const others = nodes.filter((node) => node !== absent).join('+');
    const at = outage * catchUpPeriodS + 2;
    return [
      nemesisSpec('partition', { nodes: absent, at, for: 9 }),
      ...(restartsOthers ? [nemesisSpec('kill', { nodes: others, at: at + 5, for: 0.1 })] : []),
    ];
  }).flat();
  return { source: 'timed', nemeses, timeLimitMs, rate: 400, readers: { perNode: 6 } };
}

/** Adds the faults of the dependencies, and the operator's actions. */
function timedPlan(run: ScenarioRun, specs: readonly NemesisSpec[], timeLimitMs: number, actionsEveryS = 4): Plan {
  const nemeses = [...commonRules.withDependencyFaults(specs, run), ...plainActions(run, actionsEveryS)];
  return { source: 'timed', nemeses, timeLimitMs };
}
