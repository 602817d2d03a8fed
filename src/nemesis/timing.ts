// The options by which users say when the faults of a nemesis occur. sources/timed.ts turns them
// into steps.

import { parseDurationMs } from '../base/duration.ts';
import { UsageError } from '../base/errors.ts';

/** Options that every nemesis accepts. Any of them selects the scenario `timed`. */
export const timingOptions: Readonly<Record<string, string>> = {
  every: 'mean interval between fault starts (default: 10 s, or the time limit if that is shorter)',
  for: 'duration of each fault (default: half of every=, or 5 s with at=)',
  at: 'start time of a single fault; use instead of every=',
};

/** Faults of `forMs` start once at `atMs`, or at random intervals that average `everyMs`. */
export type Timing = { readonly forMs: number } & ({ readonly atMs: number } | { readonly everyMs: number });

type Options = Readonly<Record<string, string>>;

const defaultEveryMs = 10_000;
const defaultForMs = 5000;

/** Whether a nemesis says when its faults occur, or for how long. */
export function hasTiming({ options }: { readonly options: Options }): boolean {
  return Object.keys(timingOptions).some((name) => name in options);
}

/** Throws a UsageError, which begins with `label`, if the options conflict or no fault fits. */
export function parseTiming(label: string, options: Options, timeLimitMs: number): Timing {
  const usageError = (problem: string, remedy: string) =>
    new UsageError('bad-nemesis', `nemesis ${label}: ${problem}`, { remedy });
  const [givenEveryMs, givenForMs, atMs] = ['every', 'for', 'at'].map((name) => {
    const value = options[name];
    return value === undefined ? undefined : parseDurationMs(value, `nemesis option ${name}`);
  });
  const end = `the run ends after ${timeLimitMs / 1000} s`;

  if (atMs !== undefined) {
    const forMs = givenForMs ?? defaultForMs;
    if (givenEveryMs !== undefined || atMs < 0 || forMs <= 0) {
      const remedy = 'For example at=5:for=4. Omit at= for repeated faults.';
      throw usageError('a single fault needs at >= 0 and for > 0, without every=', remedy);
    }
    if (atMs + forMs > timeLimitMs) {
      throw usageError(`the fault ends after ${(atMs + forMs) / 1000} s, but ${end}`, 'Increase --time-limit.');
    }
    return { atMs, forMs };
  }

  const everyMs = givenEveryMs ?? (givenForMs !== undefined ? defaultEveryMs : Math.min(defaultEveryMs, timeLimitMs));
  const forMs = givenForMs ?? everyMs / 2;
  if (forMs <= 0 || forMs >= everyMs) {
    const remedy = 'Leave a gap in which the cluster can recover, for example for=5:every=10.';
    throw usageError(`for= must be greater than 0 and less than every=${everyMs / 1000}`, remedy);
  }
  if (forMs > timeLimitMs) {
    const remedy = 'Increase --time-limit, or use shorter faults, for example for=5.';
    throw usageError(`each fault lasts ${forMs / 1000} s, but ${end}`, remedy);
  }
  return { everyMs, forMs };
}
