// The plans of two kinds of scenarios, each with a fixed list of hard cases. In the first kind, a
// deposed leader is repaired (nemesis/paced/repair-cases.ts). The second kind changes the size of
// the cluster.
//
// `given` holds the options that the user set.

import { type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';
import { allows, mayChooseSize } from '../../planning/allowed-faults.ts';
import {
  hasStatus,
  type Plan,
  type Scenario,
  type ScenarioContext,
  type ScenarioRun,
} from '../../planning/scenario.ts';
import { existingNodesOf } from '../../system/image.ts';
import { caseNemeses } from './case-nemeses.ts';
import { canPaceFaults } from './pace.ts';

export const requestCases = ['pending-request'];
/**
 * The *tail* is the deposed leader's uncommitted entries. The snapshot that it receives ends
 * before, inside or beyond them.
 */
export const snapshotCases = ['snapshot-before-tail', 'snapshot-inside-tail', 'snapshot-beyond-tail'];
export const interruptionCases = ['interrupted-snapshot'];

function nemesesOf(context: ScenarioContext, names: readonly string[]): readonly NemesisSpec[] {
  const canChange = context.system.actions?.changeMembers !== undefined;
  return caseNemeses(names, (name) => allows(context, name) && (name !== 'membership' || canChange));
}

/** Returns the fields of a scenario that plays the named cases, if the system defines actions. */
export function repairs(names: readonly string[]): Pick<Scenario, 'needs' | 'plan'> {
  return {
    needs: [
      hasStatus,
      canPaceFaults,
      (context) => context.system.actions !== undefined && nemesesOf(context, names).length > 0,
    ],
    plan: (run) => ({ nemeses: nemesesOf(run, names), ...loadOf(run, names) }),
  };
}

/**
 * Returns a load with many clients. An isolated leader gets only one uncommitted entry from each
 * client, which then blocks. `snapshot-inside-tail` needs especially many such entries, but only
 * the broadcast checker can handle that much concurrency.
 */
function loadOf({ system }: ScenarioRun, names: readonly string[]): Omit<Plan, 'nemeses'> {
  const onlyBroadcasts = Object.keys(system.clients).every((kind) => kind === 'broadcast');
  return onlyBroadcasts && names.includes('snapshot-inside-tail')
    ? { concurrency: { count: 90 }, rate: 400 }
    : { concurrency: { count: 24 }, rate: 200 };
}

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
