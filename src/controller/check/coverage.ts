// Did a run test what was requested? One with too few operations or faults proves nothing, even if
// it has no anomalies. But a shrunk run is short by design, so it owes only one fault, if it has
// any.

import { formatElapsed, plural } from '../../base/format.ts';
import { countFaultsAndActions } from '../../checker/health/actions.ts';
import { coverageWarnings, notTried } from '../../checker/health/fault-coverage.ts';
import { extractFaults } from '../../checker/health/faults.ts';
import type { MachineLoad } from '../../checker/health/machine.ts';
import { type RequestedLoad, requireMinSuccesses } from '../../checker/health/min-successes.ts';
import { missedRateWarnings } from '../../checker/health/missed-rate.ts';
import {
  asSentence,
  type CheckerResult,
  type FaultRecord,
  formatList,
  type Results,
  toWarnings,
  type Warning,
} from '../../checker/verdict.ts';
import { eventsOf, findMalformedEvent, isEvent, lastEvent } from '../../history/events.ts';
import { evidenceOf, faultEventOf } from '../../history/fault-events.ts';
import type { Operation } from '../../history/operation.ts';
import { isFaultStep } from '../../nemesis/episodes/steps.ts';
import { action, demandsStrikes } from '../../nemesis/faults/action.ts';
import { formatNemeses, isModule, requestedFaultCount } from '../../nemesis/spec.ts';
import { fallbacks } from '../scenarios/table.ts';
import { injectsFaults } from '../scenarios/unavailable-faults.ts';
import { isShrunk, machinesOf, type RunSpec } from '../spec/run-spec.ts';

/** The parts of a verdict that say where a run fell short of its request. */
interface Shortfalls {
  /** Makes the result of the progress check unknown if too few operations succeeded. */
  requireLoad(progress: CheckerResult): CheckerResult;
  /** Says why these faults are not the requested ones, or returns null if they are. */
  missingFaults(faults: readonly FaultRecord[]): string | null;
  warnings(faults: readonly FaultRecord[]): Warning[];
  notTried?(): string[];
}

export function shortfallsOf(spec: RunSpec, history: readonly Operation[], machine: MachineLoad): Shortfalls {
  if (isShrunk(spec)) {
    return { requireLoad: (progress) => progress, missingFaults: () => null, warnings: () => [] };
  }
  const requested = spec.nemeses.map(({ name }) => name).filter((name) => !isModule(name));
  return {
    requireLoad: (progress) => requireMinSuccesses(progress, requestedLoad(spec, history, machine)),
    missingFaults: (faults) => describeMissingFaults(spec, history, faults),
    warnings: (faults) => {
      const injected = faults.map(({ nemesis }) => nemesis);
      // Episodes use the full rate only now and then, and each draws only a few kinds of faults.
      const [sentences, expected] =
        spec.episodes === undefined
          ? [missedRateWarnings(history, spec.rate, machine), [...requested, ...injected]]
          : [
              episodeWarnings(
                spec,
                history,
                requested.filter((name) => !injected.includes(name)),
              ),
              injected,
            ];
      return [...toWarnings('coverage', sentences), ...coverageWarnings(expected, machinesOf(spec), faults, history)];
    },
    notTried: () => notTried(history, spec.finalRestart).map(({ line }) => line),
  };
}

/** Counts the episodes that were played to their end, as in `6 episodes` or `2 of 6 episodes`. */
export function countEpisodes(requested: number, history: readonly Operation[]): string {
  const played = eventsOf(history, 'episode').filter(({ value }) => !value.isCutShort).length;
  return `${played < requested ? `${played} of ` : ''}${plural(requested, 'episode')}`;
}

function episodeWarnings(spec: RunSpec, history: readonly Operation[], undrawn: readonly string[]): string[] {
  const { episodes = 0, plannedEpisodes, timeLimitMs } = spec;
  const { value: last, time: endNs = 0 } = lastEvent(history, 'episode') ?? {};
  if (last?.number === episodes && !last.isCutShort) {
    const sentence = `the episodes left out ${formatList([...new Set(undrawn)])} faults; try more --episodes`;
    return undrawn.length > 0 && plannedEpisodes === undefined ? [sentence] : [];
  }
  // Episodes also end early if the cluster is stuck or the run is stopped, which is reported
  // anyway.
  const share = countEpisodes(episodes, history);
  return endNs >= timeLimitMs * 1e6 ? [`the time limit left room for only ${share}; raise --time-limit`] : [];
}

/**
 * Returns the requested load: its duration and its rate in operations per second. The duration is
 * shorter if the run was interrupted.
 */
function requestedLoad(
  { timeLimitMs, rate }: RunSpec,
  history: readonly Operation[],
  machine: MachineLoad,
): RequestedLoad {
  const end = history.find((operation) => isEvent(operation, 'recovery')) ?? history.at(-1);
  const endNs = end?.time ?? 0;
  // If the run completed too few operations, blame the machine only if overload cost more than a
  // quarter of the run's time.
  return {
    seconds: Math.min(timeLimitMs / 1e3, endNs / 1e9),
    rate,
    isMachineTooBusy: machine.stalledNs(0, endNs) > endNs / 4,
  };
}

/** Checks that the requested faults happened. Returns null if none were requested. */
export function checkFaults(
  spec: RunSpec,
  history: readonly Operation[],
  shortfalls: Shortfalls,
): CheckerResult | null {
  if (spec.unavailableFaults !== undefined && spec.scenario === fallbacks.single.name && !injectsFaults(spec.nemeses)) {
    return unknown('none of the default faults can be injected here; choose others with --nemesis');
  }
  const plansNoFault = spec.plannedEpisodes?.every(({ steps }) => !steps.some(({ kind }) => isFaultStep(kind)));
  if (spec.nemeses.length === 0 || plansNoFault) {
    return null;
  }

  const faults = extractFaults(history);
  const missing = shortfalls.missingFaults(faults);
  if (missing !== null || faults.length === 0) {
    return unknown(missing ?? `${formatNemeses(spec.nemeses)} was requested, but the run ended before the first fault`);
  }
  const reason = `the run had ${countFaultsAndActions(faults)}`;
  const missed = missedCrashPoints(history);
  return missed === null
    ? { valid: true, reason, anomalies: [] }
    : { valid: true, reason: `${reason}, but ${missed.reason}`, hasCaveat: true, anomalies: [] };
}

/** If a number of faults was requested, each must have happened, and at the requested moment. */
function describeMissingFaults(
  { nemeses, episodes }: RunSpec,
  history: readonly Operation[],
  faults: readonly FaultRecord[],
) {
  if (episodes !== undefined && eventsOf(history, 'episode')[0]?.value.isCutShort) {
    return 'the run ended before its first episode did; omit --time-limit, or raise it';
  }
  const requested = requestedFaultCount(nemeses);
  if (requested !== null && faults.length < requested) {
    const share = `${faults.length} of ${plural(requested, 'fault')}`;
    return `only ${share} were injected, because time ran out or the nodes accepted no writes`;
  }
  // A few misses are normal, because a node may be idle or dead. They make the verdict unknown only
  // if all crash points were missed, or the user asked for an exact number of faults.
  const missed = missedCrashPoints(history);
  if (missed !== null && (requested !== null || missed.areAll)) {
    return missed.reason;
  }
  // A strike is injected when the node reaches a breakpoint, such as a certain file operation or
  // log line.
  const needsStrike = nemeses.some(({ name, options }) => name === action.name && demandsStrikes(options));
  return needsStrike && !faults.some((fault) => fault.action?.reached)
    ? 'no fault was injected during an action, because no breakpoint was reached'
    : null;
}

/**
 * Some faults crash a node just before a chosen disk call, the *crash point*. They record that call
 * in `stoppedAt`, or null if the node never reached it. Returns null if no crash point was missed.
 */
function missedCrashPoints(history: readonly Operation[]) {
  const crashPoints = history
    .filter((operation) => faultEventOf(operation) !== null)
    .map((operation) => evidenceOf(operation).observed?.stoppedAt)
    .filter((stoppedAt) => stoppedAt !== undefined);
  const count = crashPoints.filter((stoppedAt) => stoppedAt === null).length;
  const share = `${count} of ${plural(crashPoints.length, 'crash point')}`;
  const reason = `${share} were not reached in time, because the node made too few disk calls`;
  return count === 0 ? null : { reason, areAll: count === crashPoints.length };
}

/** An interrupted run is incomplete, so it is never valid. */
export function checkInterruption(history: readonly Operation[]): CheckerResult | undefined {
  const stop = history.find((operation) => isEvent(operation, 'stopped'));
  return (
    stop && unknown(`the run was stopped by a signal after ${formatElapsed(stop.time ?? 0)}, before it had finished`)
  );
}

/** A run that found an anomaly early may have ended because of it, so it is never valid. */
export function requireConfirmation(results: Results, history: readonly Operation[]): Results {
  const early = results.valid === true ? lastEvent(history, 'anomaly') : undefined;
  if (early === undefined) {
    return results;
  }
  const reason = `the whole history does not confirm what a check during the run found: ${early.value.sentence}`;
  const checkers = { run: unknown(reason), ...results.checkers };
  return { ...results, valid: 'unknown', summary: asSentence(reason), checkers, quotedCheckers: ['run'] };
}

/** A run with a malformed event is never valid, because the other checkers skip that event. */
export function checkEvents(history: readonly Operation[]): CheckerResult | undefined {
  const event = findMalformedEvent(history);
  const remedy = 'check the original history, with the version of raft-chaos that recorded it';
  return event && unknown(`operation ${event.index} is a malformed ${event.f} event; ${remedy}`);
}

/**
 * If no fault of some kind took effect, a valid verdict says nothing about that kind. The summary
 * says so, because it is easy to overlook in the details.
 */
export function ineffectiveFaultsNote({ valid, faults }: Results): string {
  const kinds = [...new Set(faults.map(({ nemesis }) => nemesis))];
  const ineffective = kinds.filter((kind) => !faults.some(({ nemesis, effective }) => nemesis === kind && effective));
  return valid === true && ineffective.length > 0 ? ` However, no ${ineffective.join(' or ')} fault took effect.` : '';
}

function unknown(reason: string): CheckerResult {
  return { valid: 'unknown', reason, anomalies: [] };
}
