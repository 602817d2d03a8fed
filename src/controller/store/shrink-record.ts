// The facts that shrinking (src/runner/shrink) stores in a run's `test.json`, for its report.

import { formatDuration, plural } from '../../base/format.ts';

/** The size of a run, as counts of the things that a person debugging it has to keep track of. */
export interface RunSize {
  readonly faults: number;
  /**
   * The number of client operations, including the final reads. An operation that the harness
   * repeats while it waits for nodes to recover or catch up counts only once.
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
