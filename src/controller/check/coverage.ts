// Did a run test what was requested? One with too few operations or faults proves nothing, even if
// it has no anomalies. But a shrunk run is short by design, so it owes only one fault, if it has
// any.

import { asSentence, formatElapsed, formatList, plural } from '../../base/format.ts';
import { countFaultsAndActions } from '../../checker/health/actions.ts';
import { coverageWarnings, notTried } from '../../checker/health/fault-coverage.ts';
import { extractFaults } from '../../checker/health/faults.ts';
import type { MachineLoad } from '../../checker/health/machine.ts';
import { type RequestedLoad, requireMinSuccesses } from '../../checker/health/min-successes.ts';
import { missedRateWarnings } from '../../checker/health/missed-rate.ts';
import { type CheckerResult, type FaultRecord, type Results, toWarnings, type Warning } from '../../checker/verdict.ts';
import { isEarlyEnd } from '../../history/early-end.ts';
import { isRoleStep, type PlayedEpisode } from '../../history/episode.ts';
import { eventsOf, findMalformedEvent, firstEvent, lastEvent } from '../../history/events.ts';
import { evidenceOf, faultEventOf } from '../../history/fault-events.ts';
import { type History, nemesisOperations } from '../../history/history.ts';
import { plannedCases } from '../../nemesis/hard-cases/cases.ts';
import { isFaultStep } from '../../nemesis/player/fault-steps.ts';
import { formatNemeses, isModule, namedCases, nemesisKinds, traitsOf } from '../../nemesis/spec.ts';
import { injectsFaults, needsPoints } from '../scenarios/unavailable-faults.ts';
import { hasStepwiseEpisodes, isShrunk, machinesOf, type RunSpec, strikesOnePoint } from '../spec/run-spec.ts';

/** The parts of a verdict that say where a run fell short of its request. */
interface Shortfalls {
  /** Makes the result of the progress check unknown if too few operations succeeded. */
  requireLoad(progress: CheckerResult): CheckerResult;
  /** Says why these faults are not the requested ones, or returns null if they are. */
  missingFaults(faults: readonly FaultRecord[]): string | null;
  warnings(faults: readonly FaultRecord[]): Warning[];
  notTried?(): string[];
}

export function shortfallsOf(spec: RunSpec, history: History, machine: MachineLoad): Shortfalls {
  if (isShrunk(spec)) {
    return { requireLoad: (progress) => progress, missingFaults: () => null, warnings: () => [] };
  }
  const requested = spec.nemeses.map(({ name }) => name).filter((name) => !isModule(name));
  return {
    requireLoad: (progress) => requireMinSuccesses(progress, requestedLoad(spec, history, machine)),
    missingFaults: (faults) => describeMissingFaults(spec, history, faults),
    warnings: (faults) => {
      const injected = faults.map(({ nemesis }) => nemesis);
      const isStepwise = hasStepwiseEpisodes(spec);
      // A sweep says by its points what it has left out.
      const undrawn = requested.filter((name) => spec.source === 'random' && !injected.includes(name));
      const sentences = isStepwise
        ? episodeWarnings(spec, history, undrawn)
        : missedRateWarnings(history, spec.rate, machine);
      const expected = isStepwise ? injected : [...requested, ...injected];
      return [
        ...toWarnings('coverage', [...unusedNemesisWarnings(spec), ...sentences]),
        ...coverageWarnings(expected, machinesOf(spec), faults, history, nemesisKinds),
      ];
    },
    notTried: () => notTried(history, spec.finalRestart).map(({ line }) => line),
  };
}

/** `--nemesis` says what may occur, so a scenario need not use all of it. */
export function unusedNemesisWarnings({ given, nemeses, scenario }: RunSpec): string[] {
  const unused = given.nemeses.filter(({ name }) => !nemeses.some((used) => used.name === name));
  const advice = 'the scenarios standard and timed use every nemesis';
  return unused.length === 0 ? [] : [`the scenario ${scenario} leaves out ${formatNemeses(unused)}; ${advice}`];
}

/** Counts the episodes that were played to their end, as in `6 episodes` or `2 of 6 episodes`. */
export function countEpisodes({ episodes = 0 }: RunSpec, history: History): string {
  const played = eventsOf(history, 'episode').filter(({ value }) => !value.isCutShort).length;
  return played < episodes ? `${played} of ${plural(episodes, 'episode')}` : plural(played, 'episode');
}

function episodeWarnings(spec: RunSpec, history: History, undrawn: readonly string[]): string[] {
  const { episodes, plannedEpisodes, timeLimitMs } = spec;
  const { value: last, time: endNs = 0 } = lastEvent(history, 'episode') ?? {};
  const isOutOfTime = endNs >= timeLimitMs * 1e6;
  if (episodes === undefined ? isOutOfTime : last?.number === episodes && !last.isCutShort) {
    const sentence = `the episodes left out ${formatList([...new Set(undrawn)])} faults; try more --seeds`;
    return undrawn.length > 0 && plannedEpisodes === undefined ? [sentence] : [];
  }
  // Episodes also end early if the cluster is stuck or the run is stopped, which is reported
  // anyway.
  return isOutOfTime ? [`there was time for only ${countEpisodes(spec, history)}; set a longer --time-limit`] : [];
}

/**
 * Adds the hard cases that the run should have played but did not, so that the verdict says why.
 */
export function withUnplayedCases(spec: RunSpec, history: History, played: Results['hardCases'] = []) {
  const isPlanned = ['in-turn', 'hard-cases'].includes(spec.source) && spec.plannedEpisodes === undefined;
  const hasReplicas = spec.system.kind === 'replicated' && spec.nodes.length > 2;
  const planned = new Set(isPlanned && hasReplicas ? plannedCases(spec.nemeses).map(({ hardCase }) => hardCase) : []);
  const groups = eventsOf(history, 'group').map(({ value }) => value);
  const led = new Set(eventsOf(history, 'node-role').map(({ value }) => value.role === 'leader' && value.group));
  const shards = groups.filter(({ name, isCoordinator }) => !isCoordinator && led.has(name));
  // Hard cases are not played in a coordinator, so its elections do not count.
  const coordinators = groups.filter(({ isCoordinator }) => isCoordinator).map(({ name }) => name);
  const hasElections =
    spec.system.timing !== null ||
    eventsOf(history, 'episode').some(
      ({ value: { failoversMs, group = '' } }) => failoversMs.length > 0 && !coordinators.includes(group),
    );
  const areSmall = shards.length > 0 && shards.every(({ members }) => members.length < 3);
  const areAllNeeded = shards.length > 0 && shards.every(({ members, quorum }) => members.length <= quorum);
  const withoutElection = areAllNeeded
    ? 'no group with a leader can lose a member'
    : 'no election was seen after the loss of a node';
  const reason = hasElections ? 'the faults ended first' : withoutElection;
  const outcome = areSmall ? 'no group with a leader has three members' : reason;
  const unplayed = [...planned]
    .filter(({ name }) => !played.some((each) => each.name === name))
    .map(({ name, title }) => ({ name, title, reached: false, outcome, faults: [] }));
  return played.length + unplayed.length > 0 ? [...played, ...unplayed] : undefined;
}

/**
 * Returns the requested load: its duration and its rate in operations per second. The duration is
 * shorter if the run was interrupted.
 */
function requestedLoad({ timeLimitMs, rate }: RunSpec, history: History, machine: MachineLoad): RequestedLoad {
  const end = firstEvent(history, 'recovery') ?? history.at(-1);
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
export function checkFaults(spec: RunSpec, history: History, shortfalls: Shortfalls): CheckerResult | null {
  if (spec.unavailableFaults !== undefined && !injectsFaults(spec.nemeses)) {
    return unknown("none of the scenario's faults can be injected here; choose others with --nemesis");
  }
  const plansNoFault = spec.plannedEpisodes?.every(
    ({ steps }) => !steps.some((step) => !isRoleStep(step) || isFaultStep(step.kind)),
  );
  if (spec.nemeses.length === 0 || plansNoFault) {
    return null;
  }

  const faults = extractFaults(history);
  const missing = shortfalls.missingFaults(faults);
  if (missing !== null || faults.length === 0) {
    return unknown(missing ?? `${formatNemeses(spec.nemeses)} was requested, but the run ended before the first fault`);
  }
  const reason = `the run had ${countFaultsAndActions(faults)}`;
  const missed = strikesOnePoint(spec) ? describeMissedStrikes(history) : missedCrashPoints(history)?.reason;
  return missed === undefined
    ? { valid: true, reason, anomalies: [] }
    : { valid: true, reason: `${reason}, but ${missed}`, hasCaveat: true, anomalies: [] };
}

function describeMissedStrikes(history: History): string | undefined {
  const outcomes = eventsOf(history, 'episode').flatMap(({ value }) => value.isReached ?? []);
  const count = outcomes.filter((isReached) => !isReached).length;
  return count === 0 ? undefined : `${count} of ${plural(outcomes.length, 'point')} were not reached in time`;
}

/**
 * A run must have had at least one whole random episode, hard case, crash point or strike, if it
 * asks for such.
 */
function describeMissingFaults(spec: RunSpec, history: History, faults: readonly FaultRecord[]) {
  const { nemeses, source } = spec;
  if (source === 'random' && eventsOf(history, 'episode')[0]?.value.isCutShort) {
    const hasFailed = eventsOf(history, 'not-tried').some(({ value }) => value.some(isEarlyEnd));
    return `the run ended before its first episode did${hasFailed ? '' : '; omit --time-limit, or raise it'}`;
  }
  const played = eventsOf(history, 'episode').map(({ value }) => value);
  // A shrunk sweep may have kept only a survey.
  const plansStrike = spec.plannedEpisodes?.some(({ sweep }) => sweep?.strike !== undefined) ?? true;
  const owesStrike = (needsPoints(spec) && plansStrike) || played.some(({ isReached }) => isReached !== undefined);
  if (owesStrike && !played.some(({ isReached, isCutShort }) => isReached && !isCutShort)) {
    return describeUnstruck(spec, played);
  }
  const named = nemeses.flatMap(namedCases);
  const results = played.map(({ hardCase }) => hardCase);
  const unplayed = named.filter((name) => !results.some((result) => result?.name === name && !result.isOutOfTime));
  if (unplayed.length > 0) {
    return `case= asks for ${formatList(unplayed)}, but there was no time for that, or no election; omit --time-limit, or raise it`;
  }

  // A few misses are normal, because a node may be idle or dead.
  const missed = missedCrashPoints(history);
  if (missed?.areAll) {
    return missed.reason;
  }
  // A strike is injected when the node reaches a breakpoint, such as a certain file operation or
  // log line.
  const needsStrike = nemeses.some((nemesis) => traitsOf(nemesis).demandsStrikes);
  return needsStrike && !faults.some((fault) => fault.action?.reached)
    ? 'no fault was injected during an action, because no breakpoint was reached'
    : null;
}

function describeUnstruck({ episodes }: RunSpec, played: readonly PlayedEpisode[]): string {
  if (played.some(({ isReached }) => isReached === false)) {
    return 'the sweep struck no point, because no node reached one in time';
  }
  return played.length === episodes && played.every(({ isCutShort }) => !isCutShort)
    ? 'the sweep found no point that its strikes suit'
    : 'the run ended before the sweep had finished a strike';
}

/**
 * Some faults crash a node just before a chosen disk call, the *crash point*. They record that call
 * in `stoppedAt`, or null if the node never reached it. Returns null if no crash point was missed.
 */
function missedCrashPoints(history: History) {
  const crashPoints = nemesisOperations(history)
    .filter((operation) => faultEventOf(operation) !== null)
    .map((operation) => evidenceOf(operation).observed?.stoppedAt)
    .filter((stoppedAt) => stoppedAt !== undefined);
  const count = crashPoints.filter((stoppedAt) => stoppedAt === null).length;
  const share = `${count} of ${plural(crashPoints.length, 'crash point')}`;
  const reason = `${share} were not reached in time, because the node made too few disk calls`;
  return count === 0 ? null : { reason, areAll: count === crashPoints.length };
}

/** An interrupted run is incomplete, so it is never valid. */
export function checkInterruption(history: History): CheckerResult | undefined {
  const stop = firstEvent(history, 'stopped');
  return (
    stop && unknown(`the run was stopped by a signal after ${formatElapsed(stop.time ?? 0)}, before it had finished`)
  );
}

/** A run that found an anomaly early may have ended because of it, so it is never valid. */
export function requireConfirmation(results: Results, history: History): Results {
  const early = results.valid === true ? lastEvent(history, 'anomaly') : undefined;
  if (early === undefined) {
    return results;
  }
  const reason = `the whole history does not confirm what a check during the run found: ${early.value.sentence}`;
  const checkers = { run: unknown(reason), ...results.checkers };
  return { ...results, valid: 'unknown', summary: asSentence(reason), checkers, quotedCheckers: ['run'] };
}

/** A run with a malformed event is never valid, because the other checkers skip that event. */
export function checkEvents(history: History): CheckerResult | undefined {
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
