// Options as data. A command declares its options in a table, from which its flags, its help, the
// types of its API and their validation all follow. One option goes by several names:
//
//   name      timeLimit               in the API and the configuration file: `timeLimit: '2m'`
//   flag      --time-limit            on the command line
//   variable  RAFT_CHAOS_TIME_LIMIT   in the environment
//   key       timeLimitMs             in the table, and after parsing: `timeLimitMs: 120000`
//
// This file has the functions that work on such tables, followed by common option types.

import * as v from 'valibot';
import { parseDurationMs, parseDurationRangeUs, type Range } from './duration.ts';
import { UsageError, unknownNameError } from './errors.ts';
import { foundText, isRecord } from './value-checks.ts';

/**
 * The type of an option. Users give an `Input`, which on the command line is a string. The rest of
 * the program sees only the `Value`.
 */
export interface OptionType<Input, Value> {
  /** The argument's name in the help, such as `duration`. Null for a flag without an argument. */
  readonly placeholder: string | null;
  /** Describes the valid values. Follows the word "expected" in error messages. */
  readonly expected: string;
  readonly input: v.GenericSchema<Input>;
  /**
   * The schema of a parsed value. Validates the result of `parse`, and values that are read back
   * from a file.
   */
  readonly value: v.GenericSchema<Value>;
  /** Whether the flag may be repeated. Its arguments are then passed to `parse` as an array. */
  readonly isRepeatable?: true;
  /** `flag` is the option's name in error messages. */
  parse(input: Input, flag: string): unknown;
  /** The inverse of `parse`. */
  format(value: Value): string;
}

export interface OptionDefinition {
  /**
   * The option's name in the API and the configuration file, such as `timeLimit`. The flag,
   * `--time-limit`, follows from it.
   */
  readonly name: string;
  readonly type: OptionType<unknown, unknown>;
  readonly description: string;
  /** The heading under which the help lists the option. */
  readonly group?: string;
  readonly default?: unknown;
  /** Describes a default that depends on other options. */
  readonly defaultDescription?: string;
  /** If set, the only backend (Docker or simulation) that supports the option. */
  readonly backend?: 'docker' | 'sim';
}

/**
 * A table of option definitions, whose keys, such as `timeLimitMs`, are also those of the parsed
 * values.
 */
export type OptionTable = Readonly<Record<string, OptionDefinition>>;

/** The unparsed options that users may pass for an `OptionTable`. */
export type InputOf<Table extends OptionTable> = {
  readonly [Key in keyof Table as Table[Key]['name']]?: v.InferInput<Table[Key]['type']['input']> | undefined;
};

/** The parsed option values for an `OptionTable`. */
export type ValuesOf<Table extends OptionTable> = {
  readonly [Key in keyof Table]?: v.InferOutput<Table[Key]['type']['value']>;
};

/** The parsed option values for an `OptionTable`, with defaults filled in. */
export type WithDefaults<Table extends OptionTable> = ValuesOf<Table> & {
  readonly [Key in keyof Table as Table[Key] extends { default: unknown } ? Key : never]: v.InferOutput<
    Table[Key]['type']['value']
  >;
};

/**
 * Parses options. Those that are undefined count as absent. Throws a UsageError for an unknown name
 * or an invalid value.
 */
export function parseOptions<Table extends OptionTable>(table: Table, input: InputOf<Table>): ValuesOf<Table> {
  const entries = Object.entries<unknown>(input).flatMap(([name, value]) => {
    const found = Object.entries(table).find(([, option]) => option.name === name);
    if (found === undefined) {
      throw unknownNameError('bad-option', 'option', name, optionNames(table));
    }
    const [key, { type }] = found;
    return value === undefined ? [] : [[key, parseOption(flagOf(name), type, value)]];
  });
  return Object.fromEntries(entries);
}

/** Parses one option. Throws a UsageError that names `flag` if the input is invalid. */
export function parseOption<Input, Value>(flag: string, type: OptionType<Input, Value>, input: unknown): Value {
  const given = v.safeParse(type.input, input);
  const result = given.success ? v.safeParse(type.value, type.parse(given.output, flag)) : given;
  if (result.success) {
    return result.output;
  }
  throw badOption(flag, input, type.expected);
}

/**
 * Picks the values of the options that the table defines, and fills in defaults for the missing
 * ones.
 */
export function withDefaults<Table extends OptionTable>(
  table: Table,
  values: NoInfer<ValuesOf<Table>>,
): WithDefaults<Table> {
  const entries = Object.entries(table).map(([key, option]) => [
    key,
    values[key] === undefined ? option.default : values[key],
  ]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** Converts parsed option values back to the form in which users pass them. */
export function formatOptions<Table extends OptionTable>(table: Table, values: ValuesOf<Table>): InputOf<Table> {
  const entries = Object.entries(table).flatMap(([key, { name, type }]) =>
    values[key] === undefined ? [] : [[name, type.format(values[key])]],
  );
  return Object.fromEntries(entries);
}

/** Converts parsed values to command-line arguments. */
export function argsOf<Table extends OptionTable>(table: Table, values: NoInfer<ValuesOf<Table>>): string[] {
  return Object.entries(table).flatMap(([key, { name, type }]) => {
    const flag = flagOf(name);
    const value = values[key];
    if (value === undefined) {
      return [];
    }
    if (type.placeholder === null) {
      return value === true ? [flag] : [];
    }
    if (type.isRepeatable && isRecord(value)) {
      return formatPairs(value as Record<string, string>).flatMap((pair) => [flag, pair]);
    }
    return [flag, type.format(value)];
  });
}

export function optionNames(table: OptionTable): string[] {
  return Object.values(table).map(({ name }) => name);
}

/** Converts an option's name to its flag, such as `timeLimit` to `--time-limit`. */
export function flagOf(name: string): string {
  return `--${name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`)}`;
}

/**
 * Converts an option's name to its environment variable, such as `timeLimit` to
 * `RAFT_CHAOS_TIME_LIMIT`.
 */
export function envNameOf(name: string): string {
  const words = flagOf(name).slice('--'.length).split('-');
  return `RAFT_CHAOS_${words.join('_').toUpperCase()}`;
}

/** Puts all options of a table under one heading of the help. */
export function inGroup<Table extends OptionTable>(group: string, table: Table): Table {
  return Object.fromEntries(Object.entries(table).map(([key, option]) => [key, { ...option, group }])) as Table;
}

/** Describes an option's default for the help and the reference page. Undefined if it has none. */
export function describeDefault({ type, default: value, defaultDescription }: OptionDefinition): string | undefined {
  if (defaultDescription !== undefined || value === undefined || value === false) {
    return defaultDescription;
  }
  return `${type.format(value)}${type.placeholder === 'duration' ? ' s' : ''}`;
}

function badOption(flag: string, found: unknown, expected: string): UsageError {
  return new UsageError('bad-option', `${flag} ${foundText(found)}: expected ${expected}`, {
    remedy: 'See --help-all for the options.',
  });
}

export function givenTwice(flag: string, first: unknown, second: unknown): UsageError {
  return new UsageError('bad-option', `${flag} is given twice: ${first} and ${second}`, {
    remedy: 'Give the option only once. Separate the items of a list with commas.',
  });
}

/**
 * Parses pairs such as `keys=6`. Throws a UsageError if one is malformed, or if a name has two
 * different values.
 */
export function parsePairs(flag: string, pairs: readonly string[]): Record<string, string> {
  const values = new Map<string, string>();
  for (const pair of pairs) {
    const [, name, value] = /^([^=]+)=(.*)$/s.exec(pair) ?? [];
    if (name === undefined || value === undefined) {
      throw badOption(flag, pair, 'NAME=VALUE');
    }
    if (values.has(name) && values.get(name) !== value) {
      throw givenTwice(`${flag} ${name}`, values.get(name), value);
    }
    values.set(name, value);
  }
  return Object.fromEntries(values);
}

export function formatPairs(values: Readonly<Record<string, string | number | undefined>>): string[] {
  return Object.entries(values).flatMap(([name, value]) => (value === undefined ? [] : `${name}=${value}`));
}

/**
 * Whether a value could name a program, a file or a host. Only booleans, numbers, durations and
 * ranges such as `50ms..100ms` cannot.
 */
export function isFreeText(value: string): boolean {
  return !/^(|true|false|\d+(\.\d+)?(ms|s)?(\.\.\d+(\.\d+)?(ms|s)?)?)$/.test(value);
}

export const numberOrString = v.union([v.number(), v.string()]);

export function numberType(min: number, max: number): OptionType<number | string, number> {
  return {
    placeholder: 'number',
    expected: `a number from ${min} to ${max}`,
    input: numberOrString,
    value: v.pipe(v.number(), v.minValue(min), v.maxValue(max)),
    parse: (input) => (String(input).trim() === '' ? Number.NaN : Number(input)),
    format: String,
  };
}

export function integerType(min: number, max = Number.MAX_SAFE_INTEGER): OptionType<number | string, number> {
  const type = numberType(min, max);
  const range = max === Number.MAX_SAFE_INTEGER ? `of at least ${min}` : `from ${min} to ${max}`;
  return { ...type, expected: `an integer ${range}`, value: v.pipe(type.value, v.integer()) };
}

/** A duration, given in seconds or with a unit, such as `500ms`. Its value is in milliseconds. */
export function durationType(minMs: 0 | 1): OptionType<number | string, number> {
  return {
    placeholder: 'duration',
    expected: minMs === 0 ? 'a duration' : 'a duration longer than 0',
    input: numberOrString,
    value: v.pipe(v.number(), v.finite(), v.minValue(minMs)),
    parse: (input, flag) => parseDurationMs(String(input), flag),
    format: (durationMs) => String(durationMs / 1000),
  };
}

export function rangeSchema(min: number): v.GenericSchema<Range> {
  const bound = v.pipe(v.number(), v.finite(), v.minValue(min));
  return v.pipe(v.strictTuple([bound, bound]), v.readonly()) as v.GenericSchema<Range>;
}

/** A duration or a range of durations, such as `300ms..600ms`. Its bounds are in milliseconds. */
export const durationRangeType: OptionType<number | string, Range> = {
  placeholder: 'range',
  expected: 'a duration longer than 0, or a range of them',
  input: numberOrString,
  value: rangeSchema(1),
  parse: (input, flag) => parseDurationRangeUs(String(input), flag).map((boundUs) => Math.round(boundUs / 1000)),
  // If the bounds are equal, only one is printed.
  format: (rangeMs) => [...new Set(rangeMs)].map((boundMs) => boundMs / 1000).join('..'),
};

export function choiceType<const Choice extends string>(choices: readonly Choice[]): OptionType<Choice, Choice> {
  return {
    placeholder: choices.join('|'),
    expected: `one of ${choices.join(', ')}`,
    // Accept any string here, so that `parse` can reject a typo and suggest a similar choice.
    input: v.custom<Choice>((input) => typeof input === 'string'),
    value: v.picklist(choices),
    parse: (input, flag) => {
      if (choices.includes(input)) {
        return input;
      }
      throw unknownNameError('bad-option', flag, input, choices);
    },
    format: String,
  };
}

export function stringType(placeholder: string): OptionType<string, string> {
  return { placeholder, expected: 'a string', input: v.string(), value: v.string(), parse: String, format: String };
}

/** An array of strings, or one string with commas between them. */
export const listType: OptionType<string | readonly string[], readonly string[]> = {
  placeholder: 'list',
  expected: 'a list of strings',
  input: v.union([v.string(), v.array(v.string())]),
  value: v.array(v.string()),
  parse: (input) => {
    const items = [input].flat().flatMap((list) => list.split(','));
    return items.map((item) => item.trim()).filter((item) => item !== '');
  },
  format: (items) => items.join(','),
};

export const booleanType: OptionType<boolean, boolean> = {
  placeholder: null,
  expected: 'true or false',
  input: v.boolean(),
  value: v.boolean(),
  parse: Boolean,
  format: String,
};

const bytesPerUnit: Readonly<Record<string, number>> = { '': 1, k: 1 << 10, M: 1 << 20, G: 1 << 30 };

export const bytesType: OptionType<number | string, number> = {
  ...integerType(1),
  placeholder: 'bytes',
  expected: 'a number of bytes, such as 1000000000, 512M or 2G',
  parse: (input) => {
    const match = /^(\d+)([kMG]?)$/.exec(String(input));
    if (match === null) {
      return Number.NaN;
    }
    const [, digits, unit] = match;
    return Number(digits) * bytesPerUnit[unit!]!;
  },
};
