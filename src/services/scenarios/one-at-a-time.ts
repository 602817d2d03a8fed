// Plans a service's default single run. A fault excuses the errors during it and for a while after
// it (checks/disruptions.ts), so overlapping faults would excuse what one of them provokes. Each
// nemesis therefore gets a *slot* of its own, and the fault that excuses least goes first.

import { scheduleOptions } from '../../nemesis/schedule.ts';
import { type NemesisSpec, nemesisSpec } from '../../nemesis/spec.ts';
import { allows, withNemesisOptions } from '../../planning/allowed-faults.ts';
import type { Plan, ScenarioRun } from '../../planning/scenario.ts';
import { optionalDependenciesOf, optionalFailoverMs } from '../../system/dependencies.ts';
import { withDependencyFaults } from './dependency-faults.ts';
import { fallbackOpTimeoutMs } from './plans.ts';

/** The time before the first slot, which shows how the service behaves without faults. */
const warmUpMs = 2000;
/** A slot of this length has one fault of about 5 s. A longer slot repeats the fault. */
const usualSlotMs = 7000;
const minSlotMs = 3000;

/**
 * Plans `specs` and the faults of the dependencies. A run without a time limit lasts at least
 * `usualMs`. The first slot is longer by `failoverMs`, so that its fault can test that promise.
 * Returns null if there is nothing to keep apart, or if the user's time limit is too short for it.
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
  if (open.length < (outage === null ? 2 : 1) || slotMs < minSlotMs) {
    return null;
  }

  const everyMs = Math.min(slotMs, usualSlotMs);
  const period = { every: everyMs / 1000, for: Math.floor((everyMs * 5) / 7) / 1000 };
  const startS = (slot: number): number => (beginMs + (slot === 0 ? 0 : failoverMs + slot * slotMs)) / 1000;
  const nemeses = all.map((spec) => {
    const slot = open.indexOf(spec);
    return slot < 0 ? spec : withNemesisOptions(spec, { ...period, from: startS(slot), until: startS(slot + 1) });
  });
  return outage === null
    ? { nemeses, timeLimitMs }
    : { nemeses: [outage.nemesis, ...nemeses], timeLimitMs, opTimeoutMs: fallbackOpTimeoutMs };
}

/** Cuts off the optional dependencies until a request that waits for them must have timed out. */
function optionalOutage(run: ScenarioRun) {
  const nodes = optionalDependenciesOf(run.system).join('+');
  if (nodes === '' || !allows(run, 'partition')) {
    return null;
  }
  // The clients may all be waiting for an excused timeout when the time to fall back ends. The
  // outage outlasts that timeout and the next one.
  const atMs = warmUpMs + 1000;
  const forMs = (run.system.failoverMs ?? optionalFailoverMs) + 2 * fallbackOpTimeoutMs[1];
  return { nemesis: nemesisSpec('partition', { nodes, at: atMs / 1000, for: forMs / 1000 }), endMs: atMs + forMs };
}
