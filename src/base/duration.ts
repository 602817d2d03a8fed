import { UsageError } from './errors.ts';

const unitsUs: Readonly<Record<string, number>> = { us: 1, ms: 1e3, s: 1e6, m: 60e6, h: 3600e6 };

const longestUs = 1000 * 3600e6;

/**
 * Parses a duration such as `500ms`, `5s`, `2m` or `1h`, and returns it in milliseconds. A number without a unit is in seconds. `what` names the
 * duration in error messages.
 */
export function parseDurationMs(text: string, what: string): number {
  return Math.round(parseDurationUs(text, what) / 1e3);
}

/** Like `parseDurationMs`, but returns microseconds. */
function parseDurationUs(text: string, what: string): number {
  const match = /^(\d+(?:\.\d+)?)(us|ms|s|m|h)?$/.exec(text.trim());
  const unit = unitsUs[match?.[2] ?? 's'];
  const durationUs = Math.round(Number(match?.[1]) * (unit ?? Number.NaN));
  if (!(durationUs <= longestUs)) {
    throw new UsageError('bad-duration', `${what}: ${JSON.stringify(text)} is not a duration`, {
      remedy: 'Write seconds (5), or a number with a unit: 50us, 500ms, 5s, 2m, 1h; at most 1000h.',
    });
  }
  return durationUs;
}

export type Range = readonly [low: number, high: number];

/** Parses a range such as `50us..2ms` and returns its bounds in microseconds. A single duration is used for both bounds. */
export function parseDurationRangeUs(text: string, what: string): Range {
  const [lowText = '', highText = lowText, ...rest] = text.split('..');
  const range = [parseDurationUs(lowText, what), parseDurationUs(highText, what)] as const;
  if (rest.length === 0 && range[0] <= range[1]) return range;
  throw new UsageError('bad-duration', `${what}: ${JSON.stringify(text)} is not a range of durations`, {
    remedy: 'Write the shorter one first, and two points between: 50us..2ms.',
  });
}
