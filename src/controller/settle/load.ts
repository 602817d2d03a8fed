// The closing phase: with all faults healed, the ordinary workload goes on until a streak is
// complete. It follows the first final reads, because its writes could overwrite a lost write, or
// wake a follower that stays behind while idle.
//
// Each poll is one streak. Below, o is a served operation, x is a failure, and | marks the recovery
// timeout:
//
//   healthy       ooooooooo                             one short streak
//   backing off   x x  x   x    ox oooooooooooooooooo   a retry must be longer
//   broken        ooox oooooox oox | oox ooox oox       three streaks fail after |

import { plural } from '../../base/format.ts';
import { sleep } from '../../base/ports/clock.ts';
import { minFailures } from '../../checker/health/liveness.ts';
import { rulesOf } from '../kinds.ts';
import type { ClientCall } from '../monitors/call-monitor.ts';
import type { Run } from '../run-state.ts';
import { type Attempt, failuresOf, toAttempt } from './attempts.ts';
import { doubtAboutLoad } from './baseline.ts';
import { describeFailures } from './failures.ts';
import { requireWorkingHarness } from './harness.ts';
import { type Condition, inDoubt, type Poll } from './settle.ts';
import { Streak, type StreakGoal } from './streak.ts';

/**
 * How many operations a streak needs for each node. A node that fails one operation in ten serves
 * this many in a row only once in 1,000 tries.
 */
const operationsPerNode = 66;
/**
 * A system may fail on a timer, as with a watchdog, and serve any number of operations in between.
 * A retry outlasts the usual periods, and the first streak, which every run has, only short ones.
 */
const minFirstMs = 1500;
const minRetryMs = 10_000;

/** The undamaged nodes serve a complete streak of the workload's ordinary operations. */
export function loadIsServed(run: Run): Condition {
  const { clock } = run.cluster;
  const timeoutMs = run.options.recoveryTimeoutMs;
  const startNs = clock.nowNs();
  const attempts: Attempt[] = [];
  let lateCount = 0;

  const blame = async (failures: readonly ClientCall[], among: readonly Attempt[]): Promise<Poll> => {
    const durationNs = clock.nowNs() - startNs;
    await requireWorkingHarness(run);
    const calls = among.map(({ call }) => call);
    return describeFailures(failures, calls, durationNs, 'load without faults');
  };

  const poll: Condition['poll'] = async (deadline) => {
    const isLate = deadline.isExpired();
    const goal = goalOf(run, attempts.length > 0);
    const streak = new Streak(goal);
    const durationMs = await applyLoad(run, streak, goal.isRetry);
    for (const attempt of streak.attempts) {
      attempts.push(attempt);
    }

    if (isCutShort(run)) {
      return { ...inDoubt('the closing phase was cut short'), isLast: true };
    }
    if (!streak.hasFailed) {
      const denied = streak.deniedCalls(durationMs);
      if (denied.length === 0) {
        return describeSuccess(streak, failuresOf(attempts).length);
      }
      // Errors within the timeout prove nothing, since the route may have recovered just now.
      return isLate ? blame(denied, streak.attempts) : { gaps: [{ sentence: 'A route is not served.' }] };
    }
    lateCount += isLate ? 1 : 0;
    if (lateCount < minFailures) {
      const { call, failure } = failuresOf(streak.attempts)[0]!;
      const awaited = `${call.f} to succeed again on ${call.node} (${failure.message})`;
      return { gaps: [{ sentence: failure.redactedMessage }], awaited };
    }

    // Errors that ceased in the first half of the timeout were the passing effects of a fault.
    const lasting = attempts.filter(({ call }) => call.beginNs > startNs + (timeoutMs / 2) * 1e6);
    const failures = failuresOf(lasting).map(({ call }) => call);
    const failed = await blame(failures, lasting);
    const doubt = await doubtAboutLoad(run, attempts, lasting);
    // A doubt leaves no gap, so that the later phases can still find a lost write.
    return doubt === undefined ? failed : { gaps: [], doubt: `${failed.summary}, but ${doubt}` };
  };

  // Short pauses limit the failures, but leave enough to empty a pool of dead connections.
  const pause = (waitedMs: number) => sleep(clock, Math.ceil(waitedMs / 100));
  return { name: 'load', check: 'recovery', timeoutMs, endsItself: true, poll, pause };
}

function goalOf({ calls, options, requiredNodes }: Run, isRetry: boolean): StreakGoal {
  const { recoveryTimeoutMs, rate, timeLimitMs, hasShortClosing } = options;
  // A streak of twice the longest remission is not just another one.
  const remissionsMs = (2 * calls.longestRemissionNs) / 1e6;
  // The system owes no more than the main load, but a single node's share is always needed. That
  // share is all that a short closing has, until an operation fails.
  const owedCount = hasShortClosing && !isRetry ? 0 : calls.loadCount;
  const timerMs = isRetry ? Math.min(minRetryMs, timeLimitMs) : Math.min(minFirstMs, (1000 * owedCount) / rate);
  return {
    sampleSize: Math.max(operationsPerNode, Math.min(operationsPerNode * requiredNodes.length, owedCount)),
    nodes: requiredNodes,
    kinds: calls.loadKinds,
    isRetry,
    minDurationMs: Math.max(remissionsMs, timerMs),
    maxDurationMs: Math.max(recoveryTimeoutMs, (1000 * operationsPerNode) / rate),
  };
}

/**
 * Applies load until the streak is over, and then waits for the operations in flight, which may yet
 * fail. Resolves to the duration of the load.
 */
async function applyLoad(run: Run, streak: Streak, isRetry: boolean): Promise<number> {
  const { calls, clients, cluster, options } = run;
  const { clock } = cluster;
  const startNs = clock.nowNs();
  const elapsedMs = () => (clock.nowNs() - startNs) / 1e6;

  // The first streak need not wait for the rate. After a failure, the load is the ordinary one.
  const load = { nodes: run.requiredNodes, eagerCount: isRetry ? 0 : rulesOf(options.system.kind).closingBatchSize };
  const unsubscribe = calls.subscribe((call) => {
    const attempt = toAttempt(run, call);
    streak.add(attempt);
    if (streak.hasFailed || streak.attempts.length >= streak.size) {
      load.eagerCount = 0;
    }
    const isOfSystem = attempt.result === 'failed' || (attempt.result === 'tolerated' && !attempt.dependsOnOthers);
    for (const key of isOfSystem ? call.keys : []) {
      run.failingKeys.add(key);
    }
  });

  clients.resume(load);
  while (!streak.isOver(elapsedMs()) && !isCutShort(run)) {
    await sleep(clock, Math.min(100, 1 + elapsedMs() / 20));
  }
  const durationMs = elapsedMs();
  await clients.stop();
  unsubscribe();
  return durationMs;
}

/** Whether more load is pointless, because the run can no longer get a valid verdict. */
function isCutShort({ interrupt, hasWorkloadFailed, crashes, requiredNodes }: Run): boolean {
  return interrupt.requested || hasWorkloadFailed || crashes.exitedNodes.some((node) => requiredNodes.includes(node));
}

function describeSuccess({ servedCount, untestedNodes, untestedKinds }: Streak, failureCount: number): Poll {
  const hasCaveat = failureCount > 0;
  const when = hasCaveat ? `after ${plural(failureCount, 'more failure')}` : 'then';
  const warnings = [
    ...[...untestedNodes].map((node) => ({
      topic: 'untested-node',
      sentence: `${node} served only probes and final reads after the faults`,
    })),
    ...[...untestedKinds].map((f) => `no ${f} succeeded in the closing phase, so its recovery was not tested`),
  ];
  return { gaps: [], summary: `${when} ${plural(servedCount, 'operation')} in a row were served`, hasCaveat, warnings };
}
