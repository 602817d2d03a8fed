// The checkers that `--checker` can name. `--model` is a parameter of the linearizability checker.
// An option that the chosen checker does not use is refused, because ignoring it could give a wrong
// verdict.

import { UsageError, unknownNameError } from '../../base/errors.ts';
import type { StreamChecker } from '../../checker/analyze.ts';
import { type Checker, independently } from '../../checker/compose.ts';
import { checkListAppend } from '../../checker/elle/check.ts';
import { checkLogs } from '../../checker/health/log-patterns.ts';
import { invariants } from '../../checker/invariants/registry.ts';
import { getModel, models } from '../../checker/linearizability/check.ts';
import type { SequentialModel } from '../../checker/linearizability/model.ts';
import { checkOffsets, offsetsVocabulary } from '../../checker/log/offsets.ts';
import { checkTotalOrder, totalOrderVocabulary } from '../../checker/log/total-order.ts';
import { checkWatch, watchVocabulary } from '../../checker/log/watch.ts';
import { checkOpenLinearizability, checkOpenRwRegister } from '../../checker/meanings.ts';
import type { Operation } from '../../history/operation.ts';
import { type CheckerOptions, type OptionName, optionFlags } from './checker-options.ts';
import { isNilOpen, withOwnFailures } from './format-meanings.ts';
import { createBudget } from './search-limits.ts';

export interface NamedChecker {
  readonly name: string;
  readonly aliases?: readonly string[];
  readonly summary: string;
  /**
   * The names (`f`) of the operations that the checker supports. Empty for linearizability, where
   * the model defines them.
   */
  readonly functions: readonly string[];
  readonly options: readonly OptionName[];
  checker(request: CheckerOptions): Checker;
  /**
   * Returns a checker that needs only one pass, so that the history need not fit into memory, or
   * undefined if a history that begins with `head` cannot be checked that way.
   */
  streamChecker?(request: CheckerOptions, head: readonly Operation[]): StreamChecker | undefined;
}

/** Requires `model` in its options. `checkHistory` infers a model if the user gave none. */
export const linearizability: NamedChecker = {
  name: 'linearizability',
  summary: 'each operation takes effect atomically, according to --model',
  functions: [],
  options: ['model', 'initial', 'nilRead', 'failedCas', 'partial', 'memoryBytes', 'timeMs'],
  checker: (request) => {
    const model = getModel(request.model!);
    const { partial, initial, nilRead = 'absent', failedCas } = request;
    if (partial && initial !== undefined) {
      throw new UsageError('bad-option', '--partial says that the initial state is unknown, but --initial gives it', {
        remedy: 'Remove one of them.',
      });
    }
    return (history) => {
      const options = { semantics: { initial, nilRead, failedCas }, partial, budget: createBudget(request) };
      const own = failedCas === undefined ? withOwnFailures(history, request) : history;
      return checkOpenLinearizability(own, model, options, isNilOpen(history, model, request));
    };
  },
};

/** For each model, the options of the linearizability checker that it does not support. */
const unsupportedByModel: Readonly<Record<string, readonly OptionName[]>> = {
  mutex: ['initial'],
  'fifo-queue': ['partial'],
};

export const namedCheckers: readonly NamedChecker[] = [
  {
    name: 'total-order',
    summary: 'every node delivers the same messages in the same order',
    ...ofLog(totalOrderVocabulary, checkTotalOrder),
  },
  {
    name: 'log',
    summary: 'consumers poll every acknowledged record at its offset, without skipping or going back',
    ...ofLog(offsetsVocabulary, checkOffsets),
  },
  {
    name: 'watch',
    summary: 'watchers get every change once, in order, and a whole revision at a time',
    ...ofLog(watchVocabulary, checkWatch),
  },
  linearizability,
  ...invariants,
  {
    name: 'logs',
    summary: 'the node logs of a run show no crash',
    functions: [],
    options: [],
    checker: logChecker,
  },
  {
    name: 'list-append',
    summary: 'transactions that read and append to lists show no forbidden anomaly',
    options: ['partial', 'consistencyModels', 'anomalies', 'timeMs'],
    ...ofTransactions(checkListAppend),
  },
  {
    name: 'rw-register',
    summary: 'transactions that read and write registers show no forbidden anomaly',
    options: ['initial', 'partial', 'consistencyModels', 'anomalies', 'timeMs'],
    ...ofTransactions(checkOpenRwRegister),
  },
];

/** Returns the checker that the user asked for, or undefined if it must be inferred. */
export function requestedChecker({ checker, model }: CheckerOptions): NamedChecker | undefined {
  if (model !== undefined && !findNamed(models, model) && findNamed(namedCheckers, model)) {
    throw new UsageError('unknown-model', `${model} is a checker, not a model of linearizability`, {
      remedy: `Use --checker ${model}.`,
    });
  }
  if (checker !== undefined) {
    return getChecker(checker);
  }
  return model === undefined ? undefined : linearizability;
}

/**
 * Returns the checker with this name or alias. Throws an `unknown-checker` UsageError otherwise.
 */
export function getChecker(name: string): NamedChecker {
  const checker = findNamed(namedCheckers, name);
  if (checker !== undefined) {
    return checker;
  }
  const names = namedCheckers.map((known) => known.name);
  const hint = findNamed(models, name) ? `To check linearizability, use --model ${name}.` : '';
  throw unknownNameError('unknown-checker', 'checker', name, names, hint);
}

function findNamed<Entry extends NamedChecker | SequentialModel>(
  entries: readonly Entry[],
  name: string,
): Entry | undefined {
  return entries.find((entry) => entry.name === name || entry.aliases?.includes(name));
}

/** Whether the checker, with the request's model, honours an option. */
export function supportsOption(checker: NamedChecker, { model }: CheckerOptions, option: OptionName): boolean {
  const excluded = checker === linearizability ? unsupportedByModel[getModel(model!).name] : undefined;
  return checker.options.includes(option) && !excluded?.includes(option);
}

/** Throws a `bad-option` UsageError for an option that the checker or its model would ignore. */
export function rejectUnsupportedOptions(checker: NamedChecker, request: CheckerOptions): void {
  const subject = checker === linearizability ? getModel(request.model!).name : checker.name;

  for (const option of Object.keys(optionFlags) as OptionName[]) {
    if (request[option] !== undefined && !supportsOption(checker, request, option)) {
      const supporting = namedCheckers.filter(({ options }) => options.includes(option)).map(({ name }) => name);
      throw new UsageError('bad-option', `${subject} does not support ${optionFlags[option]}`, {
        remedy: `Remove it, or use --checker with one of: ${supporting.join(', ')}.`,
      });
    }
  }
}

/** The flags that select a checker for the operation `f`, such as `--model mutex`. */
export function flagsSupporting(f: string): readonly string[] {
  return [
    ...namedCheckers.filter(({ functions }) => functions.includes(f)).map(({ name }) => `--checker ${name}`),
    ...models.filter(({ functions }) => functions.includes(f)).map(({ name }) => `--model ${name}`),
  ];
}

function logChecker({ logs: nodeLogs }: CheckerOptions): Checker {
  if (nodeLogs !== undefined) {
    return () => checkLogs(nodeLogs);
  }
  throw new UsageError('no-logs', 'the logs checker requires node logs, which a history file does not have', {
    remedy: 'Pass a run folder, such as runs/latest.',
  });
}

function ofLog({ functions }: Pick<NamedChecker, 'functions'>, check: StreamChecker) {
  return { functions, options: [], checker: () => check, streamChecker: () => check };
}

function ofTransactions(check: typeof checkListAppend) {
  const create = (request: CheckerOptions): StreamChecker => {
    const options = { ...request, budget: createBudget(request) };
    return (history) => check(history, options);
  };
  return {
    functions: ['txn'],
    checker: (request: CheckerOptions) => independently(create(request)),
    streamChecker: (request: CheckerOptions, head: readonly Operation[]) => unlessKeyed(head, create(request)),
  };
}

/**
 * Returns a streaming checker, or undefined if an operation in `head` has a `key` field. That field
 * is not a key that the transaction reads or writes. It splits the history into parts that are
 * checked separately, as with `jepsen.independent`, which cannot be done in one pass.
 */
function unlessKeyed(head: readonly Operation[], checker: StreamChecker): StreamChecker | undefined {
  return head.some(hasKey) ? undefined : (history) => checker(rejectKeys(history));
}

function hasKey({ process, key }: Operation): boolean {
  return process !== 'nemesis' && key !== undefined;
}

function* rejectKeys(history: Iterable<Operation>): Generator<Operation> {
  for (const operation of history) {
    if (hasKey(operation)) {
      const { index, key } = operation;
      const message = `operation ${index} has the key ${JSON.stringify(key)}, but earlier transactions have none`;
      throw new UsageError('bad-history', message, { remedy: 'Give all transactions a key, or none.' });
    }
    yield operation;
  }
}
