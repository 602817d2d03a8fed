import { ownValue } from '../base/value-checks.ts';
import { anomalyKind } from '../checker/anomaly-kinds.ts';
import { isIntegerFrom } from '../checker/log/calls.ts';
import type { Anomaly } from '../checker/verdict.ts';

/** The position, offset or revision of an anomaly of the log checker. Null for other anomalies. */
export function logPositionOf({ kind, details }: Anomaly): number | null {
  const position = details?.['position'];
  return anomalyKind(kind).logDescription !== undefined && isIntegerFrom(0, position) ? position : null;
}

/** Explains why one transaction in a cycle comes before the next. */
const edgeDescriptions: Readonly<Record<string, string>> = {
  ww: 'the next transaction overwrote this one’s write',
  wr: 'the next transaction read this one’s write',
  rw: 'the next transaction changed what this one had read, or what its query matched',
  realtime: 'this transaction completed before the next one began',
  process: 'the same process ran this transaction first',
};

/**
 * Returns the explanation for an anomaly kind, or null if anomalies of that kind are
 * self-explanatory. Some kinds, such as `stale-read`, mean something else for ordered logs.
 * `example` is an anomaly of the kind, from which the right meaning is chosen.
 */
export function describeAnomalyKind(kind: string, example?: Anomaly): string | null {
  const { description, logDescription } = anomalyKind(kind);
  const isOfLog = example !== undefined && logPositionOf(example) !== null;
  return (isOfLog ? logDescription : description) ?? null;
}

export function describeEdgeKind(kind: string): string | null {
  return ownValue(edgeDescriptions, kind) ?? null;
}
