// A fault plan is the faults of a run with their times and targets. Replay and shrinking read it
// from a history, and inject it in place of the nemeses.

import { UsageError } from '../base/errors.ts';
import type { Timer } from '../base/ports/clock.ts';
import { isMonitored } from '../cluster/inspector.ts';
import { statusTimeoutsMs } from '../cluster/view.ts';
import { declarationOf, faultEventOf } from '../history/fault-events.ts';
import type { Operation } from '../history/operation.ts';
import { healFault, injectFault, type NamedFault, queryLeader } from './inject.ts';
import type { FaultDeps, RunningNemesis } from './ports.ts';
import { getNemesisKind } from './spec.ts';

/** A fault from an earlier run, to be replayed at the same point in a new run. */
export interface PlannedFault extends NamedFault {
  /**
   * The start times of the fault's injection and healing, in nanoseconds since the start of the
   * run.
   */
  readonly startNs: number;
  readonly stopNs: number;
  /** In a script, their places among the events of the same instant (controller/sequencer.ts). */
  readonly startRank?: number | undefined;
  readonly stopRank?: number | undefined;
}

/** Calls `action` at a time since the start of the run, and at a rank within that instant. */
export type ActAt = (atNs: number, rank: number | undefined, action: () => void) => Timer;

/** Injects each fault in a plan at its scheduled time. */
export function replayFaults(plan: readonly PlannedFault[], ports: FaultDeps, at: ActAt): RunningNemesis {
  const { cluster } = ports;
  const pending = new Set<() => void>();
  let isStopped = false;
  // The work begins without an `await`, which would let other things of that instant come first.
  const schedule = <Result>(atNs: number, rank: number | undefined, work: () => Promise<Result>) =>
    cluster.clock.promise<Result>((resolve, reject) => {
      const begin = (): void => {
        pending.delete(begin);
        timer.cancel();
        work().then(resolve, reject);
      };
      const timer = at(isStopped ? 0 : atNs, rank, begin);
      pending.add(begin);
    });

  const runFault = async (planned: PlannedFault): Promise<void> => {
    // The history records who was leader when a fault began. Real nodes are asked early enough to
    // respond before the fault is due. In a simulation, a request would change the run's course.
    const isReal = cluster.backend !== 'sim';
    const askNs = planned.startNs - statusTimeoutsMs.brief * 1e6;
    const reported = isReal ? await schedule(askNs, 0, () => queryLeader(ports)) : undefined;
    await schedule(planned.startNs, planned.startRank, async () => {
      if (isStopped) {
        return;
      }
      const leader = isReal ? reported : (cluster.view.triggers.leader() ?? (isMonitored(cluster) ? null : undefined));
      const fault = getNemesisKind(planned.nemesis, ports.userNemeses).createFault(planned.target, cluster);
      const injection = { ...planned, fault, leader };
      await injectFault(ports, injection);
      await schedule(planned.stopNs, planned.stopRank, () => healFault(ports, injection));
    });
  };

  const stop = (): void => {
    isStopped = true;
    for (const begin of pending) {
      begin();
    }
  };
  return { run: async () => void (await Promise.all(plan.map(runFault))), stop };
}

/**
 * Extracts the faults from a run's history. A fault with no recorded end lasts until the end of the
 * run. Throws a UsageError if details are missing.
 */
export function extractFaultPlan(history: readonly Operation[]): readonly PlannedFault[] {
  const events = history.flatMap((operation) => {
    const event = faultEventOf(operation);
    return event === null ? [] : { ...operation, ...event };
  });
  // The list is reversed so that the first attempt to heal a fault wins.
  const stops = new Map(
    events
      .toReversed()
      .filter(({ phase }) => phase === 'healing')
      .map((event) => [event.fault, event]),
  );
  const endNs = history.at(-1)?.time ?? 0;
  return events
    .filter(({ phase }) => phase === 'injecting')
    .map((start): PlannedFault => {
      const { fault, target } = declarationOf(start);
      if (fault === undefined || target === undefined || start.time === undefined) {
        throw new UsageError('bad-plan', `operation ${start.index} is missing the fault name, target or time`, {
          remedy: 'Replay a run that was recorded by this version of raft-chaos.',
        });
      }

      const stop = stops.get(fault);
      return {
        name: fault,
        nemesis: start.nemesis,
        target,
        startNs: start.time,
        stopNs: stop?.time ?? endNs,
      };
    });
}
