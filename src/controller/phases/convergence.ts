import { type Clock, type Deadline, sleep } from '../../base/ports/clock.ts';
import { checkSafely, splitByKey } from '../../checker/compose.ts';
import type { ConvergenceOutcome } from '../../checker/invariants/convergence.ts';
import type { Operation } from '../../history/operation.ts';
import { readAll } from '../../workload/final-reads.ts';
import type { Perform, Workload, WorkloadRun } from '../../workload/workload.ts';
import { workloadCheckers } from '../check/named-checkers.ts';
import type { RunSpec } from '../spec/run-spec.ts';

/**
 * While replicas keep catching up, the wait for convergence is extended, up to this multiple of the
 * convergence timeout.
 */
export const maxConvergenceTimeouts = 5;

function isLinearizable({ system }: RunSpec): boolean {
  return system.guarantee === 'linearizable';
}

/**
 * How long to wait for background work. The default exceeds common cache lifetimes, and a worker
 * may back off for as long as a node may.
 */
export function backgroundTimeoutMsOf({ system, recoveryTimeoutMs }: RunSpec): number {
  return system.convergenceMs ?? Math.max(120_000, recoveryTimeoutMs);
}

/**
 * How long to wait for replicas to converge. The default is shorter for linearizable systems, which
 * must not lag.
 */
export function convergenceTimeoutMsOf(options: RunSpec): number {
  return isLinearizable(options) ? (options.system.convergenceMs ?? 30_000) : backgroundTimeoutMsOf(options);
}

interface ConvergenceDeps {
  readonly clock: Clock;
  readonly perform: Perform;
  /** The run's history, which grows as operations are performed. */
  readonly history: readonly Operation[];
  readonly deadlineAfter: (durationMs: number) => Deadline;
  readonly interrupt: { readonly requested: boolean };
}

/**
 * Repeats the workload's `settle` step and the final reads of each key until no value is missing,
 * or there is no progress for the convergence timeout.
 */
export async function awaitConvergence(
  options: RunSpec,
  workload: Workload,
  run: WorkloadRun,
  nodes: readonly string[],
  { clock, perform, history, deadlineAfter, interrupt }: ConvergenceDeps,
): Promise<ConvergenceOutcome> {
  const checkers = Object.values(workloadCheckers(workload, {}, options.system));
  const countMissing = (operations: readonly Operation[]): number =>
    checkers.reduce((sum, checker) => sum + Number(checkSafely(() => checker(operations)).stats?.['missing'] ?? 0), 0);
  // The `final` flag tells the checker that earlier reads may be stale.
  const read: Perform = isLinearizable(options) ? perform : (node, op) => perform(node, { ...op, final: true });
  const startNs = clock.nowNs();
  const timeoutMs = convergenceTimeoutMsOf(options);
  const hardDeadline = deadlineAfter(maxConvergenceTimeouts * timeoutMs);
  let minMissing = Number.POSITIVE_INFINITY;
  let stallDeadline = hardDeadline;
  for (let reads = run.finalReads?.(nodes) ?? []; ; ) {
    // Only a round of reads that begins after the convergence deadline proves that the system
    // missed it.
    const isStalled = stallDeadline.isExpired();
    const deadline = deadlineAfter(options.recoveryTimeoutMs);
    await run.settle?.(perform, deadline, nodes);
    const byNode = nodes.map((node) => reads.filter((finalRead) => finalRead.node === node));
    const succeeded = await Promise.all(byNode.map((nodeReads) => readAll(nodeReads, clock, read, deadline)));
    if (succeeded.includes(false)) {
      return 'unresponsive';
    }
    const historyByKey = splitByKey(history);
    const keys = reads.length === 0 ? [undefined] : [...new Set(reads.map(({ invocation }) => invocation.key))];
    const missingByKey = new Map(
      keys.map((key) => [key, countMissing(key === undefined ? history : (historyByKey.get(key) ?? []))]),
    );
    const missing = [...missingByKey.values()].reduce((sum, count) => sum + count);
    if (missing === 0) {
      return 'converged';
    }
    if (interrupt.requested) {
      return 'interrupted';
    }
    if (missing < minMissing) {
      [minMissing, stallDeadline] = [missing, deadlineAfter(timeoutMs)];
    } else if (isStalled) {
      return 'timeout';
    }
    if (hardDeadline.isExpired()) {
      return 'progressing';
    }
    reads = reads.filter(({ invocation }) => missingByKey.get(invocation.key) !== 0);
    // Sleep for a quarter of the time waited so far, at most 5 s. This keeps the history small and
    // the measured convergence time accurate.
    await sleep(clock, Math.min(5000, Math.ceil((clock.nowNs() - startNs) / 4e6)));
  }
}
