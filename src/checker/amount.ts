import type { CheckerResult } from './verdict.ts';

/** The load requested for a run, and whether the machine was too busy to sustain it. */
export interface AskedLoad {
  readonly seconds: number;
  /** Requested number of operations per second. */
  readonly rate: number;
  readonly isMachineTooBusy: boolean;
}

/**
 * The number of successful operations a run needs for a verdict. In ten runs with planted stale reads, the bug showed up in none after 25 successes,
 * in four after 50, and in nine after 100.
 */
const enough = 50;
/** The rate of successful operations per second that a short run needs for a verdict, since it cannot reach the `enough` total. */
const enoughPerSecond = 2;
const leastShare = 0.05;

/**
 * Downgrades the result of `checkProgress` to `unknown` if too few operations succeeded to support a verdict. The threshold is relaxed if the clients
 * attempted only a few operations, at least half of them succeeded, and the machine was not too busy.
 */
export function withEnough(progress: CheckerResult, { seconds, rate, isMachineTooBusy }: AskedLoad): CheckerResult {
  const { attempted, answered } = progress.stats as { readonly attempted: number; readonly answered: number };
  const wanted = Math.min(enough, enoughPerSecond * seconds, (rate * seconds) / 2);
  const needed = Math.max(leastShare * attempted, isMachineTooBusy ? wanted : Math.min(wanted, attempted / 2));
  if (progress.valid !== true || answered >= needed) return progress;
  const reason = `only ${answered} of ${attempted} operations succeeded in ${Math.round(seconds)} s, too few to judge the system by`;
  return { ...progress, valid: 'unknown', reason };
}
