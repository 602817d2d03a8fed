// The phases after the faults, which `run.ts` lists. Each changes something and settles the
// cluster. The final state is read after each change, because the next one could hide damage: new
// writes may overwrite a lost write, and an action or a restart may get a stuck node going.

import { cancellableSleep } from '../../base/ports/clock.ts';
import { servingNodes } from '../../cluster/cluster.ts';
import { beginEvent, endEvent } from '../../history/events.ts';
import { finishReplacement } from '../../nemesis/faults/replacement.ts';
import type { Run } from '../run-state.ts';
import { actionsWorkAgain } from '../settle/actions.ts';
import { settleFinalChecks } from '../settle/final-checks.ts';
import { deadKeysAreServed, groupConditions } from '../settle/groups-serve.ts';
import { loadIsServed } from '../settle/load.ts';
import { nodesServe, replacementFailed } from '../settle/nodes-serve.ts';
import { settleReads } from '../settle/reads.ts';
import { commitIndexesCatchUp, digestsAgree, replicaConditions } from '../settle/replicas.ts';
import { type Condition, settle } from '../settle/settle.ts';
import { settleSubscriptions } from '../settle/subscriptions.ts';
import { cutPowerAfterWrites } from './final-power-cut.ts';

/** A phase after the faults. It resolves to whether the run goes on to the next one. */
export type FinalPhase = (run: Run) => Promise<boolean>;

/**
 * Ends the load, and waits until every node serves a client. Those that do are read in any case.
 */
export async function recovery(run: Run): Promise<boolean> {
  const { cluster, record } = run;
  run.context.onPhase('recovering');
  // The operator's actions, which later phases repeat, are not for a coordinator.
  cluster.groups.resetFocus();

  // Do not wait for pending operations yet. Recovery is tested with new operations, so pending ones
  // that succeed do not count.
  const clientsStopped = run.clients.stop();
  // A run that has been shrunk to its final reads does not wait for the nodes.
  if (run.ending.kind !== 'reads') {
    await settleNodes(run, 'faults');
  }

  // Record which machines the nodes are connected to, since faults cannot affect connections that
  // leave the cluster. Every node has just served a client, so all its connections are open.
  if (cluster.system.tuning?.skipSetupChecks !== true) {
    beginEvent(record, 'connections');
    endEvent(record, 'connections', await cluster.connections().catch(() => []));
  }

  await clientsStopped;
  return true;
}

/** Reads the final state. The run goes on if that is complete on all nodes. */
export async function finalReads(run: Run): Promise<boolean> {
  await awaitQuietTime(run);
  return isComplete(run, await readFinalState(run));
}

/**
 * Like `finalReads`, but goes on if the reads were only slow, or only damaged nodes are down. The
 * closing load can still find an anomaly then.
 */
export async function readsBeforeClosing(run: Run): Promise<boolean> {
  await awaitQuietTime(run);
  const state = await readFinalState(run);
  const { requiredNodes, recoveredNodes, interrupt } = run;
  const hasRecovered = requiredNodes.length > 0 && requiredNodes.every((node) => recoveredNodes.includes(node));
  return state !== 'failed' && hasRecovered && !interrupt.requested;
}

/** Resumes the load until a long streak of operations is served without a failure. */
export async function closingLoad(run: Run): Promise<boolean> {
  run.context.onPhase('closing load');
  const isServed = await settleWithin(run, 'closing', [loadIsServed(run), ...deadKeysAreServed(run)]);
  await run.rethrowWorkloadFailure();
  // Read again even after a failure, or the checkers could report the new writes as lost.
  return (await finalReads(run)) && isServed;
}

/** Repeats the operator's actions, such as snapshots, that have worked earlier in the run. */
export async function closingActions(run: Run): Promise<boolean> {
  const conditions = run.faults.mayHaveCorruptedFiles ? [] : actionsWorkAgain(run);
  if (conditions.length === 0) {
    return true;
  }
  const haveWorked = await settleWithin(run, 'closing-actions', conditions);
  await run.rethrowWorkloadFailure();
  return isComplete(run, await readFinalState(run)) && haveWorked;
}

/**
 * Kills and restarts all nodes, if the system should survive that, because a node that serves from
 * memory hides what is wrong with its files. Dependencies keep running, because a node is not
 * required to start while its database is down.
 */
export async function finalRestart(run: Run, { wasShutDown = false } = {}): Promise<boolean> {
  const { cluster, record, options } = run;
  // A node whose files a fault has corrupted may rightly refuse to start.
  if (options.finalRestart !== 'all' || run.interrupt.requested || run.faults.mayHaveCorruptedFiles) {
    return false;
  }

  run.context.onPhase('final restart');
  const nodes = servingNodes(cluster);
  beginEvent(record, 'final-restart', nodes);
  await (options.finalPowerCut === undefined || wasShutDown
    ? Promise.all(nodes.map((node) => cluster.kill(node)))
    : cutPowerAfterWrites(run, nodes, options.finalPowerCut));
  await Promise.all(nodes.map((node) => cluster.restart(node)));
  endEvent(record, 'final-restart', nodes);

  await settleNodes(run, 'restart');
  return isComplete(run, await readFinalState(run));
}

/** `incomplete`: the reads ran out of time, although none of them kept failing. */
type FinalState = 'complete' | 'incomplete' | 'failed';

/**
 * Settles, in this order: the workload's final reads, the replicas, the system's own final checks,
 * and the clients' subscriptions. Nodes that have not recovered are left out, as they would only
 * time out.
 */
async function readFinalState(run: Run): Promise<FinalState> {
  const nodes = run.recoveredNodes;
  const { convergence, keepFailing } = await settleReads(run);

  // If the reads have waited for a replica in vain, do not wait again. Only note how far it is.
  const hasWaitedInVain = convergence !== 'settled' && convergence !== 'unresponsive';
  const doReplicasAgree = !hasWaitedInVain && (await settles(run, replicaConditions(run, nodes)));
  if (convergence === 'overloaded' || convergence === 'progressing') {
    await settle(run, [commitIndexesCatchUp(run, nodes)], { onGaps: () => convergence });
  }
  // The report of a divergence says at which indexes the replicas ended.
  if (!doReplicasAgree && run.groupMonitors.hasDiverged) {
    await settle(run, [digestsAgree(run, nodes)]);
  }

  // Final checks and subscriptions may depend on any node's work.
  const areAllUp = nodes.length === servingNodes(run.cluster).length && !run.crashes.isClusterDead;
  const doChecksHold = !areAllUp || (await settleFinalChecks(run));
  if (keepFailing || !doReplicasAgree || !doChecksHold) {
    return 'failed';
  }
  if (convergence !== 'settled') {
    return 'incomplete';
  }
  const hasSubscriptions = areAllUp && run.workload.subscriptions !== undefined;
  return !hasSubscriptions || (await settleSubscriptions(run)) ? 'complete' : 'failed';
}

function isComplete({ cluster, recoveredNodes, interrupt }: Run, state: FinalState): boolean {
  return state === 'complete' && recoveredNodes.length === servingNodes(cluster).length && !interrupt.requested;
}

/** Waits until the nodes and the groups serve clients, and sets `run.recoveredNodes`. */
async function settleNodes(run: Run, after: 'faults' | 'restart'): Promise<void> {
  // A fault may have been in the middle of replacing a node. Finishing that is part of healing, so
  // the recovery timeout starts afterwards.
  const unreplaced = await finishReplacement(run.cluster, run.recoveryDeadline());
  const replacement = unreplaced === undefined ? [] : [replacementFailed(unreplaced)];
  await settleWithin(run, 'recovery', [
    nodesServe(run, after, unreplaced?.node),
    ...replacement,
    ...groupConditions(run),
  ]);
}

/** Settles, and marks that time in the history, so that checkers know where final reads begin. */
async function settleWithin(
  run: Run,
  phase: 'recovery' | 'closing' | 'closing-actions',
  conditions: readonly Condition[],
): Promise<boolean> {
  beginEvent(run.record, phase);
  const isSettled = await settles(run, conditions);
  endEvent(run.record, phase, undefined);
  return isSettled;
}

async function settles(run: Run, conditions: readonly Condition[]): Promise<boolean> {
  return (await settle(run, conditions)).outcome === 'settled';
}

async function awaitQuietTime({ cluster, options, interrupt, context, crashes, recoveredNodes }: Run): Promise<void> {
  const { quietTimeMs = 0 } = options;
  if (quietTimeMs > 0 && recoveredNodes.length > 0 && !interrupt.requested && !crashes.isClusterDead) {
    context.onPhase('quiet time');
    const sleeper = cancellableSleep(cluster.clock);
    const unsubscribe = interrupt.onRequest(() => sleeper.cancel());
    await sleeper.sleep(quietTimeMs);
    unsubscribe();
  }
  context.onPhase('final reads');
}
