import type { FaultRecord } from '../../checker/verdict.ts';
import type { Link } from '../../cluster/cluster.ts';
import { nodesOf, nodesWith } from '../../history/fault-events.ts';

/** The links that a fault cut, and the nodes all of whose links it degraded. */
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
 * The nodes on whose lanes a fault is drawn. A ring or a bridge has no side that is cut off, and a
 * rolling restart takes no node out for its whole time.
 */
export function affectedNodes({ hit = [], hub, effects = [] }: FaultRecord): ReadonlySet<string> {
  return new Set(hub === undefined && hit.length > 0 ? hit : effects.flatMap(nodesOf));
}
