import { createRequire } from 'node:module';
import { ChaosError, UsageError, unknownNameError } from '../../base/errors.ts';
import type { StreamChecker } from '../../checker/analyze.ts';
import { type Checker, independently } from '../../checker/compose.ts';
import type { RegisterOptions } from '../../checker/elle/check.ts';
import { checkLogs, type LogPattern, type NodeLog } from '../../checker/health/log-patterns.ts';
import { type Invariant, type InvariantOptions, invariants } from '../../checker/invariants/registry.ts';
import { type AnyModel, checkLinearizability, models } from '../../checker/linearizability/check.ts';
import { defaultSemantics, type Semantics } from '../../checker/linearizability/model.ts';
import { suggestRenaming } from '../../checker/synonyms.ts';
import { totalOrderVocabulary } from '../../checker/total-order/observations.ts';
import { checkTotalOrder } from '../../checker/total-order.ts';
import { formatList } from '../../checker/verdict.ts';
import type { HistoryFormat } from '../../history/formats/format.ts';
import { type Operation, RejectedOperationError } from '../../history/operation.ts';
import type { Judging, Workload } from '../../workload/workload.ts';
import { inThreads } from './parallel/threads.ts';
import { budgetOf, type ResourceLimits } from './search-limits.ts';

/** Options for judging a history. Missing ones are inferred from the history or its format. */
export interface JudgeRequest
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
const optionNames = {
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

type OptionName = keyof typeof optionNames;

export const knownOptions: Readonly<Record<string, readonly OptionName[]>> = {
  linearizability: ['initial', 'nilRead', 'failedCas', 'partial'],
  set: ['initial', 'partial'],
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
const unknownToModels: Readonly<Record<string, readonly OptionName[]>> = {
  mutex: ['initial', 'partial'],
  counter: ['partial'],
  'kv-append': ['partial'],
};

/**
 * Throws a UsageError for any option that the checker does not support, because ignoring it could produce a wrong verdict. `model` is the
 * linearizability checker's model.
 */
function refuseUnknownOptions(checker: string, request: JudgeRequest, model?: string): void {
  const known = knownOptions[checker] ?? [];
  const left = unknownToModels[model ?? ''] ?? [];
  for (const name of Object.keys(optionNames) as OptionName[]) {
    if (request[name] === undefined || (known.includes(name) && !left.includes(name))) continue;
    const knowing = Object.keys(knownOptions).filter((each) => knownOptions[each]?.includes(name));
    throw new UsageError('bad-option', `${model ?? checker} does not know ${optionNames[name]}`, {
      remedy: `Leave it out, or name a checker that knows it with --checker: ${knowing.join(', ')}.`,
    });
  }
}

export interface NamedChecker {
  readonly name: string;
  readonly summary: string;
}

/** The transaction checkers. Their names are valid for both `--checker` and `--model`. */
const transactionCheckers: readonly NamedChecker[] = [
  { name: 'list-append', summary: 'transactions of reads and appends of lists show no anomaly that is ruled out' },
  { name: 'rw-register', summary: 'transactions of reads and writes of registers show no anomaly that is ruled out' },
];

/** The valid values for `--model`. */
export const modelNames: readonly NamedChecker[] = [
  ...models
    .filter(({ name }) => !invariants.some((invariant) => invariant.name === name))
    .map(({ name, aliases, summary }) => ({
      name,
      summary: [summary, ...aliases.map((alias) => `or ${alias}`)].join('; '),
    })),
  ...invariants.map(({ name, summary }) => {
    const model = models.find((candidate) => candidate.name === name);
    const also = model === undefined ? '' : `; with --checker linearizability: ${model.summary}`;
    return { name, summary: `${summary}${also}` };
  }),
  ...transactionCheckers,
];

const linearizability = 'linearizability';
const logs = 'logs';

/** The valid values for `--checker`. */
export const checkerNames: readonly NamedChecker[] = [
  { name: totalOrderVocabulary.name, summary: 'every node delivers the same messages in the same order' },
  { name: linearizability, summary: 'each operation took effect at one moment; by one of the models' },
  ...invariants.map(({ name, summary }) => ({ name, summary })),
  {
    name: logs,
    summary: 'nothing in the logs of the nodes of a run speaks of a crash; or of what --log-patterns names',
  },
  ...transactionCheckers,
];

/** How each history format interprets ambiguous results, such as a read that returns nil. The user's options take precedence. */
export const formatSemantics: Readonly<Record<HistoryFormat, Semantics>> = {
  jsonl: defaultSemantics,
  edn: { nilRead: 'unknown', failedCas: 'never-happened' },
  json: defaultSemantics,
  txt: { nilRead: 'unknown', failedCas: 'never-happened' },
  porcupine: { nilRead: 'absent', failedCas: 'value-differed' },
  csv: defaultSemantics,
};

/** Returns the requested checker or model name, or undefined if neither was given. Throws a UsageError if the two conflict. */
export function nameAskedFor({ checker, model }: JudgeRequest): string | undefined {
  if (checker !== undefined && model !== undefined && checker !== linearizability) {
    throw new UsageError('bad-option', `--checker ${checker} does not use a model, but --model ${model} is given`, {
      remedy: 'Leave out one of the two.',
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
  checker(request: JudgeRequest): Checker;
}

/**
 * Chooses the checker for a history. Some names, such as `set`, refer to both a dedicated checker and a linearizability model. The dedicated checker
 * is normally preferred, unless only the model supports all of the history's operations. Throws a UsageError if no checker matches.
 */
export function checkersFor(history: readonly Operation[], request: JudgeRequest): Readonly<Record<string, Checker>> {
  const name = nameAskedFor(request);
  const candidates = name === undefined ? [guess(history)] : candidatesNamed(name, history, request);
  const [first] = candidates;
  if (first === undefined) throw noSuch(name ?? '', request.model === undefined ? 'checker' : 'model');
  const functions = [...functionsOf(history)];
  // If no candidate supports every operation, fall back to the first, whose error will name an unsupported operation.
  const meant = candidates.find((each) => functions.every((f) => each.functions?.includes(f) ?? true)) ?? first;
  refuseUnknownOptions(meant.name, request, meant.model);
  return { [meant.name]: meant.checker(request) };
}

function candidatesNamed(name: string, history: readonly Operation[], request: JudgeRequest): readonly Candidate[] {
  const { checker, model } = request;
  if (name === linearizability) return [ofModel(guessModel(history))];
  if (name === logs) return [{ name, functions: null, checker: logChecker }];
  const known = models.filter((each) => each.name === name || each.aliases.includes(name)).map(ofModel);
  if (checker === linearizability) return known;
  const promises = [...transactional, totalOrder, ...invariants.map(ofInvariant)].filter((each) => each.name === name);
  // A name such as `queue` is both a dedicated checker and an alias for a linearizability model. Prefer the model if the name was given with
  // `--model`, and the checker otherwise.
  const isAlias = models.some(({ aliases }) => aliases.includes(name));
  return model !== undefined && isAlias ? [...known, ...promises] : [...promises, ...known];
}

function ofInvariant({ name, functions, checker }: Invariant): Candidate {
  return {
    name,
    functions,
    checker,
  };
}

function ofModel(model: AnyModel): Candidate {
  return {
    name: linearizability,
    functions: model.functions,
    model: model.name,
    checker: (request) => {
      const semantics = semanticsOf(request, model.semantics);
      return (operations) => {
        const budget = budgetOf(request);
        const sideBySide = inThreads(model.name, semantics, budget);
        return checkLinearizability(operations, model, { semantics, budget, checkParallel: sideBySide });
      };
    },
  };
}

/**
 * Determines how to interpret ambiguous results in a history, such as a read that returns nil. The user's options take precedence over the model's
 * conventions, which take precedence over the format's.
 */
export function semanticsOf(request: JudgeRequest, ofModel: Partial<Semantics> = {}): Semantics {
  const usual: Semantics = { ...formatSemantics[request.format], ...ofModel };
  const { initial = usual.initial, nilRead = usual.nilRead, failedCas = usual.failedCas } = request;
  return { initial, nilRead, failedCas };
}

const transactional: readonly Candidate[] = transactionCheckers.map(({ name }) => ({
  name,
  functions: null,
  checker: (request) => independently(transactionChecker(name, request) as StreamChecker),
}));

const totalOrder: Candidate = { ...totalOrderVocabulary, checker: () => checkTotalOrder };

/** The names of all checkers and models that support this operation. */
export function checkersKnowing(f: string): readonly string[] {
  const ofModels = models.map(({ name, functions }) => ({ name, functions }));
  const knowing = [totalOrder, ...invariants, ...ofModels].filter(({ functions }) => functions?.includes(f));
  return [
    ...new Set([...knowing.map(({ name }) => name), ...(f === 'txn' ? transactional.map(({ name }) => name) : [])]),
  ];
}

function logChecker({ logs: stored, logPatterns }: JudgeRequest): Checker {
  if (stored !== undefined) return () => checkLogs(stored, logPatterns);
  throw new UsageError('no-logs', 'there are no logs of nodes beside a history', {
    remedy: 'Name the folder of a run, such as runs/latest.',
  });
}

/** Loads the transaction checkers lazily, because they make up a third of all checker code. Uses `require` because judging is synchronous. */
function loadElle(): typeof import('../../checker/elle/check.ts') {
  return createRequire(import.meta.url)('../../checker/elle/check.js');
}

/** Returns the named transaction checker, or undefined if there is none. Throws a UsageError for unsupported options. */
export function transactionChecker(name: string, request: JudgeRequest): StreamChecker | undefined {
  const { consistencyModels, anomalies, initial } = request;
  const options = {
    ...(consistencyModels === undefined ? {} : { consistencyModels }),
    ...(anomalies === undefined ? {} : { anomalies }),
    budget: budgetOf(request),
  };
  if (transactionCheckers.some((known) => known.name === name)) refuseUnknownOptions(name, request);
  switch (name) {
    case 'list-append':
      return (history) => loadElle().checkListAppend(history, options);
    case 'rw-register':
      return (history) => loadElle().checkRwRegister(history, { ...options, initial });
    default:
      return undefined;
  }
}

/**
 * Returns a workload's checkers, configured with the resource limits and the consistency level that the system promises. If there is no promise, the
 * strongest level is assumed. If a checker cannot handle the history and throws a UsageError, its verdict becomes "unknown" and the other checkers
 * still run.
 */
export function checkersOf(
  { checkers, promises }: Workload,
  limits: ResourceLimits,
  promise: string | null = null,
): Readonly<Record<string, Checker>> {
  const budget = budgetOf(limits);
  const judging: Judging = {
    promise: promise ?? promises?.[0],
    budget,
    sideBySide: (model) => inThreads(model, defaultSemantics, budget),
  };
  return Object.fromEntries(
    Object.entries(checkers).map(([name, checker]) => [
      name,
      (history) => withoutRefusal(() => checker(history, judging)),
    ]),
  );
}

function withoutRefusal<Result>(judge: () => Result): Result {
  try {
    return judge();
  } catch (thrown) {
    if (thrown instanceof UsageError) throw new ChaosError(thrown.code, thrown.message);
    throw thrown;
  }
}

/** Infers a checker from the operations in the history. */
function guess(history: readonly Operation[]): Candidate {
  const functions = functionsOf(history);
  if (functions.has('txn')) return guessTransactions(history);
  const isTotalOrder = functions.has('deliveries') || (functions.has('broadcast') && !functions.has('read'));
  if (isTotalOrder) return totalOrder;
  const invariant = invariants.find((candidate) => candidate.recognizes(history, functions));
  return invariant === undefined ? ofModel(guessModel(history)) : ofInvariant(invariant);
}

/**
 * Infers the checker for a transactional history from its writes: `append` selects `list-append`, and `w` selects `rw-register`. Transactions that
 * use `read` and `write` instead of `r` and `w` go to the linearizability checker.
 */
function guessTransactions(history: readonly Operation[]): Candidate {
  const name = checkerOfWrites(history);
  const isInWords = history.some(({ value }) =>
    microOperations(value).some(({ 0: f }) => f === 'read' || f === 'write'),
  );
  if (name === undefined && isInWords) return ofModel(guessModel(history));
  return transactional.find((each) => each.name === (name ?? 'list-append')) as Candidate;
}

/** Picks the checker for these transactions based on their first write. Undefined if there are no writes. */
export function checkerOfWrites(transactions: Iterable<Operation>): 'list-append' | 'rw-register' | undefined {
  for (const { process, value } of transactions) {
    if (process === 'nemesis') continue;
    for (const { 0: f } of microOperations(value)) {
      if (f === 'append') return 'list-append';
      if (f === 'w') return 'rw-register';
    }
  }
  return undefined;
}

function microOperations(value: unknown): readonly (readonly unknown[])[] {
  return Array.isArray(value) ? value.filter((micro) => Array.isArray(micro)) : [];
}

function guessModel(history: readonly Operation[]): AnyModel {
  const model = models.find((candidate) => candidate.accepts(history));
  if (model !== undefined) return model;
  throw unrecognized(history);
}

/**
 * Creates the error for a history that no checker supports. The message either names the unknown operation, or says that no single checker supports
 * this combination of operations.
 */
function unrecognized(history: readonly Operation[]): UsageError {
  const functions = [...functionsOf(history)];
  const checkers = [totalOrder, ...invariants, ...models];
  const known = checkers.flatMap((each) => each.functions ?? []);
  // Suggest how to rename the history's operations so that some checker would support them. If the history has keys, it probably comes from a
  // key-value store, so try the register and key-value models first.
  const likeliest = history.some(({ key }) => key !== undefined) ? checkers : checkers.toReversed();
  const renaming = likeliest
    .map((each) => suggestRenaming(functions, each.functions ?? []))
    .find((each) => each !== '');
  const stranger = history.find(({ process, f }) => process !== 'nemesis' && !known.includes(f) && f !== 'txn');
  if (stranger !== undefined) {
    const remedy = `${renaming || suggestRenaming([stranger.f], known)}docs/history-format.md lists the operations that are known.`;
    return new RejectedOperationError(stranger, 'no checker supports this operation', remedy);
  }
  const each = functions.map((f) => `${f}: ${checkersKnowing(f).join(', ')}`).join('; ');
  const goTogether = checkers.some((one) => functions.every((f) => one.functions?.includes(f)));
  const what = `no checker judges ${formatList(functions)} ${goTogether ? 'with such values' : 'together'}`;
  return new UsageError('unknown-history', what, {
    remedy: `${renaming ?? ''}Name one with --model, or give each kind of object a file of its own. These know the operations: ${each}.`,
  });
}

function functionsOf(history: readonly Operation[]): Set<string> {
  return new Set(history.filter(({ process }) => process !== 'nemesis').map(({ f }) => f));
}

function noSuch(name: string, what: 'checker' | 'model'): UsageError {
  const aliases = models.flatMap((model) => model.aliases);
  const known = [...checkerNames, ...modelNames].map((each) => each.name);
  return unknownNameError(`unknown-${what}`, what, name, [...known, ...aliases]);
}
