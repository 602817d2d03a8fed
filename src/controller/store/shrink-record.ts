// The facts that shrinking (src/search/shrink) stores in a run's `test.json`, for its report.

import { formatDuration, plural } from '../../base/format.ts';

/** The size of a run, as counts of the things that a person debugging it has to keep track of. */
export interface RunSize {
  readonly faults: number;
  /**
   * The number of client operations, including the final reads. Repetitions during recovery or
   * convergence count as one operation.
   */
  readonly operations: number;
  readonly clients: number;
  readonly keys: number;
  readonly nodes: number;
  readonly seconds: number;
}

export function describeSize({ faults, operations, nodes, seconds }: RunSize): string {
  const parts = [plural(faults, 'fault'), plural(operations, 'operation'), plural(nodes, 'node')];
  return `${parts.join(', ')} and ${formatDuration(seconds * 1e9)}`;
}

/**
 * A run's point of no return: the time after which the failure is all but inevitable. It is found
 * by trying continuations, which replay the run up to a given time and then use new random delays,
 * elections, operations and faults. Nearly all continuations from this point fail.
 */
export interface PointOfNoReturn {
  readonly after: Continuations;
  /**
   * Results for continuations that branch off one millisecond before the point of no return. Null
   * if that point is the start of the run.
   */
  readonly before: Continuations | null;
}

/**
 * The results of several continuations of a run. Each continuation matches the original run up to
 * `fromMs` (milliseconds since the run started) and then diverges.
 */
export interface Continuations {
  readonly fromMs: number;
  readonly count: number;
  readonly failed: number;
}
