// Membership changes, as the leader performs them. A configuration takes effect as soon as it is in
// the log, and the next is appended only after it is committed. Together with joint consensus, that
// keeps two disjoint majorities from deciding at once. configuration.ts has an example.
//
// Time is measured in quorum checks. Section numbers refer to the Raft paper, unless they name
// Ongaro's dissertation.

import { present } from '../../base/assert.ts';
import {
  finalConfiguration,
  hasQuorum,
  isConfigurationCommitted,
  isJoint,
  isValidTarget,
  isVoter,
  jointConfiguration,
  latestConfiguration,
  sameConfiguration,
  sortById,
  votersOf,
  withLearners,
} from './configuration.ts';
import type { Configuration, NodeId, Request } from './messages.ts';
import { appendAsLeader, canServe, progressOf, replicateToAll } from './replication.ts';
import type { MembershipChange, Requester, State } from './state.ts';
import { definiteFailure, reply, type StepContext } from './step-context.ts';
import { abandonChange, becomeFollower } from './step-down.ts';

/**
 * Starts a membership change using joint consensus (section 6):
 * 1. New voters are added as learners and catch up on the log (dissertation, section 4.2.1).
 * 2. In a *roll call*, a majority of the future voters must store a new entry, to prove that they
 *    are alive. Without such a majority, the next step could neither be completed nor undone.
 * 3. In the joint configuration, decisions require separate majorities of the old and the new
 *    voters.
 * 4. Once that configuration is committed, the new voters decide alone.
 *
 * A request with `force` skips the roll call. Its `readIndex` is the commit index at which the
 * client read the current members, and is unrelated to ReadIndex reads. If the log has a later
 * configuration, the request is based on outdated members, and is rejected.
 */
export function startChange(
  context: StepContext,
  requester: Requester,
  request: Request & { readonly type: 'change-membership' },
): void {
  const { members, readIndex, force } = request;
  const { state } = context;
  if (state.role.name !== 'leader') {
    return;
  }

  const target = sortById(members);
  if (!isValidTarget(target)) {
    reply(context, requester, definiteFailure('bad-membership'));
    return;
  }
  // A leader rejects changes until it has committed an entry from its own term. Until then, there
  // may be another change that it does not know about (dissertation, section 4.1).
  if (state.commitIndex < state.role.termStart) {
    reply(context, requester, definiteFailure('leader-too-new'));
    return;
  }

  // A repeated request joins the change in progress.
  const { change } = state.role;
  if (change !== null && sameConfiguration(change.target, target)) {
    context.updateLeader({
      change: { ...change, force: change.force || force, requesters: [...change.requesters, requester] },
    });
    return;
  }
  const current = latestConfiguration(state);
  if (!isConfigurationCommitted(state) || isJoint(current) || (change !== null && !cancels(target, change, current))) {
    reply(context, requester, definiteFailure('change-in-progress'));
    return;
  }
  if (readIndex !== null && state.configurations.some(({ index }) => index > readIndex)) {
    reply(context, requester, definiteFailure('membership-changed'));
    return;
  }

  abandonChange(context, 'change-replaced');
  context.updateLeader({
    change: {
      requesters: [requester],
      target,
      force,
      rollCall: null,
      finalIndex: null,
      rounds: 0,
      roundEnd: 0,
      checksInRound: 0,
      unresponsiveChecks: 0,
    },
  });

  // Quorum checks detect unresponsive new members, so start them if they are not running.
  if (!state.config.checkQuorum) {
    context.emit({ type: 'set-timer', timer: 'election' });
  }

  // Add the new members as learners. A request that changes nothing also gets an entry, so that
  // older requests which are still in the network fail the `readIndex` check above.
  const prepared = withLearners(current, target);
  if (!sameConfiguration(prepared, current) || sameConfiguration(target, current)) {
    appendConfiguration(context, prepared);
  }
  advanceChange(context);
}

/**
 * Whether a new request for the members `target` cancels the `change` in progress, which is waiting
 * to promote a learner. There are two such cases:
 * - The request removes that learner.
 * - The request only removes voters, and the learner is slow: its current catch-up round has lasted
 *   more than one quorum check. Removing a dead voter is too urgent to wait for that.
 */
function cancels(target: Configuration, change: MembershipChange, current: Configuration): boolean {
  const voters = votersOf(target);
  const isRemoval = voters.length < votersOf(current).length && voters.every((id) => isVoter(current, id));
  const goesFirst = isRemoval && change.rollCall === null && change.checksInRound > 1;
  return votersOf(change.target).some(
    (id) => !isVoter(current, id) && (goesFirst || !target.some((member) => member.id === id)),
  );
}

/**
 * Advances a membership change to its next stage if it is ready. Called after each commit and
 * whenever a node has stored entries.
 */
export function advanceChange(context: StepContext): void {
  const { state } = context;
  const { role } = state;
  if (role.name !== 'leader' || !isConfigurationCommitted(state)) {
    return;
  }

  const current = latestConfiguration(state);
  if (isJoint(current)) {
    // The joint configuration encodes the target membership, so any leader can complete the change,
    // even if a different leader started it.
    appendConfiguration(context, finalConfiguration(current));
    enterFinalStage(context);
  } else if (role.change?.finalIndex === null && role.transfer === null && areVotersReady(context, role.change)) {
    // Pause the membership change during a leadership transfer. A new entry would leave the
    // successor's log behind, and the successor would lose the election.
    const next = jointConfiguration(current, role.change.target);
    if (!sameConfiguration(next, current)) {
      appendConfiguration(context, next);
    }
    if (!isJoint(next)) {
      enterFinalStage(context);
    }
  }
  replyIfChangeCommitted(context);
}

/**
 * Records that the membership change will be complete once the latest configuration is committed.
 */
function enterFinalStage(context: StepContext): void {
  const { role, configurations } = context.state;
  if (role.name !== 'leader' || role.change === null) {
    return;
  }
  const { index } = present(configurations.at(-1), 'a node must always have a cluster configuration');
  context.updateLeader({ change: { ...role.change, finalIndex: index } });
}

function replyIfChangeCommitted(context: StepContext): void {
  const { role, commitIndex, applied } = context.state;
  if (role.name !== 'leader' || role.change === null) {
    return;
  }
  const { requesters, finalIndex } = role.change;
  if (finalIndex === null || finalIndex > commitIndex) {
    return;
  }
  context.updateLeader({ change: null });
  for (const requester of requesters) {
    reply(context, requester, { ok: true, index: finalIndex, position: applied.position });
  }
}

/** Whether the future voters can take over. Begins the roll call once they have caught up. */
function areVotersReady(context: StepContext, change: MembershipChange): boolean {
  const { state } = context;
  const { target, force, rollCall } = change;
  if (rollCall === null && !haveCaughtUp(context, change)) {
    return false;
  }
  if (force || !isJoint(jointConfiguration(latestConfiguration(state), target))) {
    return true;
  }

  if (rollCall === null) {
    // The roll call appends a no-op, because a node answers heartbeats even if its disk hangs.
    appendAsLeader(context, [{ kind: 'noop', term: state.term }]);
    context.shouldReplicate = true;
    context.updateLeader({ change: { ...change, rollCall: { index: state.log.last + 1, checks: 0 } } });
    return false;
  }
  // Go back to catching up if a new voter's application is behind. A node acknowledges entries
  // before it applies them, so its lag may show only now.
  if (!newVoters(state, change).every((id) => canVote(state, id, 1))) {
    context.updateLeader({ change: { ...change, rollCall: null } });
    return false;
  }
  const storedIndex = (id: NodeId) => (id === state.config.id ? state.durableIndex : progressOf(state, id).match);
  return hasQuorum(target, (id) => storedIndex(id) >= rollCall.index);
}

/**
 * Whether the new voters have caught up well enough to start voting. This is true as soon as their
 * missing entries fit in one message, and they have no more than that left to apply (see
 * `canVote`).
 *
 * Under steady load they may never get that close, so their progress is also measured in rounds
 * (dissertation, section 4.2.1). A round ends when they have all the entries that were in the log
 * when it began. If the tenth round takes no more than about one election timeout, they count as
 * caught up. If it takes longer, this function aborts the change.
 */
function haveCaughtUp(context: StepContext, change: MembershipChange): boolean {
  const { state } = context;
  const behind = laggingVoters(state, change);
  if (behind.length === 0) {
    return true;
  }

  const isRoundComplete = behind.every((id) => canVote(state, id, change.roundEnd));
  if (!isRoundComplete) {
    return false;
  }
  if (change.rounds === maxCatchUpRounds) {
    if (change.checksInRound <= 1) {
      return true;
    }
    abandonChange(context, 'not-caught-up');
  } else {
    context.updateLeader({
      change: { ...change, rounds: change.rounds + 1, roundEnd: state.log.last, checksInRound: 0 },
    });
  }
  return false;
}

const maxCatchUpRounds = 10;

/**
 * Whether a learner has stored the log up to `index`, and has at most one message's worth of
 * entries left to apply. Writes go on during a promotion, so its lag may never be zero.
 */
function canVote(state: State, learner: NodeId, index: number): boolean {
  const { match, applyLag: lag } = progressOf(state, learner);
  const isBehind = lag !== null && (lag.isRestoring || lag.isFull || lag.messages > state.config.maxEntriesPerMessage);
  return match >= index && !isBehind;
}

function newVoters(state: State, change: MembershipChange): NodeId[] {
  const current = latestConfiguration(state);
  return votersOf(change.target).filter((id) => !isVoter(current, id));
}

/**
 * Returns the new voters that cannot vote yet. A voter that lacks no more entries than fit in one
 * message counts as ready.
 */
function laggingVoters(state: State, change: MembershipChange): NodeId[] {
  const index = Math.max(1, state.log.last - state.config.maxEntriesPerMessage);
  return newVoters(state, change).filter((id) => !canVote(state, id, index));
}

/**
 * Aborts a membership change whose new voters are unresponsive, because it would otherwise block
 * all other changes. Called on each quorum check.
 */
export function abortStalledChange(context: StepContext): void {
  const { state } = context;
  const { role } = state;
  if (role.name !== 'leader' || role.change === null || role.change.finalIndex !== null) {
    return;
  }
  if (isJoint(latestConfiguration(state))) {
    return;
  }

  const { rollCall } = role.change;
  if (rollCall?.checks === maxRollCallChecks) {
    abandonChange(context, 'no-live-majority');
    return;
  }
  if (rollCall !== null) {
    context.updateLeader({ change: { ...role.change, rollCall: { ...rollCall, checks: rollCall.checks + 1 } } });
    return;
  }

  const isSilent = laggingVoters(state, role.change).some((id) => progressOf(state, id).missedQuorumChecks > 0);
  const unresponsiveChecks = isSilent ? role.change.unresponsiveChecks + 1 : 0;
  // Count the quorum checks during the current catch-up round, as a measure of its duration. Stop
  // at 2, because it only matters whether there was more than one.
  const checksInRound = Math.min(2, role.change.checksInRound + 1);
  if (unresponsiveChecks > maxUnresponsiveChecks) {
    abandonChange(context, 'not-caught-up');
  } else {
    context.updateLeader({ change: { ...role.change, unresponsiveChecks, checksInRound } });
  }
}

/**
 * The number of consecutive quorum checks that new voters may miss before the change is aborted.
 * There is one check per election timeout.
 */
const maxUnresponsiveChecks = 10;
/**
 * A roll call fails if it is still incomplete after this many quorum checks and the next one is
 * due. The first check may come right after the roll call begins.
 */
const maxRollCallChecks = 2;

/** A leader that is no longer a voter steps down once the change is committed (section 6). */
export function stepDownIfRemoved(context: StepContext): void {
  const { state } = context;
  const latest = latestConfiguration(state);
  if (state.role.name !== 'leader' || !isConfigurationCommitted(state) || isJoint(latest)) {
    return;
  }
  if (isVoter(latest, state.config.id)) {
    return;
  }

  replicateToAll(context);
  // Ask an up-to-date voter to start an election, unless a leadership transfer has already asked
  // one. Two candidates could split the vote.
  const upToDate = votersOf(latest).filter((id) => progressOf(state, id).match === state.log.last);
  const transferee = upToDate.find((id) => canServe(state, id, state.log.last)) ?? upToDate[0];
  if (transferee !== undefined && context.leader.transfer?.timeoutNowSent !== true) {
    context.send(transferee, { kind: 'timeout-now', term: state.term });
  }
  becomeFollower(context, null);
}

function appendConfiguration(context: StepContext, configuration: Configuration): void {
  appendAsLeader(context, [{ kind: 'configuration', term: context.state.term, configuration }]);
  context.shouldReplicate = true;
}
