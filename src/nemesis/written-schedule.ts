import { UsageError } from '../base/errors.ts';

/**
 * One fault in a handwritten schedule: the nemesis, its start time, its duration and its options. Times are either numbers of seconds or strings such
 * as `500ms`. `raft-chaos list nemeses` lists the options.
 *
 * Example: `{ nemesis: 'kill', nodes: ['n2'], at: 12, for: 2 }`
 */
export interface ScheduledFault {
  readonly nemesis: string;
  readonly at: number | string;
  readonly for: number | string;
  readonly [option: string]: number | string | readonly string[];
}

/** Defines a schedule of faults for `raft-chaos run --nemesis FILE`. Targets such as `leader` are resolved when a fault begins. */
export function defineSchedule(faults: readonly ScheduledFault[]): readonly ScheduledFault[] {
  return faults;
}

/** Converts a schedule to command-line nemesis specs, such as `kill:nodes=n2:at=12:for=2`. Throws a UsageError if the schedule is malformed. */
export function nemesesOf(schedule: readonly unknown[], file: string): readonly string[] {
  const bad = (place: number, what: string) =>
    new UsageError('bad-schedule', `${file}: fault ${place + 1} ${what}`, {
      remedy: 'Write each as { "nemesis": "kill", "target": "leader", "at": 5, "for": 2 }, with times in seconds.',
    });
  return schedule.map((fault, place) => {
    if (typeof fault !== 'object' || fault === null) throw bad(place, 'is no object');
    const { nemesis, ...options } = fault as Partial<ScheduledFault>;
    if (typeof nemesis !== 'string') throw bad(place, 'has no "nemesis"');
    const missing = ['at', 'for'].find((name) => options[name] === undefined);
    if (missing !== undefined) throw bad(place, `has no "${missing}"`);
    const parts = Object.entries(options).map(([name, value]) => {
      const text = Array.isArray(value) ? value.join('+') : String(value);
      if (/[:,=]/.test(text) || (typeof value === 'object') !== Array.isArray(value)) {
        throw bad(place, `has the unreadable "${name}": ${JSON.stringify(value)}`);
      }
      return `${name}=${text}`;
    });
    return [nemesis, ...parts].join(':');
  });
}
