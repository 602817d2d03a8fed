import type { FaultRecord } from '../../checker/verdict.ts';
import type { Link } from '../../cluster/cluster.ts';
import { nodesOf } from '../../history/fault-events.ts';

/** What a fault did to the network. A link that has lost only one port counts as degraded. */
export interface FaultReach {
  readonly cut: readonly Link[];
  /** Each is `FROM TO` for one link, or a node's name for all of its links. */
  readonly degraded: readonly string[];
}

export function faultReach({ effects = [] }: FaultRecord): FaultReach {
  const namesOf = (links: readonly Link[]) => links.map(({ from, to }) => `${from} ${to}`);
  return {
    cut: effects.flatMap((effect) => (effect.kind === 'cut' && effect.port === undefined ? effect.links : [])),
    degraded: effects.flatMap((effect) => {
      if (effect.kind === 'degraded') {
        return effect.links === undefined ? effect.nodes : namesOf(effect.links);
      }
      return effect.kind === 'cut' && effect.port !== undefined ? namesOf(effect.links) : [];
    }),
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
