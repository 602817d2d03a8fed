// Client requests: forwarding them to the leader, appending them to its log, and leadership
// transfers. A request's *origin* is the node whose client made it, and gets the response. Every
// rejection in this file is definite, because the request has not been appended.

import { isVoter, latestConfiguration, leavingMembers } from './configuration.ts';
import { becomeCandidate } from './election.ts';
import { advanceChange, startChange } from './membership.ts';
import type { ClientRequest, ClientResponse, Entry, NodeId, RequestErrorCode } from './messages.ts';
import { appendAsLeader, canServe, isTrackedPeer, progressOf } from './replication.ts';
import type { PendingRequest, Requester, State } from './state.ts';
import { definiteFailure, reply, replyToAll, type StepContext, takeForwarded } from './step-context.ts';

/** Handles requests from this node's clients. A follower forwards them to its leader. */
export function onRequests(context: StepContext, requests: readonly ClientRequest[]): void {
  const { role, config } = context.state;
  if (role.name === 'leader') {
    handleAsLeader(context, config.id, requests);
    return;
  }

  const termBound = requests.filter(isTermBound);
  if (termBound.length > 0) {
    rejectRequests(context, config.id, termBound, 'deposed');
  }

  const others = termBound.length === 0 ? requests : requests.filter((item) => !isTermBound(item));
  if (others.length === 0) {
    return;
  }
  if (role.name === 'follower' && role.leader !== null && !isLeaving(context.state, role.leader)) {
    forward(context, role.leader, others);
  } else {
    rejectRequests(context, config.id, others, 'no-leader');
  }
}

/**
 * Whether the request is a broadcast that is tied to one leader's term, as the broadcasts of
 * `Raft.whileLeading` are. Only that leader may append it, so it is never forwarded, and a later
 * leader rejects it.
 */
function isTermBound({ request }: ClientRequest): boolean {
  return request.type === 'broadcast' && request.leaderTerm !== undefined;
}

/**
 * Handles forwarded requests. Requests are never forwarded twice, so a node that is not the leader
 * rejects them.
 */
export function onForward(context: StepContext, origin: NodeId, requests: readonly ClientRequest[]): void {
  if (context.state.role.name === 'leader') {
    handleAsLeader(context, origin, requests);
  } else {
    rejectRequests(context, origin, requests, 'not-leader');
  }
}

/**
 * Relays the leader's responses to the clients. Responses are ignored if the client has stopped
 * waiting.
 */
export function onForwardResponses(context: StepContext, responses: readonly ClientResponse[]): void {
  const origin = context.state.config.id;
  const awaited = takeForwarded(
    context,
    responses.map(({ requestId }) => requestId),
  );
  for (const { requestId, reply: leaderReply } of responses) {
    if (awaited.has(requestId)) {
      reply(context, { origin, requestId }, leaderReply);
    }
  }
}

/**
 * Fails forwarded requests that the transport dropped. They cannot have taken effect, so the errors
 * are definite.
 */
export function onForwardDropped(context: StepContext, requestIds: readonly number[], code: RequestErrorCode): void {
  const { role, config } = context.state;
  if (role.name !== 'follower') {
    return;
  }
  const awaited = [...takeForwarded(context, requestIds)];
  rejectRequests(
    context,
    config.id,
    awaited.map((requestId) => ({ requestId })),
    code,
  );
}

function forward(context: StepContext, leader: NodeId, requests: readonly ClientRequest[]): void {
  const { role, term, config } = context.state;
  if (role.name !== 'follower') {
    return;
  }
  context.updateFollower({ forwarded: [...role.forwarded, ...requests.map(({ requestId }) => requestId)] });

  // Split the requests into messages of at most `maxBytesPerMessage`, or of one request.
  let batch: ClientRequest[] = [];
  let bytes = 0;
  for (const item of requests) {
    const size = item.request.type === 'broadcast' ? item.request.payload.length : 0;
    if (batch.length > 0 && bytes + size > config.maxBytesPerMessage) {
      context.send(leader, { kind: 'forward', term, requests: batch });
      batch = [];
      bytes = 0;
    }
    batch.push(item);
    bytes += size;
  }
  context.send(leader, { kind: 'forward', term, requests: batch });
}

/**
 * Whether the leader is being removed from the cluster. Followers forward neither requests nor
 * reads to such a leader. It would reject the requests anyway. Its responses might also never
 * arrive, because the followers disconnect from it once the removal is committed.
 */
export function isLeaving(state: State, leader: NodeId): boolean {
  return leavingMembers(state).some(({ id }) => id === leader);
}

function rejectRequests(
  context: StepContext,
  origin: NodeId,
  requests: readonly Pick<ClientRequest, 'requestId'>[],
  code: RequestErrorCode,
): void {
  const rejection = definiteFailure(code);
  replyToAll(
    context,
    requests.map(({ requestId }) => ({ origin, requestId, reply: rejection })),
  );
}

/**
 * Handles requests on the leader. First appends an entry for each broadcast message and each new
 * client session, then starts any leadership transfers and membership changes. The leader is
 * overloaded if too much of its log is waiting to be applied or compacted (`applyLag.isFull`), or
 * to be stored.
 */
function handleAsLeader(context: StepContext, origin: NodeId, requests: readonly ClientRequest[]): void {
  if (isSteppingDown(context)) {
    rejectRequests(context, origin, requests, 'transferring');
    return;
  }

  // An overloaded leader rejects only messages and new sessions. It must still be able to transfer
  // its leadership.
  if (context.state.applyLag?.isFull || hasWriteBacklog(context.state)) {
    rejectRequests(context, origin, requests.filter(needsEntry), 'overloaded');
  } else {
    appendRequests(context, origin, requests);
  }
  for (const request of requests) {
    handleAdminRequest(context, origin, request);
  }
}

/**
 * Whether too much of the log is waiting for a majority or for this node's own disk. Followers can
 * commit without that disk, so the commit index alone would not limit the queue of writes.
 */
export function hasWriteBacklog({ log, commitIndex, durableIndex, config }: State): boolean {
  return log.bytesBetween(Math.min(commitIndex, durableIndex), log.last) > config.maxUncommittedBytes;
}

function needsEntry({ request }: ClientRequest): boolean {
  return request.type === 'broadcast' || request.type === 'open-session';
}

/** Appends an entry for each message and new session, and remembers whom to answer on commit. */
function appendRequests(context: StepContext, origin: NodeId, requests: readonly ClientRequest[]): void {
  const { term, log } = context.state;
  const entries: Entry[] = [];
  const pending: PendingRequest[] = [];
  for (const { requestId, request } of requests) {
    switch (request.type) {
      case 'broadcast':
        if (request.leaderTerm !== undefined && request.leaderTerm !== term) {
          rejectRequests(context, origin, [{ requestId }], 'deposed');
          break;
        }
        entries.push({ kind: 'message', term, payload: request.payload, stamp: request.stamp });
        pending.push({ index: log.last + entries.length, origin, requestId });
        break;
      case 'open-session':
        entries.push({ kind: 'session', term, limits: request.limits });
        pending.push({ index: log.last + entries.length, origin, requestId });
        break;
      case 'transfer-leadership':
      case 'change-membership':
        break;
    }
  }

  if (entries.length > 0) {
    appendAsLeader(context, entries);
    context.updateLeader({ pending: context.leader.pending.append(pending) });
    context.shouldReplicate = true;
  }
}

function handleAdminRequest(context: StepContext, origin: NodeId, { requestId, request }: ClientRequest): void {
  if (request.type === 'broadcast' || request.type === 'open-session') {
    return;
  }
  const requester = { origin, requestId };
  if (isSteppingDown(context)) {
    reply(context, requester, definiteFailure('transferring'));
  } else if (request.type === 'transfer-leadership') {
    startTransfer(context, requester, request.to, request.acceptsLag ?? false);
  } else {
    startChange(context, requester, request);
  }
}

/**
 * Whether this leader is rejecting requests because it is transferring leadership or being removed.
 */
function isSteppingDown({ state }: StepContext): boolean {
  const { role, config } = state;
  return role.name === 'leader' && (role.transfer !== null || !isVoter(latestConfiguration(state), config.id));
}

/**
 * Starts a leadership transfer (dissertation, section 3.10). The leader stops accepting requests,
 * brings the target's log up to date, and then tells the target to start an election immediately.
 * If this node is still the leader after an election timeout, it resumes accepting requests.
 */
function startTransfer(context: StepContext, requester: Requester, to: NodeId, acceptsLag: boolean): void {
  const { role, config, commitIndex, applied } = context.state;
  if (role.name !== 'leader') {
    return;
  }
  if (to === config.id) {
    reply(context, requester, { ok: true, index: commitIndex, position: applied.position });
  } else if (!isVoter(latestConfiguration(context.state), to)) {
    reply(context, requester, definiteFailure('not-a-voter'));
  } else if (progressOf(context.state, to).missedQuorumChecks > 1) {
    // Fail at once if the target is unresponsive, because waiting for it would block writes.
    reply(context, requester, definiteFailure('transfer-failed'));
  } else {
    context.updateLeader({ transfer: { ...requester, to, acceptsLag, timeoutNowSent: false } });
    context.emit({ type: 'set-timer', timer: 'election' });
    maybeSendTimeoutNow(context);
  }
}

/**
 * Tells the target of a leadership transfer to start an election, once the target has the entire
 * log and that log is committed. Waiting for the commit means that no request is left with an
 * unknown outcome. The target's application must normally have caught up too (see `canTakeOver`).
 *
 * This leader also gives up its read lease. The lease assumes that nodes refuse to vote while they
 * hear from a leader, but in a transfer they vote anyway (dissertation, section 6.4.1).
 */
export function maybeSendTimeoutNow(context: StepContext): void {
  const { role, log, term, commitIndex } = context.state;
  if (role.name !== 'leader' || role.transfer === null || role.transfer.timeoutNowSent || commitIndex < log.last) {
    return;
  }
  const { to, acceptsLag } = role.transfer;
  if (!isTrackedPeer(context.state, to) || !canTakeOver(context.state, to, acceptsLag)) {
    return;
  }
  context.updateLeader({ transfer: { ...role.transfer, timeoutNowSent: true }, leaseUntilMs: null });
  context.send(to, { kind: 'timeout-now', term });
}

/**
 * Whether the follower has the entire log, and its application has caught up, so that it could
 * serve clients at once. `acceptsLag` waives the second condition. A leader that is shutting down
 * sets it, because a slow successor is better than none.
 */
function canTakeOver(state: State, follower: NodeId, acceptsLag: boolean): boolean {
  const { last } = state.log;
  return acceptsLag ? progressOf(state, follower).match >= last : canServe(state, follower, last);
}

/**
 * Cancels a leadership transfer whose caller on this node has stopped waiting, unless `timeout-now`
 * has already been sent to the target.
 */
export function forgetTransfer(context: StepContext, requestIds: readonly number[]): void {
  const { role, config } = context.state;
  const transfer = role.name === 'leader' ? role.transfer : null;
  if (transfer?.origin === config.id && !transfer.timeoutNowSent && requestIds.includes(transfer.requestId)) {
    context.updateLeader({ transfer: null });
    advanceChange(context);
  }
}

export function onTimeoutNow(context: StepContext, term: number): void {
  const { state } = context;
  const canVote = isVoter(latestConfiguration(state), state.config.id);
  if (term === state.term && state.role.name === 'follower' && canVote) {
    becomeCandidate(context, { transfer: true });
  }
}
