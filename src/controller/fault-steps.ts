// Turns the faults of a history into steps that inject them again, at the same times and nodes.

import type { FaultStep } from '../history/episode.ts';
import { isEventStart, lastEvent } from '../history/events.ts';
import { declarationOf, faultEventOf } from '../history/fault-events.ts';
import type { Operation } from '../history/operation.ts';

export type TimedFault = FaultStep & { readonly atMs: number; readonly forMs: number };

/** When the load and the faults began and ended. */
export function loadPeriodOf(history: readonly Operation[]): readonly [startNs: number, endNs: number] {
  const end = history.find((operation) => isEventStart(operation, 'recovery')) ?? history.at(-1);
  return [lastEvent(history, 'first-operations')?.time ?? 0, end?.time ?? 0];
}

export function faultStepsOf(history: readonly Operation[]): TimedFault[] {
  const [startNs, endNs] = loadPeriodOf(history);
  const events = history.flatMap((operation) => {
    const event = faultEventOf(operation);
    return event === null ? [] : { ...operation, ...event };
  });
  const timesNs = new Map(events.map(({ phase, fault, time }) => [`${phase} ${fault}`, time]));
  return events
    .filter(({ phase, time = 0 }) => phase === 'injecting' && time <= endNs)
    .map((start) => {
      const [injectedNs = endNs, healingNs = endNs] = ['injected', 'healing'].map((phase) =>
        timesNs.get(`${phase} ${start.fault}`),
      );
      const { target = {}, group } = declarationOf(start);
      return {
        // A nanosecond later, the fault follows whatever has caused it.
        atMs: ((start.time ?? 0) - startNs + 1) / 1e6,
        forMs: Math.max(0, healingNs - injectedNs) / 1e6,
        kind: 'fault',
        nemesis: start.nemesis,
        target,
        ...(group !== undefined && { group }),
      };
    });
}
