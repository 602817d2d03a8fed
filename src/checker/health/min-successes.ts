// A history in which almost nothing succeeded satisfies every consistency model. These checks keep
// such a history from being called valid.
//
// An operation also counts as a success if a working system *declined* it, as with a
// compare-and-set that found another value. `answered` is the number of successes of both kinds.

import type { CallStats } from '../call-stats.ts';
import type { CheckerResult } from '../verdict.ts';

/**
 * If this many operations of one kind fail and none succeed, the likely cause is a client bug
 * rather than a fault.
 */
export const minFailedAttempts = 20;

/** The load requested for a run, and whether the machine was too busy to sustain it. */
export interface RequestedLoad {
  readonly seconds: number;
  /** Requested number of operations per second. */
  readonly rate: number;
  readonly isMachineTooBusy: boolean;
}

/**
 * The number of successful operations a run needs for a valid verdict. With fewer, bugs go
 * unnoticed. In an experiment with ten runs and a planted stale-read bug, no run had caught it
 * after 25 successes, four had after 50, and nine after 100.
 */
const minSuccesses = 50;
/**
 * A short run cannot reach the usual minimum of 50 successful operations. It needs only this many
 * per second of run time.
 */
const minSuccessesPerSecond = 2;
const minSuccessRatio = 0.05;

/**
 * Returns how many of the `attempted` operations must succeed. That is normally 50, but fewer for a
 * short run, and at most half of the requested operations. Half of the actual attempts is enough
 * too, unless the machine was too busy to generate the requested load. In every case, at least 5%
 * of the attempts must succeed.
 */
export function neededSuccesses(attempted: number, { seconds, rate, isMachineTooBusy }: RequestedLoad): number {
  const target = Math.min(minSuccesses, minSuccessesPerSecond * seconds, (rate * seconds) / 2);
  const minimum = isMachineTooBusy ? target : Math.min(target, attempted / 2);
  return Math.max(minSuccessRatio * attempted, minimum);
}

/**
 * Downgrades a valid result to `unknown` if too few operations succeeded to trust it. `progress` is
 * normally the result of the checker that looks for outages, whose `stats` have the counts.
 */
export function requireMinSuccesses(progress: CheckerResult, load: RequestedLoad): CheckerResult {
  const { attempted, answered } = progress.stats as { readonly attempted: number; readonly answered: number };
  if (progress.valid !== true || answered >= neededSuccesses(attempted, load)) {
    return progress;
  }

  const duration = load.seconds < 0.5 ? '' : ` in ${Math.round(load.seconds)} s`;
  const count = `${answered} of ${attempted} operations`;
  const reason = `only ${count} sent under load succeeded${duration}, too few for a verdict`;
  return { ...progress, valid: 'unknown', reason };
}

/**
 * The counterpart of `requireMinSuccesses` for a history whose requested load is unknown, such as
 * an imported file. `sanityResult` is the result of the basic checks that every history gets. If
 * valid, it becomes `unknown` if too few operations succeeded, or if a frequently attempted kind of
 * operation never succeeded.
 */
export function requireMinSuccessesInHistory(sanityResult: CheckerResult, calls: CallStats): CheckerResult {
  const { declined, byFunction, span } = calls;
  const { attempted, succeeded } = calls.underLoad;
  const answered = [...declined.values()].reduce((sum, count) => sum + count, succeeded);
  // The requested rate is unknown, so it must not lower the minimum.
  const load = { seconds: span ? (span.toNs - span.fromNs) / 1e9 : 0, rate: Number.MAX_VALUE, isMachineTooBusy: false };
  const { valid, reason } = requireMinSuccesses({ ...sanityResult, stats: { attempted, answered } }, load);

  const neverSucceeded = [...byFunction].find(
    ([f, { ok, fail, info }]) => ok === 0 && !declined.has(f) && fail + info >= minFailedAttempts,
  );
  if (valid !== true || neverSucceeded === undefined) {
    return { ...sanityResult, valid, reason };
  }
  return { ...sanityResult, valid: 'unknown', reason: `no ${neverSucceeded[0]} ever succeeded` };
}
