// Plans a service's default single run. A fault excuses the errors during it and for a while after
// it (checks/disruptions.ts), so overlapping faults would excuse what one of them provokes. Each
// nemesis therefore gets a *slot* of its own, and the fault that excuses least goes first.

import { scheduleOptions } from '../../nemesis/schedule.ts';
import { type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';
import { allows, withNemesisOptions } from '../../planning/allowed-faults.ts';
import type { Plan, ScenarioRun } from '../../planning/scenario.ts';
import { optionalDependenciesOf } from '../../system/dependencies.ts';
import { withDependencyFaults } from './dependency-faults.ts';
import { optionalOutageTiming } from './plans.ts';

/** The time before the first slot, which shows how the service behaves without faults. */
const warmUpMs = 2000;
/** A slot of this length has one fault of about 5 s. A longer slot repeats the fault. */
const usualSlotMs = 7000;
const minSlotMs = 3000;

/**
 * Plans `specs` and the faults of the dependencies. A run without a time limit lasts at least
 * `usualMs`. The first slot is longer by `failoverMs`, so that its fault can test that promise.
 * If the user's time limit is too short for slots, only the outage of the optional dependencies is
 * kept apart. Returns null if nothing can be kept apart.
 */
export function oneAtATime(
  specs: readonly NemesisSpec[],
  run: ScenarioRun,
  { usualMs, failoverMs }: { readonly usualMs: number; readonly failoverMs: number },
): Plan | null {
  const outage = optionalOutage(run);
  const all = withDependencyFaults(specs, run);
  const open = all.filter(({ options }) => !Object.keys(options).some((name) => name in scheduleOptions));
  const beginMs = outage?.endMs ?? warmUpMs;
  const { timeLimitMs = Math.max(usualMs, beginMs + failoverMs + open.length * usualSlotMs) } = run.given;
  const slotMs = Math.floor((timeLimitMs - beginMs - failoverMs) / open.length);
  const hasSlots = open.length > 1 && slotMs >= minSlotMs;
  const restMs = timeLimitMs - beginMs;
  if (!hasSlots && (outage === null || restMs < minSlotMs)) {
    return null;
  }

  const everyMs = Math.min(hasSlots ? slotMs : restMs, usualSlotMs);
  const period = { every: everyMs / 1000, for: Math.floor((everyMs * 5) / 7) / 1000 };
  const startS = (slot: number): number => (beginMs + (slot === 0 ? 0 : failoverMs + slot * slotMs)) / 1000;
  const nemeses = all.map((spec) => {
    const slot = open.indexOf(spec);
    const limits = hasSlots ? { from: startS(slot), until: startS(slot + 1) } : { from: startS(0) };
    return slot < 0 ? spec : withNemesisOptions(spec, { ...period, ...limits });
  });
  return outage === null
    ? { nemeses, timeLimitMs }
    : { nemeses: [outage.nemesis, ...nemeses], timeLimitMs, opTimeoutMs: outage.opTimeoutMs };
}

/** Cuts off the optional dependencies until a request that waits for them must have timed out. */
function optionalOutage(run: ScenarioRun) {
  const nodes = optionalDependenciesOf(run.system).join('+');
  if (nodes === '' || !allows(run, 'partition')) {
    return null;
  }
  const atMs = warmUpMs + 1000;
  const { opTimeoutMs, forMs } = optionalOutageTiming(run);
  const nemesis = nemesisSpec('partition', { nodes, at: atMs / 1000, for: forMs / 1000 });
  return { nemesis, endMs: atMs + forMs, opTimeoutMs };
}
