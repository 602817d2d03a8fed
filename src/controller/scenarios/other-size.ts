// Plans hard cases on a cluster of another size than the system's usual one.

import { nemesisSpec } from '../../nemesis/spec.ts';
import { allows, mayChooseSize } from '../../planning/allowed-faults.ts';
import type { Plan, ScenarioContext, ScenarioRun } from '../../planning/scenario.ts';
import { existingNodesOf } from '../../system/image.ts';
import { canPaceFaults } from './pace.ts';

export function otherNodeCount({ nodeCount }: ScenarioContext): number {
  return nodeCount < 5 ? 5 : 3;
}

export function mayResize(context: ScenarioContext): boolean {
  const { system } = context;
  return (
    mayChooseSize(context) &&
    existingNodesOf(system) === null &&
    otherNodeCount(context) >= (system.minNodes ?? 1) &&
    canPaceFaults(context) &&
    allows(context, 'partition')
  );
}

/**
 * Plans hard cases on five nodes instead of three, or the reverse. The size matters: with three
 * nodes, an entry on the leader and one follower is already on a majority, but with five it is not.
 * And only with five can partitions keep the voters from winning before an unfit candidate asks.
 * Random network delays make the followers lag by different amounts.
 */
export function otherSize(run: ScenarioRun): Plan {
  const campaigns = otherNodeCount(run) > run.nodeCount ? '+lagging-candidate+outdated-candidate' : '';
  const cases = nemesisSpec('partition', {
    case: `rival-logs+deposed-leader+bare-majority+inherited-entries${campaigns}`,
  });
  const delays = nemesisSpec('network', { fault: 'delay', target: 'all', delay: '20ms', every: 10, for: 8 });
  return {
    nemeses: allows(run, 'network') ? [cases, delays] : [cases],
    nodeCount: otherNodeCount(run),
    timeLimitMs: 75_000,
    rate: 200,
    concurrency: { count: 20 },
  };
}
