// A fault plan is the faults of a run with their times and targets. Replay and shrinking read it
// from a history, and inject it in place of the nemeses.

import { UsageError } from '../base/errors.ts';
import { cancellableSleep, toDelayMs } from '../base/ports/clock.ts';
import { isMonitored } from '../cluster/inspector.ts';
import { statusTimeoutsMs } from '../cluster/view.ts';
import { declarationOf, faultEventOf } from '../history/fault-events.ts';
import type { Operation } from '../history/operation.ts';
import { injectAndHeal, type NamedFault, queryLeader } from './inject.ts';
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
}

/**
 * Injects each fault in a plan at its scheduled time. `originNs` is the run's start time on the
 * cluster's clock.
 */
export function replayFaults(plan: readonly PlannedFault[], ports: FaultDeps, originNs: number): RunningNemesis {
  const { clock } = ports.cluster;
  const sleeper = cancellableSleep(clock);
  const sleepUntil = (timeNs: number): Promise<void> => sleeper.sleep(toDelayMs(originNs + timeNs - clock.nowNs()));

  const runFault = async (planned: PlannedFault): Promise<void> => {
    // The history records who was leader when a fault began. In a monitored simulation, that is
    // known at once. Otherwise the nodes must be queried, so start early enough for the query to
    // finish before the fault is due.
    const leadMs = isMonitored(ports.cluster) ? 0 : statusTimeoutsMs.brief;
    await sleepUntil(planned.startNs - leadMs * 1e6);
    const leader = await queryLeader(ports);
    // Do not sleep if the fault is already due. Even a sleep of 0 ms would let another fault be
    // healed first, so that two back-to-back faults would have a gap between them.
    if (clock.nowNs() < originNs + planned.startNs) {
      await sleepUntil(planned.startNs);
    }
    if (sleeper.isCancelled) {
      return;
    }

    const fault = getNemesisKind(planned.nemesis, ports.userNemeses).createFault(planned.target, ports.cluster);
    await injectAndHeal(ports, { ...planned, fault, leader }, () => sleepUntil(planned.stopNs));
  };

  return { run: async () => void (await Promise.all(plan.map(runFault))), stop: () => sleeper.cancel() };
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

      const stop = events.find((event) => event.phase === 'healing' && event.fault === fault);
      return {
        name: fault,
        nemesis: start.nemesis,
        target,
        startNs: start.time,
        stopNs: stop?.time ?? endNs,
      };
    });
}
