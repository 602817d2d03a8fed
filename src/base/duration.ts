import { UsageError } from './errors.ts';

const unitsUs: Readonly<Record<string, number>> = { us: 1, ms: 1e3, s: 1e6, m: 60e6, h: 3600e6 };

const maxDurationUs = 1000 * 3600e6;

/**
 * Parses a duration such as `500ms`, `5s`, `2m` or `1h`, and returns it in milliseconds. A number
 * without a unit is in seconds. `label` names the duration in error messages.
 */
export function parseDurationMs(text: string, label: string): number {
  return Math.round(parseDurationUs(text, label) / 1e3);
}

/** Like `parseDurationMs`, but returns microseconds. */
function parseDurationUs(text: string, label: string): number {
  const [, amount, unit = 's'] = /^(\d+(?:\.\d+)?)(us|ms|s|m|h)?$/.exec(text.trim()) ?? [];
  const durationUs = Math.round(Number(amount) * unitsUs[unit]!);
  if (amount === undefined || durationUs > maxDurationUs) {
    throw new UsageError('bad-duration', `${label}: ${JSON.stringify(text)} is not a duration`, {
      remedy: 'Use seconds (5), or a number with a unit: 50us, 500ms, 5s, 2m, 1h; at most 1000h.',
    });
  }
  return durationUs;
}

export type Range = readonly [low: number, high: number];

/**
 * Parses a range such as `50us..2ms` and returns its bounds in microseconds. A single duration is
 * used for both bounds.
 */
export function parseDurationRangeUs(text: string, label: string): Range {
  const [lowText = '', highText = lowText, ...rest] = text.split('..');
  const range = [parseDurationUs(lowText, label), parseDurationUs(highText, label)] as const;
  if (rest.length === 0 && range[0] <= range[1]) {
    return range;
  }
  throw new UsageError('bad-duration', `${label}: ${JSON.stringify(text)} is not a range of durations`, {
    remedy: 'Use the format MIN..MAX, such as 50us..2ms.',
  });
}
