// The verdict of a run. The workload's checkers say whether the clients saw correct results. Those
// added here say whether the cluster stayed healthy, and whether the run tested what was requested.
// None of them needs the cluster, so a stored run can be checked again.
//
// A run with a *script* (`spec.script`) executes a fixed list of operations and faults, usually the
// result of shrinking a failed run.
//
// A run reads its final state several times. `atEachFinalState` checks the history up to each of
// those rounds, because later writes or a restart may hide damage. Its second argument is true if a
// valid history has only valid prefixes, which then need no check.

import { formatElapsed, plural } from '../../base/format.ts';
import { recordOf } from '../../base/value-checks.ts';
import { analyzeHistory } from '../../checker/analyze.ts';
import type { Checker } from '../../checker/compose.ts';
import { checkCorruptResults } from '../../checker/corrupt-results.ts';
import { countFaultsAndActions } from '../../checker/health/actions.ts';
import { closingWarnings } from '../../checker/health/closing.ts';
import {
  type CrashOrigins,
  checkCrashes,
  restartWarnings,
  unlessKilledExternally,
} from '../../checker/health/crashes.ts';
import { checkDriverErrors } from '../../checker/health/driver-errors.ts';
import type { ServerErrors } from '../../checker/health/failed-requests.ts';
import { coverageWarnings, notTried, skippedFeatures } from '../../checker/health/fault-coverage.ts';
import { extractFaults } from '../../checker/health/faults.ts';
import { checkFinalChecks } from '../../checker/health/final-checks.ts';
import { atEachFinalState } from '../../checker/health/final-restart.ts';
import { checkHangs, waitWarnings } from '../../checker/health/hangs.ts';
import { checkLogMatches, logWarnings } from '../../checker/health/log-patterns.ts';
import { MachineLoad } from '../../checker/health/machine.ts';
import { type RequestedLoad, requireMinSuccesses } from '../../checker/health/min-successes.ts';
import { missedRateWarnings } from '../../checker/health/missed-rate.ts';
import { checkProgress, defaultMaxOutageMs } from '../../checker/health/progress.ts';
import { checkRecovery, damageWarnings, withStuckNodesUnrecovered } from '../../checker/health/recovery.ts';
import { checkReplicas } from '../../checker/health/replicas.ts';
import { twoLeaderWarnings } from '../../checker/health/two-leaders.ts';
import { checkSubscriptions } from '../../checker/log/subscriptions.ts';
import { checkedTraces, checkProtocol, describeStatusRules, uncheckedRules } from '../../checker/protocol.ts';
import type { CheckerResult, Results } from '../../checker/verdict.ts';
import { findMalformedEvent, isEvent, lastEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { action, demandsStrikes } from '../../nemesis/faults/action.ts';
import { formatNemeses, isModule, requestedFaultCount } from '../../nemesis/spec.ts';
import { delayToleranceOf } from '../monitors/load-monitor.ts';
import { fallbackNames } from '../scenarios/table.ts';
import { describeUnavailable, injectsFaults } from '../scenarios/unavailable-faults.ts';
import { type Definitions, workloadOf } from '../spec/definitions.ts';
import { machinesOf, type RunSpec } from '../spec/run-spec.ts';
import { describeServers } from '../spec/servers.ts';
import { checkService } from './check-service.ts';
import type { ResourceLimits } from './search-limits.ts';
import { rejectUnusedLimits, workloadCheckers } from './workload-checkers.ts';

/** The user's workload, if the run had one, and the limits for a checker's search. */
interface CheckRunOptions extends Pick<Definitions, 'workload'>, ResourceLimits {
  readonly crashOrigins?: CrashOrigins;
  readonly serverErrors?: ServerErrors;
}

type Checkers = Readonly<Record<string, Checker>>;

/** Checks a run, and returns the contents of its `results.json`. */
export function checkRun(
  spec: RunSpec,
  history: readonly Operation[],
  { crashOrigins, serverErrors, ...workloadOptions }: CheckRunOptions = {},
): Results {
  const machine = new MachineLoad(history, delayToleranceOf(spec));
  const service = checkService(spec, history, machine, serverErrors);
  const corruptResults = checkCorruptResults(history);

  // Every output lists the checks in this order, so causes come before their consequences.
  const checkers = {
    ...interruptionCheckers(history),
    ...malformedEventCheckers(history),
    ...protocolCheckers(spec, history),
    ...(corruptResults && { results: () => corruptResults }),
    ...correctnessCheckers(spec, workloadOptions),
    ...healthCheckers(spec, history, machine, crashOrigins),
    ...service.checkers,
    ...evidenceCheckers(spec, history),
  };
  const results = analyzeHistory(history, checkers, machine);

  return {
    ...results,
    // `recovery` also fails if the final reads show that a node never caught up.
    checkers: withStuckNodesUnrecovered(results),
    summary: results.summary + ineffectiveFaultsNote(results),
    servers: spec.system.servers && describeServers(spec.system),
    notTried: spec.script === null ? notTried(history, spec.finalRestart).map(({ line }) => line) : undefined,
    unavailableFaults: spec.unavailableFaults?.map(({ faults, reason }) => ({ faults, reason })),
    errors: service.errors,
    warnings: [...service.warnings, ...collectWarnings(spec, history, results)],
  };
}

/** An interrupted run is incomplete, so it is never valid. */
function interruptionCheckers(history: readonly Operation[]): Checkers {
  const stop = history.find((operation) => isEvent(operation, 'stopped'));
  if (stop === undefined) {
    return {};
  }
  const reason = `the run was stopped by a signal after ${formatElapsed(stop.time ?? 0)}, before it had finished`;
  return { run: () => ({ valid: 'unknown', reason, anomalies: [] }) };
}

/** A run with a malformed event is never valid, because the other checkers skip that event. */
function malformedEventCheckers(history: readonly Operation[]): Checkers {
  const event = findMalformedEvent(history);
  if (event === undefined) {
    return {};
  }
  const reason = `operation ${event.index} is a malformed ${event.f} event; check the original history, with the version of raft-chaos that recorded it`;
  return { events: () => ({ valid: 'unknown', reason, anomalies: [] }) };
}

/**
 * Checks Raft's invariants and the agreement of replicas. The invariants are checked only if the
 * run saw the nodes' states, through an observer (`watched`), traces or status requests.
 */
function protocolCheckers(spec: RunSpec, history: readonly Operation[]): Checkers {
  const isObserved =
    spec.watched ||
    lastEvent(history, 'broken-rule') !== undefined ||
    checkedTraces(history) !== undefined ||
    describeStatusRules(history) !== null;
  const replicas = checkReplicas(history, spec.system.comparesBytes);
  return { ...(isObserved && { protocol: checkProtocol }), ...(replicas && { replicas: () => replicas }) };
}

/** The workload's checkers. A time limit in `limits` overrides the run's `checkTimeoutMs`. */
function correctnessCheckers(spec: RunSpec, { workload, ...limits }: CheckRunOptions): Checkers {
  const definition = workloadOf(spec, { workload });
  rejectUnusedLimits(definition, limits);
  const checkers = workloadCheckers(definition, { timeMs: spec.checkTimeoutMs, ...limits }, spec.system);
  return Object.fromEntries(
    Object.entries(checkers).map(([name, check]) => [name, atEachFinalState(check, name === 'linearizability')]),
  );
}

function healthCheckers(
  spec: RunSpec,
  history: readonly Operation[],
  machine: MachineLoad,
  crashOrigins: CrashOrigins | undefined,
): Checkers {
  const crashes: Checker = (operations) => checkCrashes(operations, crashOrigins);
  const recovery: Checker = (operations) => unlessKilledExternally(checkRecovery(operations, machine), history);
  return {
    crashes: atEachFinalState(crashes, true),
    progress: () => checkRunProgress(spec, history, machine),
    recovery: atEachFinalState(recovery, true),
  };
}

function checkRunProgress(spec: RunSpec, history: readonly Operation[], machine: MachineLoad): CheckerResult {
  // Simulated nodes start at once. A real process needs seconds on a busy machine, so it may take
  // up to the recovery timeout to start.
  const startMs = spec.backend === 'docker' ? spec.recoveryTimeoutMs : 0;
  const progress = unlessKilledExternally(checkProgress(history, progressTimeoutMs(spec), machine, startMs), history);

  // A run must also complete enough operations to be meaningful, but a script is short by design.
  return spec.script === null ? requireMinSuccesses(progress, requestedLoad(spec, history, machine)) : progress;
}

/** Returns the checkers that apply only to some runs, depending on what the run recorded. */
function evidenceCheckers(spec: RunSpec, history: readonly Operation[]): Checkers {
  const logs = lastEvent(history, 'node-logs');
  const driverErrors = checkDriverErrors(history);
  const expectedErrors = expectedErrorsOf(spec);
  const hangs = checkHangs(history, expectedErrors);

  const checkers: Record<string, Checker> = {};
  if (hasFinalChecks(spec)) {
    checkers['finalChecks'] = atEachFinalState(checkFinalChecks, false);
  }
  if (lastEvent(history, 'subscriptions') !== undefined) {
    checkers['subscriptions'] = atEachFinalState(checkSubscriptions, true);
  }
  if (hangs !== null) {
    checkers['hangs'] = () => hangs;
  }
  if (logs !== undefined) {
    checkers['logs'] = () => checkLogMatches(logs.value);
  }
  if (driverErrors !== null) {
    checkers['drivers'] = () => driverErrors;
  }
  // The run has the default scenario, but this machine could inject none of its faults.
  if (spec.unavailableFaults !== undefined && spec.scenario === fallbackNames.single && !injectsFaults(spec.nemeses)) {
    const reason = 'none of the default faults can be injected here; choose others with --nemesis';
    checkers['faults'] = () => ({ valid: 'unknown', reason, anomalies: [] });
  } else if (spec.nemeses.length > 0) {
    checkers['faults'] = () => checkFaultsInjected(spec, history);
  }
  return checkers;
}

/**
 * If no fault of some kind took effect, a valid verdict says nothing about that kind. The summary
 * says so, because it is easy to overlook in the details.
 */
function ineffectiveFaultsNote({ valid, faults }: Results): string {
  const kinds = [...new Set(faults.map(({ nemesis }) => nemesis))];
  const ineffective = kinds.filter((kind) => !faults.some(({ nemesis, effective }) => nemesis === kind && effective));
  return valid === true && ineffective.length > 0 ? ` However, no ${ineffective.join(' or ')} fault took effect.` : '';
}

function expectedErrorsOf({ system }: RunSpec): RegExp[] {
  return system.expectedErrors.map(({ source, flags }) => new RegExp(source, flags));
}

function collectWarnings(spec: RunSpec, history: readonly Operation[], { anomalies, faults }: Results): string[] {
  const areTwoLeadersProven = anomalies.some(({ kind }) => kind === 'election-safety');
  const twoLeaders = areTwoLeadersProven ? [] : twoLeaderWarnings(history);

  return [
    ...twoLeaders,
    ...(spec.unavailableFaults ?? []).map(describeUnavailable),
    ...logWarnings(lastEvent(history, 'node-logs')?.value.suspicious),
    ...damageWarnings(history),
    ...closingWarnings(history),
    ...waitWarnings(history, expectedErrorsOf(spec)),
    ...new Set(faults.flatMap(({ warnings = [] }) => warnings)),
    ...singleRunWarnings(spec, history, faults),
    ...skippedFeatures(history),
  ];
}

/**
 * Returns the warnings that a swarm omits for its individual runs. In a swarm, other runs cover
 * what one run has missed, and node restarts are reported once for all runs.
 */
export function singleRunWarnings(spec: RunSpec, history: readonly Operation[], faults: Results['faults']): string[] {
  const requested = spec.nemeses.map(({ name }) => name).filter((name) => !isModule(name));
  const nemeses = [...requested, ...faults.map(({ nemesis }) => nemesis)];
  const machine = new MachineLoad(history, delayToleranceOf(spec));
  return [
    ...uncheckedRules(history),
    ...restartWarnings(history),
    // A script has few operations and faults by design.
    ...(spec.script === null ? missedRateWarnings(history, spec.rate, machine) : []),
    ...(spec.script === null ? coverageWarnings(nemeses, machinesOf(spec), faults, history) : []),
  ];
}

/** A failover may need several elections, because votes can split. */
const electionsPerFailover = 5;
const longerThanAnyRunMs = 1e9;

/**
 * Whether the run must perform the system's own checks of its final state (`finalChecks`). A shrunk
 * run that ends before the final reads has no final state.
 */
function hasFinalChecks({ system, script }: RunSpec): boolean {
  return system.hasFinalChecks === true && script?.ending.kind !== 'cut-off' && script?.ending.kind !== 'recovery';
}

/**
 * How long a healthy majority may go without making progress after a fault. Longer than any run if
 * the system states no limit.
 */
function progressTimeoutMs({ system: { failoverMs, timing } }: RunSpec): number {
  if (timing === null) {
    return failoverMs ?? longerThanAnyRunMs;
  }
  const [, maxElectionTimeoutMs] = timing.electionTimeoutMs;
  return failoverMs ?? Math.max(defaultMaxOutageMs, electionsPerFailover * maxElectionTimeoutMs);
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

/**
 * Checks that the requested faults happened. A run without them proves nothing, even if it has no
 * anomalies. If a number of faults was requested, each must have happened, and at the requested
 * moment.
 */
function checkFaultsInjected(spec: RunSpec, history: readonly Operation[]): CheckerResult {
  const faults = extractFaults(history);
  const count = faults.length;
  const requested = spec.script === null ? requestedFaultCount(spec.nemeses) : null;

  // Some faults crash a node just before a chosen disk call, the *crash point*. They record that
  // call in `stoppedAt`, or null if the node never reached it.
  const crashPoints = history
    .filter(({ process }) => process === 'nemesis')
    .map(({ value }) => recordOf(value)['observed'])
    .map((observed) => recordOf(observed)['stoppedAt'])
    .filter((stoppedAt) => stoppedAt !== undefined);
  const missedCount = crashPoints.filter((stoppedAt) => stoppedAt === null).length;

  if (requested !== null && count < requested) {
    const share = `${count} of ${plural(requested, 'fault')}`;
    const reason = `only ${share} were injected, because time ran out or the nodes accepted no writes`;
    return { valid: 'unknown', reason, anomalies: [] };
  }
  const missedShare = `${missedCount} of ${plural(crashPoints.length, 'crash point')}`;
  const missed = `${missedShare} were not reached in time, because the node made too few disk calls`;
  // A few misses are normal, because a node may be idle or dead. They make the verdict unknown only
  // if all crash points were missed, or the user asked for an exact number of faults.
  const isMissDecisive = requested !== null || missedCount === crashPoints.length;
  if (spec.script === null && missedCount > 0 && isMissDecisive) {
    return { valid: 'unknown', reason: missed, anomalies: [] };
  }
  // A strike is injected when the node reaches a breakpoint, such as a certain file operation or
  // log line.
  const needsStrike = spec.nemeses.some(({ name, options }) => name === action.name && demandsStrikes(options));
  if (spec.script === null && needsStrike && !faults.some((fault) => fault.action?.reached)) {
    return {
      valid: 'unknown',
      reason: 'no fault was injected during an action, because no breakpoint was reached',
      anomalies: [],
    };
  }
  if (count > 0) {
    const reason = `the run had ${countFaultsAndActions(faults)}`;
    return missedCount === 0
      ? { valid: true, reason, anomalies: [] }
      : { valid: true, reason: `${reason}, but ${missed}`, hasCaveat: true, anomalies: [] };
  }
  const reason = `${formatNemeses(spec.nemeses)} was requested, but the run was stopped before the first fault`;
  return { valid: 'unknown', reason, anomalies: [] };
}
