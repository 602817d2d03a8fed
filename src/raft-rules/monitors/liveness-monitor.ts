// Watches the steps of one node. A *step* turns a state (`before`) and some events into a new state
// (`after`) and effects.
//
// The monitor counts votes and responses itself, and reports a node that fails to act on them, or
// acts without them. This is the rule of liveness (`checker/health/liveness.ts`) for a single step:
// a node owes the progress that it can make.

import type { RuleViolation } from '../../checker/protocol.ts';
import { latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Effect, Event } from '../../raft/protocol/events.ts';
import type { Message, MessageOf, NodeId, RequestReply } from '../../raft/protocol/messages.ts';
import { hasWriteBacklog } from '../../raft/protocol/requests.ts';
import type { Leader, Progress, State } from '../../raft/protocol/state.ts';
import { hasMajority } from '../invariants.ts';
import { StateLog } from '../state-log.ts';
import { isElectionTimeout, type ObservedStep, staysLeader } from './observed-step.ts';

/**
 * Checks that one incarnation of a node makes progress when it can and causes no spurious
 * elections. A bug of this kind loses no data. Clients notice it only as a delay, and only if the
 * right fault happens to be active.
 */
export class LivenessMonitor {
  readonly #node: NodeId;
  readonly #onViolation: (violation: RuleViolation) => void;
  /**
   * The last time that a leader was heard, on the node's clock. Null after an election timeout.
   */
  #lastLeaderContactMs: number | null = null;
  #isFirstStep = true;
  /**
   * The nodes that have granted a prevote since the last election timeout.
   */
  readonly #prevotes = new Set<NodeId>();
  /** The nodes that have granted a vote in the current term. */
  readonly #votes = new Set<NodeId>();
  /**
   * The followers that have responded since the leader's last quorum check.
   */
  readonly #responders = new Set<NodeId>();
  /** The number of consecutive quorum checks without a majority. */
  #failedQuorumChecks = 0;

  constructor(node: NodeId, onViolation: (violation: RuleViolation) => void) {
    this.#node = node;
    this.#onViolation = onViolation;
  }

  stepped(step: ObservedStep): void {
    const { before, after, events, effects } = step;
    if (this.#isFirstStep) {
      this.#isFirstStep = false;
      this.#lastLeaderContactMs = before.lastContactMs;
    }

    // With several events in one step, effects cannot be attributed to a single event.
    if (events.length === 1) {
      this.#checkReaction(events[0]!, step);
    }
    this.#recordStep(step);

    if (after.role.name === 'leader') {
      if (after.configurations !== before.configurations) {
        this.#checkPromotion(step, after.role);
      }
      this.#checkLeader(after, after.role);
    } else if (after.role.name !== 'follower') {
      this.#checkCandidate(step);
    }

    for (const effect of effects) {
      for (const reply of clientRepliesIn(effect)) {
        this.#checkOutcome(reply, step);
      }
    }
  }

  /** Keeps the monitor's own count of votes and responses, so that it need not trust the node's. */
  #recordStep(step: ObservedStep): void {
    const { before, after, events } = step;
    if (after.term !== before.term) {
      this.#votes.clear();
    }
    if (after.term !== before.term || after.configurations !== before.configurations) {
      this.#failedQuorumChecks = 0;
    }
    for (const event of events) {
      this.#recordEvent(event, step);
    }
    // If a step handled several events and changed the term, only the node knows when it last heard
    // from a leader, so use its own value.
    if (events.length > 1 && after.term !== before.term) {
      this.#lastLeaderContactMs = after.lastContactMs;
    }
  }

  #recordEvent(event: Event, { before, after }: ObservedStep): void {
    if (isElectionTimeout(event)) {
      if (before.role.name !== 'leader') {
        this.#lastLeaderContactMs = null;
      }
      this.#prevotes.clear();
      this.#responders.clear();
    }
    if (event.type !== 'receive') {
      return;
    }

    const { from, message } = event;
    if (message.kind === 'prevote' && message.granted && message.term === before.term + 1) {
      this.#prevotes.add(from);
    }
    if (message.kind === 'vote' && message.granted && message.term === after.term) {
      this.#votes.add(from);
    }
    if (leaderMessageKinds.has(message.kind) && message.term >= before.term) {
      this.#lastLeaderContactMs = event.nowMs;
    }
    if (isFollowerResponse(message) && message.term === after.term && before.role.name === 'leader') {
      this.#responders.add(from);
    }
  }

  #checkReaction(event: Event, step: ObservedStep): void {
    if (isElectionTimeout(event)) {
      this.#onQuorumCheck(step);
    }
    if (event.type !== 'receive') {
      return;
    }

    const { message } = event;
    if (message.kind === 'timeout-now' && message.term === step.before.term) {
      this.#checkTimeoutNow(event.from, step);
    } else if (message.kind === 'request-prevote' || message.kind === 'request-vote') {
      this.#checkVoteResponse(event, message, step);
    } else if (message.kind === 'snapshot-ack' && message.term === step.after.term) {
      this.#checkSnapshotOffset(event.from, message, step.after);
    }
  }

  /**
   * Checks that a leader continues a snapshot at the byte offset that the follower has
   * acknowledged, because the follower accepts no other chunk.
   */
  #checkSnapshotOffset(from: NodeId, { index, received }: MessageOf<'snapshot-ack'>, state: State): void {
    const member = latestConfiguration(state).findIndex(({ id }) => id === from);
    const mode = state.role.name === 'leader' ? state.role.progress[member]?.mode : undefined;
    if (mode?.name === 'snapshot' && mode.snapshot.index === index && mode.offset !== received) {
      this.#report(
        'stalled',
        state,
        `continues to send its snapshot from byte ${mode.offset}, although ${from} has received ${received} bytes`,
      );
    }
  }

  #checkTimeoutNow(from: NodeId, { before, after }: ObservedStep): void {
    if (before.role.name === 'follower' && isVoter(before) && after.term === before.term) {
      this.#report('stalled', after, `receives TimeoutNow from ${from}, but does not start an election`);
    }
  }

  /** Checks that a node denies a vote or prevote if it has a leader, and never without a reason. */
  #checkVoteResponse(
    { from, nowMs }: Event & { type: 'receive' },
    message: VoteRequest,
    { before, after, effects }: ObservedStep,
  ): void {
    const { config, role } = before;
    const lastContactMs = this.#lastLeaderContactMs;
    const hasRecentContact = lastContactMs !== null && nowMs - lastContactMs < config.minElectionTimeoutMs;
    const hasLeader = config.checkQuorum && (role.name === 'leader' || hasRecentContact);
    const isTransfer = message.kind === 'request-vote' && message.transfer;
    const isDisruptive = hasLeader && !isTransfer;

    const isGranted = effects.some(
      (effect) => effect.type === 'send' && 'granted' in effect.message && effect.message.granted,
    );
    const voteKind = message.kind === 'request-vote' ? 'vote' : 'prevote';
    if (isGranted && isDisruptive) {
      this.#report('spurious-election', after, `grants ${from} a ${voteKind}, although it has a leader`);
    }
    if (!isGranted && !isDisruptive && deservesVote(before, from, message)) {
      const problem = `denies ${from} a ${voteKind}, although it has neither a leader nor a more up-to-date log`;
      this.#report('spurious-rejection', after, problem);
    }
  }

  /** Checks that a leader steps down at its timeout if, and only if, it has lost its majority. */
  #onQuorumCheck({ before, after }: ObservedStep): void {
    if (before.role.name !== 'leader') {
      return;
    }
    const hasQuorum = hasMajority(latestConfiguration(before), [this.#node, ...this.#responders]);
    this.#failedQuorumChecks = hasQuorum ? 0 : this.#failedQuorumChecks + 1;

    if (after.role.name !== 'leader') {
      if (hasQuorum) {
        const problem = 'steps down, although a majority has responded since its last quorum check';
        this.#report('spurious-election', after, problem);
      }
    } else if (after.role.transfer !== null) {
      this.#report('stalled', after, 'still blocks requests for a leadership transfer after an election timeout');
    } else if (this.#failedQuorumChecks > 2 && before.config.checkQuorum) {
      const problem = `stays leader, although no majority has responded in ${this.#failedQuorumChecks} election timeouts`;
      this.#report('stalled', after, problem);
    }
  }

  /** Checks that an election moves on as soon as it has a majority, and not before. */
  #checkCandidate({ before, after, events }: ObservedStep): void {
    const { role, durableWrite, config } = after;
    const members = latestConfiguration(after);
    const hasPrevotes = hasMajority(members, [this.#node, ...this.#prevotes]);
    if (role.name === 'pre-candidate' && hasPrevotes) {
      this.#report('stalled', after, 'has a majority of pre-votes, but does not start an election');
    }
    if (role.name !== 'candidate') {
      return;
    }

    const votes = [...this.#votes];
    // A candidate's vote for itself counts once the disk write that records it is durable.
    if (durableWrite >= role.selfVoteWrite) {
      votes.push(this.#node);
    }
    if (hasMajority(members, votes)) {
      this.#report('stalled', after, 'has a majority of votes, but does not become leader');
    }

    const isTransfer = events.some((event) => event.type === 'receive' && event.message.kind === 'timeout-now');
    const startsElection = after.term > before.term;
    const needsPrevotes = config.preVote && !isTransfer;
    if (startsElection && needsPrevotes && !hasPrevotes && events.length === 1) {
      this.#report('spurious-election', after, 'starts an election without a majority of pre-votes');
    }
  }

  /**
   * Checks that a leader promotes a node to voter only after it has caught up, because commits
   * would stall otherwise (dissertation, section 4.2.1). The node must have acknowledged an entry.
   * Its state machine must not be restoring a snapshot, have a full backlog, or be more than one
   * batch behind. A smaller lag is allowed, because it may never go away under steady writes.
   */
  #checkPromotion({ before, after, events }: ObservedStep, role: Leader): void {
    const isLagging = (lag: Progress['applyLag']) =>
      lag !== null && (lag.isRestoring || lag.isFull || lag.messages > after.config.maxEntriesPerMessage);
    // In a step with several events, the lag may have been reported after the promotion.
    const isBehind = ({ match, applyLag }: Progress) => match === 0 || (isLagging(applyLag) && events.length === 1);
    const configurationIndex = after.configurations.at(-1)!.index;
    const isAppendedByThisLeader = configurationIndex > Math.max(before.log.last, role.termStart);
    const lagging = latestConfiguration(after).find(
      (member, index) => member.role === 'incoming' && member.id !== this.#node && isBehind(role.progress[index]!),
    );
    if (isAppendedByThisLeader && lagging !== undefined) {
      this.#report('stalled', after, `promotes ${lagging.id} to voter before it has caught up`);
    }
  }

  /** Checks that a leader commits what it can, and counts no response to a future heartbeat. */
  #checkLeader(state: State, role: Leader): void {
    const { commitIndex, log, configurations } = state;
    const members = latestConfiguration(state);
    const memberAhead = role.progress.findIndex(({ round }) => round > role.round);
    if (memberAhead >= 0) {
      const problem = `counts a response from ${members[memberAhead]?.id} for a heartbeat round that has not begun`;
      this.#report('current-term', state, problem);
    }

    // Find the first entry that a majority of the current members suffices to commit. It must be
    // from the leader's own term, which begins at index `termStart`, and must not precede the
    // current configuration's entry.
    const nextToCommit = Math.max(commitIndex + 1, role.termStart, configurations.at(-1)!.index);
    if (nextToCommit <= log.last && hasMajority(members, replicasAt(state, role, nextToCommit))) {
      this.#report(
        'stalled',
        state,
        `does not commit entry ${nextToCommit}, although it knows that a majority has stored it`,
      );
    }
    if (commitIndex >= log.last) {
      this.#checkIdleLeader(state, role);
    }
  }

  /**
   * Checks that a leader whose whole log is committed has no work left undone. It must accept new
   * messages, leave a joint configuration, step down if it was removed, and go on with a transfer.
   */
  #checkIdleLeader(state: State, role: Leader): void {
    if (state.durableIndex === state.log.last && hasWriteBacklog(state)) {
      const problem = 'rejects new messages, although its whole log is committed and durable';
      this.#report('stalled', state, problem);
    }
    if (latestConfiguration(state).some(({ role }) => role !== 'voter' && role !== 'learner')) {
      this.#report('stalled', state, 'has committed a joint configuration, but does not leave it');
    }
    if (!isVoter(state)) {
      this.#report('stalled', state, 'stays leader, although it has committed its own removal from the voters');
    }
    const target = role.progress[latestConfiguration(state).findIndex(({ id }) => id === role.transfer?.to)];
    if (
      role.transfer?.timeoutNowSent === false &&
      target?.match === state.log.last &&
      (role.transfer.acceptsLag || target.applyLag === null)
    ) {
      const problem = `does not send TimeoutNow to ${role.transfer.to}, although that node has caught up`;
      this.#report('stalled', state, problem);
    }
  }

  /**
   * Checks that a node reports a request's outcome as unknown (an *indefinite* error) only if it
   * really cannot tell whether the request took effect.
   */
  #checkOutcome(reply: RequestReply, { before, after, events }: ObservedStep): void {
    if (reply.ok || reply.definite) {
      return;
    }
    // A response that is only relayed has been checked on the leader.
    if (events.some((event) => event.type === 'receive' && event.message.kind === 'forward-responses')) {
      return;
    }

    // A node that stays leader has no reason to report `leadership-lost`. The exception is while it
    // is `draining`: still awaiting responses to requests that it forwarded to a former leader.
    const hasSameLeader = staysLeader(before, after) && before.draining === null;
    const isOutcomeKnown = reply.code === 'leadership-lost' ? hasSameLeader : !indefiniteCodes.includes(reply.code);
    if (isOutcomeKnown) {
      const problem = `reports an unknown outcome (${reply.code}) for a request, although the outcome can be determined`;
      this.#report('spurious-error', after, problem);
    }
  }

  #report(rule: RuleViolation['rule'], { term }: State, problem: string): void {
    this.#onViolation({ rule, nodes: [this.#node], sentence: `in term ${term}, ${this.#node} ${problem}`, term });
  }
}

const leaderMessageKinds: ReadonlySet<Message['kind']> = new Set(['append-entries', 'commit', 'install-snapshot']);
/** The errors that may leave a request's outcome unknown, even though the leader is the same. */
const indefiniteCodes = ['transfer-failed', 'session-expired', 'already-acknowledged'];

type VoteRequest = Extract<Message, { kind: 'request-prevote' | 'request-vote' }>;

/** Whether the candidate's log is up-to-date, and the voter can still vote for it in that term. */
function deservesVote(voter: State, candidate: NodeId, request: VoteRequest): boolean {
  const { term, votedFor, log } = voter;
  const lastTerm = new StateLog(voter).termAt(log.last) ?? 0;
  const isUpToDate =
    request.lastLogTerm > lastTerm || (request.lastLogTerm === lastTerm && request.lastLogIndex >= log.last);
  if (request.kind === 'request-vote' && request.term === term) {
    return isUpToDate && (votedFor === null || votedFor === candidate);
  }
  return isUpToDate && request.term > term;
}

/** Returns the members that a leader knows to have stored its log up to `index`. */
function replicasAt(leader: State, { progress }: Leader, index: number): NodeId[] {
  return latestConfiguration(leader).flatMap(({ id }, memberIndex) => {
    const storedIndex = id === leader.config.id ? leader.durableIndex : progress[memberIndex]?.match;
    return (storedIndex ?? 0) >= index ? [id] : [];
  });
}

/** Whether a message is a follower's response that counts in its leader's quorum check. */
function isFollowerResponse(message: Message): boolean {
  if (message.kind === 'append-rejected') {
    // A rejection with index 0 responds to a message of an earlier term.
    return message.prevLogIndex > 0;
  }
  return message.kind === 'append-accepted' || message.kind === 'snapshot-ack';
}

function isVoter(state: State): boolean {
  return latestConfiguration(state).some(({ id, role }) => id === state.config.id && role !== 'learner');
}

function clientRepliesIn(effect: Effect): readonly RequestReply[] {
  if (effect.type === 'reply') {
    return [effect.reply];
  }
  return effect.type === 'send' && effect.message.kind === 'forward-responses'
    ? effect.message.responses.map(({ reply }) => reply)
    : [];
}
