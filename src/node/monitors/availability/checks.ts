// A *call* is a request to a node's client API. An *admin call* is a leadership transfer or a
// membership change.

import type { RaftError } from '../../../raft/errors.ts';
import { latestConfiguration } from '../../../raft/protocol/configuration.ts';
import { type Message, type NodeId, payloadBytesOf } from '../../../raft/protocol/messages.ts';
import type { State } from '../../../raft/protocol/state.ts';
import { isUrgent } from '../../../raft/transport/transport.ts';
import { isElectionTimeout, type ObservedStep } from '../../../raft-rules/monitors/observed-step.ts';
import type { Health } from './health.ts';
import type { Limits } from './limits.ts';
import type { Context, Serving } from './serving.ts';

/**
 * The error codes on which the Raft library retries a request. A caller sees them only when its
 * timeout expires.
 */
const retriedCodes = ['no-leader', 'not-leader', 'leadership-lost', 'transferring', 'leader-too-new', 'timeout'];
/**
 * The error codes caused by the request itself or by the log's contents, not by unavailability.
 * Other monitors check them.
 */
const requestErrorCodes = [
  'session-expired',
  'already-acknowledged',
  'not-a-voter',
  'bad-membership',
  'membership-changed',
];
/** A message above this size may need several round trips, and delay those behind it. */
const largeMessageBytes = 32 * 1024;

/** When a node last had each kind of event that may explain a lost message or a failed call. */
interface LastEvents {
  membershipChangeMs: number;
  snapshotInstallMs: number;
  failedCallMs: number;
  slowApplyMs: number;
}

interface FinishedCall {
  readonly node: NodeId;
  readonly route: string;
  readonly startMs: number;
  /** Null if the call succeeded. */
  readonly error: RaftError | null;
}

/**
 * Reports the elections, errors and delays that no fault excuses. In a stable cluster, a call to a
 * serving member must succeed promptly, and no serving member may have an election timeout.
 */
export class Checks {
  readonly #limits: Limits;
  readonly #health: Health;
  readonly #serving: Serving;
  readonly #nowMs: () => number;
  readonly #onViolation: Context['onViolation'];
  /** When each node last set its election timer. */
  readonly #timerStartMs = new Map<NodeId, number>();
  /**
   * When a message was last so large that it needed several round trips, and when a snapshot was
   * last being sent or restored.
   */
  lastLargeMessageMs = Number.NEGATIVE_INFINITY;
  #lastSnapshotMs = Number.NEGATIVE_INFINITY;
  /**
   * For each direction of each link, one sampled in-flight message, which is checked for arrival.
   */
  readonly #inTransit = new Map<string, { readonly id: string; readonly kind: string; readonly sentMs: number }>();
  /** The send time of each message to a node that has a fault, by message ID. */
  readonly #sentToFaulty = new Map<string, number>();
  /** When each node last started. */
  readonly startedMs = new Map<NodeId, number>();
  readonly #lastEvents = new Map<NodeId, LastEvents>();
  /**
   * The number of transfers and membership changes in progress, and the last time at which several
   * overlapped. Overlapping ones may fail each other.
   */
  readonly #admin = { active: 0, overlappedMs: Number.NEGATIVE_INFINITY };
  /** The last term in which a leader's job failed. That leader begins a transfer of its own. */
  failedJobTerm = -1;

  constructor({ limits, health, nowMs, onViolation }: Context, serving: Serving) {
    this.#limits = limits;
    this.#health = health;
    this.#serving = serving;
    this.#nowMs = nowMs;
    this.#onViolation = onViolation;
  }

  /** Checks a node's step, before `Serving` has followed it. */
  onStep(node: NodeId, { before, events, effects }: ObservedStep): void {
    if (before.applyLag !== null) {
      this.#lastSnapshotMs = this.#nowMs();
    }
    if (events.some(isElectionTimeout)) {
      this.#checkElectionTimeout(node, before);
    }
    if (effects.some((effect) => effect.type === 'set-timer' && effect.timer === 'election')) {
      this.#timerStartMs.set(node, this.#nowMs());
    }
  }

  #checkElectionTimeout(node: NodeId, before: State): void {
    if (before.role.name !== 'leader' && this.#serving.isServing(node)) {
      this.#serving.reportWhileStable(
        'spurious-election',
        node,
        `${node} has an election timeout in term ${before.term}`,
      );
    }
    if (before.role.name === 'pre-candidate') {
      this.#checkPrevoteWait(node, before);
    }
  }

  /**
   * Reports a leader that steps down within its term although the cluster is stable. If a higher
   * term deposed it, the node that started that term is checked instead.
   */
  checkStepDown(node: NodeId, before: State, after: State): void {
    const wasLeader =
      this.#serving.leader?.node === node && before.role.name === 'leader' && before.term === this.#serving.leader.term;
    if (wasLeader && after.role.name !== 'leader' && after.term === before.term && this.#serving.isServing(node)) {
      const problem = `${node} steps down in term ${after.term} without a successor`;
      this.#serving.reportWhileStable('spurious-election', node, problem);
    }
  }

  /**
   * Checks that a pre-candidate's election timeout is within the configured range. A pre-candidate
   * must not back off, that is, wait longer after each failed attempt.
   */
  #checkPrevoteWait(node: NodeId, { term }: State): void {
    const setMs = this.#timerStartMs.get(node) ?? 0;
    const waitedMs = Math.round(this.#nowMs() - setMs);
    if (waitedMs <= this.#limits.maxElectionTimeoutMs + 1 || !this.#health.isHealthy(node, setMs)) {
      return;
    }
    const problem = `${node} waits ${waitedMs} ms for pre-votes`;
    const sentence = `${problem}, although the maximum election timeout is ${this.#limits.maxElectionTimeoutMs} ms`;
    this.#onViolation({ rule: 'election-timer', nodes: [node], sentence, term });
  }

  /**
   * Checks that a node does not queue messages for a peer that is down. Such a queue becomes
   * visible when the restarted peer receives a message that was sent long before it started.
   */
  checkRetention(event: 'send' | 'receive' | 'drop', from: NodeId, to: NodeId, id: string): void {
    if (event === 'send') {
      if (this.#health.hasFault(to)) {
        this.#sentToFaulty.set(id, this.#nowMs());
      }
      return;
    }
    const sentMs = this.#sentToFaulty.get(id);
    if (sentMs === undefined) {
      return;
    }
    this.#sentToFaulty.delete(id);
    const keptMs = Math.round(this.startedMs.get(to)! - sentMs);
    if (event === 'receive' && keptMs > this.#limits.recoveryMs && this.#health.isHealthy(from, sentMs)) {
      const sentence = `${from} has kept a message in memory for ${keptMs} ms, while ${to} was down`;
      this.#onViolation({ rule: 'bounded-resources', nodes: [from], sentence });
    }
  }

  /** Checks a sample of the messages between healthy members. They must arrive. */
  onMessage(event: 'send' | 'receive' | 'drop', from: NodeId, to: NodeId, message: Message, id: string): void {
    const key = `${from}>${to}`;
    const sample = this.#inTransit.get(key);
    const nowMs = this.#nowMs();
    if (message.kind === 'install-snapshot') {
      this.#lastSnapshotMs = nowMs;
    }
    if (isLarge(message)) {
      this.lastLargeMessageMs = nowMs;
    }

    if (event === 'receive') {
      if (sample?.id === id) {
        this.#inTransit.delete(key);
      }
      return;
    }
    if (sample !== undefined && nowMs - sample.sentMs <= this.#limits.maxCallLatencyMs) {
      return;
    }
    if (
      sample !== undefined &&
      this.#limits.areTimeoutsLongEnough.heartbeats &&
      this.#isLossless(from, to, sample.sentMs)
    ) {
      const waitedMs = Math.round(nowMs - sample.sentMs);
      const problem = `a message (${sample.kind}) from ${from} to ${to} has not arrived after ${waitedMs} ms`;
      const sentence = `${problem}, although both nodes and their link are healthy`;
      this.#onViolation({ rule: 'stalled', nodes: [from, to], sentence });
    }

    // Sample only messages that bypass the send queue, because others may wait for bandwidth.
    if (isUrgent(message)) {
      this.#inTransit.set(key, { id, kind: message.kind, sentMs: nowMs });
    } else {
      this.#inTransit.delete(key);
    }
  }

  /**
   * Records the start of a call to a node's client API, such as `POST /write`. Returns the function
   * that checks its outcome.
   */
  onCall(node: NodeId, route: string): (error: RaftError | null) => void {
    const startMs = this.#nowMs();
    const isAdmin = route === 'POST /members' || route === 'POST /transfer';
    const startTerm = this.#serving.leader?.term ?? 0;
    if (isAdmin) {
      this.#beginAdminCall();
    }

    return (error) => {
      // A transfer after a failed job lasts into the next term.
      const isOnlyAdminCall = isAdmin && !this.#hasAdminOverlapSince(startMs) && this.failedJobTerm < startTerm - 1;
      if (isAdmin) {
        this.#endAdminCall(startMs);
      }

      // `already-acknowledged` is legitimate only for `POST /broadcast`, where the client chooses
      // the sequence numbers and may resend an old one.
      if (error?.code === 'already-acknowledged' && route !== 'POST /broadcast') {
        const problem = `${route} on ${node} ${describeFailure(error)}`;
        const sentence = `${problem}, although the client had not acknowledged that message`;
        this.#onViolation({ rule: 'spurious-error', nodes: [node], sentence });
      }
      if (error !== null && requestErrorCodes.includes(error.code)) {
        return;
      }

      if (!isAdmin) {
        this.#checkCall({ node, route, startMs, error });
      } else if (error !== null && isOnlyAdminCall) {
        const mustSucceed = this.#isQuiescentSince(startMs) && this.#serving.servingSinceMs(node) <= startMs;
        if (mustSucceed) {
          this.#serving.reportWhileStable('spurious-error', node, `${route} on ${node} ${describeFailure(error)}`);
        }
      }
      if (error !== null) {
        this.lastEventsOf(node).failedCallMs = this.#nowMs();
      }
    };
  }

  #beginAdminCall(): void {
    this.#admin.active++;
    if (this.#admin.active > 1) {
      // The overlap lasts until the last of these calls ends.
      this.#admin.overlappedMs = Number.POSITIVE_INFINITY;
    }
  }

  #endAdminCall(startMs: number): void {
    this.#admin.active--;
    if (this.#admin.active === 0 && this.#hasAdminOverlapSince(startMs)) {
      this.#admin.overlappedMs = this.#nowMs();
    }
  }

  #hasAdminOverlapSince(startMs: number): boolean {
    return this.#admin.overlappedMs >= startMs;
  }

  /** Checks that a read or write failed or was slow only if there is a legitimate reason. */
  #checkCall(call: FinishedCall): void {
    const { snapshotInstallMs, failedCallMs } = this.lastEventsOf(call.node);
    // A node sends its writes in one client session, so the failure of one may fail the others.
    // Skip the check for a write if another call failed while it was in progress. Also skip it for
    // any call soon after the node installed a snapshot.
    const followsFailure = failedCallMs >= call.startMs && !call.route.startsWith('GET');
    if (followsFailure || snapshotInstallMs + this.#limits.recoveryMs >= call.startMs) {
      return;
    }
    const nowMs = this.#nowMs();
    this.#checkRetried(call, nowMs);
    this.#checkServed(call, nowMs);
  }

  /** Checks that the library did not give up early on a call that was safe to retry. */
  #checkRetried({ node, route, startMs, error }: FinishedCall, nowMs: number): void {
    const elapsedMs = Math.round(nowMs - startMs);
    const mustRetry =
      error !== null && retriedCodes.includes(error.code) && (error.definite || route.startsWith('GET'));
    if (mustRetry && elapsedMs < this.#limits.requestTimeoutMs - 1 && this.#health.isHealthy(node, startMs)) {
      const problem = `${route} on ${node} ${describeFailure(error)} after ${elapsedMs} ms`;
      const sentence = `${problem}, although it could be retried for ${this.#limits.requestTimeoutMs} ms`;
      this.#onViolation({ rule: 'spurious-error', nodes: [node], sentence });
    }
  }

  /** Checks that a serving member answered promptly, unless the load made the call queue. */
  #checkServed({ node, route, startMs, error }: FinishedCall, nowMs: number): void {
    const elapsedMs = Math.round(nowMs - startMs);
    const servingSinceMs = this.#serving.servingSinceMs(node);
    const wasAlwaysServing = servingSinceMs <= startMs;
    const followsLargeMessage = this.lastLargeMessageMs >= startMs - this.#limits.maxCallLatencyMs;
    const hasQueued = followsLargeMessage || this.#serving.lastOverloadMs >= startMs;
    const waitedWhileServingMs = nowMs - Math.max(servingSinceMs, startMs);
    const isLate = !hasQueued && waitedWhileServingMs > this.#limits.maxCallLatencyMs;
    if (error === null) {
      if (isLate && wasAlwaysServing) {
        this.#serving.reportWhileStable('stalled', node, `${route} on ${node} takes ${elapsedMs} ms`);
      }
      return;
    }

    // A failure is a violation in two cases. Either the node was serving throughout the call, and
    // the load does not explain the failure. Or the node has been serving for long enough to
    // answer, and the error is `definite` (the request had no effect), so the library should have
    // retried. Other errors may come from a request lost before the cluster was stable.
    const hasTimedOutInQueue = hasQueued && elapsedMs >= this.#limits.requestTimeoutMs - 1;
    const isExpected =
      hasTimedOutInQueue ||
      (error.code === 'leadership-lost' && followsLargeMessage) ||
      (error.code === 'overloaded' && !route.startsWith('GET') && this.#overlapsSlowApply(node, startMs));
    if ((wasAlwaysServing && !isExpected) || (isLate && error.definite)) {
      const problem = `${route} on ${node} ${describeFailure(error)} after ${elapsedMs} ms`;
      this.#serving.reportWhileStable('spurious-error', node, problem);
    }
  }

  /**
   * Whether the application of this node or its leader was slow during a call. A write may be
   * refused only while work really waits.
   */
  #overlapsSlowApply(node: NodeId, startMs: number): boolean {
    return [node, this.#serving.leader?.node ?? node].some((each) => this.lastEventsOf(each).slowApplyMs >= startMs);
  }

  /** Whether no message between the two nodes could legitimately have been lost since `sinceMs`. */
  #isLossless(first: NodeId, other: NodeId, sinceMs: number): boolean {
    const isSettled = (node: NodeId): boolean => {
      const state = this.#serving.states.get(node);
      const members = state === undefined ? [] : latestConfiguration(state).map(({ id }) => id);
      const { membershipChangeMs, snapshotInstallMs } = this.lastEventsOf(node);
      return (
        members.includes(first) &&
        members.includes(other) &&
        Math.max(membershipChangeMs, snapshotInstallMs) + this.#limits.recoveryMs < sinceMs
      );
    };
    return this.#health.isLinked(first, other, sinceMs) && isSettled(first) && isSettled(other);
  }

  /**
   * Whether there has been no fault, overload or snapshot transfer since `sinceMs`. Only then must
   * an admin call succeed, because it may need every node and not just a majority.
   */
  #isQuiescentSince(sinceMs: number): boolean {
    return (
      this.#health.isAllHealthy(sinceMs) &&
      this.#limits.areTimeoutsLongEnough.elections &&
      Math.max(this.#serving.lastOverloadMs, this.lastLargeMessageMs, this.#lastSnapshotMs) < sinceMs
    );
  }

  lastEventsOf(node: NodeId): LastEvents {
    const never = Number.NEGATIVE_INFINITY;
    return this.#lastEvents.getOrInsertComputed(node, () => ({
      membershipChangeMs: never,
      snapshotInstallMs: never,
      failedCallMs: never,
      slowApplyMs: never,
    }));
  }
}

function isLarge(message: Message): boolean {
  if (message.kind === 'append-entries') {
    return message.entries.some((entry) => payloadBytesOf(entry) > largeMessageBytes);
  }
  if (message.kind !== 'forward') {
    return false;
  }
  return message.requests.some(
    ({ request }) => request.type === 'broadcast' && request.payload.length > largeMessageBytes,
  );
}

function describeFailure({ code, definite }: RaftError): string {
  return `${definite ? 'fails' : 'ends with an unknown outcome'} (${code})`;
}
