// The options of `check`, most of which `shrink` shares. The command-line flags, the API's types
// and docs/reference/command-line.md are all derived from these tables.

import { statSync } from 'node:fs';
import * as v from 'valibot';
import { UsageError } from '../../base/errors.ts';
import {
  booleanType,
  bytesType,
  choiceType,
  durationType,
  flagOf,
  type InputOf,
  inGroup,
  integerType,
  listType,
  type OptionTable,
  type OptionType,
  parsePairs,
  stringType,
  type ValuesOf,
  withDefaults,
} from '../../base/options.ts';
import type { CheckerOptions } from '../../controller/check/checker-options.ts';
import { parseEdn } from '../../history/formats/edn.ts';
import { historyFormats } from '../../history/formats/format.ts';
import { parseJson } from '../../history/formats/json.ts';
import type { ReadOptions } from '../../history/history-builder.ts';
import { LocatedError } from '../../history/located-error.ts';
import { timeUnits } from '../../history/times.ts';
import type { Workload } from '../../workload/workload.ts';

/**
 * Any value. A string is read as EDN or JSON if it can be, so `0` is a number and `"0"` a string.
 */
const valueType: OptionType<unknown, unknown> = {
  placeholder: 'value',
  expected: 'a value',
  input: v.unknown(),
  value: v.unknown(),
  parse: (input) => (typeof input === 'string' ? parseValue(input) : input),
  format: JSON.stringify,
};

/** JSON comes first, because EDN would take the `:1` of `{"x":1}` for a keyword. */
function parseValue(text: string): unknown {
  for (const parse of [parseJson, parseEdn]) {
    try {
      return parse(text);
    } catch (thrown) {
      if (!(thrown instanceof SyntaxError || thrown instanceof LocatedError)) {
        throw thrown;
      }
    }
  }
  return text;
}

/** The options that override the checkers of a stored run. */
export const checkerOptions = {
  checker: { name: 'checker', type: stringType('name'), description: 'the checker; see `raft-chaos list checkers`' },
  model: {
    name: 'model',
    type: stringType('name'),
    description: 'check linearizability against this model; see `raft-chaos list models`',
  },
  partial: {
    name: 'partial',
    type: booleanType,
    description: 'the file is an excerpt, so what happened before and after it is unknown',
  },
  initial: {
    name: 'initial',
    type: valueType,
    description:
      'the initial value of each object; if the history has keys, each can have its own value, as in {"x":1,"y":2}',
  },
  nilRead: {
    name: 'nilRead',
    type: choiceType(['absent', 'unknown']),
    description: 'whether a read of nil means that the key is absent or that the result is unknown',
  },
  failedCas: {
    name: 'failedCas',
    type: { ...choiceType(['value-differed', 'never-happened']), placeholder: 'meaning' },
    description: 'what a failed cas or acquire means: value-differed or never-happened',
  },
  total: {
    name: 'totalAmount',
    type: integerType(0),
    description: 'bank: the total of all accounts',
    defaultDescription: 'the total on which the reads agree',
  },
  negativeBalances: { name: 'negativeBalances', type: booleanType, description: 'bank: balances may be negative' },
  atLeastOnce: {
    name: 'atLeastOnce',
    type: booleanType,
    description: 'unordered-queue, total-queue: duplicates are allowed',
  },
  consistencyModels: {
    name: 'consistencyModels',
    type: listType,
    description: 'transactions: the consistency models to check against, such as serializable',
  },
  anomalies: {
    name: 'anomalies',
    type: listType,
    description: 'transactions: the forbidden anomalies, such as G1,G-single',
  },
} as const satisfies OptionTable;

export const limitOptions = {
  memoryBytes: {
    name: 'memory',
    type: bytesType,
    description: 'linearizability: the memory limit of the search, such as 2G',
    defaultDescription: 'three quarters of the free memory',
  },
  timeMs: {
    name: 'time',
    type: durationType(0),
    description: 'linearizability, transactions: the time limit of the search',
    defaultDescription: 'none',
  },
} as const satisfies OptionTable;

/** The options that apply to a history file, but not to a run's folder. */
export const fileOptions = {
  format: {
    name: 'format',
    type: { ...choiceType(['auto', ...historyFormats]), placeholder: 'name' },
    description: `the format of the file: ${historyFormats.join(', ')}`,
    default: 'auto',
  },
  rename: {
    name: 'rename',
    type: listType,
    description:
      'rename fields, functions and types in the file, as in output=result,debit=transfer; latency= drops that field',
  },
  clockErrorMs: {
    name: 'clockError',
    type: durationType(0),
    description: 'the maximum clock skew between the machines that wrote the file, such as 10ms',
  },
  timeUnit: {
    name: 'timeUnit',
    type: { ...choiceType(timeUnits), placeholder: 'unit' },
    description: 'the unit of the times in the file: ns, us, ms or s',
  },
  ambiguousCells: {
    name: 'ambiguousCells',
    type: { ...choiceType(['text', 'parsed']), placeholder: 'reading' },
    description: 'CSV: whether a cell such as none or 1.10 that has two readings is text or parsed',
  },
} as const satisfies OptionTable;

export const historyOptions = {
  ...inGroup('Checker', checkerOptions),
  ...inGroup('Limits', limitOptions),
  ...inGroup('History file', fileOptions),
};
export type HistoryValues = ValuesOf<typeof historyOptions>;

/** A copy of the type of `run --workload`. Importing the original would load the whole harness. */
const workloadType: OptionType<string | Workload, string | Workload> = {
  ...stringType('file'),
  input: v.custom(() => true),
  value: v.custom(() => true),
  parse: (input) => input,
  format: String,
};

export const checkOptions = {
  workload: {
    name: 'workload',
    type: workloadType,
    description: "the module of the run's workload, if it is user-defined",
  },
  ...historyOptions,
  report: { name: 'report', type: stringType('file'), description: 'write an HTML report to this file' },
} as const satisfies OptionTable;

export type CheckOptions = InputOf<typeof checkOptions>;
export type CheckValues = ValuesOf<typeof checkOptions>;

/**
 * Converts options to a request for the checkers. The format is excluded, because it may depend on
 * the file.
 */
export function checkRequestOf(values: HistoryValues): Omit<CheckerOptions, 'format'> {
  const given = Object.entries(withDefaults({ ...checkerOptions, ...limitOptions }, values));
  // Drop boolean flags that are off. `initial` is not such a flag: `false` is a valid value for it.
  return Object.fromEntries(given.filter(([key, value]) => value !== false || key === 'initial'));
}

export function readOptionsOf({
  rename = [],
  partial = false,
  clockErrorMs = 0,
  timeUnit,
  ambiguousCells,
}: HistoryValues): ReadOptions {
  const pairs = parsePairs(
    '--rename',
    rename.map((pair) => pair.replace(/\s*=\s*/, '=')),
  );
  return {
    renaming: new Map(Object.entries(pairs)),
    isPartial: partial,
    clockErrorNs: 1e6 * clockErrorMs,
    timeUnit,
    ambiguousCells,
    keepsFileTimes: true,
  };
}

/**
 * Throws a UsageError if one of the options in `table` is set, because they apply only to
 * `subject`.
 */
export function rejectOptions(table: OptionTable, values: Readonly<Record<string, unknown>>, subject: string): void {
  for (const [key, option] of Object.entries(table)) {
    if (values[key] === undefined || values[key] === (option.default ?? false)) {
      continue;
    }
    const flag = flagOf(option.name);
    throw new UsageError('bad-option', `${flag} applies only to ${subject}`, { remedy: `Omit ${flag}.` });
  }
}

/**
 * Whether the path is a folder, and therefore a stored run. Throws a UsageError if the path does
 * not exist.
 */
export function isFolder(path: string): boolean {
  if (path === '-') {
    return false;
  }
  const stats = statSync(path, { throwIfNoEntry: false });
  if (stats !== undefined) {
    return stats.isDirectory();
  }
  throw new UsageError('no-history', `there is no file or folder ${path}`, {
    remedy: 'Pass the folder of a run, such as runs/latest, or a history file.',
  });
}
