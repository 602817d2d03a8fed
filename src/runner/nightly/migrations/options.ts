// Turns the run options of bb935655 into those that repeat a run as nearly as possible.
//
// Its schedules become timers, and not the scenario `overlap`: timers apply to every system, and
// keep the defaults that the stored options leave out, where that scenario would draw new values.

import { isDeepStrictEqual } from 'node:util';
import { parseDurationMs } from '../../../base/duration.ts';
import { UsageError } from '../../../base/errors.ts';
import { shellQuote, shellSplit } from '../../../base/escape.ts';
import { flagOf, parseOption } from '../../../base/options.ts';
import { type Fields, isRecord, tryParseJson } from '../../../base/value-checks.ts';
import { runOptions } from '../../../controller/spec/run-options.ts';
import type { NemesisSpec } from '../../../nemesis/nemesis.ts';
import { formatNemeses, nemesisSpec } from '../../../nemesis/spec.ts';

/** The values of `every=` that named an event instead of an interval. */
const events = ['dense', 'election', 'write', 'candidacy', 'snapshot', 'catch-up', 'start', 'config-change'];
const limits = ['times', 'from', 'until'];
const defaultTimeLimitMs = 30_000;
const defaultEveryMs = 10_000;
/** A dense run lasted 40 election timeouts, so each of this many faults can depose a leader. */
const faultsPerRun = 10;
/** A timer with more faults than this is not spelled out, and runs for the whole time. */
const maxListedFaults = 50;

/**
 * Migrates the options of a run, or of a nightly run, by their names in the API. Options with a
 * `scenario` are from a later release, and are returned as they are. So is any malformed value.
 */
export function migrateOptions(options: Fields): Fields {
  if ('scenario' in options) {
    return options;
  }
  const { burst, quietTime, checkTimeout, episodes, ...kept } = options;
  return {
    ...kept,
    ...(episodes !== undefined && { scenario: 'random' }),
    ...migrateFaults(options),
    ...('tests' in options && { tests: migrateTests(options['tests']) }),
  };
}

/** Migrates a command of `run` or `nightly`. Returns it as it is if its options are current. */
export function migrateCommand(command: string): string {
  const [program = '', name = '', ...args] = shellSplit(command);
  const flags = args.flatMap((arg, index) => {
    const next = args[index + 1];
    return arg.startsWith('--') ? [{ flag: arg, value: next?.startsWith('--') === false ? next : true }] : [];
  });
  const byName = Map.groupBy(flags, ({ flag }) =>
    flag.slice(2).replaceAll(/-(\w)/g, (_, first) => first.toUpperCase()),
  );
  const options = Object.fromEntries(
    [...byName].map(([key, uses]) => [key, uses.length === 1 ? uses[0]!.value : uses.map(({ value }) => value)]),
  );
  const migrated = migrateOptions(options);
  if (isDeepStrictEqual(migrated, options)) {
    return command;
  }
  const words = Object.entries(migrated).flatMap(([key, values]) =>
    [values].flat().flatMap((value) => (value === true ? [flagOf(key)] : [flagOf(key), String(value)])),
  );
  return [program, name, ...words].map(shellQuote).join(' ');
}

/** `tests` is a list of matrices, or its JSON. In a matrix, an array holds alternatives. */
function migrateTests(tests: unknown): unknown {
  const matrices = typeof tests === 'string' ? tryParseJson(tests) : tests;
  if (!Array.isArray(matrices) || !matrices.every(isRecord)) {
    return tests;
  }
  const migrated = matrices.flatMap((matrix) => {
    const { nemesis } = matrix;
    // Each alternative may need another scenario.
    const parts = Array.isArray(nemesis) ? nemesis.map((each) => ({ ...matrix, nemesis: each })) : [matrix];
    const own = parts.map(migrateOptions);
    return isDeepStrictEqual(own, parts) ? [matrix] : own;
  });
  if (isDeepStrictEqual(migrated, matrices)) {
    return tests;
  }
  return typeof tests === 'string' ? JSON.stringify(migrated) : migrated;
}

/** Returns the options that replace `nemesis`, or none if it needs no change or is malformed. */
function migrateFaults({ nemesis = [], timeLimit, episodes }: Fields): Fields {
  try {
    const specs = parseOption('--nemesis', runOptions.nemeses.type, nemesis);
    const formatted = (changed: readonly NemesisSpec[]) =>
      isDeepStrictEqual(changed, specs) ? {} : { nemesis: formatNemeses(changed) };
    if (episodes !== undefined) {
      return formatted(specs.map((spec) => without(spec, ['every', 'for', 'at', 'case', ...limits])));
    }
    if (specs.length > 0 && specs.every(isCrashPoint)) {
      return { nemesis: specs.map(({ name }) => name).join(','), scenario: 'crash-points' };
    }
    const timeLimitMs = Math.min(...[timeLimit].flat().map((each) => durationMs(each) ?? defaultTimeLimitMs));
    return formatted(specs.flatMap((spec) => migrateSchedule(spec, timeLimitMs)));
  } catch (error) {
    if (error instanceof UsageError) {
      return {};
    }
    throw error;
  }
}

function isCrashPoint({ name, options: { every, target } }: NemesisSpec): boolean {
  return (name === 'power' || name === 'kill') && every === 'write' && target === 'all';
}

/** An event becomes a timer, and a timer with limits becomes one `at=` for each of its faults. */
function migrateSchedule(spec: NemesisSpec, timeLimitMs: number): readonly NemesisSpec[] {
  const { every = '', times, from, until } = spec.options;
  if (!events.includes(every) && !limits.some((name) => name in spec.options)) {
    return [spec];
  }
  if ('case' in spec.options) {
    return [without(spec, limits)];
  }
  const { name, options } = without(spec, ['every', 'for', ...limits]);
  const { everyMs, forMs } = timerOf(spec, timeLimitMs);
  const fromMs = durationMs(from) ?? 0;
  const periodMs = Math.min(durationMs(until) ?? timeLimitMs, timeLimitMs) - fromMs;
  const count = Math.min(Number(times ?? Infinity), Math.max(1, Math.floor(periodMs / everyMs)));
  if (count > maxListedFaults || (times ?? from ?? until) === undefined) {
    return [nemesisSpec(name, { ...options, every: everyMs / 1000, for: forMs / 1000 })];
  }
  if (!(count >= 1 && periodMs >= forMs)) {
    return [spec];
  }
  // Each fault ends with its interval, since a timer began with a gap.
  return Array.from({ length: count }, (_, index) => {
    const atMs = fromMs + Math.min((index + 1) * everyMs, periodMs) - forMs;
    return nemesisSpec(name, { ...options, at: Math.floor(atMs) / 1000, for: forMs / 1000 });
  });
}

function timerOf({ options }: NemesisSpec, timeLimitMs: number): { everyMs: number; forMs: number } {
  const givenForMs = durationMs(options['for']);
  if (events.includes(options['every'] ?? '')) {
    const forMs = Math.min(givenForMs ?? Math.ceil(timeLimitMs / faultsPerRun / 2), Math.floor(timeLimitMs / 2));
    return { everyMs: Math.max(2 * forMs, Math.floor(timeLimitMs / faultsPerRun)), forMs };
  }
  const everyMs =
    durationMs(options['every']) ?? (givenForMs === undefined ? Math.min(defaultEveryMs, timeLimitMs) : defaultEveryMs);
  return { everyMs, forMs: givenForMs ?? everyMs / 2 };
}

function without({ name, options }: NemesisSpec, names: readonly string[]): NemesisSpec {
  return { name, options: Object.fromEntries(Object.entries(options).filter(([key]) => !names.includes(key))) };
}

function durationMs(value: unknown): number | undefined {
  return value === undefined ? undefined : parseDurationMs(String(value), 'a stored duration');
}
