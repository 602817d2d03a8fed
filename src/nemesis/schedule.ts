import { parseDurationMs } from '../base/duration.ts';
import { UsageError } from '../base/errors.ts';
import { stepKinds } from '../system/observer.ts';
import type { NemesisOptions, Schedule } from './nemesis.ts';

/** Options that every nemesis accepts. */
export const scheduleOptions: Readonly<Record<string, string>> = {
  every:
    'time from the start of one fault to the start of the next (10, or the time limit if that is shorter); election: each fault lasts until another node leads, and the next follows at once; write: each begins when all nodes have acknowledged a write again; candidacy, snapshot, catch-up, start, change: each begins when a node takes such a step, and hits that node first',
  for: 'how long each fault lasts (half of every, or 5 with at); the longest with every=election (1)',
  times: 'number of faults; if every nemesis has this option, the run ends after the last fault',
  at: 'instead of every: a single fault, this long after the start of the run',
};

const defaultEveryMs = 10_000;

/** Returns the default value of the `every` option. A run shorter than 10 seconds gets one short fault. */
export function defaultEvery(timeLimitMs: number): string {
  return String(Math.min(defaultEveryMs, timeLimitMs) / 1000);
}

const defaultForMs = 5000;
/** The default duration of a fault triggered by a node's step, in milliseconds. Most systems elect a new leader within this time. */
const defaultForAtStepsMs = 1000;

/** Throws a UsageError if the run is too short to fit a fault from this schedule. */
export function requireTime(spec: string, schedule: Schedule, timeLimitMs: number): void {
  const { forMs } = schedule;
  const bad = (found: string, remedy: string) => new UsageError('bad-nemesis', `nemesis ${spec}: ${found}`, { remedy });
  const end = `the run ends after ${timeLimitMs / 1000} s`;
  if ('atMs' in schedule && schedule.atMs + forMs > timeLimitMs) {
    throw bad(`the fault ends after ${(schedule.atMs + forMs) / 1000} s, but ${end}`, 'Raise --time-limit.');
  }
  if (forMs > timeLimitMs) {
    throw bad(
      `each fault lasts ${forMs / 1000} s, but ${end}`,
      'Raise --time-limit, or use shorter faults, for example for=5.',
    );
  }
}

/** Parses the `every`, `at`, `for` and `times` options. Throws a UsageError if they leave no gap between faults. */
export function scheduleOf(options: NemesisOptions): Schedule {
  const durationMs = (option: string, otherwiseMs: number): number =>
    parseDurationMs(options.get(option) ?? String(otherwiseMs / 1000), `nemesis option ${option}`);
  if (options.has('at')) {
    const once = { atMs: durationMs('at', 0), forMs: durationMs('for', defaultForMs) };
    if (options.has('every') || options.has('times') || once.atMs < 0 || once.forMs <= 0) {
      throw new UsageError(
        'bad-nemesis',
        'a single fault needs at= (0 or later) and for= (above 0), without every= or times=',
        {
          remedy: 'For example at=5:for=4. Leave out at= for repeated faults.',
        },
      );
    }
    return once;
  }
  const asked = options.get('times');
  if (asked !== undefined && !/^[1-9]\d*$/.test(asked)) {
    throw new UsageError('bad-nemesis', `times=${asked} is not a number of faults`, { remedy: 'For example times=3.' });
  }
  const times = asked === undefined ? {} : { times: Number(asked) };
  const at = (['election', 'write', ...stepKinds] as const).find((step) => step === options.get('every'));
  if (at !== undefined) {
    const forMs = durationMs('for', defaultForAtStepsMs);
    if (forMs > 0) return { everyMs: forMs, forMs, at, ...times };
    throw new UsageError('bad-nemesis', 'a fault must last longer than 0', {
      remedy: `For example every=${at}:for=1.`,
    });
  }
  const everyMs = durationMs('every', defaultEveryMs);
  const forMs = durationMs('for', everyMs / 2);
  if (forMs <= 0 || forMs >= everyMs) {
    throw new UsageError('bad-nemesis', `a fault must last longer than 0 and less than every=${everyMs / 1000}`, {
      remedy: 'Leave a gap in which the cluster can recover, for example for=5:every=10.',
    });
  }
  return { everyMs, forMs, ...times };
}
