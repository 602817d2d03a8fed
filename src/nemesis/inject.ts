// Injects and heals single faults, and records that in the history. `checker/health/faults.ts`
// reads those records back for the verdict, and `plan.ts` for a replay.

import { servingNodes } from '../cluster/cluster.ts';
import { isMonitored } from '../cluster/inspector.ts';
import type { FaultDeclaration } from '../history/fault-events.ts';
import type { ChosenFault, Evidence, FaultTarget } from './nemesis.ts';
import type { FaultDeps } from './ports.ts';

/** Resolves to null if there is no leader, and to undefined if the system cannot tell. */
export async function queryLeader({ cluster }: Pick<FaultDeps, 'cluster'>): Promise<string | null | undefined> {
  return isMonitored(cluster) || cluster.view.hasStatus ? cluster.view.leader('brief') : undefined;
}

export interface NamedFault {
  readonly name: string;
  /** The kind of nemesis that injected the fault, such as `kill`. */
  readonly nemesis: string;
  readonly target: FaultTarget;
}

export interface Injection extends NamedFault, ChosenFault {
  /** The leader when the fault starts. Null if there is none, and undefined if it is unknown. */
  readonly leader: string | null | undefined;
}

/**
 * Injects one fault, awaits the `waitForEnd` callback, and heals the fault.
 *
 * The history gets a `start-` and a `stop-` operation, such as `start-kill` and `stop-kill`. The
 * invocation of `start-` holds the fault's target, which is enough to replay the fault.
 */
export async function injectAndHeal(
  ports: FaultDeps,
  named: Injection,
  waitForEnd: () => Promise<void>,
): Promise<void> {
  await injectFault(ports, named);
  await waitForEnd();
  await healFault(ports, named);
}

/** Injects a fault, and records its `start-` operation. */
export async function injectFault(
  { cluster, record, withinFault = (work) => work() }: FaultDeps,
  named: Injection,
): Promise<Evidence> {
  const { name, nemesis, target, fault, leader } = named;
  const { leavesQuorum, hit, hub, title, verb, effects, action } = fault;
  const { note } = target;
  const description = typeof note === 'string' ? `${fault.description} (${note})` : fault.description;
  const nodeCount = servingNodes(cluster).length;
  // `hit` lists the nodes that the fault stops or cuts off. `hub` is the node, if any, that remains
  // the only bridge between the others.
  const reach = { effects, leavesQuorum, hit, hub };
  const value: FaultDeclaration = {
    fault: name,
    description,
    title,
    verb,
    ...reach,
    action,
    leader,
    nodeCount,
    target,
  };

  record({ type: 'invoke', f: `start-${nemesis}`, value });
  const injected = await withinFault(() => fault.inject(name));
  record({ type: 'info', f: `start-${nemesis}`, value: { fault: name, ...injected } });
  return injected;
}

/** Heals a fault, and records its `stop-` operation. */
export async function healFault(
  { record, withinFault = (work) => work() }: FaultDeps,
  { name, nemesis, fault }: Injection,
): Promise<Evidence> {
  record({ type: 'invoke', f: `stop-${nemesis}`, value: { fault: name } });
  const healed = await withinFault(() => fault.heal(name));
  record({ type: 'info', f: `stop-${nemesis}`, value: { fault: name, ...healed } });
  return healed;
}
