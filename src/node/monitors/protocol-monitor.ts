// Applies Raft's rules (src/raft-rules) to the built-in nodes of a simulation, where the state of
// every node is known at every moment. The rules that compare nodes are applied here. Each step is
// also passed to these monitors:
//
//   StepMonitor          whether one node handles an event correctly
//   LivenessMonitor      whether one node makes the progress that it could
//   CallerMonitor        whether the results of broadcasts and reads are correct
//   MembershipMonitor    whether membership changes are safe, and match what callers requested
//   LateRequestMonitor   whether a request is still sent after it has failed
//   LeadershipMonitor    whether the application is told about leader changes correctly
//   ApplicationMonitor   whether the application gets correct payloads, results and backups
//   StateCoverage        which rare states the run has reached
//
// `ProtocolHistory` is not the run's history. It remembers the facts on which all nodes must agree,
// such as the leader of each term, and its `record` methods report a fact that contradicts an
// earlier one. The imported `check...` functions return a violation or null, and
// `ProtocolHistory.check` reports the result unless it is null.
//
// States are immutable, so comparing references shows which parts a step has changed. A node's disk
// writes are numbered, and become durable in that order.

import { checkDurableVote, type RuleViolation } from '../../checker/protocol.ts';
import { nextSessionId } from '../../raft/protocol/applied.ts';
import { finalConfiguration, latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Effect, Event } from '../../raft/protocol/events.ts';
import type { Entry, NodeId } from '../../raft/protocol/messages.ts';
import { leaderOf, type Progress, type State } from '../../raft/protocol/state.ts';
import { sameEntry } from '../../raft-rules/entries.ts';
import { ProtocolHistory } from '../../raft-rules/facts.ts';
import {
  checkSessionAckMonotonic,
  checkSessionEviction,
  overlappingLeaseViolation,
} from '../../raft-rules/guarantees.ts';
import {
  checkAcknowledgedRetained,
  checkAckOffered,
  checkAppendRejection,
  checkCommitQuorum,
  checkCommitTerm,
  checkCommittedRetained,
  checkDurableLog,
  checkElectionRestriction,
  checkLeaderAppendOnly,
  checkMatchIndex,
  checkSingleVote,
  checkTruncation,
  checkVoteQuorum,
  checkVoteRejection,
  type LogView,
} from '../../raft-rules/invariants.ts';
import { CallerMonitor } from '../../raft-rules/monitors/caller-monitor.ts';
import { LivenessMonitor } from '../../raft-rules/monitors/liveness-monitor.ts';
import { installsSnapshot, type ObservedStep, staysLeader } from '../../raft-rules/monitors/observed-step.ts';
import { StepMonitor } from '../../raft-rules/monitors/step-monitor.ts';
import { StateLog } from '../../raft-rules/state-log.ts';
import type { NodeStatus } from '../../system/node-status.ts';
import type { ProtocolObserver } from '../program/node-observer.ts';
import { ApplicationMonitor } from './application-monitor.ts';
import { LateRequestMonitor } from './late-request-monitor.ts';
import { LeadershipMonitor } from './leadership-monitor.ts';
import { MembershipMonitor } from './membership-monitor.ts';
import { StateCoverage } from './rare-states.ts';

/**
 * Compares the nodes of a simulated cluster after every step and reports the first step that breaks
 * a Raft rule. Clients would notice the effects much later, if at all. Only the state that a step
 * changed is checked.
 */
export class ProtocolMonitor {
  readonly coverage = new StateCoverage();
  readonly #history: ProtocolHistory<Entry>;
  readonly #callers: CallerMonitor;
  readonly #membership = new MembershipMonitor((violation) => this.check(violation));
  readonly #applications = new ApplicationMonitor((violation) => this.check(violation));
  /** The latest state of each node. A node that is down keeps its last state. */
  readonly #states = new Map<NodeId, State>();
  /**
   * The nodes that have started but not yet taken a step. `#states` still holds their state from
   * before the restart.
   */
  readonly #starting = new Set<NodeId>();
  /**
   * For each node whose disk was rolled back and that has not caught up yet, its last log index
   * before the rollback.
   */
  readonly #lostUpTo = new Map<NodeId, number>();
  readonly #clocks = new Map<NodeId, () => number>();
  /** For each node, the sequence number of the write that persists its latest vote. */
  readonly #voteWrites = new Map<NodeId, number>();
  /**
   * The sequence number of each node's last durable write. `State.durableWrite` may lag behind:
   * when a write completes, the node at once sends the votes and acknowledgements that waited for
   * it, but updates its state only in the next step.
   */
  readonly #durableWrites = new Map<NodeId, number>();

  /**
   * The client sessions expected to be open after the log entry at `index` is applied, least
   * recently used first.
   */
  readonly #sessions = { index: 0, lastId: 0, maxSessions: 0, open: new Set<number>() };

  /** Calls `onViolation` at most once per rule. */
  constructor(onViolation: (rule: RuleViolation) => void) {
    this.#history = new ProtocolHistory<Entry>(entryKind, onViolation);
    this.#callers = new CallerMonitor((violation) => this.#history.check(violation));
  }

  /** Reports a violation that was found elsewhere, unless its rule has been reported before. */
  check(violation: RuleViolation): void {
    this.#history.check(violation);
  }

  /**
   * Returns the leader with the highest term among these nodes, or null if none of them is a
   * leader.
   */
  findLeader(nodes: readonly NodeId[]): NodeId | null {
    let latest: { readonly node: NodeId; readonly term: number } | null = null;
    for (const node of nodes) {
      const state = this.#starting.has(node) ? undefined : this.#states.get(node);
      if (state?.role.name === 'leader' && state.term > (latest?.term ?? 0)) {
        latest = { node, term: state.term };
      }
    }
    return latest?.node ?? null;
  }

  /** Called when a fault resets a node's disk to an earlier state, which excuses lost entries. */
  onRollback(node: NodeId): void {
    this.#lostUpTo.set(node, this.#states.get(node)?.log.last ?? 0);
  }

  /** Returns a node's latest role, term and indexes, or null while the node is starting. */
  statusOf(node: NodeId): NodeStatus | null {
    const state = this.#states.get(node);
    if (state === undefined || this.#starting.has(node)) {
      return null;
    }
    const { role, term, log, commitIndex, snapshot } = state;
    const indexes = { lastIndex: log.last, commitIndex, snapshotIndex: snapshot?.index ?? 0 };
    const isCandidate = role.name === 'pre-candidate' || role.name === 'candidate';
    return { isLeader: role.name === 'leader', isCandidate, leader: leaderOf(state), term, ...indexes };
  }

  /**
   * Creates the observer for a node that is starting. `nowMs` reads the node's clock, and
   * `storedLog` the log on its disk, if that is readable.
   */
  observer(node: NodeId, nowMs: () => number, storedLog: () => LogView | null = () => null): ProtocolObserver {
    const steps = new StepMonitor(node, nowMs(), (violation) => this.#history.check(violation), storedLog);
    const liveness = new LivenessMonitor(node, (violation) => this.#history.check(violation));
    const lateRequests = new LateRequestMonitor(node, nowMs, (violation) => this.check(violation));
    const leadership = new LeadershipMonitor(node, (violation) => this.check(violation));
    this.#starting.add(node);
    this.#clocks.set(node, nowMs);
    this.#callers.starting(node);
    this.#membership.onStart(node);
    const application = this.#applications.observer(node, (position) => this.#membership.onRestore(node, position));
    const offered = new Map<number, number>();

    return {
      onStep: (before, after, events, effects) => {
        const isFirstStep = this.#starting.delete(node);
        if (isFirstStep) {
          this.#checkRestart(node, before);
          // The vote was just read from disk, so it is already durable.
          this.#voteWrites.delete(node);
          this.#durableWrites.delete(node);
        }

        const step = { before, after, events, effects };
        this.#checkStep(node, before, after);
        recordOffers(offered, events);
        for (const effect of effects) {
          if (effect.type === 'send') {
            this.#checkRejection(node, step, effect);
          }
          if (effect.type === 'send' && effect.message.kind === 'append-accepted') {
            const { matchIndex, term } = effect.message;
            const known = Math.max(after.commitIndex, offered.get(term) ?? 0);
            this.#history.check(checkAckOffered(node, effect.to, matchIndex, known, term));
          }
        }
        steps.stepped(step);
        this.#callers.stepped(node, step);
        this.#applications.stepped(step);
        leadership.stepped(step);
        liveness.stepped(step);
        lateRequests.stepped(step);
        this.#membership.stepped(node, step);
        this.coverage.onReceive(after, events);
      },
      onDurable: (write) => this.#durableWrites.set(node, write),
      onMembershipCall: (call) => this.#membership.onCall(node, call),
      onWrite: (parts) => lateRequests.onWrite(parts),
      application,
      leadership,
      onRequest: (message) => {
        const onResult = this.#callers.onRequest(node, message);
        const onSuccess = message === null ? leadership.onRead() : null;
        return (result, applied) => {
          onResult(result, applied);
          if (result.ok) {
            onSuccess?.();
          }
        };
      },
      onNotice: (code) => this.coverage.onNotice(node, code),
      beforeApply: () => this.#callers.beforeApply(node),
      onApplyError: () => this.#callers.onApplyError(node),
      onPersisted: (position) => this.#callers.persistedPosition(node, position),
      onMessage: (event, from, to, message) => {
        this.#callers.message(event, from, to, message);
        if (event === 'send' && message.kind === 'vote' && message.granted) {
          this.#recordSentVote(from, to, message.term);
        }
      },
    };
  }

  #recordSentVote(from: NodeId, to: NodeId, voteTerm: number): void {
    const sender = this.#states.get(from);
    // If the sender already has a vote in this term, record that vote first. It may be a
    // candidate's vote for itself, which appears in no message. Granting a second vote would
    // otherwise go unnoticed.
    if (sender?.term === voteTerm && sender.votedFor !== null) {
      this.#history.recordVote(from, sender.votedFor, voteTerm);
    }
    this.#history.recordVote(from, to, voteTerm);
  }

  /** Checks a restarted node's state against what it had persisted earlier. */
  #checkRestart(node: NodeId, recovered: State): void {
    const last = this.#states.get(node);
    this.#callers.started(node, recovered);
    this.#history.recordInitialMembers(recovered.config.initial);
    if (last === undefined) {
      this.#checkEntries(node, null, recovered);
      return;
    }

    this.coverage.onRestart(node, last, recovered);
    const { term, votedFor, durableWrite, durableIndex } = last;
    if (durableWrite >= last.termWrite) {
      this.#history.check(checkDurableVote(node, { term, votedFor: null }, recovered));
    }
    if (votedFor !== null && recovered.term === term && this.#hasStoredVote(node, last)) {
      this.#history.check(checkDurableVote(node, last, recovered));
    }

    // Compare the old and new logs only if the new one starts at or before the old commit index. A
    // later start means that the node restarted from a leader's snapshot, which it had stored but
    // not yet installed. That snapshot legitimately replaces the log.
    if (recovered.logStart.index <= last.commitIndex && !this.#lostUpTo.has(node)) {
      this.#history.check(checkDurableLog(node, durableIndex, new StateLog(last), new StateLog(recovered)));
    }
  }

  #checkStep(node: NodeId, before: State, after: State): void {
    this.#states.set(node, after);
    if (after.durableIndex >= (this.#lostUpTo.get(node) ?? Number.POSITIVE_INFINITY)) {
      this.#lostUpTo.delete(node);
    }
    const { term, votedFor, role } = after;
    const isNewTerm = term !== before.term;
    if (votedFor !== before.votedFor || isNewTerm) {
      this.#voteWrites.set(node, after.lastWrite);
    }
    if (votedFor !== before.votedFor) {
      this.#checkVote(node, before, after);
    }
    if (role !== before.role && role.name === 'leader') {
      if (before.role.name !== 'leader' || isNewTerm) {
        this.#checkElection(node, before, after);
      }
      this.#checkProgress(node, before, after);
    }

    if (after.log !== before.log) {
      this.#checkLog(node, before, after);
    }
    if (installsSnapshot(before, after)) {
      this.#checkSnapshotBoundary(node, after);
    }

    if (after.commitIndex !== before.commitIndex) {
      this.#checkCommit(node, before, after);
    }
    if (after.applied.sessions !== before.applied.sessions) {
      this.#checkSessions(node, before, after);
    }
    if (after.snapshot !== before.snapshot) {
      this.#checkSnapshot(node, after);
    }
    this.coverage.onStep(node, before, after, this.#states);
  }

  #checkVote(voter: NodeId, before: State, after: State): void {
    const { term, votedFor, log } = after;
    if (before.term === term) {
      this.#history.check(checkSingleVote(voter, term, votedFor, before.votedFor));
    }

    const candidate = votedFor === null ? undefined : this.#states.get(votedFor);
    // Skip the check that the candidate's log is at least as up-to-date if this step also changed
    // the voter's log. It is then unknown which version of that log the vote was based on.
    if (votedFor === null || candidate?.role.name !== 'candidate' || candidate.term !== term || log !== before.log) {
      return;
    }
    const voterLog = new StateLog(after);
    const candidateLog = new StateLog(candidate);
    this.#history.check(checkElectionRestriction(voter, voterLog, votedFor, candidateLog, term));
  }

  /**
   * Checks a leader's election. Votes are checked first, because missing votes may be the root
   * cause of a second leader or of missing entries.
   */
  #checkElection(node: NodeId, before: State, after: State): void {
    const { term } = after;
    const voters = this.#nodesWhere((state, voter) => {
      // A node that has moved on to a later term no longer records its vote in this one. Assume
      // that it voted for this leader, to avoid a false alarm.
      if (state.term !== term) {
        return state.term > term;
      }
      return state.votedFor === node && this.#hasStoredVote(voter, state);
    });
    this.#history.check(checkVoteQuorum(node, term, voters, [before, after].map(latestConfiguration)));
    this.#history.recordElection(node, term, new StateLog(after));
    this.#checkEarlierLeases(node, term);
  }

  /** Checks that the lease of every earlier leader has expired, by that leader's own clock. */
  #checkEarlierLeases(node: NodeId, term: number): void {
    for (const [other, { role, term: earlier, commitIndex }] of this.#states) {
      // A leader serves no reads before the first entry of its term is committed.
      if (role.name !== 'leader' || earlier >= term || this.#starting.has(other) || commitIndex < role.termStart) {
        continue;
      }
      const nowMs = this.#clocks.get(other)?.();
      if (nowMs !== undefined && role.leaseUntilMs !== null && nowMs < role.leaseUntilMs) {
        this.#history.check(overlappingLeaseViolation(other, earlier, node, term));
      }
    }
  }

  #hasStoredVote(node: NodeId, { durableWrite }: State): boolean {
    const voteWrite = this.#voteWrites.get(node);
    return voteWrite === undefined || Math.max(durableWrite, this.#durableWrites.get(node) ?? 0) >= voteWrite;
  }

  #durableIndexOf(node: NodeId, { durableIndex, unsynced }: State): number {
    const durableWrite = this.#durableWrites.get(node) ?? 0;
    return Math.max(durableIndex, unsynced.findLast(({ write }) => write <= durableWrite)?.lastIndex ?? 0);
  }

  #nodesWhere(predicate: (state: State, node: NodeId) => boolean): NodeId[] {
    return [...this.#states].filter(([node, state]) => predicate(state, node)).map(([node]) => node);
  }

  /** Checks each matchIndex that changed during the leader's step. */
  #checkProgress(leader: NodeId, before: State, after: State): void {
    const members = latestConfiguration(after);
    const previous = progressOf(before);
    const current = progressOf(after);
    if (previous === current) {
      return;
    }

    // Whether the configuration is unchanged. A leader stores follower progress in an array in
    // configuration order, so only then does an array index refer to the same member before and
    // after the step.
    const hasSameConfiguration = latestConfiguration(before) === members;
    for (const [index, { id }] of members.entries()) {
      const match = current[index]?.match ?? 0;
      const previousMatch = hasSameConfiguration ? (previous[index]?.match ?? 0) : matchIndexOf(before, id);
      if (match > 0 && match !== previousMatch && id !== leader) {
        this.#checkMatch(leader, after, id, match);
      }
    }
  }

  #checkMatch(leader: NodeId, leaderState: State, follower: NodeId, match: number): void {
    const followerState = this.#states.get(follower);
    const { term } = leaderState;
    // Skip a follower that has moved on to a later term, because it may legitimately have dropped
    // entries that it had acknowledged. A follower in an earlier term is still checked: it cannot
    // have acknowledged anything to this leader.
    if (followerState === undefined || followerState.term > term) {
      return;
    }
    const stored = Math.max(this.#durableIndexOf(follower, followerState), followerState.logStart.index);
    const progress = { match, stored, term };
    this.#history.check(
      checkMatchIndex(leader, new StateLog(leaderState), follower, new StateLog(followerState), progress),
    );
  }

  #checkLog(node: NodeId, before: State, after: State): void {
    const { term } = after;
    const previous = new StateLog(before);
    const current = new StateLog(after);
    if (before.term === term) {
      this.#history.check(checkTruncation(node, term, previous, current));
    }

    this.#history.check(
      staysLeader(before, after)
        ? checkLeaderAppendOnly(node, term, previous, current)
        : checkCommittedRetained(node, before.commitIndex, previous, current),
    );
    this.#checkEntries(node, before, after);
    this.#checkAcknowledged(node, before, after);
  }

  /**
   * Checks each entry that a step added against every entry seen so far with the same index and
   * term, on any node. Comparing with one leader's log would not be enough, because a single step
   * may accept entries from the leaders of several terms.
   */
  #checkEntries(node: NodeId, before: State | null, after: State): void {
    const log = new StateLog(after);
    // New entries are at the end, so walk back to the first one that was there before.
    for (let index = after.log.last; index >= after.log.first; index--) {
      const entry = after.log.get(index);
      const isOld = before !== null && index >= before.log.first && index <= before.log.last;
      if (isOld && before.log.get(index) === entry) {
        return;
      }
      this.#history.recordEntry(node, index, entry, log.termAt(index - 1) ?? 0);
    }
  }

  /**
   * Checks that any entries retained after installing a leader's snapshot are a valid continuation
   * of that snapshot.
   */
  #checkSnapshotBoundary(node: NodeId, { log, logStart }: State): void {
    if (log.length > 0) {
      this.#history.recordEntry(node, log.first, log.get(log.first), logStart.term);
    }
  }

  #checkSessions(node: NodeId, before: State, after: State): void {
    for (const [index, session] of after.applied.sessions.entries()) {
      const earlier = before.applied.sessions[index];
      if (earlier === session || earlier?.id !== session.id) {
        continue;
      }
      this.#history.check(checkSessionAckMonotonic(node, session.id, earlier.acknowledged, session.acknowledged));
    }
  }

  /** Checks that a follower still has the entries that its leader counts on. */
  #checkAcknowledged(node: NodeId, before: State, { term, log }: State): void {
    const leader = this.#history.leaderOf(term);
    const leaderState = leader === undefined ? undefined : this.#states.get(leader);
    if (leader === undefined || leader === node || leaderState?.term !== term) {
      return;
    }
    const match = matchIndexOf(leaderState, node);
    if (log.last >= match || this.#lostUpTo.has(node)) {
      return;
    }
    // The node's log is shorter than the leader's matchIndex for it. If the node had that entry
    // earlier in this term, blame the node for dropping an acknowledged entry. Otherwise, it cannot
    // have acknowledged the entry, so blame the leader's matchIndex.
    if (before.term === term && before.log.last >= match) {
      this.#history.check(checkAcknowledgedRetained(node, log.last, { leader, match, term }));
    } else {
      this.#checkMatch(leader, leaderState, node, match);
    }
  }

  /**
   * Checks that a node has a valid reason to reject a vote request or entries. A needless rejection
   * loses no data, but it can stall the cluster.
   */
  #checkRejection(
    node: NodeId,
    { before, after, events }: ObservedStep,
    { to, message }: Effect & { type: 'send' },
  ): void {
    // A denied vote is not checked if the node has already voted, or if this step changed its log.
    const isUnexplainedDenial =
      message.kind === 'vote' && !message.granted && after.votedFor === null && before.log === after.log;
    if (!isUnexplainedDenial && message.kind !== 'append-rejected') {
      return;
    }

    const { term } = message;
    const requester = this.#states.get(to);
    // Whether the rejected message may be from an earlier term. Rejecting such a message is always
    // correct, so the check is skipped.
    const isStale = events.some((event) => event.type === 'receive' && event.from === to && event.message.term < term);
    if (requester?.term !== term || after.term !== term || isStale) {
      return;
    }

    const requesterLog = new StateLog(requester);
    if (message.kind === 'append-rejected') {
      if (requester.role.name !== 'leader' || before.term !== term) {
        return;
      }
      const followerLogs = [before, after].map((state) => new StateLog(state));
      this.#history.check(checkAppendRejection(node, to, message.prevLogIndex, followerLogs, requesterLog));
    } else if (requester.role.name === 'candidate') {
      const mayVote = checkElectionRestriction(node, new StateLog(after), to, requesterLog, term) === null;
      this.#history.check(checkVoteRejection(node, to, term, mayVote));
    }
  }

  #checkCommit(node: NodeId, before: State, after: State): void {
    const { log, commitIndex, term } = after;

    // Verify that a majority stores the entry in two cases: this node committed it as leader, or no
    // node has committed it before. Otherwise, the node is a follower that merely learned of an
    // earlier commit.
    if (staysLeader(before, after) || commitIndex > this.#history.lastCommitted) {
      this.#checkCommitQuorum(node, before, after);
    }
    for (let index = Math.max(before.commitIndex + 1, log.first); index <= commitIndex; index++) {
      this.#history.recordCommit(node, index, log.get(index), term);
    }
    this.#history.recordDelivery(node, commitIndex, after.applied.position);
    this.#checkOpenSessions(node, after);
  }

  /**
   * Checks that a session expires only when there are too many and it is the least recently used.
   */
  #checkOpenSessions(node: NodeId, { log, commitIndex, applied }: State): void {
    const { index: checkedIndex, open } = this.#sessions;
    const isNextEntryCompacted = checkedIndex + 1 < log.first;
    if (checkedIndex >= commitIndex || isNextEntryCompacted) {
      return;
    }

    // Replay the new entries. Adding a used session again moves it to the end of the set.
    for (let index = checkedIndex + 1; index <= commitIndex; index++) {
      const entry = log.get(index);
      if (entry.kind === 'session') {
        this.#sessions.lastId = nextSessionId(this.#sessions.lastId, index, entry.term);
        this.#sessions.maxSessions = entry.limits.maxSessions;
        open.add(this.#sessions.lastId);
      }
      if (entry.kind === 'message' && entry.stamp !== null && open.has(entry.stamp.session)) {
        open.delete(entry.stamp.session);
        open.add(entry.stamp.session);
      }
      while (open.size > this.#sessions.maxSessions) {
        const [oldest] = open;
        open.delete(oldest!);
      }
    }
    this.#sessions.index = commitIndex;
    if (open.size === 0) {
      return;
    }

    const openIds = new Set(applied.sessions.map(({ id }) => id));
    const evicted = [...open].find((id) => !openIds.has(id));
    this.#history.check(checkSessionEviction(node, evicted, this.#sessions.maxSessions));
  }

  /** Checks that a majority has stored a committed entry. */
  #checkCommitQuorum(node: NodeId, before: State, after: State): void {
    const { commitIndex, term } = after;
    const entryTerm = new StateLog(after).termAt(commitIndex);
    // A leader has committed the entry by counting replicas.
    if (staysLeader(before, after)) {
      this.#history.check(checkCommitTerm(node, term, commitIndex, entryTerm));
    }

    const replicas = this.#nodesWhere(
      (state, replica) =>
        commitIndex <= state.logStart.index ||
        (commitIndex <= this.#durableIndexOf(replica, state) && new StateLog(state).termAt(commitIndex) === entryTerm),
    );
    const configurations = [before, after].map(latestConfiguration);
    // A leader that commits a joint configuration switches to the final one in the same step, and
    // may commit more entries under it. If that step also deposes the leader, the final
    // configuration may already be gone from its log. Reconstruct it, so that a majority of the new
    // voters is accepted too.
    if (before.role.name === 'leader' && term > before.term) {
      configurations.push(finalConfiguration(latestConfiguration(before)));
    }
    this.#history.check(checkCommitQuorum(node, commitIndex, term, replicas, configurations));
  }

  #checkSnapshot(node: NodeId, { snapshot }: State): void {
    if (snapshot === null) {
      return;
    }
    this.#history.recordSnapshot(node, snapshot.index, snapshot.term, snapshot.configuration);
    this.#history.recordDelivery(node, snapshot.index, snapshot.position);
    const logStarts = Array.from(this.#states.values(), ({ logStart }) => logStart.index);
    this.#history.compact(Math.min(...logStarts));
  }
}

/** Tells `ProtocolHistory` how to compare log entries, and how to read their members. */
const entryKind = {
  isSame: sameEntry,
  membersOf: (entry: Entry) => (entry.kind === 'configuration' ? entry.configuration : null),
};

const noProgress: readonly Progress[] = [];

/**
 * Returns a leader's replication progress for each member, in the order of the latest
 * configuration. Empty if the node is not a leader.
 */
function progressOf({ role }: State): readonly Progress[] {
  return role.name === 'leader' ? role.progress : noProgress;
}

/**
 * Returns the index of the last entry that the leader believes the member has stored, or 0 if there
 * is none.
 */
function matchIndexOf(leader: State, member: NodeId): number {
  const index = latestConfiguration(leader).findIndex(({ id }) => id === member);
  return progressOf(leader)[index]?.match ?? 0;
}

/**
 * Records in `offered`, for each term, the highest log index that the leader has sent to this node.
 * The node may acknowledge entries only up to that index or its own commit index, because it cannot
 * know whether later entries match the leader's.
 */
function recordOffers(offered: Map<number, number>, events: readonly Event[]): void {
  for (const event of events) {
    const message = event.type === 'receive' ? event.message : null;
    if (message?.kind === 'append-entries' || message?.kind === 'install-snapshot') {
      const index = 'snapshot' in message ? message.snapshot.index : message.prevLogIndex + message.entries.length;
      offered.set(message.term, Math.max(index, offered.get(message.term) ?? 0));
    }
  }
}
