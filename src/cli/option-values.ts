import { bytesType, integerType, parseOption } from '../base/options.ts';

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

export function integerOption(flag: string, text: string, min: number, max?: number): number {
  return parseOption(flag, integerType(min, max), text);
}

export function memoryBytes(text: string): number {
  return parseOption('--memory', bytesType, text);
}
