// Finds bugs that cost availability rather than data. This is the rule of liveness
// (`checker/health/liveness.ts`) seen from the inside: knowing every fault and step, the monitor
// can tell when a node could serve, and so needs much shorter timeouts. It passes what it observes
// to its three parts in `availability/`: `Health`, `Serving` and `Checks`.
//
// A time of -Infinity means "never so far", and Infinity means "not yet".
//
// Two settings slow down the *application*, a node's state machine, on purpose: `applyDelayMs`
// delays each message that a slow node applies, and `streamDelayMs` delays snapshots and restores.
// A node's `applyLag` says how far its application is behind its commit index, or is null if it is
// not behind.

import type { RuleViolation } from '../../checker/protocol.ts';
import type { NodeId } from '../../raft/protocol/messages.ts';
import { leaderOf } from '../../raft/protocol/state.ts';
import { installsSnapshot, type ObservedStep } from '../../raft-rules/monitors/observed-step.ts';
import type { ActiveFaults, MonitorContext } from '../../system/observer.ts';
import type { ApplicationObserver, CallObserver, ProtocolObserver } from '../program/node-observer.ts';
import { applyDelayMsAt, isBlockedByApply, type NodeSettings } from '../program/settings.ts';
import { Checks } from './availability/checks.ts';
import { Health } from './availability/health.ts';
import { type Limits, limitsOf } from './availability/limits.ts';
import { noLeader, Serving } from './availability/serving.ts';
import { BacklogMonitor } from './backlog-monitor.ts';

type Delays = Pick<NodeSettings, 'application' | 'applyDelayMs' | 'streamDelayMs'>;

/** Checks that a fault explains every error, election and delay in a simulated cluster. */
export class AvailabilityMonitor {
  readonly #onViolation: (violation: RuleViolation) => void;
  readonly #nowMs: () => number;
  readonly #delays: Delays;
  readonly #limits: Limits;
  readonly #health: Health;
  readonly #serving: Serving;
  readonly #checks: Checks;
  /** When any node last changed its leader or members, or installed a snapshot. */
  #lastChangeMs = 0;

  constructor(
    settings: Delays & Pick<NodeSettings, 'timing'>,
    { nowMs, maxLatencyMs }: MonitorContext,
    onViolation: (violation: RuleViolation) => void,
  ) {
    this.#onViolation = onViolation;
    this.#nowMs = nowMs;
    this.#delays = settings;
    this.#limits = limitsOf(settings.timing, maxLatencyMs);
    this.#health = new Health(this.#limits);
    const context = { limits: this.#limits, health: this.#health, nowMs, onViolation };
    this.#serving = new Serving(context);
    this.#checks = new Checks(context, this.#serving);
  }

  onFaultsChanged(faults: ActiveFaults): void {
    this.#health.setFaults(faults, this.#nowMs());
    this.#serving.onFaultsChanged();
  }

  /** Adds the availability checks to the observer of a node that is starting. */
  observer(node: NodeId, protocol: ProtocolObserver): CallObserver {
    const backlog = this.#backlogMonitor(node);
    const startMs = this.#nowMs();
    this.#checks.startedMs.set(node, startMs);
    this.#health.preparing.add(node);

    return {
      ...protocol,
      onConfigured: () => {
        // To test misconfiguration, a node may first run with settings that its peers refuse (see
        // uneven-settings.ts and wrong-path.ts), which delays its real start. The peers have backed
        // off in the meantime, so give them time to reconnect.
        const delayMs = this.#nowMs() - startMs;
        const isLate = delayMs > this.#limits.maxElectionTimeoutMs;
        this.#health.busyUntilMs.set(node, isLate ? this.#nowMs() + delayMs + this.#limits.recoveryMs : 0);
      },
      onStarted: () => {
        this.#health.preparing.delete(node);
        this.#health.busyUntilMs.set(
          node,
          Math.max(this.#health.busyUntilMs.get(node)!, this.#nowMs() + this.#limits.reconnectMs),
        );
      },
      application: this.#applicationObserver(node, protocol.application, backlog),
      onNotice: (code) => {
        protocol.onNotice(code);
        if (code === 'job-failed') {
          this.#checks.failedJobTerm = Math.max(this.#checks.failedJobTerm, this.#serving.states.get(node)!.term);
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
          onWriteEnd?.(result.ok ? backlogMs > this.#limits.requestTimeoutMs : !result.definite);
        };
      },
      onStep: (before, after, events, effects) => {
        protocol.onStep(before, after, events, effects);
        this.#onStep(node, { before, after, events, effects });
      },
      onMessage: (event, from, to, message, id) => {
        protocol.onMessage(event, from, to, message, id);
        this.#checks.onMessage(event, from, to, message, id);
        this.#checks.checkRetention(event, from, to, id);
      },
      onCall: (route) => this.#checks.onCall(node, route),
    };
  }

  /** Excuses a node while it waits for a call of its application that is slow on purpose. */
  #applicationObserver(node: NodeId, inner: ApplicationObserver, backlog: BacklogMonitor): ApplicationObserver {
    const { application, applyDelayMs, streamDelayMs } = this.#delays;
    const isBlocked = isBlockedByApply(node, this.#delays);
    let slowCalls = 0;
    const count = (change: number): void => {
      slowCalls += change;
      this.#health.preparing[slowCalls > 0 ? 'add' : 'delete'](node);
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
          this.#checks.lastEventsOf(node).slowApplyMs = this.#nowMs();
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
    const untilMs = this.#nowMs() + forMs + this.#limits.maxCallLatencyMs;
    this.#health.busyUntilMs.set(node, Math.max(untilMs, this.#health.busyUntilMs.get(node) ?? 0));
    this.#serving.update();
  }

  /**
   * Creates the monitor which checks that reads do not starve on a node with a slow application.
   * The cluster is *calm* while nothing but a slow application disturbs it.
   */
  #backlogMonitor(node: NodeId): BacklogMonitor {
    const context = {
      nowMs: this.#nowMs,
      confirmMs: this.#limits.maxElectionTimeoutMs,
      leaderState: () => this.#serving.states.get(this.#serving.leader?.node ?? noLeader),
      isCalmSince: (sinceMs: number) =>
        leaderOf(this.#serving.states.get(node)!) !== null &&
        Math.max(this.#lastChangeMs, this.#checks.lastLargeMessageMs, this.#health.recoveredMs) < sinceMs,
    };
    return new BacklogMonitor(context, (problem) =>
      this.#onViolation({ rule: 'stalled', nodes: [node], sentence: `${node} ${problem}` }),
    );
  }

  #onStep(node: NodeId, step: ObservedStep): void {
    const { before, after } = step;
    const nowMs = this.#nowMs();
    this.#serving.states.set(node, after);
    const hasNewConfiguration = after.configurations !== before.configurations;
    if (hasNewConfiguration) {
      this.#checks.lastEventsOf(node).membershipChangeMs = nowMs;
    }
    const hasInstalledSnapshot = installsSnapshot(before, after);
    if (hasInstalledSnapshot) {
      this.#checks.lastEventsOf(node).snapshotInstallMs = nowMs;
    }
    if (hasNewConfiguration || hasInstalledSnapshot || leaderOf(after) !== leaderOf(before)) {
      this.#lastChangeMs = nowMs;
    }
    if ((hasInstalledSnapshot || after.applyLag?.isFull) && this.#delays.streamDelayMs > 0) {
      // The node may be busy taking a slow snapshot. It may have to finish that before it can
      // restore the leader's snapshot, or compact a full log to accept more entries.
      this.#excuse(node, 2 * this.#delays.streamDelayMs);
    }

    this.#checks.onStep(node, step);
    this.#serving.trackHandover(node, step.effects);
    this.#checks.checkStepDown(node, before, after);
    this.#serving.trackLeader(node, before, after);
    if (hasNewConfiguration) {
      this.#serving.update();
    } else {
      this.#serving.updateIfDue();
    }
  }
}
