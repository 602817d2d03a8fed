import { UsageError } from '../base/errors.ts';

/** Maps each option's long name, in camel case, to a function that parses its value into settings. */
type OptionReaders<Settings> = Readonly<Record<string, (text: string) => Partial<Settings>>>;

/** Parses the given options into settings. Flags without a value appear as `true` in `given`. Throws a UsageError if a value is invalid. */
export function readOptions<Settings>(
  readers: OptionReaders<Settings>,
  given: Readonly<Record<string, unknown>>,
): Partial<Settings> {
  const read = Object.entries(readers).map(([name, reader]) => {
    const value = given[name];
    return value === undefined || value === false ? {} : reader(String(value));
  });
  return Object.assign({}, ...read);
}

/** Converts an option name to its flag, such as `timeLimit` to `--time-limit`. */
export function flagOf(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

/** A commander callback that collects the values of a repeatable option. */
export function repeated(value: string, before: readonly string[] = []): readonly string[] {
  return [...before, value];
}

export function integerOption(name: string, text: string, low: number, high = Number.MAX_SAFE_INTEGER): number {
  const value = numberIn(text);
  if (Number.isSafeInteger(value) && value >= low && value <= high) return value;
  const range = high === Number.MAX_SAFE_INTEGER ? `${low} on` : `${low} to ${high}`;
  throw badOption(name, text, `a whole number from ${range}`);
}

export function numberOption(name: string, text: string, low: number, high: number): number {
  const value = numberIn(text);
  if (value >= low && value <= high) return value;
  throw badOption(name, text, `a number from ${low} to ${high}`);
}

function numberIn(text: string): number {
  return text.trim() === '' ? Number.NaN : Number(text);
}

/** Parses an amount of memory, such as `1000000`, `512M` or `2G`. */
export function memoryBytes(text: string): number {
  const [, digits, unit = ''] = /^(\d+)([kMG]?)$/.exec(text) ?? [];
  const bytes = Number(digits) * ({ k: 2 ** 10, M: 2 ** 20, G: 2 ** 30 }[unit] ?? 1);
  if (bytes > 0) return bytes;
  throw badOption('--memory', text, 'bytes, such as 1000000000, or with a unit, such as 512M or 2G');
}

export function splitList(list: string): readonly string[] {
  return list
    .split(',')
    .map((name) => name.trim())
    .filter((name) => name !== '');
}

export function badOption(name: string, text: string, expected: string): UsageError {
  return new UsageError('bad-option', `${name} ${JSON.stringify(text)}: expected ${expected}`, {
    remedy: 'The same command with --help explains its options.',
  });
}

export function givenTwice(name: string, first: unknown, second: unknown): UsageError {
  return new UsageError('bad-option', `${name} is given twice: ${first} and ${second}`, {
    remedy: 'Give it once. Options that take a list take it with commas.',
  });
}
