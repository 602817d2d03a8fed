import { createRequire } from 'node:module';
import { ChaosError, UsageError, unknownNameError } from '../../base/errors.ts';
import type { StreamChecker } from '../../checker/analyze.ts';
import { type Checker, independently } from '../../checker/compose.ts';
import type { RegisterOptions } from '../../checker/elle/check.ts';
import { checkLogs, type LogPattern, type NodeLog } from '../../checker/health/log-patterns.ts';
import { type InvariantOptions, invariants } from '../../checker/invariants/registry.ts';
import { acceptsHistory, checkLinearizability, models } from '../../checker/linearizability/check.ts';
import { defaultSemantics, type Semantics, type SequentialModel } from '../../checker/linearizability/model.ts';
import { totalOrderVocabulary } from '../../checker/total-order/observations.ts';
import { checkTotalOrder } from '../../checker/total-order.ts';
import { formatList } from '../../checker/verdict.ts';
import { renamingHint } from '../../checker/vocabulary.ts';
import type { HistoryFormat } from '../../history/formats/format.ts';
import { type Operation, RejectedOperationError } from '../../history/operation.ts';
import type { CheckerContext, Workload } from '../../workload/workload.ts';
import type { SystemSpec } from '../spec/run-spec.ts';
import { createBudget, type ResourceLimits } from './search-limits.ts';

/** Options for checking a history. Missing ones are inferred from the history or its format. */
export interface CheckerOptions
  extends ResourceLimits,
    Partial<Semantics>,
    InvariantOptions,
    Omit<RegisterOptions, 'budget'> {
  readonly checker?: string;
  readonly model?: string;
  readonly format: HistoryFormat;
  /** The nodes' output, if the history belongs to a run, and the patterns to search for. */
  readonly logs?: readonly NodeLog[];
  readonly logPatterns?: readonly LogPattern[];
  /** Whether the history may be missing its beginning. */
  readonly partial?: boolean;
}

/** Options that only some checkers support, mapped to their command-line flags. */
const optionFlags = {
  initial: '--initial',
  nilRead: '--nil-read',
  failedCas: '--failed-cas',
  partial: '--partial',
  groupSize: '--group-size',
  total: '--total-amount',
  negativeBalances: '--negative-balances',
  atLeastOnce: '--at-least-once',
  logPatterns: '--log-patterns',
  consistencyModels: '--consistency-models',
  anomalies: '--anomalies',
} as const;

type OptionName = keyof typeof optionFlags;

export const supportedOptions: Readonly<Record<string, readonly OptionName[]>> = {
  linearizability: ['initial', 'nilRead', 'failedCas', 'partial'],
  'set-full': ['initial', 'partial'],
  queue: ['initial', 'partial', 'atLeastOnce'],
  'total-queue': ['initial', 'partial', 'atLeastOnce'],
  counter: ['initial'],
  sessions: ['initial', 'partial'],
  bank: ['total', 'negativeBalances'],
  'long-fork': ['groupSize'],
  logs: ['logPatterns'],
  'list-append': ['partial', 'consistencyModels', 'anomalies'],
  'rw-register': ['initial', 'partial', 'consistencyModels', 'anomalies'],
};

/** For each model, the linearizability checker options that do not apply to it. */
const unsupportedByModel: Readonly<Record<string, readonly OptionName[]>> = {
  mutex: ['initial', 'partial'],
  counter: ['partial'],
  'kv-append': ['partial'],
};

/**
 * Throws a UsageError for any option that the checker does not support, because ignoring it could
 * produce a wrong verdict. `model` is the linearizability checker's model.
 */
function rejectUnsupportedOptions(checker: string, request: CheckerOptions, model?: string): void {
  const supported = supportedOptions[checker] ?? [];
  const excluded = unsupportedByModel[model ?? ''] ?? [];
  for (const name of Object.keys(optionFlags) as OptionName[]) {
    if (request[name] === undefined || (supported.includes(name) && !excluded.includes(name))) {
      continue;
    }
    const supporting = Object.keys(supportedOptions).filter((key) => supportedOptions[key]?.includes(name));
    throw new UsageError('bad-option', `${model ?? checker} does not support ${optionFlags[name]}`, {
      remedy: `Remove it, or use --checker with one of: ${supporting.join(', ')}.`,
    });
  }
}

export interface NamedChecker {
  readonly name: string;
  readonly summary: string;
}

/** The transaction checkers. Their names are valid for both `--checker` and `--model`. */
const transactionCheckers: readonly NamedChecker[] = [
  { name: 'list-append', summary: 'transactions that read and append to lists show no forbidden anomaly' },
  { name: 'rw-register', summary: 'transactions that read and write registers show no forbidden anomaly' },
];

/** The valid values for `--model`. */
export const modelNames: readonly NamedChecker[] = [
  ...models
    .filter(({ name }) => !invariants.some((invariant) => invariant.name === name))
    .map(({ name, aliases = [], summary }) => ({
      name,
      summary: [summary, ...aliases.map((alias) => `or ${alias}`)].join('; '),
    })),
  ...invariants.map(({ name, summary }) => {
    const model = models.find((candidate) => candidate.name === name);
    const suffix = model === undefined ? '' : `; with --checker linearizability: ${model.summary}`;
    return { name, summary: `${summary}${suffix}` };
  }),
  ...transactionCheckers,
];

const linearizability = 'linearizability';
const logs = 'logs';

/** The valid values for `--checker`. */
export const checkerNames: readonly NamedChecker[] = [
  { name: totalOrderVocabulary.name, summary: 'every node delivers the same messages in the same order' },
  { name: linearizability, summary: 'each operation takes effect atomically, according to a model' },
  ...invariants.map(({ name, summary }) => ({ name, summary })),
  { name: logs, summary: 'the node logs of a run show no crash and no match of --log-patterns' },
  ...transactionCheckers,
];

/**
 * How each history format interprets ambiguous results, such as a read that returns nil. The user's
 * options take precedence.
 */
export const formatSemantics: Readonly<Record<HistoryFormat, Semantics>> = {
  jsonl: defaultSemantics,
  edn: { nilRead: 'unknown', failedCas: 'never-happened' },
  json: defaultSemantics,
  txt: { nilRead: 'unknown', failedCas: 'never-happened' },
  porcupine: { nilRead: 'absent', failedCas: 'value-differed' },
  csv: defaultSemantics,
};

/**
 * Returns the requested checker or model name, or undefined if neither was given. Throws a
 * UsageError if the two conflict.
 */
export function requestedCheckerName({ checker, model }: CheckerOptions): string | undefined {
  if (checker !== undefined && model !== undefined && checker !== linearizability) {
    throw new UsageError('bad-option', `--checker ${checker} does not use a model, but --model ${model} was given`, {
      remedy: 'Remove one of the two options.',
    });
  }
  return model ?? checker;
}

/** A checker that may match a requested name or a history's operations. */
interface Candidate {
  readonly name: string;
  /** The operations that the checker supports. Null if it supports all. */
  readonly functions: readonly string[] | null;
  /** The name of the model. Only set for the linearizability checker. */
  readonly model?: string;
  checker(request: CheckerOptions): Checker;
}

/**
 * Chooses the checker for a history. Some names, such as `set`, refer to both a dedicated checker
 * and a linearizability model. The dedicated checker is normally preferred, unless only the model
 * supports all of the history's operations. Throws a UsageError if no checker matches.
 */
export function selectCheckers(
  history: readonly Operation[],
  request: CheckerOptions,
): Readonly<Record<string, Checker>> {
  const name = requestedCheckerName(request);
  const candidates = name === undefined ? [inferChecker(history)] : candidatesNamed(name, history, request);
  const [first] = candidates;
  if (first === undefined) {
    throw unknownCheckerError(name ?? '', request.model === undefined ? 'checker' : 'model');
  }
  const functions = [...functionsOf(history)];
  // If no candidate supports every operation, fall back to the first, whose error will name an
  // unsupported operation.
  const selected =
    candidates.find((checker) => functions.every((f) => checker.functions?.includes(f) ?? true)) ?? first;
  rejectUnsupportedOptions(selected.name, request, selected.model);
  return { [selected.name]: selected.checker(request) };
}

function candidatesNamed(name: string, history: readonly Operation[], request: CheckerOptions): readonly Candidate[] {
  const { checker, model } = request;
  if (name === linearizability) {
    return [modelCandidate(inferModel(history))];
  }
  if (name === logs) {
    return [{ name, functions: null, checker: logChecker }];
  }
  const modelCandidates = models
    .filter((entry) => entry.name === name || entry.aliases?.includes(name))
    .map(modelCandidate);
  if (checker === linearizability) {
    return modelCandidates;
  }
  const dedicatedCheckers = [...transactionCandidates, totalOrder, ...invariants].filter(
    (entry) => entry.name === name || ('aliases' in entry && entry.aliases?.includes(name)),
  );
  // A name such as `queue` is both a dedicated checker and an alias for a linearizability model.
  // Prefer the model if the name was given with `--model`, and the checker otherwise.
  const isAlias = models.some(({ aliases }) => aliases?.includes(name));
  return model !== undefined && isAlias
    ? [...modelCandidates, ...dedicatedCheckers]
    : [...dedicatedCheckers, ...modelCandidates];
}

function modelCandidate(model: SequentialModel): Candidate {
  return {
    name: linearizability,
    functions: model.functions,
    model: model.name,
    checker: (request) => {
      const semantics = semanticsOf(request, model.semantics);
      return (operations) => {
        const budget = createBudget(request);
        return checkLinearizability(operations, model, { semantics, budget });
      };
    },
  };
}

/**
 * Determines how to interpret ambiguous results in a history, such as a read that returns nil. The
 * user's options take precedence over the model's conventions, which take precedence over the
 * format's.
 */
export function semanticsOf(request: CheckerOptions, modelDefaults: Partial<Semantics> = {}): Semantics {
  const defaults: Semantics = { ...formatSemantics[request.format], ...modelDefaults };
  const { initial = defaults.initial, nilRead = defaults.nilRead, failedCas = defaults.failedCas } = request;
  return { initial, nilRead, failedCas };
}

const transactionCandidates: readonly Candidate[] = transactionCheckers.map(({ name }) => ({
  name,
  functions: null,
  checker: (request) => independently(transactionChecker(name, request)!),
}));

const totalOrder: Candidate = { ...totalOrderVocabulary, checker: () => checkTotalOrder };

/** The names of all checkers and models that support this operation. */
export function checkersSupporting(f: string): readonly string[] {
  const supporting = [totalOrder, ...invariants, ...models].filter(({ functions }) => functions?.includes(f));
  return [
    ...new Set([
      ...supporting.map(({ name }) => name),
      ...(f === 'txn' ? transactionCandidates.map(({ name }) => name) : []),
    ]),
  ];
}

function logChecker({ logs: nodeLogs, logPatterns }: CheckerOptions): Checker {
  if (nodeLogs !== undefined) {
    return () => checkLogs(nodeLogs, logPatterns);
  }
  throw new UsageError('no-logs', 'the logs checker requires node logs, which a history file does not have', {
    remedy: 'Pass a run folder, such as runs/latest.',
  });
}

/**
 * Loads the transaction checkers lazily, because they make up a third of all checker code. Uses
 * `require` because checking is synchronous.
 */
function loadElle(): typeof import('../../checker/elle/check.ts') {
  return createRequire(import.meta.url)('../../checker/elle/check.js');
}

/**
 * Returns the named transaction checker, or undefined if there is none. Throws a UsageError for
 * unsupported options.
 */
export function transactionChecker(name: string, request: CheckerOptions): StreamChecker | undefined {
  if (!transactionCheckers.some((checker) => checker.name === name)) {
    return undefined;
  }
  rejectUnsupportedOptions(name, request);
  const { consistencyModels, anomalies, initial } = request;
  const options = {
    ...(consistencyModels === undefined ? {} : { consistencyModels }),
    ...(anomalies === undefined ? {} : { anomalies }),
    budget: createBudget(request),
  };
  if (name === 'list-append') {
    return (history) => loadElle().checkListAppend(history, options);
  }
  return (history) => loadElle().checkRwRegister(history, { ...options, initial });
}

/**
 * Returns a workload's checkers, configured with the resource limits and the consistency model that
 * the system guarantees. By default, the strongest model is assumed. If a checker cannot handle the
 * history and throws a UsageError, its verdict becomes "unknown" and the other checkers still run.
 */
export function workloadCheckers(
  { checkers, guarantees }: Workload,
  limits: ResourceLimits,
  { guarantee, optionalGuarantees }: Pick<SystemSpec, 'guarantee' | 'optionalGuarantees'> = { guarantee: null },
): Readonly<Record<string, Checker>> {
  const budget = createBudget(limits);
  const context: CheckerContext = {
    guarantee: guarantee ?? guarantees?.[0],
    optionalGuarantees,
    budget,
  };
  return Object.fromEntries(
    Object.entries(checkers).map(([name, checker]) => [
      name,
      (history) => demoteUsageErrors(() => checker(history, context)),
    ]),
  );
}

function demoteUsageErrors<Result>(check: () => Result): Result {
  try {
    return check();
  } catch (thrown) {
    if (thrown instanceof UsageError) {
      throw new ChaosError(thrown.code, thrown.message);
    }
    throw thrown;
  }
}

/** Infers a checker from the operations in the history. */
function inferChecker(history: readonly Operation[]): Candidate {
  const functions = functionsOf(history);
  if (functions.has('txn')) {
    return inferTransactionChecker(history);
  }
  const isTotalOrder = functions.has('deliveries') || (functions.has('broadcast') && !functions.has('read'));
  if (isTotalOrder) {
    return totalOrder;
  }
  const invariant = invariants.find((candidate) => candidate.recognizes?.(history, functions));
  return invariant ?? modelCandidate(inferModel(history));
}

/**
 * Infers the checker for a transactional history from its writes: `append` selects `list-append`,
 * and `w` selects `rw-register`. Transactions that use `read` and `write` instead of `r` and `w` go
 * to the linearizability checker.
 */
function inferTransactionChecker(history: readonly Operation[]): Candidate {
  const name = inferFromWrites(history);
  const usesLongNames = history.some(({ value }) =>
    microOperations(value).some(({ 0: f }) => f === 'read' || f === 'write'),
  );
  if (name === undefined && usesLongNames) {
    return modelCandidate(inferModel(history));
  }
  return transactionCandidates.find((checker) => checker.name === (name ?? 'list-append'))!;
}

/**
 * Picks the checker for these transactions based on their first write. Undefined if there are no
 * writes.
 */
export function inferFromWrites(transactions: Iterable<Operation>): 'list-append' | 'rw-register' | undefined {
  for (const { process, value } of transactions) {
    if (process === 'nemesis') {
      continue;
    }
    for (const { 0: f } of microOperations(value)) {
      if (f === 'append') {
        return 'list-append';
      }
      if (f === 'w') {
        return 'rw-register';
      }
    }
  }
  return undefined;
}

function microOperations(value: unknown): readonly (readonly unknown[])[] {
  return Array.isArray(value) ? value.filter((microOp) => Array.isArray(microOp)) : [];
}

function inferModel(history: readonly Operation[]): SequentialModel {
  const model = models.find((candidate) => acceptsHistory(candidate, history));
  if (model !== undefined) {
    return model;
  }
  throw unsupportedHistoryError(history);
}

/**
 * Creates the error for a history that no checker supports. The message either names the unknown
 * operation, or says that no single checker supports this combination of operations.
 */
function unsupportedHistoryError(history: readonly Operation[]): UsageError {
  const functions = [...functionsOf(history)];
  const checkers = [totalOrder, ...invariants, ...models];
  const known = checkers.flatMap((checker) => checker.functions ?? []);
  const unsupported = history.find(({ process, f }) => process !== 'nemesis' && !known.includes(f) && f !== 'txn');
  if (unsupported !== undefined) {
    const remedy = `The known operations are ${[...new Set(known)].join(', ')}. ${renamingHint(unsupported.f, known)}`;
    return new RejectedOperationError(unsupported, 'no checker supports this operation', remedy);
  }
  const checkersByFunction = functions.map((f) => `${f}: ${checkersSupporting(f).join(', ')}`).join('; ');
  const isSupportedTogether = checkers.some((checker) => functions.every((f) => checker.functions?.includes(f)));
  const message = `no checker supports ${formatList(functions)} ${isSupportedTogether ? 'with these values' : 'together'}`;
  return new UsageError('unknown-history', message, {
    remedy: `Select one with --model, or use one file per data type. Checkers by operation: ${checkersByFunction}.`,
  });
}

function functionsOf(history: readonly Operation[]): Set<string> {
  return new Set(history.filter(({ process }) => process !== 'nemesis').map(({ f }) => f));
}

function unknownCheckerError(name: string, kind: 'checker' | 'model'): UsageError {
  const aliases = models.flatMap((model) => model.aliases ?? []);
  const known = [...checkerNames, ...modelNames].map((entry) => entry.name);
  return unknownNameError(`unknown-${kind}`, kind, name, [...known, ...aliases]);
}
