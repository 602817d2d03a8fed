import type { FaultRecord } from '../../checker/verdict.ts';
import type { Link } from '../../cluster/cluster.ts';
import { nodesOf, nodesWith } from '../../history/fault-events.ts';

/**
 * What a fault did to the network: the links that it cut, and the nodes with slow or lossy links.
 */
export interface FaultReach {
  readonly cut: readonly Link[];
  readonly degraded: readonly string[];
}

export function faultReach({ effects = [] }: FaultRecord): FaultReach {
  return {
    cut: effects.flatMap((effect) => (effect.kind === 'cut' ? effect.links : [])),
    degraded: nodesWith({ effects }, 'degraded'),
  };
}

/**
 * Returns the nodes on whose timelines a fault is drawn. Usually these are the nodes in `hit`,
 * which it stopped or cut off. A ring or bridge partition and a rolling restart have no such fixed
 * group, so for them it returns every node that the fault's effects name. A bridge partition is
 * recognized by its `hub`, the node that connects its sides.
 */
export function affectedNodes({ hit = [], hub, effects = [] }: FaultRecord): ReadonlySet<string> {
  return new Set(hub === undefined && hit.length > 0 ? hit : effects.flatMap(nodesOf));
}
