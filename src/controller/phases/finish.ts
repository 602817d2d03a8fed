// The phases after the faults are healed: the cluster recovers, clients read what it has kept, and
// they read it again after a restart. A shrunk run leaves out some of them (see `ScriptEnding`).

import { cancellableSleep } from '../../base/ports/clock.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import type { ConvergenceOutcome } from '../../history/event-values.ts';
import { beginEvent, endEvent, recordEvent } from '../../history/events.ts';
import { finishReplacement } from '../../nemesis/faults/replacement.ts';
import { finishWorkload } from '../../workload/final-reads.ts';
import type { WorkloadRun } from '../../workload/workload.ts';
import type { Run } from '../run-state.ts';
import { awaitCommitIndexes, awaitConvergence, compareReplicas, recordCommitLag } from './convergence.ts';
import { runFinalChecks } from './final-checks.ts';
import { awaitRecovery } from './recovery.ts';
import { awaitSubscriptions } from './subscriptions.ts';
/** Ends the load, and waits for the cluster to recover. Resolves to the nodes that did. */
export async function recover(run: Run): Promise<readonly string[]> {
  const { cluster, record } = run;
  run.context.onPhase('recovering');

  // Do not wait for pending operations yet. Recovery is tested with new operations, so pending ones
  // that succeed do not count.
  const clientsStopped = run.clients.stop();
  const nodes = run.ending.kind === 'reads' ? servingNodes(cluster) : await awaitNodes(run);

  // Every node has just served a client, so all its connections are open.
  if (cluster.system.tuning?.skipSetupChecks !== true) {
    beginEvent(record, 'connections');
    endEvent(record, 'connections', await cluster.connections().catch(() => []));
  }

  await clientsStopped;
  return nodes;
}

/**
 * Performs the final reads and checks on the nodes that recovered. On others they would only time
 * out. Resolves to whether all nodes were read completely.
 */
export async function readFinalState(run: Run, nodes: readonly string[]): Promise<boolean> {
  const { cluster, interrupt, context } = run;
  if (run.ending.kind === 'recovery') {
    return false;
  }

  const { quietTimeMs = 0 } = run.options;
  if (quietTimeMs > 0 && nodes.length > 0 && !interrupt.requested && !run.crashes.isClusterDead) {
    context.onPhase('quiet time');
    const sleeper = cancellableSleep(cluster.clock);
    const unsubscribe = interrupt.onRequest(() => sleeper.cancel());
    await sleeper.sleep(quietTimeMs);
    unsubscribe();
  }

  context.onPhase('final reads');
  const isRead = await readAndCheck(run, nodes);
  return isRead && nodes.length === servingNodes(cluster).length;
}

/**
 * Kills and restarts all nodes, and repeats the final reads, because a node that serves from memory
 * hides what is wrong with its files. Dependencies keep running: a service need not start without
 * its database.
 */
export async function restartAndReadAgain(run: Run): Promise<void> {
  const { cluster, record } = run;
  const isWanted = run.options.finalRestart === 'all' && run.ending.kind === 'whole' && !run.interrupt.requested;
  // A node whose files a fault has damaged may rightly refuse to start.
  if (!isWanted || run.damagedNodes.size > 0) {
    return;
  }

  run.context.onPhase('final restart');
  const nodes = servingNodes(cluster);
  beginEvent(record, 'final-restart', nodes);
  await Promise.all(nodes.map((node) => cluster.kill(node)));
  await Promise.all(nodes.map((node) => cluster.restart(node)));
  endEvent(record, 'final-restart', nodes);

  const recoveredNodes = await awaitNodes(run);
  const isRead = await readAndCheck(run, recoveredNodes);
  // The check of convergence reports missing reads itself.
  if (!isRead && run.workloadDefinition.converges !== true) {
    recordEvent(record, 'unread-after-restart', null, null);
  }
}

async function awaitNodes({
  cluster,
  workload,
  perform,
  record,
  options,
  machine,
  crashes,
}: Run): Promise<readonly string[]> {
  const createDeadline = () => crashes.shortenIfDead(machine.deadline(options.recoveryTimeoutMs));
  // This is the last step of healing, so the time for the recovery begins after it.
  const unreplaced = await finishReplacement(cluster, createDeadline());
  return awaitRecovery(cluster, workload, perform, record, {
    timeoutMs: options.recoveryTimeoutMs,
    deadline: createDeadline(),
    unreplaced,
    restoresMembership: cluster.system.actions?.changeMembers !== undefined && unreplaced === undefined,
    crashes,
  });
}

async function readAndCheck(run: Run, nodes: readonly string[]): Promise<boolean> {
  const outcome = await readNodes(run, nodes);
  // If the reads have already waited for a replica in vain, a second wait would add nothing.
  const hasWaitedInVain = outcome !== 'converged' && outcome !== 'unresponsive';
  const isCaughtUp = !hasWaitedInVain && (await awaitCommitIndexes(run, nodes));
  if (outcome === 'overloaded' || outcome === 'progressing') {
    await recordCommitLag(run, nodes, outcome);
  }
  const replicas = nodes.filter((node) => run.replicas.nodes.has(node));
  const mayCompare = replicas.length > 0 && (isCaughtUp || run.replicas.hasDiverged);
  const areLevel = !mayCompare || (await compareReplicas(run, replicas));

  // An invariant may depend on work that a node which has not recovered still has to do.
  const areAllUp = nodes.length === servingNodes(run.cluster).length && !run.crashes.isClusterDead;
  if (run.options.system.hasFinalChecks && areAllUp) {
    await runFinalChecks(run);
  }
  const isComplete = outcome === 'converged' && isCaughtUp && areLevel;
  if (isComplete && areAllUp && run.workload.subscriptions !== undefined) {
    return awaitSubscriptions(run, () => readNodes(run, nodes));
  }
  return isComplete;
}

/** Performs the final reads. Unless replicas may lag, they count as converged if all succeed. */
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
