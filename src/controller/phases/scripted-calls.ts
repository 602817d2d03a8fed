// Besides injecting faults, nemeses ask nodes for their status, restrict the load and settle the
// cluster. All of that changes a simulation's course, so it is recorded for a script, and replayed.

import { AsyncLocalStorage } from 'node:async_hooks';
import { faultEventOf } from '../../history/fault-events.ts';
import type { FaultDeps, RunningNemesis } from '../../nemesis/ports.ts';
import type { Run } from '../run-state.ts';
import type { ScriptedCall } from '../script.ts';
import { staysStuck } from './between-faults.ts';

/** Creates nemeses whose calls are reported to the run's recorder. */
export function recordCalls(run: Run, ports: FaultDeps, create: (ports: FaultDeps) => RunningNemesis): RunningNemesis {
  const { clients, sequencer } = run;
  // Monitors, faults and settling repeat their own status requests, so those must be told apart.
  const isScheduling = new AsyncLocalStorage<boolean>();
  run.cluster.view.statusListeners.unshift((node, timeoutMs) => {
    if (isScheduling.getStore()) {
      run.noteCall({ kind: 'status', node, timeoutMs });
    }
  });

  const nemeses = create({
    ...ports,
    withinFault: (work) => isScheduling.run(false, work),
    record: (operation) => {
      const event = faultEventOf({ process: 'nemesis', ...operation });
      if (event !== null) {
        run.context.recorder?.onFault(event, sequencer.rank);
      }
      ports.record(operation);
    },
    staysStuck: (isCaughtUp) => {
      run.noteCall({ kind: 'settle', isCaughtUp });
      return isScheduling.run(false, () => staysStuck(run, isCaughtUp));
    },
    load: {
      restrict: (limit) => {
        run.noteCall({ kind: 'restrict', limit });
        clients.restrict(limit);
      },
      throttle: (share) => clients.throttle(share),
      requestCount: (node) => clients.requestCount(node),
    },
  });
  return {
    run: () => isScheduling.run(true, () => nemeses.run()),
    stop: () => {
      // An enabled storage slows down every promise of the process.
      isScheduling.disable();
      nemeses.stop();
    },
  };
}

export function replayCall(run: Run, call: ScriptedCall): Promise<void> {
  return run.cluster.clock.promise((resolve, reject) => {
    run.at(call.atNs, call.rank, () => void perform(run, call).then(resolve, reject));
  });
}

async function perform(run: Run, call: ScriptedCall): Promise<void> {
  if (call.kind === 'status') {
    void run.cluster.view.status(call.node, call.timeoutMs);
  } else if (call.kind === 'restrict') {
    run.clients.restrict(call.limit);
  } else if (call.kind === 'end-early') {
    run.isDecided = true;
  } else if (call.kind === 'stop-clients') {
    void run.clients.stop();
  } else if (call.kind === 'settle') {
    await staysStuck(run, call.isCaughtUp);
  }
}
