/**
 * A timestamp as it appears in the file, in an unknown unit. Timestamps from the same file are
 * comparable.
 */
export type Timestamp = number | bigint;

/**
 * Parses a timestamp: a number, a numeric string or an ISO 8601 string (UTC unless it specifies a
 * time zone). Returns null for anything else.
 */
export function parseTimestamp(time: unknown): Timestamp | null {
  if (typeof time === 'number') {
    return Number.isFinite(time) ? time : null;
  }
  if (typeof time === 'bigint') {
    return time;
  }
  if (typeof time !== 'string') {
    return null;
  }

  const text = time.trim();
  if (/^-?\d+$/.test(text)) {
    return Number.isSafeInteger(Number(text)) ? Number(text) : BigInt(text);
  }
  if (/^-?\d+\.\d+$/.test(text)) {
    return Number(text);
  }
  return parseIsoNs(text);
}

const isoDate = /(\d{4})-(\d\d)-(\d\d)/;
const isoTime = /(\d\d):(\d\d)(?::(\d\d)(?:[.,](\d{1,9})\d*)?)?/;
const isoZone = /Z|([+-])(\d\d):?(\d\d)?/;
/**
 * Such as `2026-01-31T12:00:00.123456+01:00`. The seconds, their fraction and the zone are
 * optional.
 */
const isoDateTime = new RegExp(`^${isoDate.source}[T ]${isoTime.source}\\s*(?:${isoZone.source})?$`, 'i');

/** Nanoseconds since the Unix epoch, or null if the text is not an ISO 8601 date and time. */
function parseIsoNs(text: string): bigint | null {
  const parts = isoDateTime.exec(text);
  if (parts === null) {
    return null;
  }
  const [, year, month, day, hours, minutes, seconds = 0, fraction = '', sign, zoneHours = 0, zoneMinutes = 0] = parts;
  if (Number(month) < 1 || Number(month) > 12 || Number(day) < 1 || Number(day) > 31) {
    return null;
  }

  const offsetMinutes = (sign === '-' ? -1 : 1) * (Number(zoneHours) * 60 + Number(zoneMinutes));
  const days = daysSince1970(Number(year), Number(month), Number(day));
  const utcMinutes = (days * 24 + Number(hours)) * 60 + Number(minutes) - offsetMinutes;
  return BigInt(utcMinutes * 60 + Number(seconds)) * 1_000_000_000n + BigInt(fraction.padEnd(9, '0'));
}

/**
 * Days since the Unix epoch in the Gregorian calendar. The calculation starts each year in March,
 * so that a leap day falls at the end of the year.
 */
function daysSince1970(year: number, month: number, day: number): number {
  const shifted = month > 2 ? year : year - 1;
  const leapDays = Math.floor(shifted / 4) - Math.floor(shifted / 100) + Math.floor(shifted / 400);
  const monthsSinceMarch = (month + 9) % 12;
  // From March on, every five months have 153 days: 31, 30, 31, 30 and 31.
  const dayOfYear = Math.floor((153 * monthsSinceMarch + 2) / 5) + day - 1;
  const daysBefore1970 = 719_468;
  return 365 * shifted + leapDays + dayOfYear - daysBefore1970;
}

/**
 * The time unit used by a file. For Unix timestamps, the unit is inferred from their magnitude.
 * Other timestamps are taken as seconds if they are fractional, and otherwise as nanoseconds, as in
 * Jepsen histories.
 */
export class Timescale {
  readonly #originInFile: Timestamp;
  readonly #nsPerUnit: number;
  readonly #allowsFractions: boolean;

  /** `first` is the earliest known timestamp in the file. The unit is inferred from it. */
  constructor(first: Timestamp, hasFractions = isFraction(first)) {
    const epoch = epochUnits.find(
      ({ from, to, allowsIntegers }) => first >= from && first < to && (allowsIntegers || hasFractions),
    );
    // Unix times and negative times are measured from the first timestamp. Other times are already
    // relative to the start of the test.
    this.#originInFile = epoch !== undefined || first < 0 ? first : 0;
    this.#nsPerUnit = epoch?.nsPerUnit ?? (hasFractions ? 1e9 : 1);
    this.#allowsFractions = hasFractions || epoch !== undefined;
  }

  /**
   * Whether a timestamp is consistent with the assumed unit. For example, nanoseconds cannot be
   * fractional.
   */
  fits(timestamp: Timestamp): boolean {
    return this.#allowsFractions || !isFraction(timestamp);
  }

  /** Converts a timestamp to nanoseconds since the start of the history. */
  toNs(timestamp: Timestamp): number {
    const elapsed =
      typeof timestamp === 'number' && typeof this.#originInFile === 'number'
        ? timestamp - this.#originInFile
        : difference(timestamp, this.#originInFile);
    return this.#nsPerUnit === 1 ? elapsed : Math.round(elapsed * this.#nsPerUnit);
  }

  /** Converts nanoseconds since the start of the history to a timestamp in the file's unit. */
  fromNs(ns: number): number {
    return Number(this.#originInFile) + ns / this.#nsPerUnit;
  }
}

function isFraction(timestamp: Timestamp): boolean {
  return typeof timestamp === 'number' && !Number.isInteger(timestamp);
}

/**
 * The possible units for Unix timestamps: seconds, milliseconds, microseconds and nanoseconds. A
 * unit is chosen if it puts the timestamp between the years 2017 (`from`) and 2039 (`to`). Seconds
 * are chosen only for fractional timestamps, because an integer such as 1,700,000,000 more often
 * means 1.7 seconds into a test, in nanoseconds.
 */
const epochUnits = [
  { from: 1.5e9, to: 2.2e9, nsPerUnit: 1e9, allowsIntegers: false },
  { from: 1.5e12, to: 2.2e12, nsPerUnit: 1e6, allowsIntegers: true },
  { from: 1.5e15, to: 2.2e15, nsPerUnit: 1e3, allowsIntegers: true },
  { from: 1.5e18, to: 2.2e18, nsPerUnit: 1, allowsIntegers: true },
] as const;

function difference(a: Timestamp, b: Timestamp): number {
  const isExact = (typeof a === 'bigint' || Number.isInteger(a)) && (typeof b === 'bigint' || Number.isInteger(b));
  return isExact ? Number(BigInt(a) - BigInt(b)) : Number(a) - Number(b);
}
