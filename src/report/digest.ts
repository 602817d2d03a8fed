// Builds the *digest* of a run: the few lines with which both the terminal and the report sum it
// up. `results.json` has the full reason of every check.
//
// A *hard case* is a scripted sequence of faults that aims at one difficult situation, and is
// *reached* if that situation was seen. A *gap* is something that the run did not test.

import { shellQuote, shellSplit } from '../base/escape.ts';
import { formatCount, plural } from '../base/format.ts';
import { addToList } from '../base/multimap.ts';
import { anomalyKind, countAnomalies } from '../checker/anomaly-kinds.ts';
import { isPlainAction } from '../checker/health/actions.ts';
import { describeErrors } from '../checker/health/failed-requests.ts';
import { notTried } from '../checker/health/fault-coverage.ts';
import { finalRestartIndex, hasFinalPowerCut } from '../checker/health/final-restart.ts';
import { findIncidents, formatWait, type Incident } from '../checker/incidents.ts';
import { checkedTraces } from '../checker/protocol.ts';
import {
  type CheckerResult,
  checkOutcome,
  formatList,
  type HardCaseRecord,
  type Results,
  warningsOf,
} from '../checker/verdict.ts';
import { countEpisodes } from '../controller/check/coverage.ts';
import { rulesOf } from '../controller/kinds.ts';
import { isShrunk, machinesOf, type RunSpec } from '../controller/spec/run-spec.ts';
import { eventsOf, isEventEnd } from '../history/events.ts';
import { declarationOf, faultEventOf } from '../history/fault-events.ts';
import type { Operation } from '../history/operation.ts';
import { nodeNemesisKinds } from '../nemesis/spec.ts';
import type { RunData } from './input.ts';

/** A run in a few lines, for people. The wording may change. */
export interface RunDigest {
  /** Such as `7 of 7 hard cases reached, 2 other faults, 11 elections, slowest failover 0.7 s`. */
  readonly activity: string;
  /**
   * One line for each guarantee. The last line combines the general checks that passed, such as
   * those for crashes and progress.
   */
  readonly checks: readonly {
    readonly outcome: boolean | 'unknown' | 'untested';
    readonly name: string;
    readonly text: string;
  }[];
  /** A line for each of the most frequent kinds of errors. */
  readonly errors: readonly string[];
  /**
   * The run's warnings, except those about nodes that a kind of fault never hit, which `notTested`
   * sums up.
   */
  readonly warnings: readonly string[];
  /** The hard cases whose situation did not arise, each with the reason. */
  readonly missedCases: readonly string[];
  /** The hard cases whose situation may have arisen unseen, each with the reason. */
  readonly triedCases: readonly string[];
  /** The other situations that the run left out, in a few words each. */
  readonly notTested: readonly string[];
  /** The kinds of faults that it left out. */
  readonly untestedFaults: readonly string[];
  /** A command that tests more. */
  readonly nextCommand: string;
}

type CheckLine = RunDigest['checks'][number];

export function digestOf(run: RunData, incidents: readonly Incident[] = findIncidents(run.operations)): RunDigest {
  const { test, results } = run;
  const untested = untestedFaults(test.options, results);
  const unlisted = untested.filter((kind) => test.options.system.unlistedNemeses?.includes(kind));
  const kinds = untested.filter((kind) => !unlisted.includes(kind));
  const unlistedGap =
    unlisted.length === 0 ? [] : [`faults that the system does not list in "survives" (${unlisted.join(', ')})`];
  return {
    activity: describeActivity(run, incidents),
    checks: checkLines(run),
    errors: describeErrors(results.errors, rulesOf(test.options.system.kind)),
    warnings: warningsOf(results, 'behaviour', 'unavailable-fault', 'restarts', 'coverage'),
    missedCases: describeUnreached(results, 'missed'),
    triedCases: describeUnreached(results, 'tried'),
    // A run that replays a fixed list of faults, such as a shrunk run, has few faults by design, so
    // its gaps are not listed.
    notTested: isShrunk(test.options) ? [] : [...untestedSituations(run), ...unlistedGap],
    untestedFaults: isShrunk(test.options) ? [] : kinds,
    nextCommand: nextCommand(test, kinds),
  };
}

/**
 * Sums up the faults and the cluster's reactions. A hard case counts once, and the faults within it
 * are not counted, so that the numbers match the printed list of incidents.
 */
function describeActivity(
  { test, results: { faults, hardCases = [] }, operations }: RunData,
  incidents: readonly Incident[],
) {
  const planned = new Set(hardCases.map(({ name }) => name)).size;
  const reached = new Set(hardCases.filter((hardCase) => hardCase.reached).map(({ name }) => name)).size;
  const tried = unreachedCases(hardCases).filter(({ isTried }) => isTried).length;
  const elections = eventsOf(operations, 'reaction').filter(({ value }) => value.kind === 'elected').length;
  const failoverNs = incidents.reduce((max, incident) => Math.max(max, incident.failoverNs ?? 0), 0);
  const singleFaults = incidents
    .flatMap((incident) => (incident.isHardCase ? [] : incident.faults))
    .flatMap((index) => faults[index] ?? [])
    .filter((fault) => !isPlainAction(fault));
  const attempts = incidents.filter(({ isHardCase }) => isHardCase).length;
  const actions = faults.filter(isPlainAction);
  const retries = attempts > reached + tried ? ` in ${plural(attempts, 'attempt')}` : '';
  const parts = [
    test.options.episodes !== undefined && countEpisodes(test.options.episodes, operations),
    planned > 0 &&
      `${reached} of ${plural(planned, 'hard case')} reached${tried > 0 ? ` and ${tried} only tried` : ''}${retries}`,
    (attempts === 0 || singleFaults.length > 0) && describeFaults(singleFaults, attempts > 0 ? 'other ' : ''),
    actions.length > 0 && describeActions(actions),
    elections > 0 && plural(elections, 'election'),
    failoverNs > 0 && `slowest failover ${formatWait(failoverNs)}`,
  ];
  return parts.filter((part) => part !== false).join(', ');
}

function describeActions(actions: Results['faults']): string {
  const failed = actions.filter(({ action }) => typeof action?.error === 'string').length;
  return plural(actions.length, 'operator action') + (failed === 0 ? '' : ` (${formatCount(failed)} failed)`);
}

function describeFaults(faults: Results['faults'], prefix: string): string {
  const [kind, ...others] = new Set(faults.map(({ nemesis, action }) => action?.fault ?? nemesis));
  if (kind === undefined) {
    return 'no faults';
  }
  const ineffective = faults.filter(({ effective }) => !effective).length;
  const note = ineffective === 0 ? '' : ` (${formatCount(ineffective)} with no effect seen)`;
  if (others.length > 0) {
    return `${plural(faults.length, `${prefix}fault`)} of ${others.length + 1} kinds${note}`;
  }
  return plural(faults.length, `${prefix || `${kind} `}fault`) + note;
}

/**
 * Maps each general check to its name in the combined `health` line. A check that maps to null is
 * not mentioned if it passes.
 */
const healthChecks: ReadonlyMap<string, string | null> = new Map([
  ['protocol', 'Raft invariants'],
  ['crashes', 'crashes'],
  ['progress', 'progress'],
  ['recovery', 'recovery'],
  ['errors', 'errors'],
  ['shutdowns', 'graceful shutdown'],
  ['subscriptions', 'subscriptions'],
  ['logs', "the nodes' log output"],
  ['faults', null],
  ['sanity', null],
]);

function checkLines({ test, results, operations }: RunData): CheckLine[] {
  // The `protocol` check sees every step of the nodes if an observer `watched` them or their traces
  // were checked. Otherwise it sees only their status responses, and "Raft invariants" would claim
  // too much. The check then gets a line of its own, which says what it saw.
  const seesOnlyStatus = !test.options.watched && checkedTraces(operations) === undefined;
  const lines: CheckLine[] = [];
  const passed: string[] = [];
  for (const [name, check] of Object.entries(results.checkers)) {
    const outcome = checkOutcome(check);
    const healthName = name === 'protocol' && seesOnlyStatus ? undefined : healthChecks.get(name);
    // An untested `progress` check is listed in `notTested` instead.
    if (outcome === 'untested' && name === 'progress') {
      continue;
    }
    const isClean = outcome === true && !check.hasCaveat;
    if (isClean && name === 'recovery' && finalRestartIndex(operations) >= 0) {
      const event = hasFinalPowerCut(operations) ? 'power cut' : 'restart';
      lines.push({ outcome, name, text: `the system served clients again, also after a final ${event} of all nodes` });
    } else if (isClean && healthName !== undefined) {
      passed.push(...(healthName === null ? [] : [healthName]));
    } else if (name === 'total-order' && check.stats?.['endReads'] !== undefined) {
      lines.push(...totalOrderLines(check, operations, test.options.nodes.length));
    } else {
      lines.push({ outcome, name, text: check.reason });
    }
  }
  const health = { outcome: true, name: 'health', text: `checked: ${passed.join(', ')}` };
  return passed.length === 0 ? lines : [...lines, health];
}

/**
 * Splits the result of the total-order checker into three guarantees: total order, linearizability
 * and convergence. If one is violated, the others are shown as passed only if the order is intact
 * and every node's log was read to its end, in every final state.
 *
 * The checker runs on each final state. `check` is one result, and `otherFinalStates` are
 * the others that were not valid. `unlisted` counts, by kind, the anomalies omitted from
 * `anomalies`. `endReads` counts the `read-end` operations, which ask for the log's last position
 * and must be linearizable.
 */
function totalOrderLines(check: CheckerResult, operations: readonly Operation[], nodeCount: number): CheckLine[] {
  const { valid, reason, anomalies, unlisted = {}, stats = {}, otherFinalStates = [] } = check;
  const violations = new Map<string, string[]>();
  const guaranteeOf = (kind: string): string => anomalyKind(kind).guarantee ?? 'total-order';
  for (const kind of new Set(anomalies.map((anomaly) => anomaly.kind))) {
    const count = anomalies.filter((anomaly) => anomaly.kind === kind).length + (unlisted[kind] ?? 0);
    addToList(violations, guaranteeOf(kind), countAnomalies(kind, count));
  }
  const laterKinds = [...new Set(otherFinalStates.flatMap(({ kinds }) => kinds))];
  for (const name of laterKinds.map(guaranteeOf).filter((guarantee) => !violations.has(guarantee))) {
    const kinds = laterKinds.filter((kind) => guaranteeOf(kind) === name);
    violations.set(name, [`violated later in the run (anomalies: ${kinds.join(', ')})`]);
  }

  const isComplete = [check, ...otherFinalStates].every(
    (result) => result.valid !== 'unknown' && result.stats?.['missing'] === 0 && result.stats['acknowledged'] !== 0,
  );
  const line = (name: string, text: string): CheckLine => {
    const found = violations.get(name);
    if (found !== undefined) {
      return { outcome: false, name, text: found.join(', ') };
    }
    if (violations.has('total-order')) {
      return { outcome: 'unknown', name, text: 'no verdict, because the total order is violated' };
    }
    if (valid === true || isComplete) {
      return { outcome: true, name, text };
    }
    if (valid === false) {
      return { outcome: 'unknown', name, text: 'no violation was found, but some logs are incomplete' };
    }
    return { outcome: 'unknown', name, text: name === 'total-order' ? reason : 'no verdict, for the same reason' };
  };

  const nodes = plural(Number(stats['nodes']), 'node');
  const messages = plural(Number(stats['acknowledged']), 'acknowledged message');
  const reads = Number(stats['endReads']);
  const deposed = countDeposedReads(operations);
  const note = deposed === 0 ? '' : `; clients tried ${plural(deposed, 'read')} on an already replaced leader`;
  const readers = Number(stats['nodes']) < nodeCount ? `the ${nodes} that clients read from` : 'every node';
  return [
    line('total-order', `${messages}, in one order on ${nodes}`),
    ...(reads === 0 ? [] : [line('linearizability', `${plural(reads, 'read')}, none stale${note}`)]),
    line('convergence', `${readers} delivered all of the messages`),
  ];
}

/**
 * Counts the reads sent to a deposed leader: a node that was leader when a fault hit it, and was
 * replaced while that fault was still active.
 */
function countDeposedReads(operations: readonly Operation[]): number {
  const faultedLeaders = new Map<unknown, { readonly node: unknown; isDeposed: boolean }>();
  let count = 0;
  for (const operation of operations) {
    const { type, f, node } = operation;
    const { phase, fault } = faultEventOf(operation) ?? {};
    if (phase === 'injecting') {
      const { leader, hit = [] } = declarationOf(operation);
      if (leader != null && hit.includes(leader)) {
        faultedLeaders.set(fault, { node: leader, isDeposed: false });
      }
    } else if (phase === 'healing') {
      faultedLeaders.delete(fault);
    } else if (isEventEnd(operation, 'reaction') && operation.value.kind === 'elected') {
      for (const faulted of faultedLeaders.values()) {
        faulted.isDeposed = faulted.node !== operation.value.node;
      }
    } else if (type === 'invoke' && f === 'read-end') {
      count += Number([...faultedLeaders.values()].some((faulted) => faulted.isDeposed && faulted.node === node));
    }
  }
  return count;
}

/**
 * Returns one attempt at each case that was never reached: the last that was tried, or else the
 * last that did not run out of time.
 */
function unreachedCases(hardCases: readonly HardCaseRecord[]): readonly HardCaseRecord[] {
  return [...new Set(hardCases.map(({ name }) => name))].flatMap((name) => {
    const attempts = hardCases.filter((attempt) => attempt.name === name);
    const best = attempts.findLast(({ isTried }) => isTried) ?? attempts.findLast(({ isOutOfTime }) => !isOutOfTime);
    return attempts.some(({ reached }) => reached) ? [] : (best ?? attempts[0]!);
  });
}

/** Says why hard cases were missed, or only tried. Cases with the same reason share a line. */
function describeUnreached({ hardCases = [] }: Results, kind: 'missed' | 'tried'): string[] {
  const attempts = unreachedCases(hardCases).filter(({ isTried }) => kind === (isTried ? 'tried' : 'missed'));
  const titlesByReason = new Map<string, string[]>();
  for (const { title, outcome } of attempts) {
    addToList(titlesByReason, outcome, `"${title}"`);
  }
  return [...titlesByReason].map(([reason, titles]) => {
    if (titles.length === 1) {
      return `the hard case ${titles[0]}, because ${reason}`;
    }
    const isAll = titles.length === new Set(hardCases.map(({ name }) => name)).size;
    return isAll
      ? `all hard cases, because ${reason}`
      : `${titles.length} hard cases, because ${reason}: ${formatList(titles)}`;
  });
}

/** The default faults that the machine running the test could not inject. */
export function unavailableNames({ unavailableFaults = [] }: Results): string[] {
  return [...new Set(unavailableFaults.flatMap(({ faults }) => faults))];
}

function untestedSituations({ test, results, operations }: RunData): string[] {
  const subjects = notTried(operations, test.options.finalRestart).map(({ subject }) => subject);
  const { progress, 'total-order': totalOrder } = results.checkers;
  return [
    ...unavailableNames(results),
    ...(totalOrder?.stats?.['endReads'] === 0 ? ['linearizable reads'] : []),
    ...subjects,
    ...(progress?.untested === true ? ['availability under faults'] : []),
    ...(warningsOf(results, 'missed-target').length > 0 ? ['hitting every node with each kind of fault'] : []),
  ];
}

/** The kinds of faults that apply to the system, and were not injected. */
export function untestedFaults(spec: RunSpec, results: Results): readonly string[] {
  const { faults } = results;
  const hasLeader = faults.some(({ leader }) => typeof leader === 'string');
  // A kind that was requested but never injected, or is unavailable, already has a warning.
  const unavailable = unavailableNames(results).map((name) => name.split(':')[0]);
  const injected = faults.map(({ nemesis, action }) => action?.fault ?? nemesis);
  const tried = new Set([...spec.nemeses.map(({ name }) => name), ...injected, ...unavailable]);
  return nodeNemesisKinds
    .filter(({ needsMultipleNodes }) => !needsMultipleNodes || machinesOf(spec).length > 1)
    .filter(({ name, needsLeader }) => !tried.has(name) && (hasLeader || !needsLeader))
    .map(({ name }) => name);
}

/**
 * Returns a command that tests more than this run did, by using the default faults or more seeds.
 * The command does not ask for the untested kinds of faults by name, because the system may not be
 * meant to survive them.
 */
function nextCommand({ options, command }: RunData['test'], untestedKinds: readonly string[]): string {
  const { system, workload, backend, scenario } = options;
  // Copy flags from the run's command, not from `options`, which also holds defaults and the
  // scenario's choices, which other seeds must be free to vary.
  const words = shellSplit(command);
  const keep = (flag: string) => words.includes(flag) && `${flag} ${shellQuote(words[words.indexOf(flag) + 1] ?? '')}`;
  const parts = [
    'raft-chaos run',
    system.module !== null && `--system ${shellQuote(system.module)}`,
    keep('--workload') || (workload.module !== null && `--workload ${shellQuote(workload.module)}`),
    ...system.overridden.map((name) => `--option ${shellQuote(`${name}=${system.options[name]}`)}`),
    ...['--nodes', '--latency', '--kubernetes', '--config'].map(keep),
    ...['--op-timeout', '--recovery-timeout', '--quiet-time', '--final-restart'].map(keep),
    backend === 'sim' && '--backend sim',
    (scenario !== undefined || untestedKinds.length === 0) && `--seeds ${backend === 'sim' ? 100 : 8}`,
  ];
  return parts.filter((part) => part !== false).join(' ');
}

const maxNamedGaps = 4;

/** Names the first few things that were not tested. Returns null if there are none. */
export function describeNotTested({
  notTested,
  untestedFaults,
}: Pick<RunDigest, 'notTested' | 'untestedFaults'>): string | null {
  const unnamed = notTested.length - maxNamedGaps;
  const parts = [
    ...notTested.slice(0, maxNamedGaps),
    untestedFaults.length > 0 && `${formatList(untestedFaults)} faults`,
    unnamed > 0 && `the report lists ${unnamed} more`,
  ];
  return parts.filter((part) => part !== false).join('; ') || null;
}
