import { isTexts, recordOf } from '../../base/value-checks.ts';
import type { FaultRecord } from '../../checker/verdict.ts';
import type { Link } from '../../cluster/cluster.ts';
import type { Operation } from '../../history/operation.ts';
import { cutLinks, type PartitionShape } from '../../nemesis/faults/partition-shapes.ts';

/** The links that a fault cut, and the nodes all of whose links it degraded. */
export interface FaultReach {
  readonly cut: readonly Link[];
  readonly degraded: readonly string[];
}

export function faultReach(fault: FaultRecord, history: readonly Operation[]): FaultReach {
  const { nemesis } = fault;
  const { shape, groups, nodes } = targetOf(fault, history);
  const isCut = nemesis === 'partition' && Array.isArray(groups) && groups.every(isTexts);
  return {
    cut: isCut ? cutLinks(shape as PartitionShape, groups) : [],
    degraded: nemesis === 'network' && isTexts(nodes) ? nodes : [],
  };
}

/** The nodes on whose lanes a fault is drawn. A ring or a bridge has no side that is cut off. */
export function affectedNodes(fault: FaultRecord, history: readonly Operation[]): ReadonlySet<string> {
  const { cut, degraded } = faultReach(fault, history);
  const { hit = [], hub } = fault;
  const { nodes } = targetOf(fault, history);
  // A fault such as a rolling restart takes no node out for its whole time, so it has hit none.
  if (hit.length === 0 && isTexts(nodes)) {
    return new Set(nodes);
  }
  const hasSide = hub === undefined && hit.length > 0;
  return new Set([...(hasSide ? hit : cut.flatMap(({ from, to }) => [from, to])), ...degraded]);
}

/** A fault's first operation in the history records its target. */
function targetOf({ operations }: FaultRecord, history: readonly Operation[]): Readonly<Record<string, unknown>> {
  return recordOf(recordOf(history[operations[0] ?? -1]?.value)['target']);
}
