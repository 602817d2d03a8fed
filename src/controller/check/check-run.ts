// The verdict of a run. The workload's checkers say whether the clients saw correct results. Those
// added here say whether the cluster stayed healthy, and whether the run tested what was requested.
// None of them needs the cluster, so a stored run can be checked again.
//
// A run reads its final state several times. `atEachFinalState` checks the history up to each of
// those states, because later writes or a restart may hide damage. Its second argument is true if a
// valid history has only valid prefixes, which then need no check.

import { asSentence } from '../../base/format.ts';
import { distinctBy } from '../../base/multimap.ts';
import { redact } from '../../base/secrets/secrets.ts';
import { stringify } from '../../base/stringify.ts';
import { analyzeHistory } from '../../checker/analyze.ts';
import { asUserDefined } from '../../checker/anomaly-kinds.ts';
import { checkCorruptResults } from '../../checker/corrupt-results.ts';
import { generalChecks } from '../../checker/general-checks.ts';
import {
  type CrashOrigins,
  checkCrashes,
  restartWarnings,
  unlessKilledExternally,
} from '../../checker/health/crashes.ts';
import { checkDriverErrors } from '../../checker/health/driver-errors.ts';
import { failedRequests, groupErrors, requestsOf, type ServerErrors } from '../../checker/health/failed-requests.ts';
import { atEachFinalState, finalRestartIndex } from '../../checker/health/final-restart.ts';
import { checkSettled, settleWarnings, waitsOf, withStuckNodesUnrecovered } from '../../checker/health/liveness.ts';
import { checkLogMatches, describeSuspicious } from '../../checker/health/log-patterns.ts';
import { MachineLoad } from '../../checker/health/machine.ts';
import { disruptionTest } from '../../checker/health/outages.ts';
import { checkProgress } from '../../checker/health/progress.ts';
import type { RunCheck } from '../../checker/health/recorded-run.ts';
import { checkReplicas } from '../../checker/health/replicas.ts';
import { slowRecoveryWarnings } from '../../checker/health/slow-recovery.ts';
import { severalLeadersTopic, twoLeaderWarnings } from '../../checker/health/two-leaders.ts';
import { mask } from '../../checker/mask.ts';
import { checkedTraces, checkProtocol, describeStatusRules, uncheckedRules } from '../../checker/protocol.ts';
import { type CheckerResult, type Results, toWarnings } from '../../checker/verdict.ts';
import { capabilitiesOf } from '../../cluster/capabilities.ts';
import { earlyEnds } from '../../history/early-end.ts';
import type { Caveat } from '../../history/event-values.ts';
import { eventsOf, lastEvent } from '../../history/events.ts';
import type { History } from '../../history/history.ts';
import type { SettleCheck } from '../../history/settlement.ts';
import { isPrefixClosed } from '../../workload/prefix-closed.ts';
import type { Workload } from '../../workload/workload.ts';
import { commonRules, rulesOf } from '../kinds.ts';
import { delayToleranceOf } from '../monitors/load-monitor.ts';
import { describeUnavailable } from '../scenarios/unavailable-faults.ts';
import { loggedErrorsOf } from '../signature.ts';
import { type Definitions, workloadOf } from '../spec/definitions.ts';
import { failoverMsOf, hasLinearizableReads, type RunSpec } from '../spec/run-spec.ts';
import { describeServers } from '../spec/servers.ts';
import {
  checkEvents,
  checkFaults,
  checkInterruption,
  ineffectiveFaultsNote,
  requireConfirmation,
  shortfallsOf,
  withUnplayedCases,
} from './coverage.ts';
import type { ResourceLimits } from './search-limits.ts';
import { rejectUnusedLimits, workloadCheckers } from './workload-checkers.ts';

/** The user's workload, if the run had one, and the limits for a checker's search. */
interface CheckRunOptions extends Pick<Definitions, 'workload'>, ResourceLimits {
  readonly crashOrigins?: CrashOrigins;
  readonly serverErrors?: ServerErrors;
}

/** A checker, its finished result, or nothing if the check does not apply to the run. */
type Check = RunCheck | CheckerResult | false | null | undefined;

/** Checks a run, and returns the contents of its `results.json`. */
export function checkRun(spec: RunSpec, history: History, options: CheckRunOptions = {}): Results {
  return waitsOf('startup', history).length > 0
    ? checkFailedStart(history, options)
    : checkStartedRun(spec, history, options);
}

/** No client has sent anything, so only the nodes' own evidence can add to the verdict. */
function checkFailedStart(history: History, { crashOrigins }: CheckRunOptions): Results {
  const startup = unlessKilledExternally(checkSettled('startup', history), history);
  const logs = lastEvent(history, 'node-logs')?.value;
  const checkers = applicable({
    protocol: lastEvent(history, 'broken-rule') && checkProtocol,
    crashes: checkCrashes(history, crashOrigins),
    logs: logs && checkLogMatches(logs),
    startup,
  });
  const results = analyzeHistory(history, checkers);
  // An unknown host name, or nodes that keep crashing, may be why there is no leader.
  const warnings = [
    ...toWarnings('behaviour', observedCaveats(history, results)),
    ...toWarnings('restarts', restartWarnings(history)),
  ];
  return results.valid === false
    ? { ...results, warnings }
    : { ...results, warnings, summary: asSentence(startup.reason), quotedCheckers: ['startup'] };
}

function checkStartedRun(
  spec: RunSpec,
  history: History,
  { crashOrigins, serverErrors, workload, ...limits }: CheckRunOptions,
): Results {
  const machine = new MachineLoad(history, delayToleranceOf(spec));
  const failures = () => failedRequests(requestsOf(history), serverErrors, redact);
  const ofKind = rulesOf(spec.system.kind).check?.(spec, { history, machine, failures });
  const hangs = commonRules.checkHangs(history, spec.system.expectedErrors);
  const shortfalls = shortfallsOf(spec, history, machine);
  const logs = lastEvent(history, 'node-logs')?.value;

  // Every output lists the checks in this order, so causes come before their consequences.
  const checkers = {
    ...applicable({
      run: checkInterruption(history),
      events: checkEvents(history),
      protocol: protocolCheck(spec, history),
      replicas: checkReplicas(history, spec.system.comparesBytes),
      results: checkCorruptResults(history),
    }),
    ...correctnessCheckers(spec, workloadOf(spec, { workload }), limits),
    ...applicable({
      crashes: () => checkAllCrashes(history, crashOrigins),
      progress: () => shortfalls.requireLoad(checkRunProgress(spec, history, machine)),
      recovery: atEachFinalState(
        (prefix) => unlessKilledExternally(unlessOnceStuck(checkSettled('recovery', prefix, machine), prefix), history),
        true,
      ),
      ...ofKind?.results,
      finalChecks: hasFinalChecks(spec) && atEachFinalState(settled('finalChecks'), false),
      subscriptions: waitsOf('subscriptions', history).length > 0 && atEachFinalState(settled('subscriptions'), true),
      ...hangs.results,
      logs: logs && checkLogMatches(logs),
      drivers: checkDriverErrors(history),
      faults: checkFaults(spec, history, shortfalls),
    }),
  };
  const results = requireConfirmation(analyzeHistory(history, checkers, machine), history);
  const caveats = [...(ofKind?.warnings ?? []), ...hangs.warnings, ...observedCaveats(history, results)];

  return {
    ...results,
    // `recovery` also fails if the final reads show that a node never caught up.
    checkers: withStuckNodesUnrecovered(results),
    summary: results.summary + ineffectiveFaultsNote(results),
    hardCases: withUnplayedCases(spec, history, results.hardCases),
    servers: spec.system.servers && describeServers(spec.system),
    notTried: shortfalls.notTried?.(),
    unavailableFaults: spec.unavailableFaults?.map(({ faults, reason }) => ({ faults, reason })),
    errors: groupErrors(failures(), finalRestartIndex(history), disruptionTest(results, history)),
    warnings: [
      ...toWarnings('behaviour', caveats),
      ...toWarnings('unavailable-fault', (spec.unavailableFaults ?? []).map(describeUnavailable)),
      ...toWarnings('coverage', uncheckedRules(history)),
      ...toWarnings('restarts', restartWarnings(history)),
      ...shortfalls.warnings(results.faults),
    ],
  };
}

/**
 * A cluster that missed its recovery timeout between two faults may have recovered by the end of
 * the run. That wait has no proof against it, but it rules out a pass.
 */
function unlessOnceStuck(recovery: CheckerResult, history: History): CheckerResult {
  const [stuck] = eventsOf(history, 'not-tried')
    .flatMap(({ value }) => value)
    .flatMap((caveat) => (typeof caveat !== 'string' && caveat.topic === earlyEnds.stuck ? caveat.sentence : []));
  if (recovery.valid !== true || stuck === undefined) {
    return recovery;
  }
  const reason = `${stuck}, although the system served clients by the end. If it needs more time, raise --recovery-timeout`;
  return { valid: 'unknown', reason, anomalies: [], stats: recovery.stats ?? {} };
}

function settled(check: SettleCheck): RunCheck {
  return (history) => checkSettled(check, history);
}

function applicable(checks: Readonly<Record<string, Check>>): Record<string, RunCheck> {
  return Object.fromEntries(
    Object.entries(checks).flatMap(([name, check]) =>
      check ? [[name, typeof check === 'function' ? check : () => check]] : [],
    ),
  );
}

/**
 * Raft's invariants are checked only if the run saw the nodes' states, through an observer
 * (`watched`), traces or status requests. The last show so little that a pass has a caveat.
 */
function protocolCheck(spec: RunSpec, history: History): Check {
  if (spec.watched || lastEvent(history, 'broken-rule') !== undefined || checkedTraces(history) !== undefined) {
    return checkProtocol;
  }
  return describeStatusRules(history) !== null && { ...checkProtocol(history), hasCaveat: true };
}

function correctnessCheckers(spec: RunSpec, workload: Workload, limits: ResourceLimits): Record<string, RunCheck> {
  rejectUnusedLimits(workload, limits);
  const checkers = workloadCheckers(workload, limits, spec.system);
  return Object.fromEntries(
    Object.entries(checkers).map(([name, check]) => [
      // Under the same name, one of the two checks would replace the other.
      generalChecks.has(name) ? asUserDefined(name) : name,
      atEachFinalState(check, isPrefixClosed(workload, name)),
    ]),
  );
}

/** The check `progress`, with the run's timeouts. */
export function checkRunProgress(spec: RunSpec, history: History, machine: MachineLoad): CheckerResult {
  // Simulated nodes start at once. A real process needs seconds on a busy machine, and so may
  // `ready.node`. Then a node may take up to the recovery timeout to start.
  const startMs = capabilitiesOf(spec).startsInstantly && !spec.system.hasStartStep ? 0 : spec.recoveryTimeoutMs;
  const promises = { startMs, hasLinearizableReads: hasLinearizableReads(spec) };
  const maxOutageMs = failoverMsOf(spec) ?? longerThanAnyRunMs;
  return unlessKilledExternally(checkProgress(history, maxOutageMs, machine, promises), history);
}

/**
 * Reports the crashes of the whole run. The first final state that has one would hide a different
 * crash after it, so the final states only decide whether to blame the final restart.
 */
function checkAllCrashes(history: History, origins: CrashOrigins | undefined): CheckerResult {
  const check = (operations: History) => checkCrashes(operations, origins);
  const first = atEachFinalState(check, true)(history);
  return first.valid === false && first.anomalies[0]?.after === undefined ? check(history) : first;
}

function observedCaveats(history: History, results: Results): Caveat[] {
  const { anomalies, faults } = results;
  const areTwoLeadersProven = anomalies.some(({ kind }) => kind === 'election-safety' || kind === 'two-leaders');
  const notTried = eventsOf(history, 'not-tried').flatMap(({ value }) => value);
  const areSeveralKnown = notTried.some((caveat) => typeof caveat !== 'string' && caveat.topic === severalLeadersTopic);
  const twoLeaders = areTwoLeadersProven || areSeveralKnown ? [] : twoLeaderWarnings(history);
  const suspicious = lastEvent(history, 'node-logs')?.value.suspicious ?? [];
  const ofFaults = faults.flatMap(({ warnings = [] }) => warnings);

  return [
    ...loggedErrorsOf(results, history).map(({ id, sentence }) => ({ sentence, topic: id })),
    ...twoLeaders.map((sentence) => ({ sentence, topic: 'two-leaders' })),
    ...suspicious.map((line) => ({ sentence: describeSuspicious(line), topic: mask(line.text) })),
    ...settleWarnings(history),
    ...slowRecoveryWarnings(history),
    ...distinctBy(ofFaults, stringify),
    ...notTried,
  ];
}

const longerThanAnyRunMs = 1e9;

/**
 * Whether the run must perform the system's own checks of its final state (`finalChecks`). A shrunk
 * run that ends before the final reads has no final state.
 */
function hasFinalChecks({ system, ending }: RunSpec): boolean {
  return system.hasFinalChecks === true && ending?.kind !== 'cut-off' && ending?.kind !== 'recovery';
}
