// Final reads for systems whose replicas, caches or workers may lag. A value that a read lacks may
// only be late, so the reads are repeated. The outcome tells the checker whether the wait was long
// enough to call a missing value lost.
//
// The same loop, `repeatWhileBehind`, also waits for the nodes to agree on their commit index,
// their applied state and the cluster's members.

import { plural } from '../../base/format.ts';
import { sleep } from '../../base/ports/clock.ts';
import { checkSafely, splitByKey } from '../../checker/compose.ts';
import { formatList } from '../../checker/verdict.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import type { ConvergenceOutcome } from '../../history/event-values.ts';
import { recordEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { readAll } from '../../workload/final-reads.ts';
import type { Lag, Perform, WorkloadRun } from '../../workload/workload.ts';
import { workloadCheckers } from '../check/workload-checkers.ts';
import type { Run } from '../run-state.ts';
import type { RunSpec } from '../spec/run-spec.ts';

/**
 * While replicas keep catching up, the wait for convergence is extended, up to this multiple of the
 * convergence timeout.
 */
export const maxConvergenceTimeouts = 5;

function isLinearizable({ system }: RunSpec): boolean {
  return system.guarantee === 'linearizable';
}

const shortWaitMs = 120_000;
/** Job systems commonly retry a dead worker's job after 15 minutes. This wait adds a margin. */
export const longWaitMs = 20 * 60_000;

/**
 * How long to wait for background work. The default exceeds common cache lifetimes, and is at least
 * the recovery timeout. A simulation with dependencies waits long enough for a job queue to retry
 * abandoned jobs, because virtual time is cheap.
 */
export function backgroundTimeoutMsOf({ backend, system, recoveryTimeoutMs }: RunSpec): number {
  const defaultMs = backend === 'sim' && system.dependencies.length > 0 ? longWaitMs : shortWaitMs;
  return system.convergenceMs ?? Math.max(defaultMs, recoveryTimeoutMs);
}

/**
 * How long to wait for a node to catch up on a replicated log. The default is shorter than for
 * background work, because no cache has to expire first.
 */
export function replicationTimeoutMsOf({ system, recoveryTimeoutMs }: RunSpec): number {
  return system.convergenceMs ?? Math.max(30_000, recoveryTimeoutMs);
}

/**
 * How long to wait for replicas to converge. The default is shorter for linearizable systems, which
 * must not lag.
 */
export function convergenceTimeoutMsOf(options: RunSpec): number {
  return isLinearizable(options) ? replicationTimeoutMsOf(options) : backgroundTimeoutMsOf(options);
}

/** The longest pause between two attempts. It grows, so that a wait of hours takes few attempts. */
export function maxPauseMsAfter(waitedMs: number): number {
  return waitedMs > 2 * shortWaitMs ? Math.ceil(waitedMs / 10) : 5000;
}

/**
 * Repeats the final reads until no value is missing, or there is no progress for the convergence
 * timeout. Before each round of reads, the workload's `settle` finishes any remaining tasks, such
 * as emptying a queue.
 */
export function awaitConvergence(
  run: Run,
  workload: WorkloadRun,
  nodes: readonly string[],
): Promise<ConvergenceOutcome> {
  const { options, machine, perform } = run;
  const { clock } = run.cluster;
  const { onWait } = run.context;
  // A system that is not linearizable may serve stale reads under load. The `final` flag tells the
  // checker which reads are expected to be up to date.
  const read: Perform = isLinearizable(options) ? perform : (node, op) => perform(node, { ...op, final: true });

  let reads = workload.finalReads?.(nodes) ?? [];
  const describeWait = (missing: number) => `${plural(missing, 'missing value')} to appear`;
  return repeatWhileBehind(run, convergenceTimeoutMsOf(options), describeWait, async () => {
    const deadline = run.crashes.shortenIfDead(machine.deadline(options.recoveryTimeoutMs));
    const isSettled = (await workload.settle?.(perform, deadline, nodes)) !== false;
    const byNode = nodes.map((node) => reads.filter((finalRead) => finalRead.node === node));
    const succeeded = await Promise.all(byNode.map((ofNode) => readAll(ofNode, clock, read, deadline, onWait)));
    if (!isSettled || succeeded.includes(false)) {
      return null;
    }
    // Some workloads count the missing values themselves. For the others, the checkers do.
    if (workload.lag !== undefined) {
      return workload.lag(nodes);
    }

    const keys = new Set(reads.map(({ invocation }) => invocation.key));
    const missingByKey = countMissingValues(run, keys);
    const missing = [...missingByKey.values()].reduce((sum, count) => sum + count);
    reads = reads.filter(({ invocation }) => missingByKey.get(invocation.key) !== 0);
    return { missing, progress: -missing };
  });
}

/**
 * Waits until every node that reports a commit index has reached the highest index of the first
 * poll. The final reads alone would miss a stuck node that forwards or redirects its requests.
 * Resolves to whether all caught up, and otherwise records a `commit-lag` event.
 */
export async function awaitCommitIndexes(run: Run, nodes: readonly string[]): Promise<boolean> {
  const timeoutMs = replicationTimeoutMsOf(run.options);
  const behind = await fetchCommitIndexes(run, nodes);
  const goal = Math.max(...behind.values());
  if ([...behind.values()].every((index) => index === goal)) {
    return true;
  }

  let progress = 0;
  let haveAllResponded = true;
  const describeWait = () => `${formatList([...behind.keys()])} to reach commit index ${goal}`;
  const outcome = await repeatWhileBehind(run, timeoutMs, describeWait, async () => {
    const indexes = await fetchCommitIndexes(run, [...behind.keys()]);
    haveAllResponded = indexes.size === behind.size;
    for (const [node, index] of indexes) {
      progress += Math.max(0, index - behind.get(node)!);
      if (index < goal) {
        behind.set(node, index);
      } else {
        behind.delete(node);
      }
    }
    return { missing: behind.size, progress };
  });

  if (outcome !== 'converged') {
    const lag = { timeoutMs, goal, behind: Object.fromEntries(behind) };
    recordEvent(run.record, 'commit-lag', { outcome: haveAllResponded ? outcome : 'unresponsive', ...lag });
  }
  return outcome === 'converged';
}

/**
 * Two nodes' digests (hashes of their applied state) can be compared only at the same log index.
 * Some systems keep applying entries without any load, so the nodes are polled up to this many more
 * times to catch them at the same index.
 */
const maxDigestRounds = 20;

/**
 * Waits until every node has applied the log up to a goal: the highest applied index at the time
 * when all nodes have first responded. Compares the nodes' digests, and records a `replicas` event.
 * Resolves to whether all caught up.
 */
export async function compareReplicas(run: Run, nodes: readonly string[]): Promise<boolean> {
  const { cluster, replicas } = run;
  const indexes = new Map<string, number>();
  const silent = new Set<string>();
  const poll = async (node: string): Promise<void> => {
    const status = await cluster.view.status(node);
    const index = status && (await replicas.compare(status));
    if (index === null) {
      silent.add(node);
    } else {
      silent.delete(node);
      indexes.set(node, index);
    }
  };

  const timeoutMs = replicationTimeoutMsOf(run.options);
  let goal = 0;
  const describeWait = () => `every replica to apply index ${goal}`;
  const outcome = await repeatWhileBehind(run, timeoutMs, describeWait, async () => {
    const isGoalKnown = indexes.size === nodes.length;
    await Promise.all(nodes.map(poll));
    goal = isGoalKnown ? goal : Math.max(0, ...indexes.values());
    const lags = [...indexes.values()].map((index) => Math.max(0, goal - index));
    const missing = lags.reduce((sum, lag) => sum + lag, silent.size);
    // Once two digests have differed at the same index, waiting cannot help, so end the wait.
    return { missing: replicas.hasDiverged ? 0 : missing, progress: -missing };
  });

  // Finds the nodes whose digest has not yet matched another node's at or after the goal.
  const findUncompared = () =>
    nodes.filter((node) => nodes.length > 1 && (replicas.agreedIndexes.get(node) ?? -1) < goal);
  const mayAgree = outcome === 'converged' && !replicas.hasDiverged;
  for (let round = 0; mayAgree && findUncompared().length > 0 && round < maxDigestRounds; round++) {
    await Promise.all(nodes.map(poll));
  }

  const errors = [...silent].map((node) => `${node} reported no digest: ${replicas.errors.get(node) ?? 'no response'}`);
  const states = { indexes: Object.fromEntries(indexes), uncompared: findUncompared(), errors };
  recordEvent(run.record, 'replicas', { outcome, timeoutMs, ...states });
  return outcome === 'converged';
}

/**
 * Waits until nodes that have caught up report the same members. Resolves to false if they disagree
 * for longer than `members.timeoutMs`, which is a violation. The wait ends without a violation if
 * `isExcused` returns true, for example because a new fault has begun.
 */
export async function compareMembers(
  run: Run,
  nodes: readonly string[],
  { onWait = (): void => {}, isExcused = (): boolean => false } = {},
): Promise<boolean> {
  const { cluster, members } = run;
  const reporters = nodes.filter((node) => members.nodes.has(node));
  if (reporters.length > 1) {
    const poll = async (node: string) => members.observe(node, await cluster.view.status(node));
    const describeWait = () => 'the nodes to agree on the members';
    // `isAtRest` tells the monitor `members` that the nodes must agree by now. That holds only if
    // all of them have recovered. Otherwise some may rightly be outdated.
    members.isAtRest = () => nodes.length === servingNodes(cluster).length && !isExcused();
    await repeatWhileBehind(run, 2 * members.timeoutMs, describeWait, async () => {
      await Promise.all(reporters.map(poll));
      // Stop if the nodes agree, have disagreed for too long, or no longer have to agree. Null
      // merely ends the loop, whose outcome is not used here.
      if (!members.hasDispute || members.hasViolation || !members.isAtRest()) {
        return null;
      }
      onWait();
      return { missing: 1, progress: 0 };
    });
    members.isAtRest = () => false;
  }
  return !members.hasViolation;
}

/**
 * Records which nodes have a lagging commit index. Called if the wait for the final reads was
 * inconclusive, because the machine was overloaded or the nodes were still catching up.
 */
export async function recordCommitLag(run: Run, nodes: readonly string[], outcome: ConvergenceOutcome): Promise<void> {
  const indexes = await fetchCommitIndexes(run, nodes);
  const goal = Math.max(...indexes.values());
  const behind = [...indexes].filter(([, index]) => index < goal);
  if (behind.length > 0) {
    const timeoutMs = convergenceTimeoutMsOf(run.options);
    recordEvent(run.record, 'commit-lag', { outcome, timeoutMs, goal, behind: Object.fromEntries(behind) });
  }
}

/** Returns each node's commit index, omitting nodes that do not respond or report none. */
export async function fetchCommitIndexes({ cluster }: Run, nodes: readonly string[]): Promise<Map<string, number>> {
  const statuses = await Promise.all(nodes.map((node) => cluster.view.status(node)));
  return new Map(
    statuses.flatMap((status) => (status?.commitIndex == null ? [] : [[status.node, status.commitIndex]])),
  );
}

/**
 * Calls `measure` until nothing is missing, or there is no progress for `timeoutMs`. Time lost to
 * an overloaded machine does not count. `measure` resolves to null if a node could not be read. The
 * outcome is `progressing` if the nodes are still catching up after `maxConvergenceTimeouts`
 * timeouts.
 */
export async function repeatWhileBehind(
  { cluster: { clock }, machine, interrupt, crashes, context }: Run,
  timeoutMs: number,
  describeWait: (missing: number) => string,
  measure: () => Promise<Lag | null>,
): Promise<ConvergenceOutcome> {
  const startNs = clock.nowNs();
  const hardDeadline = machine.deadline(maxConvergenceTimeouts * timeoutMs);
  let stallDeadline = hardDeadline;
  let maxProgress = Number.NEGATIVE_INFINITY;
  const usableMs = () => clock.nowNs() / 1e6 - machine.lostMs;
  let progressedAtMs = usableMs();
  let hasProgressed = false;

  for (;;) {
    // Only a round of reads that begins after the deadline proves that the system missed it.
    const isStalled = stallDeadline.isExpired();
    const lag = await measure();
    if (lag === null) {
      return 'unresponsive';
    }
    if (lag.missing === 0) {
      return 'converged';
    }
    if (interrupt.requested) {
      return 'interrupted';
    }
    if (crashes.isClusterDead) {
      return 'unresponsive';
    }

    // Any progress restarts the timeout.
    if (lag.progress > maxProgress) {
      hasProgressed = Number.isFinite(maxProgress);
      maxProgress = lag.progress;
      progressedAtMs = usableMs();
      stallDeadline = machine.deadline(timeoutMs);
    } else if (isStalled) {
      // `timeout` blames the system, so it requires that at least 90% of the timeout has passed
      // while the machine was not overloaded.
      return usableMs() - progressedAtMs >= 0.9 * timeoutMs ? 'timeout' : 'overloaded';
    }
    // Report `progressing` only after real progress. Slow reads alone can also use up the time.
    if (hasProgressed && hardDeadline.isExpired()) {
      return 'progressing';
    }

    context.onWait?.(describeWait(lag.missing));
    // Sleep for a quarter of the time waited so far. This keeps the history small and the measured
    // convergence time accurate.
    const waitedMs = (clock.nowNs() - startNs) / 1e6;
    await sleep(clock, Math.min(maxPauseMsAfter(waitedMs), Math.max(1, Math.ceil(waitedMs / 4))));
  }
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
