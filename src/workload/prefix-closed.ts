import type { Workload, WorkloadChecker } from './workload.ts';

const declared = new WeakSet<WorkloadChecker>();

/**
 * Declares that a checker accepts every prefix of a history that it accepts. A run then need not
 * repeat a costly search for each of its final states.
 */
export function prefixClosed(checker: WorkloadChecker): WorkloadChecker {
  declared.add(checker);
  return checker;
}

/** Whether the workload's checker of this name was declared with `prefixClosed`. */
export function isPrefixClosed({ checkers }: Workload, name: string): boolean {
  return declared.has(checkers[name]!);
}
