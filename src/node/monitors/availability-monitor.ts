// Finds bugs that cost availability rather than data. This is the rule of liveness
// (`checker/health/liveness.ts`) seen from the inside: knowing every fault and step, the monitor
// can tell when a node could serve, and so needs much shorter timeouts. It has three parts:
//
// 1. `onFaultsChanged` tracks which nodes and links are healthy.
// 2. `#onStep` follows the leader, and `#updateServing` derives which members must be able to
//    serve.
// 3. The `#check` methods report elections, errors and delays that no fault excuses.
//
// A *call* is a request to a node's client API. An *admin call* is a leadership transfer or a
// membership change. A time of -Infinity means "never so far", and Infinity means "not yet".
//
// Two settings slow down the *application*, a node's state machine, on purpose: `applyDelayMs`
// delays each message that a slow node applies, and `streamDelayMs` delays snapshots and restores.
// A node's `applyLag` says how far its application is behind its commit index, or is null if it is
// not behind.

import { timeScaleOf } from '../../base/time-scale.ts';
import type { RuleViolation } from '../../checker/protocol.ts';
import type { RaftError } from '../../raft/errors.ts';
import { latestConfiguration } from '../../raft/protocol/configuration.ts';
import { type Message, type NodeId, payloadBytesOf } from '../../raft/protocol/messages.ts';
import { hasWriteBacklog } from '../../raft/protocol/requests.ts';
import { type Leader, leaderOf, type Progress, type State } from '../../raft/protocol/state.ts';
import { linkTimeouts, pingIntervalMs } from '../../raft/transport/limits.ts';
import { isUrgent } from '../../raft/transport/transport.ts';
import { hasMajority } from '../../raft-rules/invariants.ts';
import { installsSnapshot, isElectionTimeout, type ObservedStep } from '../../raft-rules/monitors/observed-step.ts';
import type { ActiveFaults, MonitorContext } from '../../system/observer.ts';
import type { ApplicationObserver, CallObserver, ProtocolObserver } from '../program/node-observer.ts';
import { applyDelayMsAt, isBlockedByApply, type NodeSettings, nodeTimeouts } from '../program/settings.ts';
import { BacklogMonitor } from './backlog-monitor.ts';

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
/** The grace period for the nodes' initial connections. */
const startupMs = 1000;
/** How often steps trigger a recomputation of the serving members. */
const checkIntervalMs = 20;
/** A message above this size may need several round trips, and delay those behind it. */
const largeMessageBytes = 32 * 1024;
/** The placeholder for the leader's name while there is no leader. No node has this name. */
const noLeader: NodeId = '';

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
 * Checks that every error, election and delay in a simulated cluster is explained by a fault. The
 * simulator reports which nodes and links have faults.
 *
 * A node or link is healthy once its last fault ended long enough ago for the connections to be
 * replaced. A member is serving if it is healthy, has a healthy link to the leader, and has caught
 * up. The cluster is stable while the serving members are a majority. Then a call to a serving
 * member must succeed promptly, and no serving member may have an election timeout. Leadership
 * transfers and membership changes among serving members leave the cluster stable.
 */
export class AvailabilityMonitor {
  readonly #onViolation: (violation: RuleViolation) => void;
  readonly #nowMs: () => number;
  readonly #states = new Map<NodeId, State>();
  /**
   * The time from which a node, or a pair of nodes (see `linkKey`), is healthy. Infinity during a
   * fault.
   */
  readonly #healthyFromMs = new Map<string, number>();
  /** The time until which each node counts as unhealthy due to a late start or slow application. */
  readonly #busyUntilMs = new Map<NodeId, number>();
  /**
   * The nodes that are starting or wait for their application. They count as unhealthy meanwhile.
   */
  readonly #preparing = new Set<NodeId>();
  readonly #delays: Pick<NodeSettings, 'application' | 'applyDelayMs' | 'streamDelayMs'>;
  /** When any node last changed its leader or members, or installed a snapshot. */
  #lastChangeMs = 0;
  /** How long after the end of a fault a node or link counts as healthy. */
  readonly #recoveryMs: number;
  /** How long peers may take to connect to a node that has begun to listen. */
  readonly #reconnectMs: number;
  readonly #startupMs: number;
  readonly #requestTimeoutMs: number;
  readonly #maxElectionTimeoutMs: number;
  /** When each node last set its election timer. */
  readonly #timerStartMs = new Map<NodeId, number>();
  /** The maximum latency of a client request in a stable cluster, in milliseconds. */
  readonly #maxCallLatencyMs: number;
  /**
   * Whether the configured timeouts are long enough for the network and disk latencies.
   * `heartbeats` is true if heartbeats and client requests complete in time, and `elections` if
   * elections and admin calls do too. A check is skipped if it relies on a timeout that is too
   * short.
   */
  readonly #areTimeoutsLongEnough: { readonly heartbeats: boolean; readonly elections: boolean };
  /** The leader of the latest term, or the target of its transfer. */
  #leader: { readonly node: NodeId; readonly term: number } | null = null;
  /**
   * The leader that last transferred leadership, and the time until which members may still wait
   * for its responses.
   */
  #predecessor = { node: noLeader, untilMs: 0 };
  /** For each healthy, caught-up member, the time from which its client requests must succeed. */
  readonly #serving = new Map<NodeId, number>();
  #stableSinceMs = Number.POSITIVE_INFINITY;
  #lastCheckMs = 0;
  /**
   * The last time at which the load exceeded the limits of the leader, so that calls had to queue.
   */
  #lastOverloadMs = Number.NEGATIVE_INFINITY;
  /**
   * When a message was last so large that it needed several round trips, and when a snapshot was
   * last being sent or restored.
   */
  #lastLargeMessageMs = Number.NEGATIVE_INFINITY;
  #lastSnapshotMs = Number.NEGATIVE_INFINITY;
  /** For each healthy but lagging follower, its replication progress and when that last changed. */
  readonly #lagging = new Map<NodeId, { readonly progress: string; readonly sinceMs: number }>();
  /**
   * For each direction of each link, one sampled in-flight message, which is checked for arrival.
   */
  readonly #inTransit = new Map<string, { readonly id: string; readonly kind: string; readonly sentMs: number }>();
  /** The send time of each message to a node that has a fault, by message ID. */
  readonly #sentToFaulty = new Map<string, number>();
  /** When each node last started. */
  readonly #startedMs = new Map<NodeId, number>();

  readonly #lastEvents = new Map<NodeId, LastEvents>();
  /**
   * The number of transfers and membership changes in progress, and the last time at which several
   * overlapped. Overlapping ones may fail each other.
   */
  readonly #admin = { active: 0, overlappedMs: Number.NEGATIVE_INFINITY };
  /** The last term in which a leader's job failed. That leader begins a transfer of its own. */
  #failedJobTerm = -1;

  constructor(
    {
      timing,
      application,
      applyDelayMs,
      streamDelayMs,
    }: Pick<NodeSettings, 'timing' | 'application' | 'applyDelayMs' | 'streamDelayMs'>,
    { nowMs, maxLatencyMs }: MonitorContext,
    onViolation: (violation: RuleViolation) => void,
  ) {
    const { link: linkMs, disk: diskMs } = maxLatencyMs;
    const sendAndSyncMs = linkMs + diskMs;
    const [minElectionTimeoutMs, maxElectionTimeoutMs] = timing.electionTimeoutMs;
    const { connectMs, idleMs: silenceMs, maxReconnectDelayMs } = linkTimeouts(timing.electionTimeoutMs);
    const { requestMs, adminMs } = nodeTimeouts(timing);
    const timeScale = timeScaleOf(minElectionTimeoutMs);
    this.#requestTimeoutMs = requestMs;
    this.#startupMs = startupMs * timeScale;
    this.#onViolation = onViolation;
    this.#maxElectionTimeoutMs = maxElectionTimeoutMs;
    this.#nowMs = nowMs;
    this.#delays = { application, applyDelayMs, streamDelayMs };

    this.#reconnectMs = maxReconnectDelayMs + 8 * sendAndSyncMs;
    // The time to notice a dead connection, wait, and shake hands on a new one.
    this.#recoveryMs = Math.max(silenceMs + pingIntervalMs, connectMs) + this.#reconnectMs;

    // A generous bound, because a false alarm is worse than a missed delay.
    this.#maxCallLatencyMs = Math.max(100, 200 * timeScale) + 2 * timing.heartbeatIntervalMs + 20 * sendAndSyncMs;

    // The slack is how late a heartbeat may be before a follower times out.
    const slackMs = minElectionTimeoutMs - timing.heartbeatIntervalMs;
    const heartbeats = 2 * linkMs < slackMs && this.#maxCallLatencyMs < requestMs;
    const elections = heartbeats && 4 * sendAndSyncMs < slackMs && this.#maxCallLatencyMs < adminMs;
    this.#areTimeoutsLongEnough = { heartbeats, elections };
  }

  onFaultsChanged({ nodes, links }: ActiveFaults): void {
    const active = new Set([...nodes, ...links.map(({ from, to }) => linkKey(from, to))]);
    const nowMs = this.#nowMs();
    for (const [key, fromMs] of this.#healthyFromMs) {
      if (fromMs === Number.POSITIVE_INFINITY && !active.has(key)) {
        this.#healthyFromMs.set(key, nowMs + this.#recoveryMs);
      }
    }
    for (const key of active) {
      this.#healthyFromMs.set(key, Number.POSITIVE_INFINITY);
    }

    // A fault of the previous leader may lose responses that members are still waiting for.
    const { node, untilMs } = this.#predecessor;
    const isPartitioned = (other: NodeId) => active.has(linkKey(node, other));
    if (nowMs < untilMs && (active.has(node) || [...this.#serving.keys()].some(isPartitioned))) {
      this.#serving.clear();
    }
    this.#updateServing();
  }

  /** Adds the availability checks to the observer of a node that is starting. */
  observer(node: NodeId, protocol: ProtocolObserver): CallObserver {
    const backlog = this.#backlogMonitor(node);
    const startMs = this.#nowMs();
    this.#startedMs.set(node, startMs);
    this.#preparing.add(node);

    return {
      ...protocol,
      onConfigured: () => {
        // To test misconfiguration, a node may first run with settings that its peers refuse (see
        // uneven-settings.ts and wrong-path.ts), which delays its real start. The peers have backed
        // off in the meantime, so give them time to reconnect.
        const delayMs = this.#nowMs() - startMs;
        const isLate = delayMs > this.#maxElectionTimeoutMs;
        this.#busyUntilMs.set(node, isLate ? this.#nowMs() + delayMs + this.#recoveryMs : 0);
      },
      onStarted: () => {
        this.#preparing.delete(node);
        this.#busyUntilMs.set(node, Math.max(this.#busyUntilMs.get(node)!, this.#nowMs() + this.#reconnectMs));
      },
      application: this.#applicationObserver(node, protocol.application, backlog),
      onNotice: (code) => {
        protocol.onNotice(code);
        if (code === 'job-failed') {
          this.#failedJobTerm = Math.max(this.#failedJobTerm, this.#states.get(node)!.term);
        }
      },
      onRequest: (message) => {
        const onResult = protocol.onRequest(message);
        const onReadEnd = message === null ? backlog.onRead() : null;
        // A session's message may be a retry, whose refusal is not definite.
        const onWriteEnd = message?.stamp === null && this.#delays.applyDelayMs > 0 ? backlog.onWrite() : null;
        return (result, applied) => {
          onResult(result, applied);
          onReadEnd?.();
          // A write is answered at its commit. Behind a long backlog, its result is still unknown.
          const backlogMs = result.ok ? (result.position - applied) * applyDelayMsAt(applied, this.#delays) : 0;
          onWriteEnd?.(result.ok ? backlogMs > this.#requestTimeoutMs : !result.definite);
        };
      },
      onStep: (before, after, events, effects) => {
        protocol.onStep(before, after, events, effects);
        this.#onStep(node, { before, after, events, effects });
      },
      onMessage: (event, from, to, message, id) => {
        protocol.onMessage(event, from, to, message, id);
        this.#onMessage(event, from, to, message, id);
        this.#checkRetention(event, from, to, id);
      },
      onCall: (route) => this.#onCall(node, route),
    };
  }

  /** Excuses a node while it waits for a call of its application that is slow on purpose. */
  #applicationObserver(node: NodeId, inner: ApplicationObserver, backlog: BacklogMonitor): ApplicationObserver {
    const { application, applyDelayMs, streamDelayMs } = this.#delays;
    const isBlocked = isBlockedByApply(node, this.#delays);
    let slowCalls = 0;
    const count = (change: number): void => {
      slowCalls += change;
      this.#preparing[slowCalls > 0 ? 'add' : 'delete'](node);
      this.#excuse(node, 0);
    };
    return {
      ...inner,
      onApplied: (message, result) => {
        inner.onApplied(message, result);
        backlog.onApplied(message.position);
        if (isBlocked) {
          this.#excuse(node, applyDelayMs);
        }
        if ((isBlocked || application === 'store') && applyDelayMsAt(message.position, this.#delays) > 0) {
          this.#lastEventsOf(node).slowApplyMs = this.#nowMs();
        }
      },
      onAccess: (access) => {
        const onEnd = inner.onAccess(access);
        const isSlow = application === 'store' ? access !== 'stream' : access === 'restore' && streamDelayMs > 0;
        if (!isSlow) {
          return onEnd;
        }
        count(1);
        return () => {
          onEnd();
          count(-1);
        };
      },
    };
  }

  /** Treats a node as unhealthy while its slow application is busy: for `forMs`, plus a margin. */
  #excuse(node: NodeId, forMs: number): void {
    const untilMs = this.#nowMs() + forMs + this.#maxCallLatencyMs;
    this.#busyUntilMs.set(node, Math.max(untilMs, this.#busyUntilMs.get(node) ?? 0));
    this.#updateServing();
  }

  /**
   * Creates the monitor which checks that reads do not starve on a node with a slow application.
   * The cluster is *calm* while nothing but a slow application disturbs it.
   */
  #backlogMonitor(node: NodeId): BacklogMonitor {
    const context = {
      nowMs: this.#nowMs,
      confirmMs: this.#maxElectionTimeoutMs,
      leaderState: () => this.#states.get(this.#leader?.node ?? noLeader),
      isCalmSince: (sinceMs: number) =>
        leaderOf(this.#states.get(node)!) !== null &&
        Math.max(this.#lastChangeMs, this.#lastLargeMessageMs, ...this.#healthyFromMs.values()) < sinceMs,
    };
    return new BacklogMonitor(context, (problem) =>
      this.#onViolation({ rule: 'stalled', nodes: [node], sentence: `${node} ${problem}` }),
    );
  }

  #onStep(node: NodeId, { before, after, events, effects }: ObservedStep): void {
    const nowMs = this.#nowMs();
    this.#states.set(node, after);
    const hasNewConfiguration = after.configurations !== before.configurations;
    if (hasNewConfiguration) {
      this.#lastEventsOf(node).membershipChangeMs = nowMs;
    }
    const hasInstalledSnapshot = installsSnapshot(before, after);
    if (hasInstalledSnapshot) {
      this.#lastEventsOf(node).snapshotInstallMs = nowMs;
    }
    if (hasNewConfiguration || hasInstalledSnapshot || leaderOf(after) !== leaderOf(before)) {
      this.#lastChangeMs = nowMs;
    }
    if ((hasInstalledSnapshot || after.applyLag?.isFull) && this.#delays.streamDelayMs > 0) {
      // The node may be busy taking a slow snapshot. It may have to finish that before it can
      // restore the leader's snapshot, or compact a full log to accept more entries.
      this.#excuse(node, 2 * this.#delays.streamDelayMs);
    }
    if (before.applyLag !== null) {
      this.#lastSnapshotMs = nowMs;
    }

    if (events.some(isElectionTimeout)) {
      this.#checkElectionTimeout(node, before);
    }
    this.#trackEffects(node, effects);
    this.#checkStepDown(node, before, after);
    this.#trackLeader(node, before, after);

    if (hasNewConfiguration || nowMs - this.#lastCheckMs >= checkIntervalMs) {
      this.#updateServing();
    }
  }

  #checkElectionTimeout(node: NodeId, before: State): void {
    if (before.role.name !== 'leader' && this.#isServing(node)) {
      this.#reportWhileStable('spurious-election', node, `${node} has an election timeout in term ${before.term}`);
    }
    if (before.role.name === 'pre-candidate') {
      this.#checkPrevoteWait(node, before);
    }
  }

  /** Notes when a node sets its election timer, and when the leader hands over to a successor. */
  #trackEffects(node: NodeId, effects: ObservedStep['effects']): void {
    const nowMs = this.#nowMs();
    const isLeader = node === this.#leader?.node;
    for (const effect of effects) {
      if (effect.type === 'set-timer' && effect.timer === 'election') {
        this.#timerStartMs.set(node, nowMs);
      }
      if (isLeader && effect.type === 'send' && effect.message.kind === 'timeout-now') {
        this.#predecessor = { node, untilMs: nowMs + this.#maxElectionTimeoutMs };
        this.#expectLeader(effect.to, effect.message.term + 1, { isPlanned: this.#canTakeOver(effect.to) });
      }
    }
  }

  /**
   * Reports a leader that steps down within its term although the cluster is stable. If a higher
   * term deposed it, the node that started that term is checked instead.
   */
  #checkStepDown(node: NodeId, before: State, after: State): void {
    const wasLeader = this.#leader?.node === node && before.role.name === 'leader' && before.term === this.#leader.term;
    if (wasLeader && after.role.name !== 'leader' && after.term === before.term && this.#isServing(node)) {
      const problem = `${node} steps down in term ${after.term} without a successor`;
      this.#reportWhileStable('spurious-election', node, problem);
    }
  }

  /**
   * Records the events that justify delays: a new term or leader, a leadership transfer that may
   * fail, or an overloaded leader.
   */
  #trackLeader(node: NodeId, before: State, after: State): void {
    const { role, term } = after;
    if (role.name === 'leader' && term >= (this.#leader?.term ?? 0)) {
      if (term !== this.#leader?.term || node !== this.#leader.node) {
        this.#expectLeader(node, term, { isPlanned: false });
      }
      if (role.transfer !== null && !this.#canTakeOver(role.transfer.to)) {
        this.#expectLeader(node, term, { isPlanned: false });
      }
      if ((hasWriteBacklog(after) && isBacklogReal(after)) || isWindowFull(after, role, this.#serving)) {
        this.#lastOverloadMs = this.#nowMs();
      }
    } else if (term > (this.#leader?.term ?? 0) && term > before.term) {
      this.#expectLeader(noLeader, term, { isPlanned: false });
    }
  }

  /**
   * Checks that a pre-candidate's election timeout is within the configured range. A pre-candidate
   * must not back off, that is, wait longer after each failed attempt.
   */
  #checkPrevoteWait(node: NodeId, { term }: State): void {
    const setMs = this.#timerStartMs.get(node) ?? 0;
    const waitedMs = Math.round(this.#nowMs() - setMs);
    if (waitedMs <= this.#maxElectionTimeoutMs + 1 || !this.#isHealthy(node, setMs)) {
      return;
    }
    const problem = `${node} waits ${waitedMs} ms for pre-votes`;
    const sentence = `${problem}, although the maximum election timeout is ${this.#maxElectionTimeoutMs} ms`;
    this.#onViolation({ rule: 'election-timer', nodes: [node], sentence, term });
  }

  /**
   * Checks that a node does not queue messages for a peer that is down. Such a queue becomes
   * visible when the restarted peer receives a message that was sent long before it started.
   */
  #checkRetention(event: 'send' | 'receive' | 'drop', from: NodeId, to: NodeId, id: string): void {
    if (event === 'send') {
      if (this.#healthyFromMs.get(to) === Number.POSITIVE_INFINITY) {
        this.#sentToFaulty.set(id, this.#nowMs());
      }
      return;
    }
    const sentMs = this.#sentToFaulty.get(id);
    if (sentMs === undefined) {
      return;
    }
    this.#sentToFaulty.delete(id);
    const keptMs = Math.round(this.#startedMs.get(to)! - sentMs);
    if (event === 'receive' && keptMs > this.#recoveryMs && this.#isHealthy(from, sentMs)) {
      const sentence = `${from} has kept a message in memory for ${keptMs} ms, while ${to} was down`;
      this.#onViolation({ rule: 'bounded-resources', nodes: [from], sentence });
    }
  }

  /** Checks a sample of the messages between healthy members. They must arrive. */
  #onMessage(event: 'send' | 'receive' | 'drop', from: NodeId, to: NodeId, message: Message, id: string): void {
    const key = `${from}>${to}`;
    const sample = this.#inTransit.get(key);
    const nowMs = this.#nowMs();
    if (message.kind === 'install-snapshot') {
      this.#lastSnapshotMs = nowMs;
    }
    if (isLarge(message)) {
      this.#lastLargeMessageMs = nowMs;
    }

    if (event === 'receive') {
      if (sample?.id === id) {
        this.#inTransit.delete(key);
      }
      return;
    }
    if (sample !== undefined && nowMs - sample.sentMs <= this.#maxCallLatencyMs) {
      return;
    }
    if (sample !== undefined && this.#areTimeoutsLongEnough.heartbeats && this.#isLossless(from, to, sample.sentMs)) {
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
  #onCall(node: NodeId, route: string): (error: RaftError | null) => void {
    const startMs = this.#nowMs();
    const isAdmin = route === 'POST /members' || route === 'POST /transfer';
    const startTerm = this.#leader?.term ?? 0;
    if (isAdmin) {
      this.#beginAdminCall();
    }

    return (error) => {
      // A transfer after a failed job lasts into the next term.
      const isOnlyAdminCall = isAdmin && !this.#hasAdminOverlapSince(startMs) && this.#failedJobTerm < startTerm - 1;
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
        const mustSucceed = this.#isQuiescentSince(startMs) && this.#servingSinceMs(node) <= startMs;
        if (mustSucceed) {
          this.#reportWhileStable('spurious-error', node, `${route} on ${node} ${describeFailure(error)}`);
        }
      }
      if (error !== null) {
        this.#lastEventsOf(node).failedCallMs = this.#nowMs();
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
    const { snapshotInstallMs, failedCallMs } = this.#lastEventsOf(call.node);
    // A node sends its writes in one client session, so the failure of one may fail the others.
    // Skip the check for a write if another call failed while it was in progress. Also skip it for
    // any call soon after the node installed a snapshot.
    const followsFailure = failedCallMs >= call.startMs && !call.route.startsWith('GET');
    if (followsFailure || snapshotInstallMs + this.#recoveryMs >= call.startMs) {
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
    if (mustRetry && elapsedMs < this.#requestTimeoutMs - 1 && this.#isHealthy(node, startMs)) {
      const problem = `${route} on ${node} ${describeFailure(error)} after ${elapsedMs} ms`;
      const sentence = `${problem}, although it could be retried for ${this.#requestTimeoutMs} ms`;
      this.#onViolation({ rule: 'spurious-error', nodes: [node], sentence });
    }
  }

  /** Checks that a serving member answered promptly, unless the load made the call queue. */
  #checkServed({ node, route, startMs, error }: FinishedCall, nowMs: number): void {
    const elapsedMs = Math.round(nowMs - startMs);
    const servingSinceMs = this.#servingSinceMs(node);
    const wasAlwaysServing = servingSinceMs <= startMs;
    const followsLargeMessage = this.#lastLargeMessageMs >= startMs - this.#maxCallLatencyMs;
    const hasQueued = followsLargeMessage || this.#lastOverloadMs >= startMs;
    const waitedWhileServingMs = nowMs - Math.max(servingSinceMs, startMs);
    const isLate = !hasQueued && waitedWhileServingMs > this.#maxCallLatencyMs;
    if (error === null) {
      if (isLate && wasAlwaysServing) {
        this.#reportWhileStable('stalled', node, `${route} on ${node} takes ${elapsedMs} ms`);
      }
      return;
    }

    // A failure is a violation in two cases. Either the node was serving throughout the call, and
    // the load does not explain the failure. Or the node has been serving for long enough to
    // answer, and the error is `definite` (the request had no effect), so the library should have
    // retried. Other errors may come from a request lost before the cluster was stable.
    const hasTimedOutInQueue = hasQueued && elapsedMs >= this.#requestTimeoutMs - 1;
    const isExpected =
      hasTimedOutInQueue ||
      (error.code === 'leadership-lost' && followsLargeMessage) ||
      (error.code === 'overloaded' && !route.startsWith('GET') && this.#overlapsSlowApply(node, startMs));
    if ((wasAlwaysServing && !isExpected) || (isLate && error.definite)) {
      const problem = `${route} on ${node} ${describeFailure(error)} after ${elapsedMs} ms`;
      this.#reportWhileStable('spurious-error', node, problem);
    }
  }

  /**
   * Whether the application of this node or its leader was slow during a call. A write may be
   * refused only while work really waits.
   */
  #overlapsSlowApply(node: NodeId, startMs: number): boolean {
    return [node, this.#leader?.node ?? node].some((each) => this.#lastEventsOf(each).slowApplyMs >= startMs);
  }

  /**
   * Records `node` as the expected leader of `term`. A change is *planned* if it is a leadership
   * transfer that is bound to succeed. After any other change, the cluster counts as unstable until
   * the members catch up.
   */
  #expectLeader(node: NodeId, term: number, { isPlanned }: { readonly isPlanned: boolean }): void {
    this.#leader = { node, term };
    this.#lagging.clear();
    if (!isPlanned) {
      this.#serving.clear();
    }
    this.#updateServing();
  }

  /** Whether a leadership transfer to this node is bound to succeed. */
  #canTakeOver(node: NodeId): boolean {
    const nowMs = this.#nowMs();
    return (
      this.#areTimeoutsLongEnough.elections &&
      this.#isServing(node) &&
      this.#states.get(node)?.applyLag === null &&
      [...this.#serving.keys()].every((other) => other === node || this.#isLinked(node, other, nowMs))
    );
  }

  /**
   * Recomputes which members are healthy, connected to the leader and caught up, and whether they
   * form a majority.
   */
  #updateServing(): void {
    const nowMs = this.#nowMs();
    this.#lastCheckMs = nowMs;
    const leader = this.#leader?.node ?? noLeader;
    const term = this.#leader?.term;
    const state = this.#states.get(leader);
    const members = state === undefined ? [] : latestConfiguration(state).map(({ id }) => id);
    const isReachable = (node: NodeId) =>
      this.#isLinked(leader, node, nowMs) && (node === leader || members.includes(node));

    for (const node of this.#serving.keys()) {
      if (!isReachable(node)) {
        this.#serving.delete(node);
      }
    }
    if (state?.role.name === 'leader' && state.term === term && this.#areTimeoutsLongEnough.heartbeats) {
      const { role } = state;
      for (const [index, node] of members.entries()) {
        if (isReachable(node)) {
          this.#updateMember(node, index, state, role);
        } else {
          this.#lagging.delete(node);
        }
      }
    }

    const serving = [...this.#serving.keys()];
    const isStable =
      this.#serving.has(leader) &&
      state?.configurations.every(({ configuration }) => hasMajority(configuration, serving));
    this.#stableSinceMs = isStable ? Math.min(this.#stableSinceMs, nowMs) : Number.POSITIVE_INFINITY;
  }

  /** Marks a reachable member as serving once it has caught up, and reports it if it is stuck. */
  #updateMember(node: NodeId, index: number, state: State, role: Leader): void {
    const nowMs = this.#nowMs();
    const follower = role.progress[index];
    const match = follower?.match ?? 0;
    const isLeader = node === state.config.id;
    const memberState = this.#states.get(node);
    const hasCaughtUp =
      isLeader ||
      (match >= state.commitIndex && memberState?.role.name === 'follower' && memberState.role.leader !== null);
    const hasSameMembers = memberState?.configurations.at(-1)?.index === state.configurations.at(-1)?.index;
    const mayServe = hasCaughtUp && hasSameMembers && state.commitIndex >= role.termStart && role.transfer === null;
    if (mayServe && !this.#serving.has(node)) {
      this.#serving.set(node, nowMs);
    }

    if (isLeader || match === state.log.last) {
      this.#lagging.delete(node);
    } else {
      this.#checkLaggingFollower(node, follower, state);
    }
  }

  /** Reports a follower that is behind, and has not come closer to the leader for too long. */
  #checkLaggingFollower(node: NodeId, follower: Progress | undefined, { config, term }: State): void {
    const nowMs = this.#nowMs();
    const progress = follower === undefined ? 'untracked' : progressKey(follower);
    const lag = this.#lagging.get(node);
    if (lag?.progress !== progress) {
      this.#lagging.set(node, { progress, sinceMs: nowMs });
    } else if (nowMs - lag.sinceMs > this.#maxCallLatencyMs + this.#recoveryMs) {
      const stalledMs = Math.round(nowMs - lag.sinceMs);
      const sentence =
        `${config.id} is leader of term ${term}, but follower ${node} has made no progress for ${stalledMs} ms, ` +
        'although it is behind and both nodes and their link are healthy';
      this.#onViolation({ rule: 'stalled', nodes: [config.id, node], sentence, term });
    }
  }

  #reportWhileStable(rule: RuleViolation['rule'], node: NodeId, problem: string): void {
    const forMs = Math.round(this.#nowMs() - this.#stableSinceMs);
    const serving = [...this.#serving.keys()].sort().join(' ');
    const sentence = `${problem}, although a majority has been healthy and connected to its leader for ${forMs} ms (healthy now: ${serving})`;
    this.#onViolation({ rule, nodes: [node], sentence });
  }

  /**
   * The time since which the node has been serving in a stable cluster, or Infinity if it is not.
   */
  #servingSinceMs(node: NodeId): number {
    return Math.max(this.#stableSinceMs, this.#serving.get(node) ?? Number.POSITIVE_INFINITY);
  }

  #isServing(node: NodeId): boolean {
    return this.#servingSinceMs(node) <= this.#nowMs();
  }

  /**
   * Whether a node or link has been healthy since `sinceMs`. One without faults is healthy from
   * `startupMs` on.
   */
  #isHealthy(key: string, sinceMs: number): boolean {
    return (
      !this.#preparing.has(key) &&
      Math.max(this.#healthyFromMs.get(key) ?? this.#startupMs, this.#busyUntilMs.get(key) ?? 0) <= sinceMs
    );
  }

  /** Whether both nodes and their link have been healthy since `sinceMs`. */
  #isLinked(first: NodeId, other: NodeId, sinceMs: number): boolean {
    return (
      this.#isHealthy(first, sinceMs) &&
      this.#isHealthy(other, sinceMs) &&
      this.#isHealthy(linkKey(first, other), sinceMs)
    );
  }

  /** Whether no message between the two nodes could legitimately have been lost since `sinceMs`. */
  #isLossless(first: NodeId, other: NodeId, sinceMs: number): boolean {
    const isSettled = (node: NodeId): boolean => {
      const state = this.#states.get(node);
      const members = state === undefined ? [] : latestConfiguration(state).map(({ id }) => id);
      const { membershipChangeMs, snapshotInstallMs } = this.#lastEventsOf(node);
      return (
        members.includes(first) &&
        members.includes(other) &&
        Math.max(membershipChangeMs, snapshotInstallMs) + this.#recoveryMs < sinceMs
      );
    };
    return this.#isLinked(first, other, sinceMs) && isSettled(first) && isSettled(other);
  }

  /**
   * Whether there has been no fault, overload or snapshot transfer since `sinceMs`. Only then must
   * an admin call succeed, because it may need every node and not just a majority.
   */
  #isQuiescentSince(sinceMs: number): boolean {
    const isHealthy = [...this.#healthyFromMs.values(), ...this.#busyUntilMs.values()].every(
      (fromMs) => fromMs <= sinceMs,
    );
    return (
      isHealthy &&
      this.#preparing.size === 0 &&
      this.#areTimeoutsLongEnough.elections &&
      Math.max(this.#lastOverloadMs, this.#lastLargeMessageMs, this.#lastSnapshotMs) < sinceMs
    );
  }

  #lastEventsOf(node: NodeId): LastEvents {
    const never = Number.NEGATIVE_INFINITY;
    return this.#lastEvents.getOrInsertComputed(node, () => ({
      membershipChangeMs: never,
      snapshotInstallMs: never,
      failedCallMs: never,
      slowApplyMs: never,
    }));
  }
}

/** Returns a string that changes whenever a follower gets closer to the leader's log. */
function progressKey({ match, next, mode }: Progress): string {
  if (mode.name === 'snapshot') {
    return `${match} ${mode.offset}`;
  }
  return mode.name === 'probe' ? `${match} ${next}` : `${match}`;
}

/** Returns the key of the link between two nodes, which is the same for both directions. */
function linkKey(first: NodeId, other: NodeId): string {
  return first < other ? `${first} ${other}` : `${other} ${first}`;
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

/**
 * Whether a healthy follower lacks more entries than the leader may send without waiting for an
 * acknowledgement.
 */
function isWindowFull(state: State, { progress }: Leader, serving: ReadonlyMap<NodeId, unknown>): boolean {
  const { maxInflightMessages, id: self } = state.config;
  return latestConfiguration(state).some(({ id }, index) => {
    const follower = progress[index];
    if (id === self || !serving.has(id) || follower?.mode.name !== 'replicate') {
      return false;
    }
    const missingEntries = state.log.last - follower.match;
    return follower.mode.inflight >= maxInflightMessages && missingEntries > maxInflightMessages;
  });
}

/**
 * Whether the leader's unwritten or uncommitted entries really exceed its limit. The bytes are
 * counted independently of the library, so that a bug in its count cannot hide a delay.
 */
function isBacklogReal({ log, commitIndex, durableIndex, config }: State): boolean {
  const overheadBytes = 64;
  const entries = log.slice(Math.max(log.first, Math.min(commitIndex, durableIndex) + 1), log.last);
  return (
    entries.reduce((bytes, entry) => bytes + overheadBytes + payloadBytesOf(entry), 0) > config.maxUncommittedBytes
  );
}
