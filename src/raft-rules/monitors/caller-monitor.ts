// Applies the rules of guarantees.ts to a whole cluster. It sees both sides: what callers ask for
// and are told (`onRequest`), and what the nodes do (`stepped`, `message`). It checks that:
//
// - an acknowledged message is delivered at its position, and a rejected one is not delivered;
// - a read sees all earlier commits, and comes from a leader that has confirmed its leadership;
// - no request is forgotten without a response;
// - a node compacts only what its application has saved, and stops if the application fails.
//
// A message is recognized by a hash of its payload, its fingerprint, or by its stamp.
//
// A *session message* is a message with a stamp. Its caller may retry it, but it must be delivered
// only once.

import type { RuleViolation } from '../../checker/protocol.ts';
import type { BroadcastInfo, RequestResult } from '../../raft/member.ts';
import { latestConfiguration } from '../../raft/protocol/configuration.ts';
import type { Delivery } from '../../raft/protocol/events.ts';
import type { Message, NodeId, SessionStamp } from '../../raft/protocol/messages.ts';
import type { State } from '../../raft/protocol/state.ts';
import {
  checkAbandonedForgotten,
  checkAckDelivered,
  checkCompaction,
  checkDefiniteFailure,
  checkDeliveredOnce,
  checkReadApplied,
  checkReadFreshness,
  checkReadQuorum,
  checkRejectedNotDelivered,
  checkRequestIdUnique,
  checkSessionOrder,
  checkStopsAfterFailure,
  stuckRequestViolation,
} from '../guarantees.ts';
import type { ObservedStep } from './observed-step.ts';

/** The number of steps between two checks that a node has not forgotten a waiting request. */
const stepsPerDropCheck = 16;

/** State tracked for a node since it last started. */
interface Incarnation {
  /** Counts the steps with waiting requests, for `stepsPerDropCheck`. */
  steps: number;
  /**
   * The highest request ID that the node has used so far, and the highest before its last restart.
   */
  highestId: number;
  readonly highestIdBeforeRestart: number;
  /** Unanswered requests from the node's callers, with the payloads of broadcasts. */
  readonly waiting: Map<number, Uint8Array | null>;
  /**
   * The reads that this node received as leader, keyed by originating node and request ID. Each has
   * two arrival times: `logicalTime` on the monitor's logical clock, and `nowMs` on this node's
   * clock.
   */
  readonly reads: Map<string, { readonly logicalTime: number; readonly nowMs: number }>;
}

interface Application {
  /** The position of the last message that the node's application has saved. */
  persistedPosition: number;
  /** Whether the application has failed to apply a message since its node started. */
  hasFailed: boolean;
}

/** Checks the Raft library's responses to its callers against what the nodes actually do. */
export class CallerMonitor {
  readonly #check: (violation: RuleViolation | null) => void;
  readonly #incarnations = new Map<NodeId, Incarnation>();
  readonly #applications = new Map<NodeId, Application>();
  /**
   * When each node last sent a response to a leader, keyed first by that leader and its term, then
   * by the responding node. Times are logical: they come from a counter of observed steps and
   * responses.
   */
  readonly #responseTimes = new Map<string, Map<NodeId, number>>();
  /** The latest term in which any node has responded to a leader. */
  #latestTerm = 0;
  /**
   * The number of steps and responses observed so far across all nodes. Used as a logical clock to
   * order events.
   */
  #logicalTime = 0;
  /** The position of the last message committed on any node. */
  #committedPosition = 0;
  /** The fingerprints of all delivered messages, in position order. Positions are one-based. */
  readonly #delivered: number[] = [];
  /**
   * The position at which each session message was delivered, keyed by its session ID and sequence
   * number packed into one number.
   */
  readonly #sessionPositions = new Map<number, number>();
  /** The highest sequence number that each session has delivered, keyed by its ID. */
  readonly #highestSequences = new Map<number, number>();
  /**
   * How many more times each message may be delivered, keyed by its fingerprint. Each broadcast
   * adds one. Each delivery subtracts one, and so does each definite failure. A negative count is a
   * violation.
   */
  readonly #allowedDeliveries = new Map<number, number>();
  /** The payloads of the broadcasts for which some attempt ended with an unknown outcome. */
  readonly #uncertainPayloads = new WeakSet<Uint8Array>();
  /** For each session message, the number of calls on any node that have not definitely failed. */
  readonly #openAttempts = new Map<number, number>();

  /** `check` is called with the result of each invariant check: a violation, or null. */
  constructor(check: (violation: RuleViolation | null) => void) {
    this.#check = check;
  }

  /**
   * Records that a node has started. If this monitor has not seen it before, its log may hold
   * messages whose broadcasts were never observed, so each of them is allowed one delivery.
   */
  started(node: NodeId, { log }: State): void {
    if (!this.#incarnations.has(node)) {
      for (const entry of log.slice(log.first, log.last)) {
        if (entry.kind === 'message') {
          this.#adjustAllowedDeliveries(fingerprintOf(entry.payload), 1);
        }
      }
    }

    // No request ID is negative, so -1 means that the node has not used any.
    const highestId = this.#incarnations.get(node)?.highestId ?? -1;
    this.#incarnations.set(node, {
      steps: 0,
      highestId,
      highestIdBeforeRestart: highestId,
      waiting: new Map(),
      reads: new Map(),
    });
  }

  stepped(node: NodeId, step: ObservedStep): void {
    const { after } = step;
    const incarnation = this.#incarnations.get(node);
    if (incarnation === undefined) {
      return;
    }

    this.#committedPosition = Math.max(this.#committedPosition, after.applied.position);
    this.#check(checkStopsAfterFailure(node, this.#applicationOf(node).hasFailed));
    this.#trackEvents(node, incarnation, step);
    this.#checkEffects(node, incarnation, step);

    const reason = stuckReason(after);
    if (reason !== null) {
      this.#check(stuckRequestViolation(node, reason));
    } else {
      this.#checkDroppedRequests(node, incarnation, step);
    }
  }

  /** Records the requests and reads that reach the node, and checks its new snapshots. */
  #trackEvents(node: NodeId, incarnation: Incarnation, { before, after, events }: ObservedStep): void {
    this.#logicalTime++;
    const logicalTime = this.#logicalTime;
    for (const event of events) {
      if (event.type === 'request') {
        for (const { requestId, request } of event.requests) {
          this.#trackRequest(node, incarnation, requestId, request.type === 'broadcast' ? request.payload : null);
        }
      } else if (event.type === 'snapshot-stored' && event.origin === 'local') {
        this.#check(checkCompaction(node, event.snapshot.position, this.#applicationOf(node).persistedPosition));
      } else if (event.type === 'give-up') {
        // The callers have stopped waiting, so the node must forget these requests.
        for (const requestId of event.requestIds) {
          incarnation.waiting.delete(requestId);
        }
        // Leaders are exempt, because they keep a request until its entry is committed or lost.
        if (before.role.name !== 'leader' && after.role.name !== 'leader') {
          this.#check(checkAbandonedForgotten(node, event.requestIds, trackedRequests(after)));
        }
      } else if (event.type === 'read') {
        this.#trackRequest(node, incarnation, event.requestId, null);
        if (before.role.name === 'leader') {
          incarnation.reads.set(readKey(node, event.requestId), { logicalTime, nowMs: event.nowMs });
        }
      } else if (event.type === 'receive' && event.message.kind === 'forward-read') {
        incarnation.reads.set(readKey(event.from, event.message.requestId), { logicalTime, nowMs: event.nowMs });
      }
    }
  }

  /** Checks the deliveries and responses of a step. */
  #checkEffects(node: NodeId, incarnation: Incarnation, step: ObservedStep): void {
    const { after, effects } = step;
    for (const effect of effects) {
      if (effect.type === 'deliver') {
        for (const delivery of effect.deliveries) {
          this.#checkDelivery(node, delivery, after);
        }
      } else if (effect.type === 'reply') {
        const payload = incarnation.waiting.get(effect.requestId);
        if (payload != null && !effect.reply.ok && !effect.reply.definite) {
          this.#uncertainPayloads.add(payload);
        }
        incarnation.waiting.delete(effect.requestId);
        const read = { key: readKey(node, effect.requestId), isServed: effect.reply.ok };
        this.#checkReadCompletion(incarnation, read, step);
      } else if (effect.type === 'send' && effect.message.kind === 'read-index') {
        const { requestId, index } = effect.message;
        const read = { key: readKey(effect.to, requestId), isServed: index !== null };
        this.#checkReadCompletion(incarnation, read, step);
      }
    }
  }

  #trackRequest(node: NodeId, incarnation: Incarnation, requestId: number, payload: Uint8Array | null): void {
    this.#check(checkRequestIdUnique(node, requestId, incarnation.highestIdBeforeRestart));
    incarnation.highestId = Math.max(incarnation.highestId, requestId);
    incarnation.waiting.set(requestId, payload);
  }

  /** Records when a follower responds to a leader, which may confirm that leader's reads. */
  message(event: 'send' | 'receive' | 'drop', from: NodeId, to: NodeId, { kind, term }: Message): void {
    if (event !== 'send' || !(kind === 'append-accepted' || kind === 'append-rejected' || kind === 'snapshot-ack')) {
      return;
    }
    this.#logicalTime++;
    this.#responseTimes.getOrInsertComputed(leaderKey(to, term), () => new Map()).set(from, this.#logicalTime);
    this.#latestTerm = Math.max(this.#latestTerm, term);
  }

  /**
   * Records that a caller on this node is broadcasting the message `request`, or reading if
   * `request` is null. Returns a function that checks the response to the caller. That function's
   * `applied` is the position of the last message that the node has applied.
   */
  onRequest(node: NodeId, request: BroadcastInfo | null): (result: RequestResult, applied: number) => void {
    const committed = this.#committedPosition;
    if (request === null) {
      return (result, applied) => {
        if (!result.ok) {
          return;
        }
        this.#check(checkReadFreshness(node, result.position, committed));
        this.#check(checkReadApplied(node, result.position, applied));
      };
    }

    const fingerprint = fingerprintOf(request.payload);
    this.#adjustAllowedDeliveries(fingerprint, 1);
    this.#countAttempts(request.stamp, 1);
    return (result) => {
      if (result.ok) {
        const isDelivered = this.#isDeliveredAt(result.position, fingerprint, request.stamp);
        this.#check(checkAckDelivered(node, result.position, isDelivered));
      } else if (result.definite) {
        const hasOtherAttempt = this.#countAttempts(request.stamp, -1) > 0;
        this.#check(checkDefiniteFailure(node, hasOtherAttempt || this.#uncertainPayloads.has(request.payload)));
        this.#useAllowedDelivery(node, fingerprint);
      }
    };
  }

  /** Adds `delta` to a session message's count in `#openAttempts`, and returns the new count. */
  #countAttempts(stamp: SessionStamp | null, delta: number): number {
    if (stamp === null) {
      return 0;
    }
    const count = (this.#openAttempts.get(sessionKey(stamp)) ?? 0) + delta;
    this.#openAttempts.set(sessionKey(stamp), count);
    return count;
  }

  /** Records that a node's process is starting. The node has not read its disk yet. */
  starting(node: NodeId): void {
    this.#applicationOf(node).hasFailed = false;
  }

  /**
   * Whether the message was delivered at this position. Payloads are not compared for session
   * messages, because they may differ between retries.
   */
  #isDeliveredAt(position: number, fingerprint: number, stamp: SessionStamp | null): boolean {
    const delivered = this.#delivered[position - 1];
    if (stamp === null) {
      return delivered === fingerprint;
    }
    const recordedPosition = this.#sessionPositions.get(sessionKey(stamp));
    return delivered !== undefined && (recordedPosition === undefined || recordedPosition === position);
  }

  beforeApply(node: NodeId): void {
    this.#check(checkStopsAfterFailure(node, this.#applicationOf(node).hasFailed));
  }

  onApplyError(node: NodeId): void {
    this.#applicationOf(node).hasFailed = true;
  }

  persistedPosition(node: NodeId, position: number): void {
    const application = this.#applicationOf(node);
    application.persistedPosition = Math.max(application.persistedPosition, position);
  }

  #applicationOf(node: NodeId): Application {
    return this.#applications.getOrInsertComputed(node, () => ({ persistedPosition: 0, hasFailed: false }));
  }

  /** Counts a delivery or a definite failure. Each broadcast may end in only one of the two. */
  #useAllowedDelivery(node: NodeId, fingerprint: number): void {
    const isOverdrawn = this.#adjustAllowedDeliveries(fingerprint, -1) < 0;
    this.#check(checkRejectedNotDelivered(node, isOverdrawn));
  }

  /** Adjusts how many more times a message may be delivered, and returns the new count. */
  #adjustAllowedDeliveries(fingerprint: number, delta: number): number {
    const allowed = (this.#allowedDeliveries.get(fingerprint) ?? 0) + delta;
    if (allowed === 0) {
      this.#allowedDeliveries.delete(fingerprint);
    } else {
      this.#allowedDeliveries.set(fingerprint, allowed);
    }
    return allowed;
  }

  /** Checks the first delivery of a position on any node. */
  #checkDelivery(node: NodeId, { position, index, payload }: Delivery, { log }: State): void {
    if (this.#delivered[position - 1] !== undefined) {
      return;
    }
    const fingerprint = fingerprintOf(payload);
    this.#delivered[position - 1] = fingerprint;
    this.#useAllowedDelivery(node, fingerprint);

    const entry = index >= log.first && index <= log.last ? log.get(index) : null;
    if (entry?.kind !== 'message' || entry.stamp === null) {
      return;
    }
    const stamp = sessionKey(entry.stamp);
    this.#check(checkDeliveredOnce(node, position, this.#sessionPositions.get(stamp)));
    this.#sessionPositions.set(stamp, position);

    const { session, sequence, after } = entry.stamp;
    const highest = this.#highestSequences.get(session) ?? 0;
    // A stamp with `after` asks for delivery in the order of the session's sequence numbers.
    if (after !== undefined) {
      this.#check(checkSessionOrder(node, session, sequence, highest));
    }
    this.#highestSequences.set(session, Math.max(highest, sequence));
  }

  /**
   * Checks a read that a leader has finished handling. If the read was served, a majority or a
   * lease must have confirmed that the node was still the leader.
   */
  #checkReadCompletion(
    incarnation: Incarnation,
    { key, isServed }: { readonly key: string; readonly isServed: boolean },
    { before, after }: ObservedStep,
  ): void {
    const arrival = incarnation.reads.get(key);
    incarnation.reads.delete(key);
    const { role, term, config } = before;
    if (arrival === undefined || !isServed || role.name !== 'leader') {
      return;
    }

    // A read that arrived during the leader's lease needs no confirmation, because no other node
    // can have been leader at that time. This holds even if the read was served after the lease
    // expired.
    if (hasLeaseAt(before, arrival.nowMs) || hasLeaseAt(after, arrival.nowMs)) {
      return;
    }
    // A leader that serves a read in the step in which it arrived has skipped the confirmation. Let
    // that bug pass until a later term has a leader, so that the run can go on to show a stale
    // read, which is clearer evidence. A leader that did wait is always checked: if it counts the
    // wrong responses, that rarely results in a stale read.
    const hasWaited = arrival.logicalTime < this.#logicalTime;
    if (!hasWaited && this.#latestTerm <= term) {
      return;
    }

    const responses = [...(this.#responseTimes.get(leaderKey(config.id, term)) ?? [])];
    const responders = responses.filter(([, last]) => last > arrival.logicalTime).map(([other]) => other);
    this.#check(checkReadQuorum(config.id, term, [config.id, ...responders], [before, after].map(latestConfiguration)));
  }

  /**
   * Reports a node that has forgotten a request whose caller is still waiting. The check is
   * expensive, so most steps skip it. That is enough, because a forgotten request stays forgotten.
   */
  #checkDroppedRequests(node: NodeId, incarnation: Incarnation, { before, after }: ObservedStep): void {
    if (incarnation.waiting.size === 0) {
      return;
    }
    const hasNewTermOrRole = before.term !== after.term || before.role.name !== after.role.name;
    if (!hasNewTermOrRole) {
      incarnation.steps++;
      if (incarnation.steps % stepsPerDropCheck !== 0) {
        return;
      }
    }

    const tracked = trackedRequests(after);
    if ([...incarnation.waiting.keys()].some((requestId) => !tracked.has(requestId))) {
      this.#check(stuckRequestViolation(node, 'the node dropped it'));
    }
  }
}

function readKey(origin: NodeId, requestId: number): string {
  return `${origin} ${requestId}`;
}

function leaderKey(leader: NodeId, term: number): string {
  return `${leader} ${term}`;
}

function hasLeaseAt({ role }: State, timeMs: number): boolean {
  return role.name === 'leader' && role.leaseUntilMs !== null && timeMs < role.leaseUntilMs;
}

/** Explains why a waiting caller will never get a response. Returns null if no caller is stuck. */
function stuckReason({ role, waitingReads, commitIndex }: State): string | null {
  for (const { index } of waitingReads) {
    if (index <= commitIndex) {
      return `its read waits for entry ${index}, which is already committed`;
    }
  }
  if (role.name === 'follower' && role.leader === null && role.forwarded.length > 0) {
    return 'the request was forwarded to a leader that the node no longer follows';
  }
  if (role.name !== 'leader' || role.reads.length === 0 || commitIndex < role.termStart) {
    return null;
  }
  // The leader has pending reads and has committed an entry of its term. The reads now need only a
  // quorum's responses to a round of heartbeats, so an unconfirmed round must be in progress.
  return role.confirmedRound === role.round ? 'its read needs a quorum, but no heartbeat round is in progress' : null;
}

/**
 * Returns the requests from this node's callers that the protocol has yet to answer and is still
 * tracking.
 */
function trackedRequests({ role, waitingReads, draining, config }: State): ReadonlySet<number> {
  const tracked = new Set([...waitingReads.map(({ requestId }) => requestId), ...(draining?.requestIds ?? [])]);
  if (role.name === 'follower') {
    for (const requestId of role.forwarded) {
      tracked.add(requestId);
    }
  }
  if (role.name !== 'leader') {
    return tracked;
  }

  const { pending, reads, transfer, change } = role;
  const requesters = [...pending.slice(pending.first, pending.last), ...reads, ...(change?.requesters ?? [])];
  if (transfer !== null) {
    requesters.push(transfer);
  }
  for (const { origin, requestId } of requesters) {
    if (origin === config.id) {
      tracked.add(requestId);
    }
  }
  return tracked;
}

/**
 * Packs a message's session and sequence number into a single number. The result is unique because
 * no session in a run reaches 2^20 messages.
 */
function sessionKey({ session, sequence }: SessionStamp): number {
  return session * 1_048_576 + sequence;
}

/**
 * Hashes a message's length and its first 48 and last 16 bytes, with FNV-1a. A collision can hide a
 * bug but cannot cause a false positive.
 */
function fingerprintOf(payload: Uint8Array): number {
  let hash = 0x811c9dc5 ^ payload.length;
  const add = (from: number, to: number): void => {
    for (let index = from; index < to; index++) {
      hash = Math.imul(hash ^ payload[index]!, 0x01000193);
    }
  };
  const prefixLength = Math.min(payload.length, 48);
  add(0, prefixLength);
  add(Math.max(prefixLength, payload.length - 16), payload.length);
  return hash;
}
