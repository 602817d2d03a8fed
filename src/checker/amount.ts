import type { CheckerResult } from './verdict.ts';

/** The load requested for a run, and whether the machine was too busy to sustain it. */
export interface AskedLoad {
  readonly seconds: number;
  /** Requested number of operations per second. */
  readonly rate: number;
  readonly isMachineTooBusy: boolean;
}

/**
 * The number of successful operations a run needs before it can be judged valid. With fewer, bugs go unnoticed. In an experiment with ten runs and a
 * planted stale-read bug, no run had caught it after 25 successes, four had after 50, and nine after 100.
 */
const enough = 50;
/** A short run cannot reach the usual minimum of 50 successful operations. It needs only this many per second of run time. */
const enoughPerSecond = 2;
const leastShare = 0.05;

/**
 * Downgrades a valid result of `checkProgress` to `unknown` if too few operations succeeded to trust it. A run normally needs 50 successes, and
 * always at least 5% of its attempts. A short or low-rate run needs fewer than 50. It is also enough if half of the attempts succeeded, unless the
 * machine was too busy to generate the requested load.
 */
export function withEnough(progress: CheckerResult, { seconds, rate, isMachineTooBusy }: AskedLoad): CheckerResult {
  const { attempted, answered } = progress.stats as { readonly attempted: number; readonly answered: number };
  const wanted = Math.min(enough, enoughPerSecond * seconds, (rate * seconds) / 2);
  const needed = Math.max(leastShare * attempted, isMachineTooBusy ? wanted : Math.min(wanted, attempted / 2));
  if (progress.valid !== true || answered >= needed) return progress;
  const reason = `only ${answered} of ${attempted} operations succeeded in ${Math.round(seconds)} s, too few to judge the system by`;
  return { ...progress, valid: 'unknown', reason };
}
