// The facts that shrinking (src/search/shrink) stores in a run's `test.json`, for its report.

import { formatDuration, plural } from '../../base/format.ts';

/** The size of a run, as counts of the things that a person debugging it has to keep track of. */
export interface RunSize {
  /** For each episode of the run, the number of steps that were taken. Absent without episodes. */
  readonly steps?: readonly number[] | undefined;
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

export function countSteps({ steps = [] }: Pick<RunSize, 'steps'>): number {
  return steps.reduce((sum, count) => sum + count, 0);
}

export function describeSize({ steps, faults, operations, nodes, seconds }: RunSize): string {
  const plan = steps
    ? `${plural(steps.length, 'episode')} with ${plural(countSteps({ steps }), 'step')}`
    : plural(faults, 'fault');
  const parts = [plan, plural(operations, 'operation'), plural(nodes, 'node')];
  return `${parts.join(', ')} and ${formatDuration(seconds * 1e9)}`;
}
