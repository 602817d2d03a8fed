// One run of a test, on any backend. Each phase is a function in `phases/`, and they share a `Run`.
// The run decides no verdict: it records all that happens in the history, which `check/` reads.
//
// In a simulation, the history that a seed produces depends on the order in which promise
// continuations run. So adding an `await` can keep stored runs from replaying exactly.
// `test/controller/stored-runs.test.ts` detects that.

import { collectEvidence } from './phases/evidence.ts';
import { actAndReadAgain, closeAndReadAgain, readFinalState, recover, restartAndReadAgain } from './phases/finish.ts';
import { awaitPendingWork } from './phases/hangs.ts';
import { applyLoadAndFaults } from './phases/load.ts';
import { shutDownGracefully } from './phases/shutdown.ts';
import { needsClientCheck, requireInjectable, startCluster, startMonitors, verifyClients } from './phases/start.ts';
import type { RunContext } from './run-context.ts';
import { Run } from './run-state.ts';
/**
 * Executes a run, from cluster startup through the final reads. The caller is responsible for
 * stopping the cluster and checking the history. Rejects if the cluster cannot be started or a
 * fault cannot be injected or healed. Such errors are failures of the harness, not of the system
 * under test.
 */
export async function executeRun(context: RunContext): Promise<void> {
  requireInjectable(context);
  const run = new Run(context);
  try {
    const isUp = await startCluster(run);
    if (!isUp) {
      return;
    }
    startMonitors(run);
    if (needsClientCheck(run)) {
      await verifyClients(run);
    }

    await applyLoadAndFaults(run);

    // Shrinking removes the phases that a failure does not need. So a shrunk run may end right
    // after the load (`cut-off`), or once the nodes have recovered (`recovery`).
    if (run.ending.kind === 'recovery') {
      await recover(run);
    } else if (run.ending.kind !== 'cut-off') {
      const recoveredNodes = await recover(run);
      const state = await readFinalState(run, recoveredNodes);
      const hasPassedClosing = await closeAndReadAgain(run, recoveredNodes, state);
      const isComplete = hasPassedClosing && (await actAndReadAgain(run, recoveredNodes));
      // Look for hanging requests before the restart, which would end them. Only a simulation has
      // an `inspector` to list them. If an earlier phase has failed, `isComplete` is false, and the
      // wait, the shutdown and the restart are all skipped.
      const work = isComplete ? (run.cluster.inspector?.pendingWork() ?? []) : [];
      const hasWorkEnded = work.length === 0 || (await awaitPendingWork(run, work));
      const wasShutDown = isComplete && (await shutDownGracefully(run));
      const hasRestarted = isComplete && hasWorkEnded && (await restartAndReadAgain(run, { wasShutDown }));
      // The graceful shutdown may have flushed data that a kill would lose. So write again, and
      // restart once more, this time without a shutdown.
      if (wasShutDown && hasRestarted && (await closeAndReadAgain(run, recoveredNodes, 'complete'))) {
        await restartAndReadAgain(run);
      }
    }

    await collectEvidence(run);
  } finally {
    await run.close();
  }
}
