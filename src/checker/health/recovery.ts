// The liveness check after the faults. The controller probes every node and records a `recovery`
// event. This file turns that into a verdict and, if it is invalid, into the likeliest reason.
//
// In that event, `answeredAfterMs` says how long each node took to complete an operation, and a
// node that never did is *silent*. `membersAfterMs` says how long it took until all nodes were
// voters again. `unreplaced` names a node that the run began to replace with a new one, without
// being able to finish. `machine` tells when the host of the test was overloaded.

import { formatMember, plural } from '../../base/format.ts';
import { addToList } from '../../base/multimap.ts';
import type { RecoveryValue, ReportedState, UnresponsiveNode } from '../../history/event-values.ts';
import { eventsOf, type HarnessEvent, isEventStart, lastEvent } from '../../history/events.ts';
import type { Operation } from '../../history/operation.ts';
import { isUnsent } from '../../history/operation-traits.ts';
import { inconclusiveWaits } from '../invariants/convergence.ts';
import { type CheckerResult, formatList, lastOutputLine, type Results } from '../verdict.ts';
import { checkClosing, checkClosingActions, declinedAdvice } from './closing.ts';
import { extractFaults } from './faults.ts';
import { finalRestartIndex } from './final-restart.ts';
import type { MachineLoad } from './machine.ts';

/**
 * Checks that every node responds in time and is a member again once the faults are healed. A
 * system that does not recover is invalid, no matter how consistent it is. Time during which the
 * machine was overloaded does not count. If that leaves too little time for recovery, the verdict
 * is `unknown`.
 */
export function checkRecovery(history: readonly Operation[], machine?: MachineLoad): CheckerResult {
  const recovery = lastEvent(history, 'recovery');
  if (recovery === undefined) {
    return { valid: 'unknown', reason: 'the run ended before recovery was tried', anomalies: [] };
  }
  const { value } = recovery;
  const { timeoutMs, crashLooping = [], declining = [] } = value;

  if (crashLooping.length > 0) {
    const sentence = `${formatList(crashLooping)} kept crashing ${timeoutMs / 1000} s after all faults were healed.`;
    const anomaly = { kind: 'no-recovery', sentence, operations: [recovery.index], nodes: crashLooping };
    return { valid: false, reason: sentence, anomalies: [anomaly], stats: statsOf(value) };
  }
  // A time of null means "not within the timeout".
  const hasFailed = silentNodes(value).length > 0 || value.membersAfterMs === null;
  if (hasFailed && !isDownAfterFailedReplacement(value)) {
    return failedRecovery(history, recovery, machine);
  }

  // Check for failed operator actions before lagging nodes, because a membership change that failed
  // halfway may be the reason why a node lags.
  const actions = checkClosingActions(history, machine);
  if (actions !== null) {
    return { ...actions, stats: statsOf(value) };
  }

  // A `commit-lag` event records that the run gave up waiting for followers to catch up.
  const lags = eventsOf(history, 'commit-lag');
  const lag = lags.find((event) => event.value.outcome === 'timeout') ?? lags.at(-1);
  if (lag !== undefined) {
    return { ...failedCatchUp(lag), stats: statsOf(value) };
  }

  // If a node could not be replaced, the verdict is unknown. The mistake may be in the system's
  // definition: in its membership actions, or in the command that starts a joining node.
  if (value.unreplaced !== undefined) {
    const reason = `${value.unreplaced.node} could not be replaced: ${value.unreplaced.reason}`;
    return { valid: 'unknown', reason, anomalies: [], stats: statsOf(value) };
  }

  const closing = checkClosing(history, machine);
  if (closing !== null) {
    return { ...closing, stats: statsOf(value) };
  }

  // A node that declines every operation may be right to do so (as with "sold out"), or may be
  // stuck. The history cannot tell which.
  if (declining.length > 0) {
    const nodes = formatList(declining.toSorted());
    const reason = `${nodes} declined every operation after the faults, so it is not known whether writes work again`;
    return { valid: 'unknown', reason, anomalies: [], stats: statsOf(value) };
  }
  return successfulRecovery(history, value, machine);
}

function failedCatchUp({ index, value }: HarnessEvent<'commit-lag'>): CheckerResult {
  const { outcome, timeoutMs, goal, behind } = value;
  const summary = describeStuck(Object.keys(behind));
  // Some ways in which the wait can end prove nothing about the nodes. Each has an explanation.
  const excuse = inconclusiveWaits[outcome];
  if (excuse !== undefined) {
    return { valid: 'unknown', reason: `${summary}: ${excuse}`, anomalies: [] };
  }

  const anomalies = Object.entries(behind).map(([node, commitIndex]) => ({
    kind: 'not-converged',
    sentence: `${describeStuck([node])}: without any fault, its commit index stayed at ${commitIndex} of ${goal} for ${timeoutMs / 1000} s.`,
    operations: [index],
    nodes: [node],
  }));
  return { valid: false, reason: summary, anomalies };
}

/**
 * Returns the checkers' results, with `recovery` changed to invalid if the final reads show that a
 * node never caught up. The anomaly stays with the checker that found it, so that it counts once.
 */
export function withStuckNodesUnrecovered({ checkers, anomalies }: Results): Results['checkers'] {
  const { recovery } = checkers;
  const stuck = new Set(anomalies.flatMap(({ kind, nodes = [] }) => (kind === 'not-converged' ? nodes : [])));
  if (recovery?.valid !== true || stuck.size === 0) {
    return checkers;
  }
  return { ...checkers, recovery: { ...recovery, valid: false, reason: describeStuck([...stuck]) } };
}

function describeStuck(nodes: readonly string[]): string {
  return `${formatList(nodes.toSorted())} responded, but did not catch up`;
}

function silentNodes({ answeredAfterMs, damaged = [] }: RecoveryValue): string[] {
  return Object.keys(answeredAfterMs).filter((node) => answeredAfterMs[node] === null && !damaged.includes(node));
}

/**
 * Whether a node is down because its replacement could not be finished. The other nodes may need it
 * for a majority, so their silence is then not an anomaly.
 */
function isDownAfterFailedReplacement({ unreplaced, silent }: RecoveryValue): boolean {
  return unreplaced !== undefined && silent?.[unreplaced.node]?.exited === true;
}

/**
 * Returns a warning for each node that stopped working after a fault damaged its files. This is not
 * an anomaly, because a node may refuse to run on damaged data.
 */
export function damageWarnings(history: readonly Operation[]): readonly string[] {
  const { damaged = [], silent = {} } = lastEvent(history, 'recovery')?.value ?? {};
  return Object.entries(silent)
    .filter(([node]) => damaged.includes(node))
    .map(([node, { exited, output, error }]) =>
      exited
        ? `${node} refuses to start on its damaged files: ${lastOutputLine(output) ?? 'it printed nothing'}`
        : `${node} serves no clients after damage to its files: ${error}`,
    );
}

function statsOf({ answeredAfterMs, membersAfterMs }: RecoveryValue) {
  return membersAfterMs === undefined ? { answeredAfterMs } : { answeredAfterMs, membersAfterMs };
}

function successfulRecovery(
  history: readonly Operation[],
  value: RecoveryValue,
  machine: MachineLoad | undefined,
): CheckerResult {
  const { answeredAfterMs, redirecting = [] } = value;
  const slowestMs = Math.max(0, ...Object.values(answeredAfterMs).filter((afterMs) => afterMs !== null));
  const restartIndex = finalRestartIndex(history);
  if (restartIndex < 0) {
    const caveat = redirecting.length === 0 ? '' : `, but ${formatList(redirecting)} only with NotLeader`;
    const subject = damageWarnings(history).length === 0 ? 'node' : 'undamaged node';
    // The period without failed operations that ended the closing phase.
    const window = eventsOf(history, 'closing')[0]?.value.window;
    const failures = window?.earlierFailures ? `after ${plural(window.earlierFailures, 'more failure')}` : 'then';
    const served = window ? `, and ${failures} ${plural(window.served, 'operation')} in a row were served` : '';
    const reason = `every ${subject} responded within ${slowestMs} ms of the last heal${caveat}${served}${describeRepeatedActions(history)}`;
    return {
      valid: true,
      reason,
      hasCaveat: redirecting.length > 0 || Boolean(window?.earlierFailures) || undefined,
      anomalies: [],
      stats: statsOf(value),
    };
  }

  // `value` describes the recovery after the final restart of all nodes. Report the earlier
  // recovery from the faults, and append the time that this one took.
  const before = checkRecovery(history.slice(0, restartIndex), machine);
  return {
    ...before,
    reason: `${before.reason}; after a final restart of all nodes, within ${slowestMs} ms of their start`,
  };
}

function describeRepeatedActions(history: readonly Operation[]): string {
  const actions = lastEvent(history, 'closing-actions')?.value ?? [];
  const names = actions.filter(({ outcome }) => outcome === 'succeeded').map(({ name }) => name);
  return names.length === 0 ? '' : `; ${formatList(names)} worked again`;
}

function failedRecovery(
  history: readonly Operation[],
  recovery: HarnessEvent<'recovery'>,
  machine: MachineLoad | undefined,
): CheckerResult {
  const { value } = recovery;
  const { silent: details = {}, states = {} } = value;
  const nodes = silentNodes(value);
  const stats = statsOf(value);

  const failure = describeFailure(value, describeStartOfRecovery(history));
  const cause = describeLag(nodes, states) ?? describeMembershipChange(value) ?? sharedError(Object.values(details));
  const summary = cause === null ? failure : `${failure}: ${cause}`;

  // The verdict is unknown if an overloaded machine or unconnected clients may explain the silence.
  // Neither explains it if nodes have exited, because waiting longer would not have helped.
  const hasExits = value.exitedMajority !== undefined || nodes.some((node) => details[node]?.exited);
  if (!hasExits && !hadEnoughTime(history, recovery, value.timeoutMs, machine)) {
    return { valid: 'unknown', reason: `${summary}, but an overloaded host may be the cause`, anomalies: [], stats };
  }
  if (!hasExits && wereMostlyUnsent(history, nodes)) {
    const reason = `${summary}, but clients were not connected, so most operations were never sent`;
    return { valid: 'unknown', reason, anomalies: [], stats };
  }

  // An error ends with its code. `refused` means that the client threw `Refused` without a more
  // specific code, so it may be a normal response, such as "sold out", and not an outage.
  const advice = Object.values(details).some(({ error }) => error.endsWith('(refused)')) ? [declinedAdvice] : [];
  const sentence = [`${summary}.`, ...describeStates(states), ...describeLastErrors(details), ...advice].join(' ');
  const anomaly = { kind: 'no-recovery', sentence, operations: [recovery.index], nodes };
  const hasDetails = Object.keys(details).length > 0;
  return { valid: false, reason: `${summary}.`, anomalies: [hasDetails ? { ...anomaly, details } : anomaly], stats };
}

function describeStartOfRecovery(history: readonly Operation[]): string {
  if (finalRestartIndex(history) >= 0) {
    return 'all nodes were restarted';
  }
  // Healing can fail because of the system under test, for example if it refuses to readmit a
  // member. In that case, the message must not claim that all faults were healed.
  const isHealed = extractFaults(history).every(({ endTime }) => endTime !== undefined);
  return isHealed ? 'all faults were healed' : 'the last attempt to heal the faults';
}

/**
 * Returns the longest time that any node took to respond, in milliseconds. Nodes that never
 * responded are ignored. Returns null if no node responded or recovery was not checked.
 */
export function recoveredAfterMs({ recovery }: Results['checkers']): number | null {
  const { answeredAfterMs } = recovery?.stats ?? {};
  const times = Object.values(answeredAfterMs ?? {}).filter((afterMs) => typeof afterMs === 'number');
  return times.length === 0 ? null : Math.max(...times);
}

/**
 * Whether the nodes had enough time to recover. Time during which the machine was overloaded does
 * not count.
 */
function hadEnoughTime(
  history: readonly Operation[],
  { time: untilNs = 0 }: Operation,
  timeoutMs: number,
  machine: MachineLoad | undefined,
): boolean {
  const fromNs = history.findLast((operation) => isEventStart(operation, 'recovery'))?.time ?? 0;
  const stalledNs = machine?.stalledNs(fromNs, untilNs) ?? 0;
  // The run extends its wait to make up for time lost to machine overload. Some overload is only
  // measured after the wait ends, so the extension may fall short. Getting 90% of the timeout
  // therefore counts as enough.
  return stalledNs === 0 || untilNs - fromNs - stalledNs >= 0.9 * timeoutMs * 1e6;
}

/**
 * Whether the harness is to blame for these nodes' silence. This is the case if, for each node,
 * most of the operations meant for it during recovery were never sent.
 */
function wereMostlyUnsent(history: readonly Operation[], silent: readonly string[]): boolean {
  const startIndex = history.findLast((operation) => isEventStart(operation, 'recovery'))?.index ?? 0;
  const completions = history
    .slice(startIndex)
    .filter(({ process, type }) => process !== 'nemesis' && type !== 'invoke');
  const isMostlyUnsent = (node: string): boolean => {
    const nodeOps = completions.filter((operation) => operation.node === node);
    return nodeOps.filter(isUnsent).length > nodeOps.length / 2;
  };
  return silent.length > 0 && silent.every(isMostlyUnsent);
}

function describeFailure(value: RecoveryValue, start: string): string {
  const nodes = silentNodes(value);
  if (nodes.length > 0 && nodes.every((node) => value.silent?.[node]?.exited)) {
    return `${formatList(nodes)} exited and did not complete an operation after ${start}`;
  }
  if (value.exitedMajority !== undefined) {
    return `${formatList(value.exitedMajority)} exited, which left no majority after ${start}`;
  }

  const inTime = `within ${value.timeoutMs / 1000} s after ${start}`;
  if (nodes.length === 0) {
    return `Not all nodes became voters again ${inTime}`;
  }
  if (value.membersAfterMs === null) {
    return `${nodes.join(', ')} did not complete an operation, and not all nodes became voters again, ${inTime}`;
  }
  return `${nodes.join(', ')} did not complete an operation ${inTime}`;
}

/**
 * Returns the nodes' last error if there are several nodes and they all report the same one, and
 * null otherwise. A shared error suggests that the whole cluster is refusing requests.
 */
function sharedError([first, ...others]: readonly UnresponsiveNode[]): string | null {
  if (first === undefined || others.length === 0) {
    return null;
  }
  return others.every(({ error }) => error === first.error) ? first.error : null;
}

type States = NonNullable<RecoveryValue['states']>;

/** Of the nodes that claim to lead, returns the one with the highest term. */
function findLeader(states: States): (ReportedState & { readonly id: string }) | undefined {
  const leaders = Object.entries(states).flatMap(([id, state]) => (state?.isLeader ? [{ id, ...state }] : []));
  return leaders.toSorted((a, b) => (b.term ?? 0) - (a.term ?? 0))[0];
}

/**
 * Describes an unfinished membership change: `the leader n3 had not finished a membership change,
 * with n1 (becoming a learner)`. Returns null if there was none.
 */
function describeMembershipChange({ membersAfterMs, states = {} }: RecoveryValue): string | null {
  const leader = findLeader(states);
  if (leader?.members === undefined) {
    return null;
  }
  const changing = leader.members.filter(({ role }) => !['voter', 'learner'].includes(role));
  if (membersAfterMs !== null || changing.length === 0) {
    return null;
  }
  const roles = changing.map(formatMember);
  return `the leader ${leader.id} had not finished a membership change, with ${formatList(roles)}`;
}

/**
 * Describes how far the unresponsive nodes lagged behind: `the log of n3 ended at entry 14, and
 * entry 105 was committed; the leader n1 had matchIndex 14 for it`. Returns null if none of them
 * lagged.
 */
function describeLag(silent: readonly string[], states: States): string | null {
  const leader = findLeader(states);
  if (leader?.commitIndex === undefined) {
    return null;
  }
  const { id, commitIndex, matchIndexes } = leader;
  const parts = silent.flatMap((node) => {
    const lastIndex = states[node]?.lastIndex;
    if (lastIndex === undefined || lastIndex >= commitIndex) {
      return [];
    }
    const match = matchIndexes?.[node];
    const matchNote = match === undefined ? '' : `; the leader ${id} had matchIndex ${match} for it`;
    return [`the log of ${node} ended at entry ${lastIndex}, and entry ${commitIndex} was committed${matchNote}`];
  });
  return parts.length === 0 ? null : parts.join('; ');
}

/**
 * Describes the last error and output of each unresponsive node. Nodes that failed in the same way
 * share a sentence.
 */
function describeLastErrors(unresponsive: Readonly<Record<string, UnresponsiveNode>>): readonly string[] {
  const nodesByError = new Map<string, string[]>();
  for (const [node, { error, output }] of Object.entries(unresponsive)) {
    const line = lastOutputLine(output);
    const lastOutput = line === null ? 'No output' : `Last output: ${line}`;
    addToList(nodesByError, `${error}. ${lastOutput}.`, node);
  }
  return [...nodesByError].map(([error, nodes]) => `The last error of ${formatList(nodes.sort())}: ${error}`);
}

/**
 * Describes the final states: `At the end n1 led in term 3, with 20 entries, 18 committed, in a
 * cluster of n1, n2 and n3; n2 did not respond.`
 */
function describeStates(states: States): readonly string[] {
  const parts = Object.entries(states).map(([node, state]) => `${node} ${describeState(state)}`);
  return parts.length === 0 ? [] : [`At the end ${parts.join('; ')}.`];
}

function describeState(state: ReportedState | null): string {
  if (state === null) {
    return 'did not respond';
  }
  const term = state.term ? ` in term ${state.term}` : '';
  const roles = state.members?.map(formatMember) ?? [];
  const cluster = roles.length === 0 ? '' : `, in a cluster of ${formatList(roles)}`;
  return `${describeLeadership(state)}${term}${describeLog(state)}${cluster}`;
}

function describeLog({ lastIndex, commitIndex }: ReportedState): string {
  if (lastIndex !== undefined) {
    return `, with ${lastIndex} entries, ${commitIndex ?? 'an unknown number'} committed`;
  }
  return commitIndex === undefined ? '' : `, with commit index ${commitIndex}`;
}

function describeLeadership({ isLeader, leader }: ReportedState): string {
  if (isLeader) {
    return 'led';
  }
  if (leader === undefined) {
    return 'did not lead';
  }
  return leader === null ? 'knew no leader' : `followed ${leader}`;
}
