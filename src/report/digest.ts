// Builds the *digest* of a run: the few lines with which both the terminal and the report sum it
// up. `results.json` has the full reason of every check.
//
// A *hard case* is a sequence of faults that aims at one difficult situation, and is
// *reached* if that situation was seen. A *gap* is something that the run did not test.

import { shellQuote, shellSplit } from '../base/escape.ts';
import { formatCount, formatList, plural } from '../base/format.ts';
import { generalChecks } from '../checker/general-checks.ts';
import { isPlainAction } from '../checker/health/actions.ts';
import { describeUnexplained } from '../checker/health/failed-requests.ts';
import { notTried } from '../checker/health/fault-coverage.ts';
import { describeOutage, faultsNear } from '../checker/health/outages.ts';
import { needsEveryNode } from '../checker/health/quorums.ts';
import { findIncidents, formatWait, type Incident } from '../checker/incidents.ts';
import { checkOutcome, type HardCaseRecord, type Results, warningsOf } from '../checker/verdict.ts';
import { countEpisodes } from '../controller/check/coverage.ts';
import { rulesOf } from '../controller/kinds.ts';
import { hasStepwiseEpisodes, isShrunk, machinesOf, type RunSpec } from '../controller/spec/run-spec.ts';
import { describeSweep } from '../controller/swept.ts';
import { eventsOf } from '../history/events.ts';
import { nodeNemesisKinds } from '../nemesis/spec.ts';
import { type CheckLine, isBroadcastCheck, listChecks } from './check-lines.ts';
import type { RunData } from './input.ts';

/** A run in a few lines, for people. The wording may change. */
export interface RunDigest {
  /** What held under which faults, if the run is valid. */
  readonly headline: string;
  /** Such as `7 of 9 reached, 2 only tried`. Null if the run had none. */
  readonly hardCases: string | null;
  /** Such as `11 elections, 4 timed failovers of at most 0.7 s`. */
  readonly activity: string;
  /** All checks, by the names that every output uses. */
  readonly checks: readonly CheckLine[];
  /** A line for each kind of error that neither a fault nor the final restart explains. */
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
  /** Those that it left out because the system does not list them in `survives`. */
  readonly unlistedFaults: readonly string[];
  /** A command that tests more. */
  readonly nextCommand: string;
}

export function describeUnlisted(faults: readonly string[]): string[] {
  return faults.length === 0 ? [] : [`faults that the system does not list in "survives" (${faults.join(', ')})`];
}

export function digestOf(run: RunData, incidents: readonly Incident[] = findIncidents(run.operations)): RunDigest {
  const { test, results } = run;
  const untested = untestedFaults(test.options, results);
  const unlisted = untested.filter((kind) => test.options.system.unlistedNemeses?.includes(kind));
  const kinds = untested.filter((kind) => !unlisted.includes(kind));
  const sweep = describeSweep(test.options, run.operations, results);
  return {
    activity: describeActivity(run, incidents, sweep?.done),
    headline: describeHeld(results),
    hardCases: countHardCases(results),
    checks: listChecks(results, run),
    errors: describeUnexplained(results.errors, rulesOf(test.options.system.kind)),
    warnings: [
      ...warningsOf(results, 'behaviour', 'unavailable-fault', 'restarts', 'coverage'),
      ...faultlessOutages(results),
    ],
    missedCases: describeUnreached(results, 'missed'),
    triedCases: describeUnreached(results, 'tried'),
    // A run that replays a fixed list of faults, such as a shrunk run, has few faults by design, so
    // its gaps are not listed.
    notTested: isShrunk(test.options)
      ? []
      : [...(sweep?.gaps ?? []), ...untestedSituations(run), ...describeUnlisted(unlisted)],
    untestedFaults: isShrunk(test.options) ? [] : kinds,
    unlistedFaults: unlisted,
    nextCommand: nextCommand(test, kinds),
  };
}

export function faultlessOutages({ outages, faults }: Results): string[] {
  return outages
    .filter((outage) => outage.faults.length === 0)
    .map((outage) => {
      // An earlier fault may still be the cause, as when its healing leads to an election.
      const [last] = faultsNear(faults, [outage.fromNs])?.faults ?? [];
      const endNs = last === undefined ? undefined : faults[last]!.endTime;
      const when = endNs === undefined ? 'without a fault' : `${formatWait(outage.fromNs - endNs)} after a fault ended`;
      return `an outage ${when}: ${describeOutage(outage)}`;
    });
}

/**
 * The headline of a valid run. What a workload's check proves depends on the guarantee that the
 * system claims, so the headline only names it. A broadcast always has the same guarantee.
 */
export function describeHeld({ checkers, stats, faults }: Results): string {
  const passed = Object.keys(checkers).filter(
    (name) => !generalChecks.has(name) && checkOutcome(checkers[name]!) === true,
  );
  const under = describeFaults(faults.filter((fault) => !isPlainAction(fault)));
  const broadcast = passed.map((name) => checkers[name]!).find(isBroadcastCheck);
  if (broadcast !== undefined) {
    return `${plural(Number(broadcast.stats?.['acknowledged']), 'message')}, none lost or reordered, ${under}`;
  }
  const operations = plural(stats.operations, 'operation');
  if (passed.length === 0) {
    return `${operations}, whose results were not checked, ${under}`;
  }
  const subject = passed.length === 1 ? `The ${passed[0]} check` : `${passed.length} checks of the workload`;
  return `${subject} passed on ${operations}, ${under}`;
}

function countHardCases({ hardCases = [] }: Results): string | null {
  const planned = new Set(hardCases.map(({ name }) => name)).size;
  const unreached = unreachedCases(hardCases);
  const tried = unreached.filter(({ isTried }) => isTried).length;
  const missed = unreached.filter(({ isTried }) => !isTried);
  // Different reasons do not fit on one line, so only the report lists them.
  const [reason, ...others] = new Set(missed.map(({ outcome }) => outcome));
  const parts = [
    `${planned - unreached.length} of ${planned} reached`,
    tried > 0 && `${tried} only tried`,
    missed.length > 0 && `${missed.length} not tested${others.length === 0 ? `, because ${reason}` : ''}`,
  ];
  return planned === 0 ? null : parts.filter(Boolean).join(', ');
}

function describeActivity(
  { test, results, operations }: RunData,
  incidents: readonly Incident[],
  sweep?: string,
): string {
  const elections = eventsOf(operations, 'reaction').filter(({ value }) => value.kind === 'elected').length;
  const failoversNs = incidents.flatMap(({ failoverNs }) => failoverNs ?? []);
  const slowestNs = failoversNs.reduce((max, each) => Math.max(max, each), 0);
  const actions = results.faults.filter(isPlainAction);
  const parts = [
    hasStepwiseEpisodes(test.options) && countEpisodes(test.options, operations),
    sweep ?? false,
    actions.length > 0 && describeActions(actions),
    elections > 0 && plural(elections, 'election'),
    slowestNs > 0 && `${plural(failoversNs.length, 'timed failover')} of at most ${formatWait(slowestNs)}`,
  ];
  return parts.filter((part) => part !== false).join(', ');
}

function describeActions(actions: Results['faults']): string {
  const failed = actions.filter(({ action }) => typeof action?.error === 'string').length;
  return plural(actions.length, 'operator action') + (failed === 0 ? '' : ` (${formatCount(failed)} failed)`);
}

function describeFaults(faults: Results['faults']): string {
  const [kind, ...others] = new Set(faults.map(({ nemesis, action }) => action?.fault ?? nemesis));
  if (kind === undefined) {
    return 'without faults';
  }
  const ineffective = faults.filter(({ effective }) => !effective).length;
  const note = ineffective === 0 ? '' : ` (${formatCount(ineffective)} with no effect seen)`;
  if (others.length > 0) {
    return `under ${plural(faults.length, 'fault')} of ${others.length + 1} kinds${note}`;
  }
  return `under ${plural(faults.length, `${kind} fault`)}${note}`;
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
  return [...Map.groupBy(attempts, ({ outcome }) => outcome)].map(([reason, cases]) => {
    const titles = cases.map(({ title }) => `"${title}"`);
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
function unavailableNames({ unavailableFaults = [] }: Results): string[] {
  return [...new Set(unavailableFaults.flatMap(({ faults }) => faults))];
}

function untestedSituations({ test, results, operations }: RunData): string[] {
  const subjects = notTried(operations, test.options.finalRestart).map(({ subject }) => subject);
  const { progress, 'total-order': totalOrder } = results.checkers;
  const cause = needsEveryNode(operations) ? ', because no shard can lose a member' : '';
  return [
    ...unavailableNames(results),
    ...(totalOrder?.stats?.['endReads'] === 0 ? ['linearizable reads'] : []),
    ...subjects,
    ...(progress?.untested === true ? [`availability under faults${cause}`] : []),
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
function nextCommand(
  { options, command, scenarioPeriod = 1 }: RunData['test'],
  untestedKinds: readonly string[],
): string {
  const { system, workload, backend, given } = options;
  // Copy flags from the run's command, not from `options`, which also holds defaults and the
  // scenario's choices, which other seeds must be free to vary.
  const words = shellSplit(command);
  const keep = (flag: string) => words.includes(flag) && `${flag} ${shellQuote(words[words.indexOf(flag) + 1] ?? '')}`;
  const seriesLength = scenarioPeriod > 1 ? scenarioPeriod : 8;
  const parts = [
    'raft-chaos run',
    system.module !== null && `--system ${shellQuote(system.module)}`,
    keep('--workload') || (workload.module !== null && `--workload ${shellQuote(workload.module)}`),
    system.module === null && options.bug !== null && `--bug ${options.bug}`,
    ...given.systemOptions.map((name) => `--option ${shellQuote(`${name}=${system.options[name]}`)}`),
    ...['--nodes', '--latency', '--kubernetes', '--config'].map(keep),
    ...['--op-timeout', '--recovery-timeout', '--final-restart'].map(keep),
    backend === 'sim' && '--backend sim',
    (!given.options.includes('nemeses') || untestedKinds.length === 0) &&
      `--seeds ${backend === 'sim' ? 100 : seriesLength}`,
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
    // The final restart kills nodes too, but only after the load.
    untestedFaults.length > 0 && `${formatList(untestedFaults)} faults under load`,
    unnamed > 0 && `the report lists ${unnamed} more`,
  ];
  return parts.filter((part) => part !== false).join('; ') || null;
}
