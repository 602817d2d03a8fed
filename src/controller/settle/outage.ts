// Says what is wrong with a cluster whose nodes did not all serve clients again, and the likeliest
// reason.

import { formatList, formatMember } from '../../base/format.ts';
import { declinedAdvice } from '../../checker/health/gaps.ts';
import { lastOutputLine } from '../../checker/verdict.ts';
import type { ReportedStatus } from '../../cluster/reports.ts';
import type { Observation } from '../../history/settlement.ts';

/** A node on which no operation succeeded. */
export interface SilentNode {
  readonly node: string;
  /** The error of its last operation. */
  readonly code: string | undefined;
  readonly error: string;
  /** The last lines that it printed. */
  readonly output: string;
  readonly hasExited: boolean;
  /** Whether the harness failed to send most of the operations that were meant for it. */
  readonly isMostlyUnsent: boolean;
}

export interface Outage {
  /** When the wait began, as in `all nodes were restarted`. */
  readonly since: string;
  readonly timeoutMs: number;
  readonly silent: readonly SilentNode[];
  readonly crashLooping: readonly string[];
  /** Whether some node could not be made a voter again. */
  readonly lacksVoters: boolean;
  /** The nodes that have exited, if they are a majority. The wait then ended early. */
  readonly exitedMajority: readonly string[];
  /** The nodes that were asked for their status after the wait, and the responses. */
  readonly askedNodes: readonly string[];
  readonly statuses: readonly ReportedStatus[];
  /** Says in a clause which shards or coordinators lack their leader, if any do. */
  readonly unledGroups?: string | undefined;
}

export function describeOutage(outage: Outage): Observation {
  const { silent, crashLooping, statuses } = outage;
  if (crashLooping.length > 0) {
    const summary = `${formatList(crashLooping)} kept crashing ${outage.timeoutMs / 1000} s after ${outage.since}`;
    return { gaps: [{ sentence: `${summary}.`, nodes: crashLooping }], summary, evidence: 'certain' };
  }

  const [leader] = statuses.filter(({ isLeader }) => isLeader).sort((a, b) => b.term - a.term);
  const cause =
    (leader && (describeLag(outage, leader) ?? describeMembershipChange(outage, leader))) ??
    outage.unledGroups ??
    sharedError(silent);
  const summary = describeFailure(outage) + (cause === null ? '' : `: ${cause}`);
  const advice = silent.some(({ code }) => code === 'refused') ? [declinedAdvice] : [];
  const sentence = [`${summary}.`, ...describeStatuses(outage), ...describeLastErrors(silent), ...advice].join(' ');
  const details = Object.fromEntries(silent.map(({ node, error, output }) => [node, { error, output }]));
  const gaps = [{ sentence, nodes: silent.map(({ node }) => node), details }];

  // If nodes have exited, neither more time nor connected clients would have helped.
  if (outage.exitedMajority.length > 0 || silent.some(({ hasExited }) => hasExited)) {
    return { gaps, summary, evidence: 'certain' };
  }
  const isUnsent = silent.length > 0 && silent.every(({ isMostlyUnsent }) => isMostlyUnsent);
  const doubt = isUnsent ? 'clients were not connected, so most operations were never sent' : undefined;
  return { gaps, summary, doubt };
}

function describeFailure({ silent, exitedMajority, lacksVoters, timeoutMs, since }: Outage): string {
  const nodes = silent.map(({ node }) => node);
  if (nodes.length > 0 && silent.every(({ hasExited }) => hasExited)) {
    return `${formatList(nodes)} exited and did not complete an operation after ${since}`;
  }
  if (exitedMajority.length > 0) {
    return `${formatList(exitedMajority)} exited, which left no majority after ${since}`;
  }

  const inTime = `within ${timeoutMs / 1000} s after ${since}`;
  if (nodes.length === 0) {
    return `Not all nodes became voters again ${inTime}`;
  }
  const voters = lacksVoters ? ', and not all nodes became voters again,' : '';
  return `${nodes.join(', ')} did not complete an operation${voters} ${inTime}`;
}

/**
 * Returns the nodes' last error if there are several nodes and they all report the same one, and
 * null otherwise. A shared error suggests that the whole cluster is refusing requests.
 */
function sharedError([first, ...others]: readonly SilentNode[]): string | null {
  if (first === undefined || others.length === 0) {
    return null;
  }
  return others.every(({ error }) => error === first.error) ? first.error : null;
}

/**
 * Describes an unfinished membership change: `the leader n3 had not finished a membership change,
 * with n1 (becoming a learner)`. Returns null if there was none.
 */
function describeMembershipChange({ lacksVoters }: Outage, { node, members = [] }: ReportedStatus): string | null {
  const changing = members.filter(({ role }) => !['voter', 'learner'].includes(role));
  return lacksVoters && changing.length > 0
    ? `the leader ${node} had not finished a membership change, with ${formatList(changing.map(formatMember))}`
    : null;
}

/**
 * Describes how far the unresponsive nodes lagged behind: `the log of n3 ended at entry 14, and
 * entry 105 was committed; the leader n1 had matchIndex 14 for it`. Returns null if none of them
 * lagged.
 */
function describeLag({ silent, statuses }: Outage, leader: ReportedStatus): string | null {
  const { commitIndex = 0, matchIndexes } = leader;
  const parts = silent.flatMap(({ node }) => {
    const lastIndex = statuses.find((status) => status.node === node)?.lastIndex;
    if (lastIndex === undefined || lastIndex >= commitIndex) {
      return [];
    }
    const match = matchIndexes?.[node];
    const matchNote = match === undefined ? '' : `; the leader ${leader.node} had matchIndex ${match} for it`;
    return [`the log of ${node} ended at entry ${lastIndex}, and entry ${commitIndex} was committed${matchNote}`];
  });
  return parts.length === 0 ? null : parts.join('; ');
}

/**
 * Describes the last error and output of each unresponsive node. Nodes that failed in the same way
 * share a sentence.
 */
function describeLastErrors(silent: readonly SilentNode[]): readonly string[] {
  const nodesByError = new Map<string, string[]>();
  for (const { node, error, output } of silent) {
    const line = lastOutputLine(output);
    const lastOutput = line === null ? 'No output' : `Last output: ${line}`;
    nodesByError.getOrInsert(`${error}. ${lastOutput}.`, []).push(node);
  }
  return [...nodesByError].map(([error, nodes]) => `The last error of ${formatList(nodes.sort())}: ${error}`);
}

/**
 * Describes the final states: `At the end n1 led in term 3, with 20 entries, 18 committed, in a
 * cluster of n1, n2 and n3; n2 did not respond.`
 */
function describeStatuses({ askedNodes, statuses }: Outage): readonly string[] {
  const parts = askedNodes.map((node) => `${node} ${describeState(statuses.find((each) => each.node === node))}`);
  return parts.length === 0 ? [] : [`At the end ${parts.join('; ')}.`];
}

function describeState(state: ReportedStatus | undefined): string {
  if (state === undefined) {
    return 'did not respond';
  }
  const term = state.term ? ` in term ${state.term}` : '';
  const roles = state.members?.map(formatMember) ?? [];
  const cluster = roles.length === 0 ? '' : `, in a cluster of ${formatList(roles)}`;
  return `${describeLeadership(state)}${term}${describeLog(state)}${cluster}`;
}

function describeLog({ lastIndex, commitIndex }: ReportedStatus): string {
  if (lastIndex !== undefined) {
    return `, with ${lastIndex} entries, ${commitIndex ?? 'an unknown number'} committed`;
  }
  return commitIndex === undefined ? '' : `, with commit index ${commitIndex}`;
}

function describeLeadership({ isLeader, leader }: ReportedStatus): string {
  if (isLeader) {
    return 'led';
  }
  if (leader === undefined) {
    return 'did not lead';
  }
  return leader === null ? 'knew no leader' : `followed ${leader}`;
}
