// The closing phase: with all faults healed, the ordinary workload goes on until there is a streak
// without failures. It follows the first final reads, because its writes could overwrite a lost
// write, or wake a follower that stays behind while idle.
//
// Below, o is a served operation, x is a failure, and | marks the recovery timeout:
//
//   healthy       ooooooooo                              one short streak
//   backing off   xxxx  xxxx    xxoxooooooooooooooooooo  a failure makes the streak longer
//   broken        oooxoooooxooxooooooox | ooxoooxoox     failures after | end the phase

import { plural } from '../../base/format.ts';
import { type Deadline, sleep } from '../../base/ports/clock.ts';
import type { FailedRequest } from '../../checker/health/failed-requests.ts';
import { minLateFailures } from '../../checker/health/settle.ts';
import type { ClosingLoad } from '../clients/clients.ts';
import { rulesOf } from '../kinds.ts';
import type { ClientCall } from '../monitors/call-monitor.ts';
import type { Run } from '../run-state.ts';
import { doubtAboutLoad } from './baseline.ts';
import { classify } from './classify.ts';
import { describeFailures } from './failures.ts';
import { requireWorkingHarness } from './harness.ts';
import { type Condition, inDoubt, type Poll } from './settle.ts';
import { Streak, type StreakGoal } from './streak.ts';

/**
 * The fewest operations in a streak. A system that still fails 10% of its operations serves this
 * many in a row only once in 1,000 tries.
 */
const minStreakSize = 66;
/**
 * After a failure, a streak needs this larger size and duration. Otherwise a broken system, which
 * gets a new try after each failure, would eventually pass by luck.
 */
const maxStreakSize = 400;
const retryStreakMs = 10_000;
/** The first streak lasts at least 5% of the run's time limit, or this long if that is less. */
const maxFirstStreakMs = 1500;

/**
 * After this many failures, the load pauses for half of the elapsed or the remaining recovery time,
 * whichever is less. Waiting out a system's long backoff then takes few operations.
 */
const failuresPerPause = 20;
const minPauseMs = 250;
/** After an operation fails, its key stays in use until this many operations on it are served. */
const keyRecoveryCount = 30;

/** The undamaged nodes serve a complete streak of the workload's ordinary operations. */
export function loadIsServed(run: Run): Condition {
  const poll = (deadline: Deadline) => new StreakSearch(run, deadline).search();
  return { name: 'load', check: 'recovery', timeoutMs: run.options.recoveryTimeoutMs, poll };
}

/**
 * Applies load until a streak is complete, or `minLateFailures` operations have failed after the
 * recovery timeout. The clients read `nodes` and `eagerCount` from this object.
 */
class StreakSearch implements ClosingLoad {
  readonly nodes: readonly string[];
  /** The first streak need not wait for the rate. After a failure, the load is the ordinary one. */
  eagerCount: number;

  readonly #run: Run;
  readonly #beginNs: number;
  readonly #deadline: Deadline;
  /** What a streak must achieve once an operation has failed. */
  readonly #retryGoal: StreakGoal;
  readonly #streak: Streak;

  readonly #calls: ClientCall[] = [];
  readonly #failures: ClientCall[] = [];
  /** The number of failures after the recovery timeout. Those that overlap count as one. */
  #lateCount = 0;
  /** A failed operation adds to `#lateCount` only if it began at this time or later. */
  #lateFromNs: number;

  constructor(run: Run, deadline: Deadline) {
    const { calls, cluster, options, requiredNodes: nodes } = run;
    const { recoveryTimeoutMs, rate, timeLimitMs } = options;
    // Episodes end long before the time limit, and use the full rate only in bursts.
    const loadMs = options.episodes === undefined ? timeLimitMs : (1000 * calls.loadCount) / rate;
    this.nodes = nodes;
    this.eagerCount = rulesOf(options.system.kind).closingBatchSize;
    this.#run = run;
    this.#beginNs = cluster.clock.nowNs();
    this.#lateFromNs = this.#beginNs + recoveryTimeoutMs * 1e6;
    this.#deadline = deadline;

    // The first streak has a fifth as many operations as the main load had, within the limits. It
    // lasts at least twice the longest *remission*: a fault-free period of the main load in which
    // the system seemed healthy, but then failed. For slow workloads, it ends at `maxDurationNs`,
    // which leaves time for at least twice `minStreakSize` operations at the run's rate.
    const goal = {
      size: Math.max(minStreakSize, Math.min(maxStreakSize, calls.loadCount / 5)),
      minDurationNs: Math.max(Math.min(maxFirstStreakMs, loadMs / 20) * 1e6, 2 * calls.longestRemissionNs),
      maxDurationNs: Math.max(recoveryTimeoutMs, (2000 * minStreakSize) / rate) * 1e6,
      minSize: 0,
      nodes,
      kinds: [...calls.loadKinds],
      keys: calls.longLivedKeys(),
    };
    this.#streak = new Streak(goal, this.#beginNs);
    this.#retryGoal = {
      ...goal,
      size: maxStreakSize,
      minSize: minStreakSize,
      minDurationNs: Math.max(goal.minDurationNs, Math.min(retryStreakMs, timeLimitMs) * 1e6),
    };
  }

  async search(): Promise<Poll> {
    const { calls, cluster, options } = this.#run;
    const unsubscribe = calls.subscribe((call) => this.#observe(call));

    while (!this.#isOver && this.#lateCount < minLateFailures) {
      const failureCount = this.#failures.length + failuresPerPause;
      await this.#loadUntil(() => this.#failures.length >= failureCount || this.#lateCount >= minLateFailures);
      if (this.#failures.length >= failureCount && !this.#deadline.isExpired()) {
        const elapsedMs = (this.#nowNs - this.#beginNs) / 1e6;
        await sleep(
          cluster.clock,
          Math.max(minPauseMs, Math.min(elapsedMs, options.recoveryTimeoutMs - elapsedMs) / 2),
        );
        this.#restartStreak();
      }
    }

    unsubscribe();
    return this.#result();
  }

  get #nowNs(): number {
    return this.#run.cluster.clock.nowNs();
  }

  /** Whether the search is pointless, because the run can no longer get a valid verdict. */
  get #isCutShort(): boolean {
    const { interrupt, hasWorkloadFailed, crashes } = this.#run;
    return interrupt.requested || hasWorkloadFailed || crashes.exitedNodes.some((node) => this.nodes.includes(node));
  }

  get #isOver(): boolean {
    return this.#isCutShort || this.#streak.isComplete(this.#nowNs);
  }

  /** Applies load until `isDone`, then waits for operations in flight, which may yet time out. */
  async #loadUntil(isDone: () => boolean): Promise<void> {
    const { clients, cluster } = this.#run;
    const startNs = this.#nowNs;
    clients.resume(this);
    while (!this.#isOver && !isDone()) {
      // Poll at intervals of 5% of the time spent so far, between 1 and 100 ms.
      await sleep(cluster.clock, Math.min(100, 1 + (this.#nowNs - startNs) / 20e6));
    }

    const failureCount = this.#failures.length;
    await clients.stop();
    // If an operation in flight failed, start the new streak now, so that the wait does not count
    // towards it.
    if (this.#failures.length > failureCount) {
      this.#restartStreak();
    }
  }

  #observe(call: ClientCall): void {
    this.#calls.push(call);
    const result = classify(this.#run, call);
    if (result.kind === 'served') {
      this.#addServed(call);
    } else if (result.kind === 'failed') {
      this.#addFailure(call, result.failure);
    } else if (result.kind === 'tolerated') {
      this.#streak.addTolerated(call, result);
      if (result.isDeclared) {
        this.#keepKeysOf(call);
      }
    }
    if (result.kind === 'failed' || this.#streak.hasSize || this.#calls.length >= maxStreakSize) {
      this.eagerCount = 0;
    }
  }

  #addServed(call: ClientCall): void {
    const { traits, failingKeys } = this.#run;
    this.#streak.addServed(call, { isRead: traits.isRead(call.invocation) });
    for (const key of call.keys.filter((each) => failingKeys.has(each))) {
      failingKeys.set(key, failingKeys.get(key)! - 1);
    }
  }

  #addFailure(call: ClientCall, failure: FailedRequest): void {
    this.#run.context.onWait?.(`${call.f} to succeed again on ${call.node} (${failure.message})`);
    this.#failures.push(call);
    if (call.beginNs >= this.#lateFromNs && this.#deadline.isExpired()) {
      this.#lateCount++;
      this.#lateFromNs = this.#nowNs;
    }

    this.#keepKeysOf(call);
    this.#restartStreak(call);
  }

  #keepKeysOf({ keys }: ClientCall): void {
    for (const key of keys) {
      this.#run.failingKeys.set(key, keyRecoveryCount);
    }
  }

  #restartStreak(failed?: ClientCall): void {
    this.#streak.restart(this.#retryGoal, this.#nowNs, failed);
  }

  async #result(): Promise<Poll> {
    if (this.#isCutShort) {
      return { ...inDoubt('the closing phase was cut short'), isLast: true };
    }
    if (!this.#streak.isComplete(this.#nowNs)) {
      // Report only recent failures. Operations that failed only at first have recovered.
      const run = this.#run;
      const recentNs = this.#beginNs + (run.options.recoveryTimeoutMs / 2) * 1e6;
      const isRecent = ({ beginNs }: ClientCall) => beginNs > recentNs;
      const failed = await this.#blame(this.#failures.filter(isRecent), this.#calls.filter(isRecent));
      const doubt = await doubtAboutLoad(run, this.#calls, recentNs);
      // A doubt leaves no gap, so that the later phases can still find a lost write.
      return doubt === undefined ? failed : { gaps: [], doubt: `${failed.summary}, but ${doubt}` };
    }
    const unserved = this.#streak.unservedCalls(this.#nowNs);
    if (unserved.length > 0) {
      return this.#blame(unserved, this.#calls);
    }

    const { served, nodes, kinds } = this.#streak;
    const hasCaveat = this.#failures.length > 0;
    const when = hasCaveat ? `after ${plural(this.#failures.length, 'more failure')}` : 'then';
    const warnings = [
      ...[...nodes].map((node) => ({
        topic: 'untested-node',
        sentence: `${node} served only probes and final reads after the faults`,
      })),
      ...[...kinds].map((f) => `no ${f} succeeded in the closing phase, so its recovery was not tested`),
    ];
    return { gaps: [], summary: `${when} ${plural(served, 'operation')} in a row were served`, hasCaveat, warnings };
  }

  async #blame(failures: readonly ClientCall[], calls: readonly ClientCall[]): Promise<Poll> {
    const durationNs = this.#nowNs - this.#beginNs;
    await requireWorkingHarness(this.#run);
    return describeFailures(failures, calls, durationNs, 'load without faults');
  }
}
