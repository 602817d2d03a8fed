// Raft's invariants. Each function takes an observation and the relevant facts from the past, and
// returns the violation, or null. The model checker, the simulation and trace monitors, and the
// tests of the protocol all use them. None calls a function of the protocol, so a bug in the
// protocol cannot mask its own detection.
//
// Two more invariants, which can also be checked from any system's `status`, are in
// checker/protocol.ts. The rules about what callers see are in guarantees.ts.
//
// In parameters, `last` is the index of a log's last entry, and `match` is Raft's matchIndex: the
// index up to which a follower has acknowledged its leader's log.

import { formatList } from '../base/format.ts';
import type { RuleViolation } from '../checker/protocol.ts';
import { formatTracedMembers, type TracedMember } from './trace.ts';

export type Verdict = RuleViolation | null;

/** A view of a node's log, limited to the entries that have not been compacted into a snapshot. */
export interface LogView {
  /** The index just before the first entry. */
  readonly start: number;
  readonly last: number;
  /**
   * Returns the term of the entry at this index, or null if it is unknown. A view may also know the
   * term at `start`.
   */
  termAt(index: number): number | null;
}

export interface LoggedEntry<E> {
  readonly node: string;
  readonly entry: E;
  /** The term of the entry before this one. */
  readonly previousTerm: number;
}

export interface CommittedEntry<E> {
  readonly entry: E;
  /** The term in which the entry was first committed. */
  readonly term: number;
}

/**
 * Whether two entries have the same term and content. If the content of either is unknown, only the
 * terms are compared.
 */
export type SameEntry<E> = (a: E, b: E) => boolean;

/**
 * Checks that a node votes for at most one candidate per term. `earlier` is the candidate it
 * previously voted for.
 */
export function checkSingleVote(node: string, term: number, candidate: string | null, earlier: string | null): Verdict {
  if (earlier === null || earlier === candidate) {
    return null;
  }
  const sentence = `${node} votes for ${candidate} in term ${term}, but already voted for ${earlier}`;
  return { rule: 'one-vote', nodes: [node], sentence, term };
}

/**
 * Checks that a node votes only for candidates whose logs are at least as up-to-date as its own
 * (section 5.4.1 of the Raft paper).
 */
export function checkElectionRestriction(
  voter: string,
  voterLog: LogView,
  candidate: string,
  candidateLog: LogView,
  term: number,
): Verdict {
  const voterTerm = voterLog.termAt(voterLog.last) ?? 0;
  const candidateTerm = candidateLog.termAt(candidateLog.last) ?? 0;
  if (candidateTerm > voterTerm || (candidateTerm === voterTerm && candidateLog.last >= voterLog.last)) {
    return null;
  }
  const candidateEnd = `entry ${candidateLog.last} of term ${candidateTerm}`;
  const voterEnd = `entry ${voterLog.last} of term ${voterTerm}`;
  const vote = `${voter} votes for ${candidate} in term ${term}`;
  const sentence = `${vote}, whose log ends at ${candidateEnd}, but the voter has ${voterEnd}`;
  return { rule: 'election-restriction', nodes: [voter, candidate], sentence, term };
}

/**
 * Checks that a node denies its vote only if it has voted for another candidate or its own log is
 * more up-to-date. `mayVote` is true if neither applies.
 */
export function checkVoteRejection(voter: string, candidate: string, term: number, mayVote: boolean): Verdict {
  if (!mayVote) {
    return null;
  }
  const sentence = `${voter} denies ${candidate} its vote in term ${term}, although it has not voted and its log is not more up-to-date`;
  return { rule: 'spurious-rejection', nodes: [voter, candidate], sentence, term };
}

/**
 * Checks that a follower rejects its leader's entries only if the two logs differ at `index`, the
 * index just before those entries. `logs` holds the follower's log before and after the step.
 */
export function checkAppendRejection(
  node: string,
  leader: string,
  index: number,
  logs: readonly LogView[],
  leaderLog: LogView,
): Verdict {
  const term = leaderLog.termAt(index);
  if (term === null || !logs.every((log) => log.termAt(index) === term)) {
    return null;
  }
  const sentence = `${node} rejects the entries after index ${index} from ${leader}, although both logs match at that index`;
  return { rule: 'spurious-rejection', nodes: [node, leader], sentence, entry: index };
}

/**
 * Checks that a majority has persisted a vote for the new leader. `voters` are the nodes that have
 * done so. `configurations` holds the membership before and after the step that elected the leader,
 * and a majority in either one is enough. `evidence` only changes the wording: it is `received` if
 * `voters` comes from the votes that reached the leader, not from the nodes' disks.
 */
export function checkVoteQuorum(
  node: string,
  term: number,
  voters: readonly string[],
  configurations: readonly (readonly TracedMember[])[],
  evidence: 'stored' | 'received' = 'stored',
): Verdict {
  const missing = missingMajority(configurations, voters);
  if (missing === null) {
    return null;
  }
  const votes =
    evidence === 'stored'
      ? `${describeReplicas(voters, evidence)} a vote for it`
      : `it has received ${voters.length === 0 ? 'no vote' : `votes only from ${formatList(voters.toSorted())}`}`;
  const sentence = `${node} is leader of term ${term}, but ${votes}: no majority of ${missing}`;
  return { rule: 'vote-majority', nodes: [node], sentence, term };
}

/**
 * Checks that a leader has every entry that was committed before its term. `otherNode` is the node
 * that first committed the entry at `index`.
 */
export function checkLeaderCompleteness<E extends { readonly term: number }>(
  node: string,
  term: number,
  log: LogView,
  index: number,
  committed: CommittedEntry<E>,
  otherNode: string,
): Verdict {
  if (committed.term >= term || index < log.start) {
    return null;
  }
  const leaderTerm = log.termAt(index);
  if (leaderTerm === committed.entry.term) {
    return null;
  }
  const detail = leaderTerm === null ? `its log ends at ${log.last}` : 'it has a different entry at that index';
  const sentence = `${node} is leader of term ${term} without entry ${index}, which ${otherNode} had committed: ${detail}`;
  return { rule: 'leader-completeness', nodes: [node, otherNode], sentence, entry: index, term };
}

/**
 * Checks that two entries with the same index and term have the same content, and that their
 * preceding entries have the same term. By induction, the two logs are identical up to that index.
 */
export function checkLogMatching<E extends { readonly term: number }>(
  index: number,
  actual: LoggedEntry<E>,
  expected: LoggedEntry<E>,
  isSame: SameEntry<E>,
): Verdict {
  if (actual.entry.term !== expected.entry.term) {
    return null;
  }
  const hasSamePreviousTerm = actual.previousTerm === expected.previousTerm;
  if (hasSamePreviousTerm && isSame(expected.entry, actual.entry)) {
    return null;
  }
  const { term } = actual.entry;
  const where = hasSamePreviousTerm ? 'at' : 'before';
  const problem = `${actual.node} and ${expected.node} have different entries ${where} index ${index}`;
  const sentence = `${problem}, although both have term ${term} at that index`;
  return { rule: 'log-matching', nodes: [actual.node, expected.node], sentence, entry: index, term };
}

/**
 * Checks that a node drops entries only if they conflict with its leader's log. The node was in
 * `term` both before and after the step.
 */
export function checkTruncation(node: string, term: number, before: LogView, after: LogView): Verdict {
  const { last } = after;
  // Whether a snapshot has replaced the entire log, which is allowed even without a conflict.
  const isReplaced = after.start > before.start && last === after.start;
  if (last >= before.last || isReplaced || differAt(before, after, last)) {
    return null;
  }
  const sentence = `${node} truncates its log after entry ${last} without a conflict`;
  return { rule: 'log-matching', nodes: [node], sentence, entry: last + 1, term };
}

/**
 * Checks that a leader never truncates its own log. The node was leader of `term` both before and
 * after the step.
 */
export function checkLeaderAppendOnly(node: string, term: number, before: LogView, after: LogView): Verdict {
  const { last } = before;
  if (isRetained(last, before, after)) {
    return null;
  }
  const sentence = `${node}, the leader of term ${term}, truncates entry ${last} from its own log`;
  return { rule: 'leader-append-only', nodes: [node], sentence, entry: last, term };
}

/** Checks that a step does not drop or replace the last entry that the node had committed. */
export function checkCommittedRetained(node: string, commitIndex: number, before: LogView, after: LogView): Verdict {
  if (isRetained(commitIndex, before, after)) {
    return null;
  }
  const sentence = `${node} truncates committed entry ${commitIndex}`;
  return { rule: 'state-machine-safety', nodes: [node], sentence, entry: commitIndex };
}

/** Checks that a follower keeps the entries that it has acknowledged to its current leader. */
export function checkAcknowledgedRetained(
  node: string,
  last: number,
  { leader, match, term }: { readonly leader: string; readonly match: number; readonly term: number },
): Verdict {
  if (last >= match) {
    return null;
  }
  const sentence = `${node} truncates its log after entry ${last}, but had acknowledged entry ${match} to ${leader}`;
  return { rule: 'log-matching', nodes: [node, leader], sentence, entry: match, term };
}

/**
 * Checks that a follower has persisted its log up to the matchIndex that the leader has recorded
 * for it. `stored` is the index of the follower's last persisted entry.
 */
export function checkMatchIndex(
  leader: string,
  leaderLog: LogView,
  follower: string,
  followerLog: LogView,
  progress: { readonly match: number; readonly stored: number; readonly term: number },
): Verdict {
  const { match, stored, term } = progress;
  const differs = differAt(leaderLog, followerLog, match);
  if (match <= stored && !differs) {
    return null;
  }

  let detail = `${follower} has not stored that entry`;
  if (match > followerLog.last) {
    detail = `the log of ${follower} ends at ${followerLog.last}`;
  } else if (differs) {
    detail = `${follower} has a different entry at that index`;
  }
  const sentence = `${leader} has matchIndex ${match} for ${follower}, but ${detail}`;
  return { rule: 'follower-progress', nodes: [leader, follower], sentence, entry: match, term };
}

/**
 * Checks that a follower acknowledges only entries that it knows to match its leader's log.
 * `offered` is the highest such index: the leader has sent or compared that entry, or the entry is
 * committed and so must match.
 */
export function checkAckOffered(node: string, leader: string, match: number, offered: number, term: number): Verdict {
  if (match <= offered) {
    return null;
  }
  const sentence = `${node} acknowledges entry ${match} to ${leader}, but has compared their logs only up to ${offered}`;
  return { rule: 'follower-progress', nodes: [node, leader], sentence, entry: match, term };
}

/** Checks that a follower acknowledges only entries that it has. */
export function checkAckInLog(node: string, leader: string, match: number, last: number, term: number): Verdict {
  if (match <= last) {
    return null;
  }
  const sentence = `${node} acknowledges entry ${match} to ${leader}, but its log ends at ${last}`;
  return { rule: 'follower-progress', nodes: [node, leader], sentence, entry: match, term };
}

/** Checks that a follower acknowledges only entries that it has synced. */
export function checkAckDurable(node: string, leader: string, match: number, durable: number): Verdict {
  if (match <= durable) {
    return null;
  }
  const sentence = `${node} acknowledges entry ${match} to ${leader}, but its log is durable only up to entry ${durable}`;
  return { rule: 'follower-progress', nodes: [node, leader], sentence, entry: match };
}

/** Checks that a follower acknowledges or commits an entry only if its leader has the same one. */
export function checkMatchesLeader(
  action: 'acknowledges' | 'commits',
  node: string,
  log: LogView,
  index: number,
  leader: { readonly name: string; readonly log: LogView },
): Verdict {
  if (!differAt(log, leader.log, index)) {
    return null;
  }
  const sentence = `${node} ${action} entry ${index} of term ${log.termAt(index)}, which is not in the log of its leader ${leader.name}`;
  const rule = action === 'commits' ? 'state-machine-safety' : 'follower-progress';
  return { rule, nodes: [node, leader.name], sentence, entry: index };
}

/** Checks that a node commits only entries that it has. */
export function checkCommitInLog(node: string, index: number, last: number): Verdict {
  if (index <= last) {
    return null;
  }
  const sentence = `${node} commits entry ${index}, but its log ends at ${last}`;
  return { rule: 'state-machine-safety', nodes: [node], sentence, entry: index };
}

/**
 * Checks that all nodes commit the same entry at a given index. `expected` is the entry that node
 * `otherNode` committed there.
 */
export function checkStateMachineSafety<E>(
  node: string,
  index: number,
  entry: E,
  expected: E,
  otherNode: string,
  isSame: SameEntry<E>,
): Verdict {
  if (isSame(expected, entry)) {
    return null;
  }
  const sentence = `${node} and ${otherNode} committed different entries at index ${index}`;
  return { rule: 'state-machine-safety', nodes: [node, otherNode], sentence, entry: index };
}

/**
 * Checks that all nodes deliver the same number of messages up to a given log index. `position` is
 * the number that `node` delivered, and `expected` the number that `otherNode` did.
 */
export function checkDeliveryCount(
  node: string,
  index: number,
  position: number,
  expected: number,
  otherNode: string,
): Verdict {
  if (position === expected) {
    return null;
  }
  const sentence = `${node} has delivered ${position} messages up to entry ${index}, but ${otherNode} has delivered ${expected}`;
  return { rule: 'same-delivery', nodes: [node, otherNode], sentence, entry: index };
}

/**
 * Checks that a majority has stored a committed entry. `replicas` are the nodes that have stored
 * it. The step that committed the entry may have changed the membership, so `configurations` lists
 * each membership that may have applied. A majority in any one of them is enough. `evidence` only
 * changes the wording: it is `acknowledged` if `replicas` comes from the followers' responses, not
 * from their disks.
 */
export function checkCommitQuorum(
  node: string,
  index: number,
  term: number,
  replicas: readonly string[],
  configurations: readonly (readonly TracedMember[])[],
  evidence: 'stored' | 'acknowledged' = 'stored',
): Verdict {
  const missing = missingMajority(configurations, replicas);
  if (missing === null) {
    return null;
  }
  const verb = evidence === 'stored' ? evidence : `confirmed as stored in term ${term}`;
  const sentence = `${node} commits entry ${index}, which ${describeReplicas(replicas, verb)}: no majority of ${missing}`;
  return { rule: 'commit-majority', nodes: [node], sentence, entry: index, term };
}

/** Checks that a leader never commits an entry from another term by counting replicas. */
export function checkCommitTerm(node: string, term: number, index: number, entryTerm: number | null): Verdict {
  if (entryTerm === null || entryTerm === term) {
    return null;
  }
  const sentence = `${node}, the leader of term ${term}, commits entry ${index} of term ${entryTerm} by counting replicas`;
  return { rule: 'commit-term', nodes: [node], sentence, entry: index, term };
}

/** Checks that a restarted node still has the entry that it had persisted at `index`. */
export function checkDurableLog(node: string, index: number, stored: LogView, recovered: LogView): Verdict {
  if (index <= recovered.last && !differAt(stored, recovered, index)) {
    return null;
  }
  const detail = index > recovered.last ? `its log ends at ${recovered.last}` : 'it has a different entry there';
  const sentence = `${node} had confirmed entry ${index} as stored, but restarted without it: ${detail}`;
  return { rule: 'durable-log', nodes: [node], sentence, entry: index };
}

/**
 * Checks that the log on a node's disk is the one in its memory, at a moment when all writes are
 * durable. The two are compared at the first and the last index. This detects a log that would not
 * survive a restart, even if no restart happens at that moment.
 */
export function checkLogOnDisk(node: string, inMemory: LogView, onDisk: LogView): Verdict {
  const { start, last } = inMemory;
  const hasSameEnd = onDisk.last === last;
  const entry = hasSameEnd ? [start, last].find((index) => differAt(inMemory, onDisk, index)) : last;
  if (entry === undefined) {
    return null;
  }
  const detail = hasSameEnd ? `differs at entry ${entry}` : `ends at entry ${onDisk.last}`;
  const sentence = `${node} considers its log durable up to entry ${last}, but the log on its disk ${detail}`;
  return { rule: 'durable-log', nodes: [node], sentence, entry };
}

/** Checks that a node counts an entry as durable only after a write or a snapshot has stored it. */
export function checkDurableIndex(node: string, counted: number, stored: number): Verdict {
  if (counted <= stored) {
    return null;
  }
  const sentence = `${node} considers its log durable up to entry ${counted}, but its completed writes end at entry ${stored}`;
  return { rule: 'durable-log', nodes: [node], sentence, entry: counted };
}

interface MessageHeader {
  readonly kind: string;
  readonly term: number;
}

/**
 * Checks that a message from an earlier term changes nothing (section 5.1 of the Raft paper), and
 * that a request for a prevote does not either.
 */
export function checkMessageIgnored(
  node: string,
  term: number,
  from: string,
  message: MessageHeader,
  hasEffect: boolean,
): Verdict {
  if (!hasEffect) {
    return null;
  }
  const sentence = `${node} is in term ${term}, but acts on the ${message.kind} message from ${from} for term ${message.term}`;
  return { rule: 'current-term', nodes: [node, from], sentence, term };
}

/**
 * Reports a node that stays in `term`, although a message has shown it a later one (section 5.1 of
 * the Raft paper).
 */
export function staleTermViolation(node: string, term: number, from: string, message: MessageHeader): Verdict {
  const sentence = `${node} stays in term ${term}, although ${from} sent it ${message.kind} for term ${message.term}`;
  return { rule: 'current-term', nodes: [node, from], sentence, term };
}

/**
 * Reports a misuse of the election timer, which causes needless elections or prevents needed ones
 * (figure 2 of the Raft paper).
 */
export function electionTimerViolation(node: string, term: number, problem: string): Verdict {
  return { rule: 'election-timer', nodes: [node], sentence: `${node} ${problem}`, term };
}

/**
 * Checks that a leader appends a configuration only after the previous one is committed.
 * `uncommitted` is the number of uncommitted configurations, including the new one.
 */
export function checkSingleConfigChange(node: string, term: number, uncommitted: number): Verdict {
  if (uncommitted <= 1) {
    return null;
  }
  const sentence = `${node}, the leader of term ${term}, appends a configuration before the previous one is committed`;
  return { rule: 'one-change', nodes: [node], sentence, term };
}

/**
 * Checks that a leader changes the voters in a single step only after an entry of its term is
 * committed. Otherwise an earlier leader's uncommitted change may still win an election, and the
 * majorities of the two changes need not overlap (Ongaro, "Bug in single-server membership
 * changes", raft-dev, 2015). `committedTerm` is the term of the last committed entry.
 */
export function checkChangeAfterCommit(node: string, term: number, committedTerm: number): Verdict {
  if (committedTerm >= term) {
    return null;
  }
  const sentence = `${node}, the leader of term ${term}, changes the voters before an entry of its term is committed`;
  return { rule: 'one-change', nodes: [node], sentence, term };
}

/**
 * Checks that a node uses the latest configuration in its log (dissertation, section 4.1). `inUse`
 * and `inLog` are indexes of entries, or null for a configuration that is already committed.
 */
export function checkLatestConfiguration(node: string, inUse: number | null, inLog: number | null): Verdict {
  if (inUse === inLog) {
    return null;
  }
  const describe = (index: number | null) => (index === null ? 'the committed one' : `that of entry ${index}`);
  const sentence = `the latest configuration in the log of ${node} is ${describe(inLog)}, but it uses ${describe(inUse)}`;
  return { rule: 'one-change', nodes: [node], sentence };
}

/** Checks that two nodes whose logs end with the same committed entry use the same members. */
export function checkSameMembers(
  index: number,
  own: { readonly node: string; readonly members: string },
  other: typeof own,
): Verdict {
  if (own.members === other.members) {
    return null;
  }
  const difference = `${own.node} uses the members ${own.members}, but ${other.node} used ${other.members}`;
  const sentence = `${difference}, although both logs end at committed entry ${index}`;
  return { rule: 'membership-change', nodes: [...new Set([own.node, other.node])], sentence, entry: index };
}

/**
 * Checks that all chunks of a snapshot come from one node. Snapshots of the same state may differ
 * in their bytes.
 */
export function checkSingleSnapshotSender(node: string, index: number, first: string, sender: string): Verdict {
  if (first === sender) {
    return null;
  }
  const sentence = `${node} assembles its snapshot at entry ${index} from chunks sent by both ${first} and ${sender}`;
  return { rule: 'snapshot', nodes: [node, first, sender], sentence, entry: index };
}

/** Checks that a snapshot covers only committed entries. */
export function checkSnapshotCommitted(node: string, index: number, commitIndex: number): Verdict {
  if (index <= commitIndex) {
    return null;
  }
  const sentence = `${node} takes a snapshot at entry ${index}, but its log is committed only up to entry ${commitIndex}`;
  return { rule: 'snapshot', nodes: [node], sentence, entry: index };
}

/** Checks that a snapshot's term matches the term of the last entry it covers. */
export function checkSnapshotTerm(node: string, index: number, term: number, committedTerm: number): Verdict {
  if (term === committedTerm) {
    return null;
  }
  const sentence = `${node} has a snapshot at entry ${index} with term ${term}, but that entry has term ${committedTerm}`;
  return { rule: 'snapshot', nodes: [node], sentence, entry: index };
}

/** Checks that a snapshot contains the latest committed configuration as of its last entry. */
export function checkSnapshotMembers(
  node: string,
  index: number,
  members: readonly TracedMember[],
  committed: readonly TracedMember[],
): Verdict {
  if (formatTracedMembers(members) === formatTracedMembers(committed)) {
    return null;
  }
  const detail = `${node} has a snapshot up to entry ${index} with the members ${formatTracedMembers(members)}`;
  return {
    rule: 'snapshot',
    nodes: [node],
    sentence: `${detail}, but the committed members were ${formatTracedMembers(committed)}`,
    entry: index,
  };
}

/** Whether the two logs have entries with different terms at this index. */
function differAt(first: LogView, other: LogView, index: number): boolean {
  const a = first.termAt(index);
  const b = other.termAt(index);
  return a !== null && b !== null && a !== b;
}

/**
 * Whether the entry at this index in `before` is still present in `after`, either in the log or in
 * a snapshot.
 */
function isRetained(index: number, before: LogView, after: LogView): boolean {
  const term = before.termAt(index);
  return term === null || index <= after.start || after.termAt(index) === term;
}

function describeReplicas(nodes: readonly string[], verb: string): string {
  if (nodes.length === 0) {
    return `no node has ${verb}`;
  }
  return `only ${formatList([...nodes].sort())} ${nodes.length > 1 ? 'have' : 'has'} ${verb}`;
}

/**
 * Checks whether `replicas` form a majority of the voters in at least one of the configurations.
 * Returns null if so. Otherwise, returns the names of the voter set that lacks a majority. A joint
 * configuration requires separate majorities of the old and the new voters.
 */
export function missingMajority(
  configurations: readonly (readonly TracedMember[])[],
  replicas: readonly string[],
): string | null {
  const missing = configurations.map((configuration) => votersWithoutMajority(configuration, replicas));
  return missing.includes(null) ? null : (missing[0] ?? null);
}

export function hasMajority(configuration: readonly TracedMember[], nodes: Iterable<string>): boolean {
  return votersWithoutMajority(configuration, [...nodes]) === null;
}

function votersWithoutMajority(configuration: readonly TracedMember[], replicas: readonly string[]): string | null {
  // In a joint configuration, an `incoming` member is only among the new voters, and an `outgoing`
  // member only among the old ones. A `voter` is among both.
  const after = configuration.filter(({ role }) => role === 'voter' || role === 'incoming');
  const before = configuration.filter(({ role }) => role !== 'learner' && role !== 'incoming');
  const lacksMajority = (group: readonly TracedMember[]): boolean =>
    2 * group.filter(({ id }) => replicas.includes(id)).length <= group.length;
  const isJoint = configuration.some(({ role }) => role !== 'voter' && role !== 'learner');

  if (lacksMajority(after)) {
    return isJoint ? `the voters after the change (${formatIds(after)})` : formatIds(after);
  }
  return lacksMajority(before) ? `the voters before the change (${formatIds(before)})` : null;
}

function formatIds(members: readonly TracedMember[]): string {
  return members.length === 0 ? 'no node' : formatList(members.map(({ id }) => id).sort());
}
