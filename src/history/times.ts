// Converts the timestamps of a file to nanoseconds. Two that differ by a nanosecond or more never
// become equal, because a tie would make their calls overlap and so hide anomalies.

import { quoteValue } from './formats/values.ts';

export const timeUnits = ['ns', 'us', 'ms', 's'] as const;
export type TimeUnit = (typeof timeUnits)[number];

const nsPerUnit = { ns: 1, us: 1e3, ms: 1e6, s: 1e9 } as const;

/** Creates the error for a problem on a line of the file. */
type Refusal = (problem: string, line: number, remedy?: string) => Error;

/** A time in its file's unit, which for ISO 8601 is the second. Both parts have the same sign. */
interface Timestamp {
  readonly notation: 'a number' | 'a date with a zone' | 'a date without a zone';
  readonly whole: number | bigint;
  readonly fraction: number;
  /** The number of digits after the point. */
  readonly digits: number;
}

/** Parses a number, a decimal string or an ISO 8601 string. Returns null for anything else. */
function parseTimestamp(time: unknown): Timestamp | null {
  if (typeof time === 'bigint' || Number.isSafeInteger(time)) {
    return { notation: 'a number', whole: time as number | bigint, fraction: 0, digits: 0 };
  }
  if (typeof time === 'number') {
    // A number beyond 2^53 has been rounded already. `String` gives tiny ones an exponent.
    return Math.abs(time) < 2 ** 53 ? parseTimestamp(Math.abs(time) < 1e-6 ? time.toFixed(9) : String(time)) : null;
  }
  const text = typeof time === 'string' ? time.trim() : '';
  // Python and spreadsheets write the first instants of a test as `9.5e-05`.
  if (/^\d(?:\.\d+)?e-\d+$/i.test(text)) {
    return parseTimestamp(Number(text));
  }
  const [, integer, decimals = ''] = /^(-?\d+)(?:\.(\d+))?$/.exec(text) ?? [];
  if (integer !== undefined) {
    const whole = integer.length < 16 ? Number(integer) : BigInt(integer);
    const fraction = Number(`${text[0] === '-' ? '-' : ''}0.${decimals}`);
    return { notation: 'a number', whole, fraction, digits: fraction === 0 ? 0 : decimals.length };
  }

  // Temporal would read a leap second as the second before it, and refuses a tenth digit.
  const [, seconds, digits = '', zone] =
    /^(.{10}[T ]\d\d:\d\d(?::[0-5]\d)?)(?:[.,](\d+))?\s*([Z+-].*)?$/i.exec(text) ?? [];
  try {
    const whole = Temporal.Instant.from(`${seconds}${zone ?? 'Z'}`).epochMilliseconds / 1e3;
    const notation = zone === undefined ? 'a date without a zone' : 'a date with a zone';
    return { notation, whole, fraction: Number(`0.${digits}`), digits: digits.length };
  } catch (thrown) {
    if (thrown instanceof RangeError) {
      return null;
    }
    throw thrown;
  }
}

/** Negative if `a` is earlier than `b`, 0 if they are equal, and NaN if either is not a time. */
export function compareTimes(a: unknown, b: unknown): number {
  const [x, y] = [parseTimestamp(a), parseTimestamp(b)];
  return x && y ? Number(BigInt(x.whole) - BigInt(y.whole)) || x.fraction - y.fraction : Number.NaN;
}

/** The unit in which a number is a Unix time between 2017 and 2039, if there is one. */
function unixUnitOf(whole: number): TimeUnit | undefined {
  return timeUnits.find((unit) => whole * nsPerUnit[unit] >= 1.5e18 && whole * nsPerUnit[unit] < 2.2e18);
}

/**
 * The clock of one file. The order of its times does not depend on their unit, so if that is not
 * known, fractions are shown as seconds and integers as nanoseconds, as Jepsen's are.
 */
export class Timescale {
  readonly #givenUnit: TimeUnit | undefined;
  readonly #refusal: Refusal;
  #first: (Timestamp & { readonly time: unknown; readonly line: number }) | null = null;
  #knownUnit: TimeUnit | undefined;
  #digits = 0;
  /** The first time of each order of magnitude. */
  readonly #magnitudes: { readonly time: unknown; readonly line: number }[] = [];
  /** The exact value of each result that is too large for a number. */
  readonly #rounded = new Map<number, bigint>();

  constructor(unit: TimeUnit | undefined, refusal: Refusal) {
    this.#givenUnit = unit;
    this.#refusal = refusal;
  }

  get isUsed(): boolean {
    return this.#first !== null;
  }

  /** Changes at most once after the first time: at the first fraction, if the unit is not known. */
  get unit(): TimeUnit {
    return this.#knownUnit ?? (this.#digits > 0 ? 's' : 'ns');
  }

  /** Converts the time in `field` to nanoseconds since the start of the history, or throws. */
  toNs(time: unknown, field: string, line: number): number {
    const stamp = parseTimestamp(time);
    if (stamp === null) {
      const problem = `${field}: expected a number, or a string such as "2026-01-31T12:00:00.123456Z", found ${quoteValue(time)}`;
      const remedy = 'Write the time with all its digits and no exponent, or in memory as a bigint.';
      throw this.#refusal(problem, line, Number.isFinite(Number(time)) ? remedy : undefined);
    }
    const size = Number(stamp.whole);
    if (this.#first === null) {
      this.#first = { ...stamp, time, line };
      // An integer such as 1,700,000,000 may as well be 1.7 seconds into a test.
      const unix = unixUnitOf(size) === 's' && stamp.digits === 0 ? undefined : unixUnitOf(size);
      this.#knownUnit = stamp.notation === 'a number' ? (this.#givenUnit ?? unix) : 's';
    }
    const first = this.#first;
    if (stamp.notation !== first.notation) {
      const problem = `${field}: ${quoteValue(time)} is ${stamp.notation}, but the time on line ${first.line} is ${first.notation}`;
      throw this.#refusal(problem, line, 'Write all times in the same way.');
    }
    this.#digits = Math.max(this.#digits, stamp.digits);
    this.#magnitudes[Math.floor(Math.log10(Math.max(1, size)))] ??= { time, line };

    const factor = nsPerUnit[this.unit];
    // Small times already count from the start of the test.
    const isRelative = first.whole >= 0 && Number(first.whole) * factor < 1e15;
    const origin = isRelative ? 0 : first.whole;
    const fractionNs = Math.round(stamp.fraction * factor) - (isRelative ? 0 : Math.round(first.fraction * factor));
    const areSmall = typeof stamp.whole === 'number' && typeof origin === 'number';
    const ns = (areSmall ? size - origin : Number(BigInt(stamp.whole) - BigInt(origin))) * factor + fractionNs;
    if (Math.abs(ns) < 2 ** 52) {
      return ns;
    }
    const exact = (BigInt(stamp.whole) - BigInt(origin)) * BigInt(factor) + BigInt(fractionNs);
    if (this.#rounded.getOrInsert(Number(exact), exact) !== exact) {
      const problem = `${field}: ${quoteValue(time)} is too far from ${quoteValue(first.time)} on line ${first.line} to be kept exact`;
      throw this.#refusal(problem, line, 'Write all times in one unit, and within 104 days.');
    }
    return Number(exact);
  }

  /** The integer that `toNs` had converted to `ns` while the unit was taken to be nanoseconds. */
  integerAt(ns: number): bigint {
    const { whole } = this.#first!;
    return BigInt(ns) + BigInt(whole >= 0 && whole < 1e15 ? 0 : whole);
  }

  /**
   * Throws if the times seem to have two units: some have 13 digits or more, or are Unix seconds,
   * and the next smaller ones have at least three digits fewer.
   */
  requireOneUnit(): void {
    const isInSeconds = this.unit === 's' && this.#givenUnit === undefined;
    const present = Object.keys(this.#magnitudes).map(Number);
    for (const [position, upper] of present.entries()) {
      const lower = present[position - 1] ?? upper;
      // A test may idle for long after its start, which `--time-unit` confirms.
      const isConfirmed = this.#givenUnit !== undefined && 10 ** lower * nsPerUnit[this.unit] < 1e12;
      if (upper - lower >= 3 && upper >= (isInSeconds ? 9 : 12) && !isConfirmed) {
        const [small, large] = [this.#magnitudes[lower]!, this.#magnitudes[upper]!];
        const problem = `the time ${quoteValue(large.time)} seems to have another unit than ${quoteValue(small.time)} on line ${small.line}`;
        const remedy =
          'Write all times in one unit, and omit the end of a call that never returned. If they have one unit, name it with --time-unit.';
        throw this.#refusal(problem, large.line, remedy);
      }
    }
  }

  /**
   * Rounds a clock error up to whole ticks of the file's clock: in whole seconds, 10 and 11 may be
   * a microsecond apart. Throws if the unit is not known.
   */
  inWholeTicks(errorNs: number): number {
    const first = this.#first;
    if (errorNs === 0 || first === null) {
      return errorNs;
    }
    if (this.#knownUnit === undefined && (this.#digits === 0 || unixUnitOf(Number(first.whole)) !== 's')) {
      const problem = `--clock-error needs the unit of the time ${quoteValue(first.time)}`;
      throw this.#refusal(problem, first.line, 'Name it with --time-unit ns, us, ms or s.');
    }
    const tickNs = Math.max(1, nsPerUnit[this.unit] / 10 ** this.#digits);
    return Math.ceil(errorNs / tickNs) * tickNs;
  }
}
