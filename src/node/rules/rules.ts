import type { BrokenRule } from '../../checker/protocol.ts';
import { enumeration } from '../../checker/verdict.ts';
import { membersInWords, type TracedMember } from '../trace.ts';

/*
 * The rules of Raft. Each function gets what a node did and what is known of the past, and returns the broken rule, or null. The model checker,
 * the watches of simulations and of traces, and the tests of the protocol all use them. None calls a function of the protocol, so a mistake in
 * the protocol cannot hide itself.
 */

type Verdict = BrokenRule | null;

/** A view of a node's log, limited to the entries that have not been compacted into a snapshot. */
export interface KnownLog {
  /** The index just before the first entry. */
  readonly start: number;
  readonly last: number;
  /** Returns the term of the entry at this index, or null if the entry is not in the log. */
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

/** Whether two entries have the same term and content. If the content of either is unknown, only the terms are compared. */
export type SameEntry<E> = (a: E, b: E) => boolean;

/**
 * Checks that each term has at most one leader, and that this leader is elected only once. `earlier` is the node already elected in this term, if
 * any.
 */
export function electionSafety(node: string, term: number, earlier: string | undefined): Verdict {
  if (earlier === undefined) return null;
  const sentence =
    earlier === node ? `${node} is elected twice in term ${term}` : `${node} and ${earlier} both lead term ${term}`;
  return { rule: 'election-safety', nodes: [node, earlier], sentence, term };
}

/** Checks that a node votes for at most one candidate per term. `earlier` is the candidate it previously voted for. */
export function oneVote(node: string, term: number, candidate: string | null, earlier: string | null): Verdict {
  if (earlier === null || earlier === candidate) return null;
  const sentence = `${node} votes for ${candidate} in term ${term}, though it had voted for ${earlier}`;
  return { rule: 'one-vote', nodes: [node], sentence, term };
}

/** Checks that a node votes only for candidates whose logs are at least as up-to-date as its own (section 5.4.1 of the Raft paper). */
export function electionRestriction(
  voter: string,
  own: KnownLog,
  candidate: string,
  other: KnownLog,
  term: number,
): Verdict {
  const [ownTerm, otherTerm] = [own.termAt(own.last) ?? 0, other.termAt(other.last) ?? 0];
  if (otherTerm > ownTerm || (otherTerm === ownTerm && other.last >= own.last)) return null;
  const ends = `ends at entry ${other.last} of term ${otherTerm}, and its own at entry ${own.last} of term ${ownTerm}`;
  const sentence = `${voter} votes for ${candidate} in term ${term}, whose log ${ends}`;
  return { rule: 'election-restriction', nodes: [voter, candidate], sentence, term };
}

/**
 * Checks that a node denies its vote only if it has voted for another candidate or its own log is more up-to-date. `mayVote` is true if neither
 * applies.
 */
export function neededRefusal(voter: string, candidate: string, term: number, mayVote: boolean): Verdict {
  if (!mayVote) return null;
  const sentence = `${voter} refuses ${candidate} its vote in term ${term}, though it has voted for nobody and has no newer log`;
  return { rule: 'needless-refusal', nodes: [voter, candidate], sentence, term };
}

/**
 * Checks that a follower rejects its leader's entries only if the two logs differ at `index`, the index just before those entries. `logs` holds the
 * follower's log before and after the step.
 */
export function refusesConflictsOnly(
  node: string,
  leader: string,
  index: number,
  logs: readonly KnownLog[],
  other: KnownLog,
): Verdict {
  const term = other.termAt(index);
  if (term === null || !logs.every((log) => log.termAt(index) === term)) return null;
  const sentence = `${node} refuses the entries after ${index} of ${leader}, though both have the same entry there`;
  return { rule: 'needless-refusal', nodes: [node, leader], sentence, entry: index };
}

/**
 * Checks that a majority has persisted a vote for the new leader. `voters` are the nodes that have done so. `configurations` holds the membership
 * before and after the step that elected the leader, and a majority in either one is enough.
 */
export function voteMajority(
  node: string,
  term: number,
  voters: readonly string[],
  configurations: readonly (readonly TracedMember[])[],
): Verdict {
  const missing = missingMajority(configurations, voters);
  if (missing === null) return null;
  const sentence = `${node} leads term ${term}, but ${onlyHaveStored(voters)} a vote for it: no majority of ${missing}`;
  return { rule: 'vote-majority', nodes: [node], sentence, term };
}

/** Checks that a leader has every entry that was committed before its term. `by` is the node that first committed the entry at `index`. */
export function leaderCompleteness<E extends { readonly term: number }>(
  node: string,
  term: number,
  log: KnownLog,
  index: number,
  committed: CommittedEntry<E>,
  by: string,
): Verdict {
  if (committed.term >= term || index < log.start) return null;
  const own = log.termAt(index);
  if (own === committed.entry.term) return null;
  const has = own === null ? `its log ends at ${log.last}` : 'it has another one there';
  const sentence = `${node} leads term ${term} without entry ${index}, which ${by} had committed: ${has}`;
  return { rule: 'leader-completeness', nodes: [node, by], sentence, entry: index, term };
}

/**
 * Checks that two entries with the same index and term have the same content, and that their preceding entries have the same term. By induction, the
 * two logs are identical up to that index.
 */
export function logMatching<E extends { readonly term: number }>(
  index: number,
  own: LoggedEntry<E>,
  known: LoggedEntry<E>,
  isSame: SameEntry<E>,
): Verdict {
  if (own.entry.term !== known.entry.term) return null;
  const isAfterSame = own.previousTerm === known.previousTerm;
  if (isAfterSame && isSame(known.entry, own.entry)) return null;
  const { term } = own.entry;
  const other = isAfterSame ? 'another entry' : 'another entry before entry';
  const sentence = `${own.node} has ${other} ${index} of term ${term} than ${known.node}`;
  return { rule: 'log-matching', nodes: [own.node, known.node], sentence, entry: index, term };
}

/** Checks that a node drops entries only if they conflict with its leader's log. The node was in `term` both before and after the step. */
export function dropsConflictsOnly(node: string, term: number, before: KnownLog, after: KnownLog): Verdict {
  const { last } = after;
  // Whether a snapshot has replaced the entire log, which is allowed even without a conflict.
  const isReplaced = after.start > before.start && last === after.start;
  if (last >= before.last || isReplaced || differAt(before, after, last)) return null;
  const sentence = `${node} drops its log after entry ${last}, though nothing conflicts with it`;
  return { rule: 'log-matching', nodes: [node], sentence, entry: last + 1, term };
}

/** Checks that a leader never truncates its own log. The node was leader of `term` both before and after the step. */
export function leaderAppendOnly(node: string, term: number, before: KnownLog, after: KnownLog): Verdict {
  const { last } = before;
  if (isKept(last, before, after)) return null;
  const sentence = `${node} leads term ${term}, and drops entry ${last} of its own log`;
  return { rule: 'leader-append-only', nodes: [node], sentence, entry: last, term };
}

export function keepsCommitted(node: string, commitIndex: number, before: KnownLog, after: KnownLog): Verdict {
  if (isKept(commitIndex, before, after)) return null;
  const sentence = `${node} drops entry ${commitIndex}, which it had committed`;
  return { rule: 'state-machine-safety', nodes: [node], sentence, entry: commitIndex };
}

/** Checks that a follower keeps the entries that it has acknowledged to its current leader. */
export function keepsAcknowledged(
  node: string,
  last: number,
  { leader, match, term }: { readonly leader: string; readonly match: number; readonly term: number },
): Verdict {
  if (last >= match) return null;
  const sentence = `${node} truncates its log after entry ${last}, but had acknowledged entry ${match} to ${leader}`;
  return { rule: 'log-matching', nodes: [node, leader], sentence, entry: match, term };
}

/**
 * Checks that a follower has persisted its log up to the matchIndex that the leader has recorded for it. `stored` is the index of the follower's last
 * persisted entry.
 */
export function followerProgress(
  leader: string,
  own: KnownLog,
  follower: string,
  other: KnownLog,
  progress: { readonly match: number; readonly stored: number; readonly term: number },
): Verdict {
  const { match, stored, term } = progress;
  const differs = differAt(own, other, match);
  if (match <= stored && !differs) return null;
  const what = differs ? `${follower} has another entry there` : `${follower} has not stored that entry`;
  const has = match > other.last ? `the log of ${follower} ends at ${other.last}` : what;
  const sentence = `${leader} has matchIndex ${match} for ${follower}, but ${has}`;
  return { rule: 'follower-progress', nodes: [leader, follower], sentence, entry: match, term };
}

/** Checks that a follower acknowledges only entries that it has. */
export function acknowledgesOwn(node: string, leader: string, match: number, last: number, term: number): Verdict {
  if (match <= last) return null;
  const sentence = `${node} tells ${leader} that it has stored entry ${match}, but its log ends at ${last}`;
  return { rule: 'follower-progress', nodes: [node, leader], sentence, entry: match, term };
}

/** Checks that all nodes commit the same entry at a given index. `known` is the entry that node `by` committed there. */
export function stateMachineSafety<E>(
  node: string,
  index: number,
  entry: E,
  known: E,
  by: string,
  isSame: SameEntry<E>,
): Verdict {
  if (isSame(known, entry)) return null;
  const sentence = `${node} and ${by} committed different entries ${index}`;
  return { rule: 'state-machine-safety', nodes: [node, by], sentence, entry: index };
}

/** Checks that all nodes deliver the same number of messages up to a given log index. `known` is the number that node `by` delivered. */
export function samePosition(node: string, index: number, position: number, known: number, by: string): Verdict {
  if (position === known) return null;
  const sentence = `${node} has delivered ${position} messages up to entry ${index}, and ${by} ${known}`;
  return { rule: 'same-delivery', nodes: [node, by], sentence, entry: index };
}

/**
 * Checks that a majority has stored a committed entry. `holders` are the nodes that have stored it. The step that committed the entry may have
 * changed the membership, so `configurations` lists each membership that may have applied. A majority in any one of them is enough.
 */
export function commitMajority(
  node: string,
  index: number,
  term: number,
  holders: readonly string[],
  configurations: readonly (readonly TracedMember[])[],
): Verdict {
  const missing = missingMajority(configurations, holders);
  if (missing === null) return null;
  const sentence = `${node} commits entry ${index}, which ${onlyHaveStored(holders)}: no majority of ${missing}`;
  return { rule: 'commit-majority', nodes: [node], sentence, entry: index, term };
}

/** Checks that a leader never commits an entry from another term by counting replicas. */
export function commitTerm(node: string, term: number, index: number, entryTerm: number | null): Verdict {
  if (entryTerm === null || entryTerm === term) return null;
  const sentence = `${node} leads term ${term}, and commits entry ${index} of term ${entryTerm} by counting`;
  return { rule: 'commit-term', nodes: [node], sentence, entry: index, term };
}

/** Checks that a restarted node recovers its persisted term and vote, or a later term. */
export function durableVote(
  node: string,
  stored: { readonly term: number; readonly votedFor: string | null },
  now: { readonly term: number; readonly votedFor: string | null },
): Verdict {
  const { term, votedFor } = stored;
  const isKept = now.term > term || (now.term === term && (votedFor === null || now.votedFor === votedFor));
  if (isKept) return null;
  const had = votedFor === null ? `term ${term}` : `its vote for ${votedFor} in term ${term}`;
  const started = votedFor === null ? `in term ${now.term}` : 'without it';
  return {
    rule: 'durable-vote',
    nodes: [node],
    sentence: `${node} had stored ${had}, and started again ${started}`,
    term,
  };
}

/** Checks that a restarted node still has the entry that it had persisted at `index`. */
export function durableLog(node: string, index: number, stored: KnownLog, now: KnownLog): Verdict {
  if (index <= now.last && !differAt(stored, now, index)) return null;
  const sentence = `${node} had stored entry ${index}, and started again without it: its log ends at ${now.last}`;
  return { rule: 'durable-log', nodes: [node], sentence, entry: index };
}

/**
 * Checks that the log on a node's disk is the one in its memory, at a moment when all writes are durable. The two are compared at the first and the
 * last index. So a log that would not survive a restart is noticed without a restart at the right time.
 */
export function readableLog(node: string, inMemory: KnownLog, onDisk: KnownLog): Verdict {
  const { start, last } = inMemory;
  const entry = onDisk.last === last ? [start, last].find((index) => differAt(inMemory, onDisk, index)) : last;
  if (entry === undefined) return null;
  const found = onDisk.last === last ? `has another entry ${entry}` : `ends at entry ${onDisk.last}`;
  const sentence = `${node} counts its log up to entry ${last} as stored, but the log on its disk ${found}`;
  return { rule: 'durable-log', nodes: [node], sentence, entry };
}

/** Checks that a node counts an entry as durable only after a write or a snapshot has stored it. */
export function storedBeforeCounted(node: string, counted: number, stored: number): Verdict {
  if (counted <= stored) return null;
  const sentence = `${node} counts its log up to entry ${counted} as stored, but its completed writes end at entry ${stored}`;
  return { rule: 'durable-log', nodes: [node], sentence, entry: counted };
}

interface KnownMessage {
  readonly kind: string;
  readonly term: number;
}

/** Checks that a message from an earlier term changes nothing (section 5.1 of the Raft paper), and that a request for a prevote does not either. */
export function ignoredMessage(
  node: string,
  term: number,
  from: string,
  message: KnownMessage,
  hasEffect: boolean,
): Verdict {
  if (!hasEffect) return null;
  const sentence = `${node} is in term ${term}, and acts on the message ${message.kind} that ${from} sent for term ${message.term}`;
  return { rule: 'current-term', nodes: [node, from], sentence, term };
}

/** Reports a node that stays in `term`, although a message has shown it a later one (section 5.1 of the Raft paper). */
export function adoptsLaterTerms(node: string, term: number, from: string, message: KnownMessage): Verdict {
  const sentence = `${node} stays in term ${term}, though ${from} has sent it the message ${message.kind} of term ${message.term}`;
  return { rule: 'current-term', nodes: [node, from], sentence, term };
}

/** Reports a misuse of the election timer, which causes needless elections or prevents needed ones (figure 2 of the Raft paper). */
export function electionTimer(node: string, term: number, what: string): Verdict {
  return { rule: 'election-timer', nodes: [node], sentence: `${node} ${what}`, term };
}

/** Checks that a leader appends a configuration only after the one before is committed. `uncommitted` includes the new one. */
export function oneChangeAtATime(node: string, term: number, uncommitted: number): Verdict {
  if (uncommitted <= 1) return null;
  const sentence = `${node} leads term ${term}, and appends a configuration before the previous one is committed`;
  return { rule: 'one-change', nodes: [node], sentence, term };
}

/** Checks that all pieces of a snapshot come from one node. Snapshots of the same state may differ in their bytes. */
export function oneSnapshotSender(node: string, index: number, first: string, sender: string): Verdict {
  if (first === sender) return null;
  const sentence = `${node} puts its snapshot up to entry ${index} together from pieces of ${first} and ${sender}`;
  return { rule: 'snapshot', nodes: [node, first, sender], sentence, entry: index };
}

/** Checks that a snapshot's term matches the term of the last entry it covers. */
export function snapshotTerm(node: string, index: number, term: number, committedTerm: number): Verdict {
  if (term === committedTerm) return null;
  const sentence = `${node} has a snapshot up to entry ${index} of term ${term}, which is of term ${committedTerm}`;
  return { rule: 'snapshot', nodes: [node], sentence, entry: index };
}

/** Checks that a snapshot contains the latest committed configuration as of its last entry. */
export function snapshotMembers(
  node: string,
  index: number,
  members: readonly TracedMember[],
  committed: readonly TracedMember[],
): Verdict {
  if (membersInWords(members) === membersInWords(committed)) return null;
  const has = `${node} has a snapshot up to entry ${index} with the members ${membersInWords(members)}`;
  return { rule: 'snapshot', nodes: [node], sentence: `${has}, who were ${membersInWords(committed)}`, entry: index };
}

/** Whether the two logs have entries with different terms at this index. */
function differAt(one: KnownLog, other: KnownLog, index: number): boolean {
  const [a, b] = [one.termAt(index), other.termAt(index)];
  return a !== null && b !== null && a !== b;
}

/** Whether the entry at this index in `before` is still present in `after`, either in the log or in a snapshot. */
function isKept(index: number, before: KnownLog, after: KnownLog): boolean {
  const own = before.termAt(index);
  return own === null || index <= after.start || after.termAt(index) === own;
}

function onlyHaveStored(nodes: readonly string[]): string {
  if (nodes.length === 0) return 'nobody has stored';
  return `only ${enumeration([...nodes].sort())} ${nodes.length > 1 ? 'have' : 'has'} stored`;
}

/**
 * Checks whether `holders` form a majority of the voters in at least one of the configurations. Returns null if so. Otherwise, returns the names of
 * the voter set that lacks a majority. A joint configuration requires separate majorities of the old and the new voters.
 */
export function missingMajority(
  configurations: readonly (readonly TracedMember[])[],
  holders: readonly string[],
): string | null {
  const missing = configurations.map((configuration) => {
    const after = configuration.filter(({ standing }) => standing === 'voter' || standing === 'incoming');
    const before = configuration.filter(({ standing }) => standing !== 'learner' && standing !== 'incoming');
    const lacks = (group: readonly TracedMember[]): boolean =>
      2 * group.filter(({ id }) => holders.includes(id)).length <= group.length;
    const isJoint = configuration.some(({ standing }) => standing !== 'voter' && standing !== 'learner');
    if (lacks(after)) return isJoint ? `the voters after the change (${listed(after)})` : listed(after);
    return lacks(before) ? `the voters before the change (${listed(before)})` : null;
  });
  return missing.includes(null) ? null : (missing[0] ?? null);
}

function listed(members: readonly TracedMember[]): string {
  return members.length === 0 ? 'nobody' : enumeration(members.map(({ id }) => id).sort());
}
