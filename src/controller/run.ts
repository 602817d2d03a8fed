// One run of a test, on any backend. Each phase is a function in `phases/`, and they share a `Run`.
// The run gives no verdict: it records all that happens in the history, which `check/` reads.
//
// In a simulation, the history that a seed produces depends on the order in which promise
// continuations run. So adding an `await` can keep stored runs from replaying exactly.
// `test/controller/stored-runs.test.ts` detects that.

import { wholeCluster } from '../cluster/reports.ts';
import { commonRules, rulesOf } from './kinds.ts';
import { collectEvidence } from './phases/evidence.ts';
import {
  closingActions,
  closingLoad,
  type FinalPhase,
  finalReads,
  finalRestart,
  readsBeforeClosing,
  recovery,
} from './phases/finish.ts';
import { applyLoadAndFaults } from './phases/load.ts';
import { requireInjectable, startCluster, startMonitors, verifyClients } from './phases/start.ts';
import { checkForSeveralLeaders } from './phases/startup-checks.ts';
import type { RunContext } from './run-context.ts';
import { Run } from './run-state.ts';
import type { Ending } from './shrunk-run.ts';

/**
 * The phases that follow the faults. An ordinary run has the `whole` list, unless it is `decided`
 * during the load. A shrunk run has only what its failure needs. The list stops at the first
 * failure, since a later phase could hide it.
 */
const finalPhases: Record<Ending['kind'] | 'decided', readonly FinalPhase[]> = {
  whole: [recovery, readsBeforeClosing, closingLoad, closingActions, phaseOfKind, finalRestart],
  decided: [recovery, finalReads],
  'without-closing': [recovery, finalReads, phaseOfKind, finalRestart],
  reads: [recovery, finalReads, commonRules.awaitPendingWork],
  recovery: [recovery],
  'cut-off': [],
};

/**
 * Executes a run, from cluster startup through the final reads. The caller is responsible for
 * stopping the cluster and checking the history. Rejects if the cluster cannot be started or a
 * fault cannot be injected or healed. Such errors are failures of the harness, not of the system
 * under test.
 */
export async function executeRun(context: RunContext): Promise<void> {
  requireInjectable(context);
  // Operations may still complete while the caller stops the cluster. The history ends before that,
  // so that it is the same whether or not the run is stored.
  let isClosed = false;
  const run = new Run({ ...context, record: (operation) => (isClosed ? undefined : context.record(operation)) });
  try {
    const isUp = await startCluster(run);
    if (!isUp) {
      return;
    }
    startMonitors(run);
    if (context.cluster.system.tuning?.skipSetupChecks !== true) {
      await verifyClients(run);
    }
    if (context.cluster.groups.claimantsOf(wholeCluster).length > 1) {
      await checkForSeveralLeaders(run);
    }

    await applyLoadAndFaults(run);
    for (const phase of finalPhases[run.isDecided && run.ending.kind === 'whole' ? 'decided' : run.ending.kind]) {
      if (!(await phase(run))) {
        break;
      }
    }
    await collectEvidence(run);
  } finally {
    await run.close();
    isClosed = true;
  }
}

/**
 * The phase that the system's kind adds. A shutdown in it may have flushed data that a kill would
 * lose. So the nodes then start and get new writes, before the final restart kills them.
 */
function phaseOfKind(run: Run): Promise<boolean> {
  return rulesOf(run.options.system.kind).finalPhase(run, async () => {
    const hasRestarted = await finalRestart(run, { wasShutDown: true });
    return hasRestarted && (run.ending.kind !== 'whole' || (await closingLoad(run)));
  });
}
