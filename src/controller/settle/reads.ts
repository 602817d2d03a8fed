// The workload's final reads. Each must succeed. If replicas, caches or workers may lag, a value
// that a read lacks may only be late, so the reads are repeated until they converge.

import { plural } from '../../base/format.ts';
import { checkSafely, splitByKey } from '../../checker/compose.ts';
import { minFailures } from '../../checker/health/liveness.ts';
import { describeSlowness } from '../../checker/health/slow-operations.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import type { ConvergenceOutcome } from '../../history/settlement.ts';
import { finishWorkload, readAll } from '../../workload/final-reads.ts';
import type { Lag, Perform, WorkloadRun } from '../../workload/workload.ts';
import { workloadCheckers } from '../check/workload-checkers.ts';
import type { ClientCall } from '../monitors/call-monitor.ts';
import type { Run } from '../run-state.ts';
import { describeFailures } from './failures.ts';
import { type Condition, inDoubt, type Poll, settle } from './settle.ts';
import { convergenceTimeoutMsOf } from './timeouts.ts';

const unread = inDoubt('the final reads did not all succeed');

/** Performs the final reads on the recovered nodes, and records it if some do not succeed. */
export async function settleReads(run: Run): Promise<{ convergence: ConvergenceOutcome; keepFailing: boolean }> {
  const { clock } = run.cluster;
  let convergence: ConvergenceOutcome = 'unresponsive';

  const poll = async (): Promise<Poll> => {
    const beginNs = clock.nowNs();
    const calls: ClientCall[] = [];
    const unsubscribe = run.calls.subscribe((call) => calls.push(call));
    convergence = await readNodes(run);
    unsubscribe();
    if (convergence !== 'unresponsive' || run.recoveredNodes.length === 0) {
      return { gaps: [] };
    }

    const failures = findLastingFailures(run, calls);
    if (failures.length === 0) {
      return { ...unread, isLast: true };
    }
    const failed = describeFailures(failures, calls, clock.nowNs() - beginNs, 'final reads');
    const areOnlyLate = failures.every((call) => run.calls.mayBeSlow(call));
    return areOnlyLate ? { ...failed, doubt: describeSlowness(failures.map(({ f }) => f)) } : failed;
  };
  const timeoutMs = run.options.recoveryTimeoutMs;
  const { outcome } = await settle(run, [{ name: 'final-reads', check: 'recovery', timeoutMs, poll }]);
  return { convergence, keepFailing: outcome === 'stuck' };
}

/**
 * Returns the calls of the reads that kept failing for at least half of the recovery timeout. If
 * there are none, the reads may just have been too slow.
 */
function findLastingFailures({ options, traits, requiredNodes }: Run, calls: readonly ClientCall[]): ClientCall[] {
  const failuresByRead = new Map<string, ClientCall[]>();
  for (const call of calls.filter(({ node }) => requiredNodes.includes(node))) {
    const read = [call.node, call.f, ...call.keys].join(' ');
    // A timeout is no failure if the operation may wait for another client, as with a lock.
    const isBlocked = call.completion.error?.code === 'timeout' && traits.mayBlock(call);
    if (call.outcome === 'failed' && !isBlocked) {
      failuresByRead.getOrInsert(read, []).push(call);
    } else {
      failuresByRead.delete(read);
    }
  }

  return [...failuresByRead.values()]
    .filter(({ length }) => length >= minFailures)
    .filter((attempts) => attempts.at(-1)!.beginNs - attempts[0]!.beginNs >= (options.recoveryTimeoutMs / 2) * 1e6)
    .flat();
}

/**
 * Performs the final reads. If the workload allows replicas to lag (`converges`), the reads are
 * repeated until no value is missing. Otherwise the outcome is `settled` once all have succeeded.
 */
export async function readNodes(run: Run): Promise<ConvergenceOutcome> {
  const { ending, record, recoveredNodes: nodes } = run;
  const { clock } = run.cluster;
  const { onWait } = run.context;
  onWait?.('the reads to succeed');
  const workload = withFinalReads(run.workload, ending.kind === 'reads' ? ending.readIndexes : null);
  if (run.workloadDefinition.converges !== true || nodes.length === 0) {
    const isRead = await finishWorkload(workload, { nodes, clock }, run.perform, run.recoveryDeadline(), onWait);
    return isRead ? 'settled' : 'unresponsive';
  }

  beginEvent(record, 'convergence');
  const { outcome, excuse = 'stuck' } = await settle(run, [readsConverge(run, workload)]);
  const convergence = outcome === 'settled' ? outcome : excuse;
  endEvent(record, 'convergence', convergence);
  return convergence;
}

/**
 * Restricts the workload's final reads to the indexes listed in `readIndexes`. If `readIndexes` is
 * null, all final reads are kept.
 */
function withFinalReads(workload: WorkloadRun, readIndexes: readonly number[] | null): WorkloadRun {
  if (readIndexes === null) {
    return workload;
  }
  return {
    ...workload,
    finalReads: (nodes) => (workload.finalReads?.(nodes) ?? []).filter((_, index) => readIndexes.includes(index)),
  };
}

/**
 * The final reads lack no value. The workload's checkers give the verdict, since only they can tell
 * a lost value from a lagging node.
 */
function readsConverge(run: Run, workload: WorkloadRun): Condition {
  const { options, perform, recoveredNodes: nodes } = run;
  const { clock } = run.cluster;
  const { onWait } = run.context;
  // A system that is not linearizable may serve stale reads under load. The `final` flag tells the
  // checker which reads are expected to be up to date.
  const isLinearizable = options.system.guarantee === 'linearizable';
  const read: Perform = isLinearizable ? perform : (node, op) => perform(node, { ...op, final: true });
  let reads = workload.finalReads?.(nodes) ?? [];

  // Keys that are complete need not be read again.
  const askCheckers = (): Lag => {
    const missingByKey = countMissingValues(run, new Set(reads.map(({ invocation }) => invocation.key)));
    const missing = [...missingByKey.values()].reduce((sum, count) => sum + count);
    reads = reads.filter(({ invocation }) => missingByKey.get(invocation.key) !== 0);
    return { missing, progress: -missing };
  };

  const poll = async (): Promise<Poll> => {
    const deadline = run.recoveryDeadline();
    // The workload first finishes its remaining tasks, such as emptying a queue.
    const isFinished = (await workload.settle?.(perform, deadline, nodes)) !== false;
    const byNode = nodes.map((node) => reads.filter((finalRead) => finalRead.node === node));
    const succeeded = await Promise.all(byNode.map((ofNode) => readAll(ofNode, clock, read, deadline, onWait)));
    if (!isFinished || succeeded.includes(false)) {
      return { ...unread, excuse: 'unresponsive', isLast: true };
    }

    const { missing, progress } = workload.lag?.(nodes) ?? askCheckers();
    const summary = `the reads lack ${plural(missing, 'value')}`;
    const gaps = missing === 0 ? [] : [{ sentence: summary }];
    return { gaps, summary, progress, awaited: `${plural(missing, 'missing value')} to appear` };
  };
  return { name: 'convergence', check: null, timeoutMs: convergenceTimeoutMsOf(options), poll };
}

/**
 * Asks the workload's checkers how many values each key lacks so far. The key `undefined` stands
 * for the whole history, which is also checked if there are no keys.
 */
function countMissingValues(
  { workloadDefinition, options, history }: Run,
  keys: ReadonlySet<Operation['key']>,
): Map<Operation['key'], number> {
  const checkers = Object.values(workloadCheckers(workloadDefinition, {}, options.system));
  const historyByKey = splitByKey(history);

  const counts = new Map<Operation['key'], number>();
  for (const key of keys.size === 0 ? [undefined] : keys) {
    const operations = key === undefined ? history : (historyByKey.get(key) ?? []);
    let missing = 0;
    for (const checker of checkers) {
      const { stats } = checkSafely(() => checker(operations));
      missing += Number(stats?.['missing'] ?? 0);
    }
    counts.set(key, missing);
  }
  return counts;
}
