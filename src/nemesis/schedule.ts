// Turns a nemesis's timing options, such as `every=10:for=5`, into its schedule. The kinds are:
//
// - `once`: a single fault at a given time.
// - `timed`: faults at intervals.
// - `triggered`: a fault whenever an event occurs, such as an election.
// - `dense`: many short, overlapping faults.
// - `paced`: faults and hard cases that follow the cluster's reactions.

import { parseDurationMs, type Range } from '../base/duration.ts';
import { UsageError } from '../base/errors.ts';
import { triggerKinds } from '../system/observer.ts';
import type { NemesisKind, NemesisOptions, Schedule } from './nemesis.ts';
import { parseChoice } from './options.ts';
import { hardCases } from './paced/agenda.ts';

/** Options that every nemesis accepts. */
export const scheduleOptions: Readonly<Record<string, string>> = {
  every:
    'mean interval between fault starts (default: 10 s, or the time limit if that is shorter; without timing options, faults in a replicated system follow the reactions of the cluster instead of a timer). It can also be one of these words. ' +
    'election: each fault lasts until a new leader is elected, and the next starts immediately; ' +
    'write: each fault starts once all nodes have acknowledged a write; ' +
    'candidacy, snapshot, catch-up, start, config-change: ' +
    'each fault starts when a node takes that step, and targets that node first; ' +
    'dense (simulations only): many short, overlapping faults start at such steps and at random times',
  for: 'duration of each fault (default: half of every=, or 5 s with at=); with every=election or every=dense, it is the maximum duration (default: 1 s for election, and a few election timeouts for dense)',
  times: 'number of faults; if every nemesis has this option, the run ends after the last fault',
  from: 'time before which no fault starts (default: 0)',
  until: 'time by which the last fault ends (default: the time limit)',
  at: 'start time of a single fault; use instead of every=',
};

/** The values of `every` that name an event instead of an interval. */
const triggers = ['election', 'write', ...triggerKinds] as const;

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
 * The default duration of a fault that a node has triggered, in milliseconds. Most systems elect a
 * new leader within this time.
 */
const defaultTriggeredForMs = 1000;

const minDensePeriodMs = 10;

/** The shortest run with paced faults. In a shorter run, each nemesis gets one timed fault. */
export const minPacedMs = 10_000;

/** Together with the options of a nemesis, these facts determine its schedule. */
export interface RunFacts {
  readonly timeLimitMs: number;
  /** Whether the system is replicated and can work without one node. Paced faults require that. */
  readonly hasSpareReplica: boolean;
}

/** Returns the part of the run in which a schedule's faults occur, in milliseconds. */
export function periodOf(schedule: Schedule, timeLimitMs: number): Range {
  return schedule.kind === 'once'
    ? [schedule.atMs, timeLimitMs]
    : [schedule.fromMs ?? 0, Math.min(schedule.untilMs ?? timeLimitMs, timeLimitMs)];
}

/**
 * Whether the harness may choose the timing of a nemesis's faults. The user must have set no timing
 * option, and the nemesis must be one that swarms use, which is so if it has `randomOptions`.
 */
export function leavesTimingOpen(kind: NemesisKind, options: readonly string[]): boolean {
  return kind.randomOptions !== undefined && !options.some((name) => name in scheduleOptions || name === 'case');
}

/** Throws a UsageError if the run is too short to fit a fault from this schedule. */
export function checkFitsTimeLimit(spec: string, schedule: Schedule, timeLimitMs: number): void {
  const usageError = (problem: string, remedy: string) =>
    new UsageError('bad-nemesis', `nemesis ${spec}: ${problem}`, { remedy });
  const end = `the run ends after ${timeLimitMs / 1000} s`;

  const [beginMs, endMs] = periodOf(schedule, timeLimitMs);
  if (schedule.kind === 'paced' && endMs - beginMs < minPacedMs) {
    const problem = `hard cases need at least ${minPacedMs / 1000} s; ${end}`;
    throw usageError(problem, 'Increase --time-limit, or widen the period between from= and until=.');
  }

  // Dense and paced faults are cut short to fit.
  const forMs = 'forMs' in schedule ? schedule.forMs : minDensePeriodMs;
  if (schedule.kind === 'once' && schedule.atMs + forMs > timeLimitMs) {
    throw usageError(`the fault ends after ${(schedule.atMs + forMs) / 1000} s, but ${end}`, 'Increase --time-limit.');
  }
  if (forMs > timeLimitMs) {
    throw usageError(
      `each fault lasts ${forMs / 1000} s, but ${end}`,
      'Increase --time-limit, or use shorter faults, for example for=5.',
    );
  }

  if (beginMs < 0 || beginMs + forMs > endMs) {
    throw usageError(`no fault of ${forMs / 1000} s fits between from= and until=; ${end}`, 'Widen that period.');
  }
}

/** Determines the schedule of a nemesis. Throws a UsageError if its options conflict. */
export function resolveSchedule(kind: NemesisKind, options: NemesisOptions, run: RunFacts): Schedule {
  if (options.has('case') && casesOf(kind).length > 0) {
    return parseCases(kind, options, run);
  }
  const canPace = run.hasSpareReplica && run.timeLimitMs >= minPacedMs;
  // Faults that wait for the node to make a certain system call are not paced.
  const awaitsCall = options.has('call') || (kind.name === 'pause' && options.get('method') === 'thread');
  if (canPace && leavesTimingOpen(kind, [...options.keys()]) && !awaitsCall) {
    // Hard cases would ignore an option such as `target=one`.
    return { kind: 'paced', cases: options.size > 0 ? [] : casesOf(kind), playsOnlyCases: false };
  }
  return options.has('at') ? parseSingleFault(options) : parseRepetition(options, run);
}

/** Returns the names of the hard cases that this kind of nemesis plays. */
function casesOf(kind: NemesisKind): readonly string[] {
  return hardCases.filter(({ nemeses }) => nemeses.some((name) => name === kind.name)).map(({ name }) => name);
}

function parseCases(kind: NemesisKind, options: NemesisOptions, run: RunFacts): Schedule {
  const usageError = (problem: string, remedy: string) =>
    new UsageError('bad-nemesis', `nemesis ${kind.name}: case= ${problem}`, { remedy });
  const other = [...options.keys()].find((name) => !['case', 'from', 'until'].includes(name));
  if (other !== undefined) {
    const remedy = `Omit ${other}=. A hard case chooses its own nodes and times, within from= and until=.`;
    throw usageError(`cannot be combined with ${other}=`, remedy);
  }
  if (!run.hasSpareReplica) {
    throw usageError('requires a replicated system with at least 3 nodes', 'Add nodes (--nodes 3), or omit case=.');
  }

  const names = new Set(options.get('case')!.split('+'));
  const cases = [...names].map((name) => parseChoice(name, casesOf(kind), `${kind.name} case`));
  return { kind: 'paced', cases, playsOnlyCases: true, ...parsePeriod(options) };
}

function parsePeriod(options: NemesisOptions) {
  return { fromMs: durationMs(options, 'from'), untilMs: durationMs(options, 'until') };
}

function parseRepetition(options: NemesisOptions, { timeLimitMs }: RunFacts): Schedule {
  const limits = { times: parseTimes(options), ...parsePeriod(options) };
  const every = options.get('every');
  const on = triggers.find((name) => name === every);
  if (on !== undefined || every === 'dense') {
    const forMs = durationMs(options, 'for');
    if (forMs !== undefined && forMs <= 0) {
      throw new UsageError('bad-nemesis', 'for= must be greater than 0', {
        remedy: `For example every=${every}:for=1.`,
      });
    }
    return on === undefined
      ? { kind: 'dense', maxForMs: forMs ?? Number.POSITIVE_INFINITY, ...limits }
      : { kind: 'triggered', on, forMs: forMs ?? defaultTriggeredForMs, ...limits };
  }

  const everyMs =
    durationMs(options, 'every') ?? (options.has('for') ? defaultEveryMs : Math.min(defaultEveryMs, timeLimitMs));
  const forMs = parseDurationMs(options.get('for') ?? String(everyMs / 2 / 1000), 'nemesis option for');
  if (forMs <= 0 || forMs >= everyMs) {
    throw new UsageError('bad-nemesis', `for= must be greater than 0 and less than every=${everyMs / 1000}`, {
      remedy: 'Leave a gap in which the cluster can recover, for example for=5:every=10.',
    });
  }
  return { kind: 'timed', everyMs, forMs, ...limits };
}

function parseSingleFault(options: NemesisOptions): Schedule {
  const atMs = durationMs(options, 'at')!;
  const forMs = durationMs(options, 'for') ?? defaultForMs;
  const isRepeated = ['every', 'times', 'from', 'until'].some((name) => options.has(name));
  if (isRepeated || atMs < 0 || forMs <= 0) {
    const message = 'a single fault needs at >= 0 and for > 0, without every=, times=, from= or until=';
    throw new UsageError('bad-nemesis', message, { remedy: 'For example at=5:for=4. Omit at= for repeated faults.' });
  }
  return { kind: 'once', atMs, forMs };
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
