// Leader election (section 5.2), the election restriction (section 5.4.1), and prevotes
// (dissertation, section 9.6):
//
//   follower --timeout--> pre-candidate --prevotes--> candidate --votes--> leader
//
// Other section numbers refer to the Raft paper. Asking for prevotes does not increase any term, so
// a node that cannot win does not disrupt the cluster. A term has at most one leader, because a
// node votes once per term, and its vote is durable before it is sent or counted.

import { hasQuorum, isVoter, latestConfiguration, votersOf } from './configuration.ts';
import type { MessageOf, NodeId } from './messages.ts';
import { appendAsLeader, leaderProgress } from './replication.ts';
import { Sequence } from './sequence.ts';
import type { State } from './state.ts';
import { type StepContext, termAt } from './step-context.ts';
import { abandonForwarded, adoptTerm, becomeFollower } from './step-down.ts';

/**
 * Handles an election timeout, which fires when no leader has been heard from in time. Starts an
 * election if this node is eligible to be a candidate.
 */
export function onElectionTimeout(context: StepContext): void {
  context.update({ lastContactMs: null });
  if (!isPromotable(context.state)) {
    becomeFollower(context, null);
    context.emit({ type: 'set-timer', timer: 'election' });
  } else if (context.state.config.preVote) {
    becomePreCandidate(context);
  } else {
    becomeCandidate(context, { transfer: false });
  }
}

/**
 * Whether this node is eligible to be a candidate. Voters in an earlier configuration stay eligible
 * until the latest configuration is committed, because their votes may be needed to commit it
 * (dissertation, section 4.2.2).
 */
function isPromotable({ configurations, config }: State): boolean {
  return configurations.some(({ configuration }) => isVoter(configuration, config.id));
}

/**
 * Asks the other voters for prevotes. The node gives up on the client requests that it has
 * forwarded to the old leader, but keeps any partly received snapshot (`receiving`).
 */
function becomePreCandidate(context: StepContext): void {
  const { role, config, term } = context.state;
  if (role.name === 'follower') {
    abandonForwarded(context, role.forwarded);
  }
  const receiving = role.name === 'follower' || role.name === 'pre-candidate' ? role.receiving : null;
  context.update({ role: { name: 'pre-candidate', votes: [], receiving } });
  context.emit({ type: 'set-timer', timer: 'election' });

  for (const peer of otherVoters(context.state)) {
    context.send(peer, { kind: 'request-prevote', term: term + 1, ...lastEntry(context.state) });
  }
  countPreVote(context, config.id);
}

/**
 * Responds with whether this node would vote for the sender. The response is not binding, and
 * nothing is persisted.
 */
export function onRequestPreVote(context: StepContext, from: NodeId, request: MessageOf<'request-prevote'>): void {
  const { state } = context;
  const granted = request.term > state.term && !hasActiveLeader(context) && isLogUpToDate(state, request);
  context.send(from, { kind: 'prevote', term: granted ? request.term : state.term, granted });
}

export function onPreVote(context: StepContext, from: NodeId, vote: MessageOf<'prevote'>): void {
  if (!vote.granted && vote.term > context.state.term) {
    adoptTerm(context, vote.term, from);
  } else if (vote.granted && vote.term === context.state.term + 1) {
    countPreVote(context, from);
  }
}

function countPreVote(context: StepContext, voter: NodeId): void {
  const { role } = context.state;
  if (role.name !== 'pre-candidate' || role.votes.includes(voter)) {
    return;
  }
  const votes = [...role.votes, voter];
  context.update({ role: { ...role, votes } });
  if (winsElection(context.state, votes)) {
    becomeCandidate(context, { transfer: false });
  }
}

/**
 * Starts an election in the next term. `transfer` is true if the leader requested the election, in
 * which case other nodes vote even if they are still hearing from the leader.
 */
export function becomeCandidate(context: StepContext, { transfer }: { readonly transfer: boolean }): void {
  const { role, term, config } = context.state;
  if (role.name === 'follower') {
    abandonForwarded(context, role.forwarded);
  }

  context.persistTermAndVote(term + 1, config.id);
  context.update({ role: { name: 'candidate', votes: [], selfVoteWrite: context.state.lastWrite } });
  context.emit({ type: 'set-timer', timer: 'election' });
  for (const peer of otherVoters(context.state)) {
    context.sendWhenDurable(peer, { kind: 'request-vote', term: term + 1, transfer, ...lastEntry(context.state) });
  }
}

/**
 * Handles the heartbeat timer, which a candidate uses for retries. Resends the vote request to the
 * nodes that have not granted it (section 5.1). A retry can succeed because a node ignores vote
 * requests for a while after any message from a leader, even a delayed message from a leader that
 * has since stepped down.
 */
export function resendVoteRequests(context: StepContext, votes: readonly NodeId[]): void {
  const { state } = context;
  context.emit({ type: 'set-timer', timer: 'heartbeat' });
  for (const peer of otherVoters(state).filter((id) => !votes.includes(id))) {
    context.sendWhenDurable(peer, { kind: 'request-vote', term: state.term, transfer: false, ...lastEntry(state) });
  }
}

/**
 * A node grants one vote per term, to the first candidate whose log is at least as up-to-date as
 * its own.
 */
export function onRequestVote(context: StepContext, from: NodeId, request: MessageOf<'request-vote'>): void {
  const { state } = context;
  const canVote = state.votedFor === null || state.votedFor === from;
  const granted = request.term === state.term && canVote && isLogUpToDate(state, request);
  if (granted && state.votedFor === null) {
    context.persistTermAndVote(state.term, from);
  }
  if (granted) {
    context.emit({ type: 'set-timer', timer: 'election' });
  }
  context.sendWhenDurable(from, { kind: 'vote', term: context.state.term, granted });
}

/**
 * Whether this node is the leader or has heard from one within the minimum election timeout. If so,
 * it ignores candidates. This keeps partitioned or removed nodes from disrupting the cluster
 * (section 6) and protects the leader's lease (dissertation, section 6.4.1).
 */
export function hasActiveLeader({ state, nowMs }: StepContext): boolean {
  const { config, lastContactMs, role } = state;
  if (!config.checkQuorum) {
    return false;
  }
  return role.name === 'leader' || (lastContactMs !== null && nowMs - lastContactMs < config.minElectionTimeoutMs);
}

function isLogUpToDate(
  state: State,
  request: { readonly lastLogIndex: number; readonly lastLogTerm: number },
): boolean {
  const { lastLogIndex, lastLogTerm } = lastEntry(state);
  return (
    request.lastLogTerm > lastLogTerm || (request.lastLogTerm === lastLogTerm && request.lastLogIndex >= lastLogIndex)
  );
}

function lastEntry(state: State): { readonly lastLogIndex: number; readonly lastLogTerm: number } {
  return { lastLogIndex: state.log.last, lastLogTerm: termAt(state, state.log.last) };
}

function otherVoters(state: State): NodeId[] {
  return votersOf(latestConfiguration(state)).filter((id) => id !== state.config.id);
}

function winsElection(state: State, votes: readonly NodeId[]): boolean {
  return hasQuorum(latestConfiguration(state), (id) => votes.includes(id));
}

export function onVote(context: StepContext, from: NodeId, vote: MessageOf<'vote'>): void {
  if (vote.granted && vote.term === context.state.term) {
    countVote(context, from);
  }
}

/**
 * Counts a candidate's vote for itself, but only once that vote is durable. If it counted sooner,
 * the node could win, crash, forget the vote, and then help elect a second leader in the same term.
 */
export function countSelfVoteIfDurable(context: StepContext): void {
  const { role, durableWrite, config } = context.state;
  if (role.name === 'candidate' && durableWrite >= role.selfVoteWrite) {
    countVote(context, config.id);
  }
}

function countVote(context: StepContext, voter: NodeId): void {
  const { role } = context.state;
  if (role.name !== 'candidate' || role.votes.includes(voter)) {
    return;
  }
  const votes = [...role.votes, voter];
  context.update({ role: { ...role, votes } });
  if (winsElection(context.state, votes)) {
    becomeLeader(context);
  }
}

/**
 * Becomes the leader and appends a no-op entry. Committing that entry also commits all entries
 * from earlier terms (sections 5.4.2 and 8). If the log is empty, a `log-id` entry takes the place
 * of the no-op. It gives the cluster's log a random ID.
 */
function becomeLeader(context: StepContext): void {
  const { state } = context;
  context.update({
    role: {
      name: 'leader',
      progress: leaderProgress(state),
      pending: Sequence.of(1),
      termStart: state.log.last + 1,
      round: 0,
      confirmedRound: 0,
      roundStartMs: 0,
      leaseUntilMs: 0,
      reads: [],
      transfer: null,
      change: null,
    },
  });

  // A leader uses the election timer for its quorum checks.
  context.emit({ type: state.config.checkQuorum ? 'set-timer' : 'cancel-timer', timer: 'election' });
  context.emit({ type: 'set-timer', timer: 'heartbeat' });

  const { term, config, log } = state;
  const isFirstEntry = log.last === 0 && config.newLogId !== null;
  appendAsLeader(context, [isFirstEntry ? { kind: 'log-id', term, logId: config.newLogId } : { kind: 'noop', term }]);
  context.shouldReplicate = true;
}
