import { type Clock, type Deadline, sleep } from '../base/ports/clock.ts';
import { checkSafely, splitByKey } from '../checker/compose.ts';
import type { ConvergenceOutcome } from '../checker/invariants/convergence.ts';
import type { Operation } from '../history/operation.ts';
import { readAll } from '../workload/final-reads.ts';
import type { Perform, Workload, WorkloadRun } from '../workload/workload.ts';
import { checkersOf } from './check/named-checkers.ts';
import type { RunSpec } from './spec/run-spec.ts';

/** A system that keeps catching up gets at most this many convergence timeouts. */
export const maxConvergenceTimeouts = 5;

function isLinearizable({ system }: RunSpec): boolean {
  return system.guarantee === 'linearizable';
}

/** The default outlasts common cache lifetimes and visibility timeouts. A linearizable system that lags is invalid, so it gets a shorter wait. */
export function convergenceTimeoutMsOf(options: RunSpec): number {
  return options.convergenceTimeoutMs ?? (isLinearizable(options) ? 30_000 : 120_000);
}

interface ConvergencePorts {
  readonly clock: Clock;
  readonly perform: Perform;
  /** The run's history, which grows as operations are performed. */
  readonly history: readonly Operation[];
  readonly deadlineAfter: (durationMs: number) => Deadline;
  readonly interrupt: { readonly requested: boolean };
}

/** Repeats `settle` and the final reads of each key until the workload's checkers miss nothing, or nothing arrives for the convergence timeout. */
export async function awaitConvergence(
  options: RunSpec,
  workload: Workload,
  run: WorkloadRun,
  nodes: readonly string[],
  { clock, perform, history, deadlineAfter, interrupt }: ConvergencePorts,
): Promise<ConvergenceOutcome> {
  const checkers = Object.values(checkersOf(workload, {}, options.system.guarantee));
  const missingIn = (part: readonly Operation[]): number =>
    checkers.reduce((sum, checker) => sum + Number(checkSafely(() => checker(part)).stats?.['missing'] ?? 0), 0);
  // The mark tells `check` that earlier reads may be stale.
  const read: Perform = isLinearizable(options) ? perform : (node, each) => perform(node, { ...each, final: true });
  const [startNs, timeoutMs] = [clock.nowNs(), convergenceTimeoutMsOf(options)];
  const limit = deadlineAfter(maxConvergenceTimeouts * timeoutMs);
  let [minMissing, stall] = [Number.POSITIVE_INFINITY, limit];
  for (let reads = run.finalReads?.(nodes) ?? []; ; ) {
    // Only a round that begins after the deadline proves that the system missed it.
    const [isStalled, deadline] = [stall.isExpired(), deadlineAfter(options.recoveryTimeoutMs)];
    await run.settle?.(perform, deadline, nodes);
    const byNode = nodes.map((node) => reads.filter((each) => each.node === node));
    const succeeded = await Promise.all(byNode.map((ofNode) => readAll(ofNode, clock, read, deadline)));
    if (succeeded.includes(false)) return 'unresponsive';
    const parts = splitByKey(history);
    const keys = reads.length === 0 ? [undefined] : [...new Set(reads.map(({ invocation }) => invocation.key))];
    const byKey = new Map(keys.map((key) => [key, missingIn(key === undefined ? history : (parts.get(key) ?? []))]));
    const missing = [...byKey.values()].reduce((sum, count) => sum + count);
    if (missing === 0) return 'converged';
    if (interrupt.requested) return 'interrupted';
    if (missing < minMissing) [minMissing, stall] = [missing, deadlineAfter(timeoutMs)];
    else if (isStalled) return 'timeout';
    if (limit.isExpired()) return 'progressing';
    reads = reads.filter(({ invocation }) => byKey.get(invocation.key) !== 0);
    // A pause is a quarter of the time waited so far, which keeps the history small and the measured time close to the real one.
    await sleep(clock, Math.min(5000, Math.ceil((clock.nowNs() - startNs) / 4e6)));
  }
}
