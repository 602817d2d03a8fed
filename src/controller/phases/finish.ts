// The phases after the faults are healed: the cluster recovers, and clients read what it has kept.
// They read it again after the closing phase, and after a restart.
//
// `run.ending.kind` is normally `whole`, which means all phases. A run that the shrinker has
// minimized may skip some. With `reads`, for example, it goes straight to the final reads and ends
// after them.

import { addToList } from '../../base/multimap.ts';
import { cancellableSleep } from '../../base/ports/clock.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import type { ConvergenceOutcome } from '../../history/event-values.ts';
import { beginEvent, endEvent, recordEvent } from '../../history/events.ts';
import { finishReplacement } from '../../nemesis/faults/replacement.ts';
import { finishWorkload, minReadAttempts } from '../../workload/final-reads.ts';
import type { WorkloadRun } from '../../workload/workload.ts';
import { type Call, summarizeFailures } from '../monitors/call-monitor.ts';
import type { Run } from '../run-state.ts';
import { applyClosingLoad } from './closing.ts';
import { dueActions, repeatActions } from './closing-actions.ts';
import {
  awaitCommitIndexes,
  awaitConvergence,
  compareMembers,
  compareReplicas,
  recordCommitLag,
} from './convergence.ts';
import { runFinalChecks } from './final-checks.ts';
import { cutPowerAfterWrites } from './final-power-cut.ts';
import { awaitRecovery } from './recovery.ts';
import { awaitSubscriptions } from './subscriptions.ts';

/** `inconclusive`: the reads ran out of time, although none of them kept failing. */
type FinalState = 'complete' | 'inconclusive' | 'failed';

/** A phase after the faults. It resolves to whether the run goes on to the next one. */
export type FinalPhase = (run: Run) => Promise<boolean>;

/** Ends the load, and waits for the cluster to recover. */
export async function recovery(run: Run): Promise<boolean> {
  const { cluster, record } = run;
  run.context.onPhase('recovering');

  // Do not wait for pending operations yet. Recovery is tested with new operations, so pending ones
  // that succeed do not count.
  const clientsStopped = run.clients.stop();
  run.recoveredNodes = run.ending.kind === 'reads' ? servingNodes(cluster) : await awaitNodes(run);

  // Record which machines the nodes are connected to, since faults cannot affect connections that
  // leave the cluster. Every node has just served a client, so all its connections are open.
  if (cluster.system.tuning?.skipSetupChecks !== true) {
    beginEvent(record, 'connections');
    endEvent(record, 'connections', await cluster.connections().catch(() => []));
  }

  await clientsStopped;
  return true;
}

/**
 * Performs the final reads and checks on the nodes that recovered. On others they would only time
 * out.
 */
async function readFinalState(run: Run, nodes: readonly string[]): Promise<FinalState> {
  const { cluster, interrupt, context } = run;
  const { quietTimeMs = 0 } = run.options;
  if (quietTimeMs > 0 && nodes.length > 0 && !interrupt.requested && !run.crashes.isClusterDead) {
    context.onPhase('quiet time');
    const sleeper = cancellableSleep(cluster.clock);
    const unsubscribe = interrupt.onRequest(() => sleeper.cancel());
    await sleeper.sleep(quietTimeMs);
    unsubscribe();
  }

  context.onPhase('final reads');
  return readAndCheck(run, nodes);
}

export async function finalReads(run: Run): Promise<boolean> {
  const state = await readFinalState(run, run.recoveredNodes);
  const areAllUp = run.recoveredNodes.length === servingNodes(run.cluster).length;
  return state === 'complete' && areAllUp && !run.interrupt.requested;
}

export async function readsBeforeClosing(run: Run): Promise<boolean> {
  const state = await readFinalState(run, run.recoveredNodes);
  const undamaged = servingNodes(run.cluster).filter((node) => !isDamaged(run, node));
  const hasRecovered = undamaged.length > 0 && undamaged.every((node) => run.recoveredNodes.includes(node));
  return state !== 'failed' && hasRecovered && !run.interrupt.requested;
}

/** Resumes the load without faults, and repeats the final reads. */
export async function closingLoad(run: Run): Promise<boolean> {
  const undamaged = servingNodes(run.cluster).filter((node) => !isDamaged(run, node));
  const isServed = await applyClosingLoad(run, undamaged);
  // Read again even after a failure, or the checkers could report the new writes as lost.
  return (await finalReads(run)) && isServed;
}

/** Repeats the actions that worked earlier, and the final reads. */
export async function closingActions(run: Run): Promise<boolean> {
  const actions = run.damagedNodes.size === 0 ? dueActions(run) : [];
  if (actions.length === 0) {
    return true;
  }
  const haveWorked = await repeatActions(run, actions);
  return (await readAndCheck(run, run.recoveredNodes)) === 'complete' && haveWorked;
}

/** Whether a node is allowed to fail, for example because a fault has corrupted its files. */
function isDamaged({ cluster }: Run, node: string): boolean {
  return cluster.maintenance?.mayExit.has(node) === true;
}

/**
 * Kills and restarts all nodes, and repeats the final reads, because a node that serves from memory
 * hides what is wrong with its files. Dependencies keep running, because a service is not required
 * to start while its database is down. Resolves to whether all nodes were restarted and read.
 */
export async function finalRestart(run: Run, { wasShutDown = false } = {}): Promise<boolean> {
  const { cluster, record } = run;
  const isWanted = run.options.finalRestart === 'all' && !run.interrupt.requested;
  // A node whose files a fault has damaged may rightly refuse to start.
  if (!isWanted || run.damagedNodes.size > 0) {
    return false;
  }

  run.context.onPhase('final restart');
  const nodes = servingNodes(cluster);
  beginEvent(record, 'final-restart', nodes);
  const { finalPowerCut } = run.options;
  await (finalPowerCut === undefined || wasShutDown
    ? Promise.all(nodes.map((node) => cluster.kill(node)))
    : cutPowerAfterWrites(run, nodes, finalPowerCut));
  await Promise.all(nodes.map((node) => cluster.restart(node)));
  endEvent(record, 'final-restart', nodes);

  // Do not restore the membership this time, because the nodes must recover it from their disks.
  const recoveredNodes = await awaitNodes(run, { restoresMembers: false });
  return (
    (await readAndCheck(run, recoveredNodes)) === 'complete' &&
    recoveredNodes.length === nodes.length &&
    !run.interrupt.requested
  );
}

/** Waits until the nodes serve clients again. Resolves to those that do. */
async function awaitNodes(run: Run, { restoresMembers = true } = {}): Promise<readonly string[]> {
  const { cluster, workload, perform, record, options, machine, crashes } = run;
  const createDeadline = () => crashes.shortenIfDead(machine.deadline(options.recoveryTimeoutMs));
  // A fault may have been in the middle of replacing a node. Finishing that is part of healing, so
  // the recovery timeout starts afterwards.
  const unreplaced = await finishReplacement(cluster, createDeadline());
  return awaitRecovery(cluster, workload, perform, record, {
    timeoutMs: options.recoveryTimeoutMs,
    deadline: createDeadline(),
    unreplaced,
    restoresMembership:
      restoresMembers && cluster.system.actions?.changeMembers !== undefined && unreplaced === undefined,
    crashes,
  });
}

async function readAndCheck(run: Run, nodes: readonly string[]): Promise<FinalState> {
  const beginNs = run.cluster.clock.nowNs();
  const calls: Call[] = [];
  const unsubscribe = run.calls.subscribe((call) => calls.push(call));
  const outcome = await readNodes(run, nodes);
  unsubscribe();
  const hasFailingReads = outcome === 'unresponsive' && nodes.length > 0 && recordUnread(run, calls, beginNs);
  const doReplicasAgree = await awaitReplicas(run, nodes, outcome);

  // Run the final checks only if all nodes are up, since they may depend on any node's work.
  const areAllUp = nodes.length === servingNodes(run.cluster).length && !run.crashes.isClusterDead;
  const checksHold = !(run.options.system.hasFinalChecks && areAllUp) || (await runFinalChecks(run));
  if (hasFailingReads || !doReplicasAgree || !checksHold) {
    return 'failed';
  }
  if (outcome === 'converged' && areAllUp && run.workload.subscriptions !== undefined) {
    return (await awaitSubscriptions(run, () => readNodes(run, nodes))) ? 'complete' : 'failed';
  }
  return outcome === 'converged' ? 'complete' : 'inconclusive';
}

/**
 * Resolves to whether all nodes have caught up and agree. It compares the commit indexes, state
 * digests and members in their statuses. `outcome` is the result of the final reads.
 */
async function awaitReplicas(run: Run, nodes: readonly string[], outcome: ConvergenceOutcome): Promise<boolean> {
  // If the reads have already waited for a replica in vain, a second wait would add nothing.
  const hasWaitedInVain = outcome !== 'converged' && outcome !== 'unresponsive';
  const isCaughtUp = !hasWaitedInVain && (await awaitCommitIndexes(run, nodes));
  if (outcome === 'overloaded' || outcome === 'progressing') {
    await recordCommitLag(run, nodes, outcome);
  }
  const replicas = nodes.filter((node) => run.replicas.nodes.has(node));
  const mayCompare = replicas.length > 0 && (isCaughtUp || run.replicas.hasDiverged);
  const doReplicasAgree = !mayCompare || (await compareReplicas(run, replicas));
  return isCaughtUp && doReplicasAgree && (await compareMembers(run, nodes));
}

/**
 * Records an `unread` event, which says that the final reads did not finish. Returns whether some
 * read kept failing for at least half of the recovery timeout. If none did, the reads may just have
 * been too slow.
 */
function recordUnread(run: Run, calls: readonly Call[], beginNs: number): boolean {
  const { cluster, options, traits } = run;
  const failuresByRead = new Map<string, Call[]>();
  for (const call of calls.filter(({ node }) => !isDamaged(run, node))) {
    const read = [call.node, call.f, ...call.keys].join(' ');
    // A timeout is no failure if the operation may wait for another client, as with a lock.
    const isBlocked = call.completion.error?.code === 'timeout' && traits.mayBlock(call);
    if (call.outcome === 'failed' && !isBlocked) {
      addToList(failuresByRead, read, call);
    } else {
      failuresByRead.delete(read);
    }
  }

  const failures = [...failuresByRead.values()]
    .filter(({ length }) => length >= minReadAttempts)
    .filter((attempts) => attempts.at(-1)!.beginNs - attempts[0]!.beginNs >= (options.recoveryTimeoutMs / 2) * 1e6)
    .flat();
  const durationNs = cluster.clock.nowNs() - beginNs;
  recordEvent(run.record, 'unread', { durationNs, failing: summarizeFailures(failures, calls) });
  return failures.length > 0;
}

/**
 * Performs the final reads. If the workload allows replicas to lag (`converges`), the reads are
 * repeated until no value is missing. Otherwise the outcome is `converged` once all have succeeded.
 */
async function readNodes(run: Run, nodes: readonly string[]): Promise<ConvergenceOutcome> {
  const { ending, record, cluster, context } = run;
  context.onWait?.('the reads to succeed');
  const workload = withFinalReads(run.workload, ending.kind === 'reads' ? ending.readIndexes : null);
  if (run.workloadDefinition.converges !== true || nodes.length === 0) {
    const deadline = run.crashes.shortenIfDead(run.machine.deadline(run.options.recoveryTimeoutMs));
    const isRead = await finishWorkload(
      workload,
      { nodes, clock: cluster.clock },
      run.perform,
      deadline,
      context.onWait,
    );
    return isRead ? 'converged' : 'unresponsive';
  }

  beginEvent(record, 'convergence');
  const outcome = await awaitConvergence(run, workload, nodes);
  endEvent(record, 'convergence', outcome);
  return outcome;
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
