import { UsageError } from '../base/errors.ts';
import { cancellableSleep, toDelayMs } from '../base/ports/clock.ts';
import type { Operation } from '../history/operation.ts';
import { type FaultPorts, inflict, leaderTimeoutMs, type NamedFault, type RunningNemesis, whoLeads } from './rounds.ts';
import { kindNamed } from './spec.ts';

/** A fault from an earlier run, to be replayed at the same point in a new run. */
export interface PlannedFault extends NamedFault {
  /** The start times of the fault's injection and healing, in nanoseconds since the start of the run. */
  readonly startNs: number;
  readonly stopNs: number;
}

/** Injects each fault in a plan at its scheduled time. `originNs` is the run's start time on the cluster's clock. */
export function plannedFaults(plan: readonly PlannedFault[], ports: FaultPorts, originNs: number): RunningNemesis {
  const { clock } = ports.cluster;
  const sleeper = cancellableSleep(clock);
  const until = (momentNs: number): Promise<void> => sleeper.sleep(toDelayMs(originNs + momentNs - clock.nowNs()));
  const one = async (planned: PlannedFault): Promise<void> => {
    // If finding the leader requires querying the nodes, start the query early enough for it to finish before the fault is due.
    if (ports.cluster.inspectLeader === null) await until(planned.startNs - leaderTimeoutMs * 1e6);
    else await until(planned.startNs);
    const known = await whoLeads(ports);
    await until(planned.startNs);
    if (sleeper.isCancelled) return;
    const fault = kindNamed(planned.nemesis, ports.userNemeses).aim(planned.target, ports.cluster);
    await inflict(ports, { ...planned, fault, ...known }, () => until(planned.stopNs));
  };
  const run = async (): Promise<void> => {
    await Promise.all(plan.map(one));
  };
  return { run, stop: () => sleeper.cancel() };
}

/**
 * Extracts the faults from a run's history. A fault with no recorded end lasts until the end of the run. Throws a UsageError if details are missing.
 */
export function planOf(history: readonly Operation[]): readonly PlannedFault[] {
  const ofNemesis = history.filter(({ process, type }) => process === 'nemesis' && type === 'invoke');
  const endNs = history.at(-1)?.time ?? 0;
  return ofNemesis
    .filter(({ f }) => f.startsWith('start-'))
    .map((start): PlannedFault => {
      const { fault, target } = (start.value ?? {}) as { fault?: unknown; target?: unknown };
      if (typeof fault !== 'string' || typeof target !== 'object' || target === null || start.time === undefined) {
        throw new UsageError('bad-plan', `operation ${start.index} lacks the fault, its target or its time`, {
          remedy: 'Replay a run that this version has made.',
        });
      }
      const stop = ofNemesis.find(
        ({ f, value }) => f.startsWith('stop-') && (value as { fault?: unknown })?.fault === fault,
      );
      return {
        name: fault,
        nemesis: start.f.slice('start-'.length),
        target: target as NamedFault['target'],
        startNs: start.time,
        stopNs: stop?.time ?? endNs,
      };
    });
}
