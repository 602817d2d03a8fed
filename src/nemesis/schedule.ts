import { parseDurationMs } from '../base/duration.ts';
import { UsageError } from '../base/errors.ts';
import { stepKinds } from '../system/observer.ts';
import type { NemesisOptions, RecurringSchedule, Schedule } from './nemesis.ts';

/** Options that every nemesis accepts. */
export const scheduleOptions: Readonly<Record<string, string>> = {
  every:
    'mean interval between fault starts (default: a replicated system sets the pace; else 10 s, or the time limit if shorter); ' +
    'election: each fault lasts until a new leader is elected, and the next starts immediately; ' +
    'write: each starts once all nodes have acknowledged a write; ' +
    'candidacy, snapshot, catch-up, start, config-change: ' +
    'each starts when a node takes that step, and targets that node first; ' +
    'dense (simulations only): many short, overlapping faults, at such steps and at random times',
  for: 'duration of each fault (default: half of every=, or 5 s with at=); with every=election, the maximum duration (1 s); with every=dense, likewise (a few election timeouts)',
  times: 'number of faults; if every nemesis has this option, the run ends after the last fault',
  from: 'time before which no fault starts (default: 0)',
  until: 'time by which the last fault ends (default: the time limit)',
  at: 'start time of a single fault; use instead of every=',
};

/** The values of `every` that name an event instead of an interval. */
const triggers = ['election', 'write', 'dense', ...stepKinds] as const;

const defaultEveryMs = 10_000;

/**
 * Returns the default value of the `every` option. A run shorter than 10 seconds gets one short
 * fault.
 */
export function defaultEvery(timeLimitMs: number): string {
  return String(Math.min(defaultEveryMs, timeLimitMs) / 1000);
}

const defaultForMs = 5000;
/**
 * The default duration of a fault triggered by a node's step, in milliseconds. Most systems elect a
 * new leader within this time.
 */
const defaultTriggeredForMs = 1000;

const minDensePeriodMs = 10;

export function isDense(schedule: Schedule): schedule is RecurringSchedule & { readonly trigger: 'dense' } {
  return 'trigger' in schedule && schedule.trigger === 'dense';
}

/** Throws a UsageError if the run is too short to fit a fault from this schedule. */
export function checkFitsTimeLimit(spec: string, schedule: Schedule, timeLimitMs: number): void {
  // Dense faults are cut short to fit.
  const forMs = isDense(schedule) ? minDensePeriodMs : schedule.forMs;
  const usageError = (problem: string, remedy: string) =>
    new UsageError('bad-nemesis', `nemesis ${spec}: ${problem}`, { remedy });
  const end = `the run ends after ${timeLimitMs / 1000} s`;

  if ('atMs' in schedule && schedule.atMs + forMs > timeLimitMs) {
    throw usageError(`the fault ends after ${(schedule.atMs + forMs) / 1000} s, but ${end}`, 'Increase --time-limit.');
  }
  if (forMs > timeLimitMs) {
    throw usageError(
      `each fault lasts ${forMs / 1000} s, but ${end}`,
      'Increase --time-limit, or use shorter faults, for example for=5.',
    );
  }

  if ('atMs' in schedule) {
    return;
  }
  const { fromMs = 0, untilMs = timeLimitMs } = schedule;
  if (fromMs < 0 || fromMs + forMs > Math.min(untilMs, timeLimitMs)) {
    throw usageError(`no fault of ${forMs / 1000} s fits between from= and until=; ${end}`, 'Widen that period.');
  }
}

/**
 * Parses the `every`, `at`, `for` and `times` options. Throws a UsageError if they leave no gap
 * between faults.
 */
export function parseSchedule(options: NemesisOptions): Schedule {
  if (options.has('at')) {
    return parseSingleFault(options);
  }
  const limits = {
    times: parseTimes(options),
    fromMs: durationMs(options, 'from'),
    untilMs: durationMs(options, 'until'),
  };

  const trigger = triggers.find((name) => name === options.get('every'));
  if (trigger !== undefined) {
    const forMs =
      durationMs(options, 'for') ?? (trigger === 'dense' ? Number.POSITIVE_INFINITY : defaultTriggeredForMs);
    if (forMs <= 0) {
      throw new UsageError('bad-nemesis', 'for= must be greater than 0', {
        remedy: `For example every=${trigger}:for=1.`,
      });
    }
    return { everyMs: forMs, forMs, trigger, ...limits };
  }

  const everyMs = durationMs(options, 'every') ?? defaultEveryMs;
  const forMs = parseDurationMs(options.get('for') ?? String(everyMs / 2 / 1000), 'nemesis option for');
  if (forMs <= 0 || forMs >= everyMs) {
    throw new UsageError('bad-nemesis', `for= must be greater than 0 and less than every=${everyMs / 1000}`, {
      remedy: 'Leave a gap in which the cluster can recover, for example for=5:every=10.',
    });
  }
  return { everyMs, forMs, ...limits };
}

function parseSingleFault(options: NemesisOptions): Schedule {
  const atMs = durationMs(options, 'at')!;
  const forMs = durationMs(options, 'for') ?? defaultForMs;
  const isRepeated = ['every', 'times', 'from', 'until'].some((name) => options.has(name));
  if (isRepeated || atMs < 0 || forMs <= 0) {
    const message = 'a single fault needs at >= 0 and for > 0, without every=, times=, from= or until=';
    throw new UsageError('bad-nemesis', message, { remedy: 'For example at=5:for=4. Omit at= for repeated faults.' });
  }
  return { atMs, forMs };
}

function parseTimes(options: NemesisOptions): number | undefined {
  const times = options.get('times');
  if (times === undefined) {
    return undefined;
  }
  if (!/^[1-9]\d*$/.test(times)) {
    throw new UsageError('bad-nemesis', `times=${times} is not a positive integer`, { remedy: 'For example times=3.' });
  }
  return Number(times);
}

function durationMs(options: NemesisOptions, name: string): number | undefined {
  const value = options.get(name);
  return value === undefined ? undefined : parseDurationMs(value, `nemesis option ${name}`);
}
