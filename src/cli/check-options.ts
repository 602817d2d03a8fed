import { statSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { parseDurationMs } from '../base/duration.ts';
import { UsageError } from '../base/errors.ts';
import type { Semantics } from '../checker/linearizability/model.ts';
import type { JudgeRequest } from '../controller/named-checkers.ts';
import { parseEdn } from '../history/formats/edn.ts';
import { EdnError } from '../history/formats/edn-values.ts';
import { type HistoryFormat, historyFormats } from '../history/formats/format.ts';
import type { FileMeaning } from '../history/read-file.ts';
import { readLogPatterns } from './log-pattern-file.ts';
import { integerOption, memoryBytes, readOptions, splitList } from './option-values.ts';

/** Adds the options that control how a history is checked. */
export function addJudgeOptions(command: Command): Command {
  return command
    .option('--checker <name>', 'only this checker; see `raft-chaos list checkers`')
    .option('--model <name>', 'the model or promise that the history must satisfy; see `raft-chaos list models`')
    .addOption(new Option('--format <format>', 'of the file').choices(['auto', ...historyFormats]).default('auto'))
    .option(
      '--rename <names>',
      'of fields, functions and types in the file: output=result,client=process,debit=transfer',
    )
    .option('--partial', 'the file is an excerpt: what had been written before it is not known')
    .option('--initial <value>', 'what each object holds at first; with keys, also {"x":1,"y":2}')
    .addOption(
      new Option('--nil-read <meaning>', 'the meaning of a read that found nil').choices(['absent', 'unknown']),
    )
    .addOption(
      new Option('--failed-cas <meaning>', 'the meaning of a cas that failed, or an acquire that was refused').choices([
        'value-differed',
        'never-happened',
      ]),
    )
    .option('--group-size <keys>', 'long-fork: how many keys each read asks for')
    .option('--total-amount <amount>', 'bank: the total of all accounts; that of the first read unless given')
    .option('--negative-balances', 'bank: accounts may hold less than nothing')
    .option('--at-least-once', 'queue, total-queue: elements may come out again')
    .option('--log-patterns <file>', 'logs: a JSON list of what no node should print, as {"kind","pattern","except"}')
    .option(
      '--consistency-models <names>',
      'the consistency models to check transactions against, such as serializable',
    )
    .option('--anomalies <names>', 'of transactions: the anomalies that must not be, such as G1,G-single')
    .option('--memory <bytes>', 'the memory for the search, such as 2G; three quarters of the free memory unless given')
    .option('--time <seconds>', 'how long the search may take; no limit unless given');
}

/**
 * Maps each checking option to a function that parses its value into checker settings. `--format` and `--rename` are excluded, because they only
 * control how a file is read.
 */
const readers = {
  checker: (checker) => ({ checker }),
  model: (model) => ({ model }),
  partial: () => ({ partial: true }),
  initial: (text) => ({ initial: valueOfText(text) }),
  nilRead: (meaning) => ({ nilRead: meaning as Semantics['nilRead'] }),
  failedCas: (meaning) => ({ failedCas: meaning as Semantics['failedCas'] }),
  groupSize: (text) => ({ groupSize: integerOption('--group-size', text, 2) }),
  totalAmount: (text) => ({ total: integerOption('--total-amount', text, 0) }),
  negativeBalances: () => ({ negativeBalances: true }),
  atLeastOnce: () => ({ atLeastOnce: true }),
  logPatterns: (path) => ({ logPatterns: readLogPatterns(path) }),
  consistencyModels: (list) => ({ consistencyModels: splitList(list) }),
  anomalies: (list) => ({ anomalies: splitList(list) }),
  memory: (text) => ({ memoryBytes: memoryBytes(text) }),
  time: (text) => ({ timeMs: parseDurationMs(text, '--time') }),
} satisfies Readonly<Record<string, (text: string) => Partial<JudgeRequest>>>;

/** The options added by `addJudgeOptions`, as parsed by Commander. */
export type JudgeArguments = {
  readonly format: HistoryFormat | 'auto';
  readonly rename?: string;
} & { readonly [name in keyof typeof readers]?: string | boolean };

/** The options of the `check` command, as parsed by Commander. */
export type CheckArguments = JudgeArguments & {
  readonly workload?: string;
  readonly report?: string;
  readonly clockError?: string;
  readonly json?: boolean;
};

/**
 * Parses the options that control how a history is checked. The format is excluded, because it may depend on the file. Throws a UsageError if an
 * option is invalid.
 */
export function resolveCheckOptions(given: JudgeArguments): Omit<JudgeRequest, 'format'> {
  return readOptions<JudgeRequest>(readers, given);
}

/** Returns the checking options that were passed to this command, as arguments for `raft-chaos check`. */
export function judgeWords(command: Command): string[] {
  return command.options.flatMap((option) => {
    const value: unknown = command.getOptionValue(option.attributeName());
    if (!Object.hasOwn(readers, option.attributeName()) || value === undefined) return [];
    return [`--${option.name()}`, ...(value === true ? [] : [String(value)])];
  });
}

/**
 * Whether any option was given that changes how a history is checked, such as `--model`. If so, a stored run is not simply rechecked with its
 * original checks. `--time` and `--memory` do not count.
 */
export function asksForOther({ memory, time, ...others }: JudgeArguments): boolean {
  return Object.entries(others).some(([name, value]) => Object.hasOwn(readers, name) && value !== undefined);
}

/** Parses the options that control how a history file is interpreted, such as `--rename`. Throws a UsageError if an option is invalid. */
export function fileMeaning({ rename, partial }: JudgeArguments): FileMeaning {
  const renaming = new Map<string, string>();
  for (const pair of rename?.split(',') ?? []) {
    const [, theirs, ours] = /^\s*([^=]+?)\s*=\s*(.*?)\s*$/.exec(pair) ?? [];
    if (theirs === undefined || ours === undefined) {
      throw new UsageError('bad-option', `--rename: expected THEIRS=OURS, found ${JSON.stringify(pair)}`, {
        remedy: 'Give pairs with commas between them, such as --rename output=result,client=process.',
      });
    }
    renaming.set(theirs, ours);
  }
  return { renaming, isPartial: partial === true };
}

/** Parses an EDN or JSON value, such as `0`, `nil` or `"0"`. Anything else is treated as a literal string. */
function valueOfText(text: string): unknown {
  if (text === 'null') return null;
  try {
    return parseEdn(text);
  } catch (thrown) {
    if (thrown instanceof EdnError) return text;
    throw thrown;
  }
}

/** Whether the path is a folder, and therefore a stored run. Throws a UsageError if the path does not exist. */
export function isFolder(path: string): boolean {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found !== undefined) return found.isDirectory();
  throw new UsageError('no-history', `there is no file or folder ${path}`, {
    remedy: 'Name the folder of a run, such as runs/latest, or a history file.',
  });
}
