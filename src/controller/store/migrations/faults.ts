// In a history of version 0, only random episodes say how to play them again. Its other faults
// belong to no episode, and came from schedules that no longer exist.

import { episodesOf } from '../../../history/events.ts';
import type { Operation } from '../../../history/operation.ts';
import { assumedElectionMs, settleAfter } from '../../../nemesis/sources/source.ts';
import { faultStepsOf, loadPeriodOf } from '../../fault-steps.ts';
import { type RunSpec, withPlayedEpisodes } from '../../spec/run-spec.ts';

/** Returns a spec with the episodes of such a history, or else with its faults at their times. */
export function withRecordedFaults(spec: RunSpec, history: readonly Operation[]): RunSpec {
  if (spec.plannedEpisodes !== undefined) {
    return spec;
  }
  if (spec.source === 'random') {
    return episodesOf(history).length > 0 ? withPlayedEpisodes(spec, history) : spec;
  }
  const { allowsOvertime: _, ...others } = spec;
  const [startNs, endNs] = loadPeriodOf(history);
  const steps = [...faultStepsOf(history), settleAfter({ for: 'end' })];
  return {
    ...others,
    source: 'timed',
    // `case=` would demand hard cases, of which only the faults are left.
    nemeses: spec.nemeses.map(({ name, options }) => ({ name, options: spec.source === 'hard-cases' ? {} : options })),
    timeLimitMs: Math.max(spec.timeLimitMs, Math.ceil((endNs - startNs) / 1e6)),
    plannedEpisodes: [{ electionMs: spec.system.timing?.electionTimeoutMs[1] ?? assumedElectionMs, steps }],
  };
}
