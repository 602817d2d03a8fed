// The one way in which a run waits for a cluster without faults: between faults, after them, after
// the operator's actions and after the final restart. A condition says what is still missing. This
// file decides how long to wait for that, and whether the system is to blame if it never comes.
//
// For example, n2 must reach commit index 9, with a timeout of 30 s. These are its indexes:
//
//   at    0 s   20 s   50 s   ...   150 s
//         9                                  settled, after one poll and without any sleep
//         1     2      9                     settled, because progress restarts the timeout
//         1     2      2                     stuck; or unknown, if the host was overloaded
//         1     2      3      ...   8        unknown: it is slow, which is no anomaly
//
// The result is a `settle` event, from which `checker/health/liveness.ts` gives the verdict. That
// file states the rule. Neither it nor the history's schema needs to know of a new condition.

import { type Deadline, sleep } from '../../base/ports/clock.ts';
import { minUsableShare } from '../../checker/health/liveness.ts';
import { recordEvent } from '../../history/events.ts';
import type { Excuse, Observation, SettleCheck, Settlement } from '../../history/settlement.ts';
import type { Run } from '../run-state.ts';
import { undoLateRemoval } from './late-removal.ts';
import { maxDecidedWaitMs, maxPauseMsAfter, maxTimeoutsWithProgress } from './timeouts.ts';

/** Something that must become true in a cluster without faults. It serves for one wait. */
export interface Condition {
  /** Such as `commit-indexes`. */
  readonly name: string;
  /** Tells different waits for one condition apart, as the name of an action does. */
  readonly subject?: string;
  /** The check that gives the verdict, or null if other events in the history decide it. */
  readonly check: SettleCheck | null;
  /** How long the cluster may make no progress. Time lost to an overloaded host does not count. */
  readonly timeoutMs: number;
  /** The doubt and its remedy if progress is too slow. The default suggests `convergenceMs`. */
  readonly doubtIfSlow?: string;
  /** Set if the polls count failed attempts, so that `isLast` ends the wait, not the timeout. */
  readonly endsItself?: true;
  /** Looks at the cluster. A poll that sends its own retries must end them at the `deadline`. */
  poll(deadline: Deadline): Promise<Poll>;
  /** Passes the time between two polls. By default, that is a quarter of the time waited so far. */
  pause?(waitedMs: number): Promise<void>;
}

export interface Poll extends Observation {
  /** Completes "waiting for" in the status line, as in `n2 to reach commit index 9`. */
  readonly awaited?: string;
  /** Any figure that rises while the cluster catches up. A new maximum restarts the timeout. */
  readonly progress?: number;
  /** Whether another poll is pointless, so that the gaps stand. */
  readonly isLast?: boolean;
}

/** The poll of a condition that could not be tested, for this reason. */
export function inDoubt(doubt: string): Poll {
  return { gaps: [{ sentence: doubt }], doubt };
}

interface SettleOptions {
  /** Called after each poll with gaps. If it returns an excuse, the wait ends as `unknown`. */
  readonly onGaps?: () => Excuse | undefined;
  /**
   * Whether the run will settle again. A wait that proves nothing then does not affect the verdict.
   */
  readonly isInterim?: boolean;
}

export type SettleResult = Pick<Settlement, 'outcome' | 'excuse'>;

/**
 * Waits for each condition in turn, and stops at the first that does not settle. Records an event
 * for each, unless it has settled and has nothing to say. Rejects if a poll does.
 */
export async function settle(
  run: Run,
  conditions: readonly Condition[],
  { onGaps, isInterim = false }: SettleOptions = {},
): Promise<SettleResult> {
  const { clock } = run.cluster;
  for (const condition of conditions) {
    const { name, subject, check, timeoutMs } = condition;
    const startNs = clock.nowNs();
    const poll = await pollUntilDecided(run, condition, onGaps);
    const removal = outcomeOf(poll) === 'stuck' ? await undoLateRemoval(run) : null;
    const { awaited, progress, isLast, ...observation }: Poll = { ...poll, ...removal };
    const outcome = outcomeOf(observation);
    run.context.onWait?.('');

    const isNews =
      outcome !== 'settled' || (observation.summary ?? observation.doubt ?? observation.warnings) !== undefined;
    if (isInterim ? outcome === 'stuck' || observation.warnings !== undefined : isNews) {
      const wait = { condition: name, subject, check, outcome, timeoutMs, durationNs: clock.nowNs() - startNs };
      recordEvent(run.record, 'settle', { ...wait, ...observation }, { condition: name });
    }
    if (outcome !== 'settled') {
      return { outcome, excuse: observation.excuse };
    }
  }
  return { outcome: 'settled' };
}

function outcomeOf({ gaps, excuse, doubt }: Observation): Settlement['outcome'] {
  if (gaps.length === 0) {
    return 'settled';
  }
  return excuse === undefined && doubt === undefined ? 'stuck' : 'unknown';
}

/** Resolves to the last poll. If that has gaps, adds the excuse for them, if there is one. */
async function pollUntilDecided(run: Run, condition: Condition, onGaps: SettleOptions['onGaps']): Promise<Poll> {
  const { cluster, machine } = run;
  const { timeoutMs, endsItself } = condition;
  const startNs = cluster.clock.nowNs();
  const usableMs = () => cluster.clock.nowNs() / 1e6 - machine.lostMs;
  const overallDeadline = machine.deadline(maxTimeoutsWithProgress * timeoutMs);
  let deadline = machine.deadline(timeoutMs);
  let maxProgress = Number.NEGATIVE_INFINITY;
  let progressedAtMs = usableMs();
  let hasProgressed = false;

  for (;;) {
    // Only a poll that begins after the deadline proves that the system missed it.
    const isLate = !endsItself && deadline.isExpired();
    const isLastForDecided = run.isDecided && cluster.clock.nowNs() - startNs > maxDecidedWaitMs * 1e6;
    const poll = await condition.poll(deadline);
    if (poll.gaps.length === 0 || poll.isLast === true) {
      return poll;
    }
    const excuse = onGaps?.() ?? reasonToStop(run, poll);
    if (excuse !== undefined) {
      return excused(poll, excuse);
    }

    if (poll.progress !== undefined && poll.progress > maxProgress) {
      hasProgressed = Number.isFinite(maxProgress);
      maxProgress = poll.progress;
      progressedAtMs = usableMs();
      deadline = machine.deadline(timeoutMs);
    } else if (isLate) {
      const hadItsTime = poll.evidence === 'certain' || usableMs() - progressedAtMs >= minUsableShare * timeoutMs;
      return hadItsTime ? poll : excused(poll, 'overloaded');
    }
    // Slow polls alone can also use up the time, so this excuse needs real progress.
    if (hasProgressed && overallDeadline.isExpired()) {
      return excused(poll, 'progressing', condition.doubtIfSlow);
    }
    if (isLastForDecided) {
      return excused(poll, 'interrupted');
    }

    if (poll.awaited !== undefined) {
      run.context.onWait?.(poll.awaited);
    }
    // Growing pauses keep the history small, and the measured time accurate.
    const waitedMs = (cluster.clock.nowNs() - startNs) / 1e6;
    const pauseMs = Math.min(maxPauseMsAfter(waitedMs), Math.max(1, Math.ceil(waitedMs / 4)));
    await (condition.pause?.(waitedMs) ?? sleep(cluster.clock, pauseMs));
  }
}

/** The poll's own excuse and doubt come first, but it may have set them to undefined. */
function excused(poll: Poll, excuse: Excuse, doubt?: string): Poll {
  return { ...poll, excuse: poll.excuse ?? excuse, doubt: poll.doubt ?? doubt };
}

function reasonToStop({ interrupt, crashes }: Run, { evidence }: Poll): Excuse | undefined {
  if (interrupt.requested) {
    return 'interrupted';
  }
  return crashes.isClusterDead && evidence !== 'certain' ? 'unresponsive' : undefined;
}
