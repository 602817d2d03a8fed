import { formatElapsed, plural } from '../../base/format.ts';
import { recordOf } from '../../base/value-checks.ts';
import { analyzeHistory } from '../../checker/analyze.ts';
import {
  type CrashOrigins,
  checkCrashes,
  restartWarnings,
  unlessKilledExternally,
} from '../../checker/health/crashes.ts';
import { checkDriverErrors } from '../../checker/health/driver-errors.ts';
import { coverageWarnings, notTried, skippedFeatures } from '../../checker/health/fault-coverage.ts';
import { extractFaults } from '../../checker/health/faults.ts';
import { checkFinalChecks } from '../../checker/health/final-checks.ts';
import { aroundFinalRestart } from '../../checker/health/final-restart.ts';
import { checkLogMatches } from '../../checker/health/log-patterns.ts';
import { MachineLoad } from '../../checker/health/machine.ts';
import { type RequestedLoad, requireMinSuccesses } from '../../checker/health/min-successes.ts';
import { checkProgress, defaultMaxOutageMs } from '../../checker/health/progress.ts';
import { checkRecovery } from '../../checker/health/recovery.ts';
import { twoLeaderWarnings } from '../../checker/health/two-leaders.ts';
import { checkedTraces, checkProtocol, describeStatusRules, uncheckedRules } from '../../checker/protocol.ts';
import type { CheckerResult, Results } from '../../checker/verdict.ts';
import { isEvent, lastEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { formatNemeses, isModule, requestedFaultCount } from '../../nemesis/spec.ts';
import { delayToleranceOf } from '../monitors/load-monitor.ts';
import { type Definitions, workloadOf } from '../spec/definitions.ts';
import { machinesOf, type RunSpec } from '../spec/run-spec.ts';
import { describeServers } from '../spec/servers.ts';
import type { ResourceLimits } from './search-limits.ts';
import { workloadCheckers } from './workload-checkers.ts';

/**
 * Checks a run: whether the workload's history is correct, whether the cluster made progress and
 * recovered, and whether the run tested enough to be meaningful. `limits` bounds the time and
 * memory of a checker's search.
 */
export function checkRun(
  options: RunSpec,
  history: readonly Operation[],
  {
    workload,
    crashOrigins,
    ...limits
  }: Pick<Definitions, 'workload'> & ResourceLimits & { readonly crashOrigins?: CrashOrigins } = {},
): Results {
  const machine = new MachineLoad(history, delayToleranceOf(options));
  const driverErrors = checkDriverErrors(history);
  const stop = history.find((operation) => isEvent(operation, 'stopped'));
  const timeLimit = options.checkTimeoutMs === undefined ? {} : { timeMs: options.checkTimeoutMs };
  const definition = workloadOf(options, { workload });
  const own = Object.entries(workloadCheckers(definition, { ...timeLimit, ...limits }, options.system));
  const hasRules = options.watched || checkedTraces(history) !== undefined || describeStatusRules(history) !== null;
  const checkers = {
    ...(stop === undefined ? {} : { run: () => stoppedResult(options, stop) }),
    ...(hasRules ? { protocol: checkProtocol } : {}),
    ...Object.fromEntries(own.map(([name, check]) => [name, aroundFinalRestart(check, name === 'linearizability')])),
    // Check for crashes first, because a crash may explain a lack of progress or a failed recovery.
    crashes: aroundFinalRestart((operations) => checkCrashes(operations, crashOrigins), true),
    progress: (operations: readonly Operation[]) => {
      // Simulated nodes start at once. A real process needs seconds on a busy machine, so its start
      // gets the recovery timeout.
      const startMs = options.backend === 'docker' ? options.recoveryTimeoutMs : 0;
      const progress = unlessKilledExternally(
        checkProgress(operations, progressTimeoutMs(options), machine, startMs),
        history,
      );
      // A normal run must also complete enough operations to be meaningful. A scripted run is
      // exempt, because a script is short by design.
      return options.script === null
        ? requireMinSuccesses(progress, requestedLoad(options, operations, machine))
        : progress;
    },
    recovery: aroundFinalRestart(
      (operations) => unlessKilledExternally(checkRecovery(operations, machine), history),
      true,
    ),
    ...(hasFinalChecks(options) && { finalChecks: aroundFinalRestart(checkFinalChecks, false) }),
    ...logCheckers(history),
    ...(driverErrors === null ? {} : { drivers: () => driverErrors }),
    ...(options.nemeses.length === 0 ? {} : { faults: () => checkFaultsInjected(options, history) }),
  };
  const results = analyzeHistory(history, checkers, machine);
  const nemeses = [
    ...options.nemeses.map(({ name }) => name).filter((name) => !isModule(name)),
    ...results.faults.map(({ nemesis }) => nemesis),
  ];
  // List the nodes that no fault affected. Skip this for a scripted run, which has few faults by
  // design.
  const coverageNotes =
    options.script === null ? coverageWarnings(nemeses, machinesOf(options), results.faults, history) : [];
  // If no fault of some kind took effect, a valid verdict says nothing about that kind. Warn about
  // this in the summary, because it is easy to overlook in the details.
  const hasEffect = (kind: string): boolean =>
    results.faults.some(({ nemesis, effective }) => nemesis === kind && effective);
  const ineffectiveKinds = [...new Set(results.faults.map(({ nemesis }) => nemesis))].filter(
    (kind) => !hasEffect(kind),
  );
  const warning =
    results.valid === true && ineffectiveKinds.length > 0
      ? ` However, no ${ineffectiveKinds.join(' or ')} fault took effect.`
      : '';
  return {
    ...results,
    summary: `${results.summary}${warning}`,
    ...(options.system.servers && { servers: describeServers(options.system) }),
    ...(options.script === null && { notTried: notTried(results.faults, history, options.finalRestart) }),
    warnings: [
      ...(results.anomalies.some(({ kind }) => kind === 'election-safety') ? [] : twoLeaderWarnings(history)),
      ...uncheckedRules(history),
      ...restartWarnings(history),
      ...coverageNotes,
      ...skippedFeatures(history),
    ],
  };
}

/**
 * Whether the run must perform final checks. A shrunk run that ends before the final reads has no
 * final state.
 */
function hasFinalChecks({ system, script }: RunSpec): boolean {
  return system.hasFinalChecks === true && script?.ending.kind !== 'cut-off' && script?.ending.kind !== 'recovery';
}

/**
 * How long a healthy majority may go without making progress after a fault. Longer than any run if
 * the system states no limit.
 */
function progressTimeoutMs({ system: { failoverMs, timing } }: RunSpec): number {
  return failoverMs ?? (timing === null ? 1e9 : Math.max(defaultMaxOutageMs, 5 * timing.electionTimeoutMs[1]));
}

/** An interrupted run is incomplete, so it is never valid. */
function stoppedResult({ timeLimitMs }: RunSpec, { time = 0 }: Operation): CheckerResult {
  const reason = `the run was stopped by a signal after ${formatElapsed(time)} of ${timeLimitMs / 1000} s`;
  return { valid: 'unknown', reason, anomalies: [] };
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
 * Returns the checker for the nodes' logs, or no checker if logs were not recorded, as in a
 * simulation without a failing line.
 */
function logCheckers(history: readonly Operation[]): Readonly<Record<string, () => CheckerResult>> {
  const operation = lastEvent(history, 'node-logs');
  return operation === undefined ? {} : { logs: () => checkLogMatches(operation.value) };
}

/**
 * Checks that the requested faults happened. A run without them proves nothing, even if it has no
 * anomalies. If a number of faults was requested, each must have happened, and at the requested
 * moment.
 */
function checkFaultsInjected(options: RunSpec, history: readonly Operation[]): CheckerResult {
  const count = extractFaults(history).length;
  const requested = options.script === null ? requestedFaultCount(options.nemeses) : null;
  const crashPoints = history
    .map(({ process, value }) =>
      process === 'nemesis' ? recordOf(recordOf(value)['observed'])['stoppedAt'] : undefined,
    )
    .filter((stoppedAt) => stoppedAt !== undefined);
  const missedCount = crashPoints.filter((stoppedAt) => stoppedAt === null).length;
  if (requested !== null && count < requested) {
    const reason = `only ${count} of ${plural(requested, 'fault')} were injected, because time ran out or the nodes accepted no writes`;
    return { valid: 'unknown', reason, anomalies: [] };
  }
  if (options.script === null && missedCount > 0) {
    const reason = `${missedCount} of ${plural(crashPoints.length, 'crash point')} were not reached in time, because the node made too few disk calls`;
    return { valid: 'unknown', reason, anomalies: [] };
  }
  if (count > 0) {
    const reason = `${plural(count, 'fault')} ${count === 1 ? 'was' : 'were'} injected`;
    return { valid: true, reason, anomalies: [] };
  }
  const reason = `${formatNemeses(options.nemeses)} was requested, but the run was stopped before the first fault`;
  return { valid: 'unknown', reason, anomalies: [] };
}
