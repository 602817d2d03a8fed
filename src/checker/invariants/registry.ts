import { isMissing } from '../../history/fields.ts';
import { clientPairs, type Operation } from '../../history/operation.ts';
import { type Checker, independently } from '../compose.ts';
import { initialAt } from '../linearizability/model.ts';
import { checkOpenBank, emptyStart, isOfRun, laggingStart, withOpenStart } from '../meanings.ts';
import type { ExcerptOptions } from '../partial.ts';
import type { CheckerResult } from '../verdict.ts';
import { bankVocabulary, checkBank } from './bank.ts';
import { checkCounter, counterVocabulary } from './counter.ts';
import { checkLongFork, longForkVocabulary } from './long-fork.ts';
import { checkQueue, checkTotalQueue, queueVocabulary } from './queue.ts';
import { checkSessions, sessionsVocabulary } from './sessions.ts';
import { setVocabulary } from './set.ts';
import { checkSetFull } from './set-full.ts';
import { checkUniqueIds, idsVocabulary } from './unique-ids.ts';
import { type Numeric, returnsSum } from './values.ts';

/** Test parameters that are not recorded in the history. */
export interface InvariantOptions extends ExcerptOptions {
  /** A single initial value for all keys, or a record that maps each key to its initial value. */
  readonly initial?: unknown;
  /** For `bank`: the sum of all balances, and whether balances may be negative. */
  readonly total?: Numeric;
  readonly negativeBalances?: boolean;
  /** For queues: whether elements may be delivered more than once. */
  readonly atLeastOnce?: boolean;
}

/**
 * A checker for one property of a data type such as a set or a queue. It is named after the
 * equivalent Jepsen checker, if there is one.
 */
export interface Invariant {
  readonly name: string;
  readonly aliases?: readonly string[];
  readonly summary: string;
  /** The names of the operations that the checker supports. */
  readonly functions: readonly string[];
  /** The options that this checker supports. The `check` command refuses all others. */
  readonly options: readonly (keyof InvariantOptions)[];
  checker(options: InvariantOptions): Checker;
  /**
   * Whether this checker applies to a history's operations. Used to select a checker when the user
   * has not specified one. A checker without this method must be selected by name. `functions`
   * holds the operation names (`f`) that occur in the history.
   */
  recognizes?(history: readonly Operation[], functions: ReadonlySet<string>): boolean;
}

/**
 * The invariant checkers. Adding one here makes it available to `--checker` and to the command
 * `list checkers`. If several checkers recognize a history, the first is chosen.
 */
export const invariants: readonly Invariant[] = [
  {
    name: 'set-full',
    aliases: ['set'],
    summary: 'every element of a set eventually becomes and stays visible; measures visibility latency',
    functions: setVocabulary.functions,
    options: ['initial', 'partial'],
    checker: (options) => withOpenStartPerKey(options, checkSetFull),
    recognizes: isSetHistory,
  },
  {
    name: 'bank',
    summary: 'transfers between accounts keep the total that every read shows',
    functions: bankVocabulary.functions,
    options: ['total', 'negativeBalances'],
    checker: (options) => (history) => {
      const check = isOfRun(history) ? checkBank : checkOpenBank;
      return independently((part) => check(part, options))(history);
    },
    recognizes: (_, functions) => isSubset(functions, ['transfer', 'read']) && functions.has('transfer'),
  },
  {
    name: 'counter',
    summary: 'every read of a counter lies between the acknowledged and the attempted additions',
    functions: counterVocabulary.functions,
    options: ['initial'],
    checker: (options) => withOpenStartPerKey(options, checkCounter),
    recognizes: (history, functions) =>
      isSubset(functions, ['add', 'read']) &&
      functions.has('add') &&
      history.every(isNumberOrNil) &&
      // If `add` returns the counter's new value, leave the history to the linearizability checker.
      // It verifies those results too, whereas this checker looks only at reads.
      !clientPairs(history).some((pair) => pair.invocation.f === 'add' && returnsSum(pair)),
  },
  {
    name: 'unique-ids',
    summary: 'no id is generated twice',
    functions: idsVocabulary.functions,
    options: ['partial'],
    checker: () => independently(checkUniqueIds),
    recognizes: (_, functions) => isSubset(functions, ['generate']),
  },
  {
    name: 'long-fork',
    summary: 'no two reads see two writes in different orders',
    functions: longForkVocabulary.functions,
    options: [],
    checker: () => independently(checkLongFork),
    recognizes: (history, functions) =>
      isSubset(functions, ['read', 'write']) &&
      history.some(({ process, value }) => process !== 'nemesis' && Array.isArray(value)) &&
      history.every(hasMicroOps),
  },
  {
    name: 'sessions',
    summary: 'read your writes, monotonic reads, monotonic writes and writes follow reads, over registers',
    functions: sessionsVocabulary.functions,
    options: ['initial', 'partial'],
    checker: (options) => (history) => withOpenStart(checkSessions, laggingStart)(history, options),
  },
  {
    name: 'unordered-queue',
    summary: 'no element is dequeued more often than it was enqueued; the order is not checked',
    functions: queueVocabulary.functions,
    options: ['initial', 'atLeastOnce'],
    checker: (options) => perKeyChecker(options, checkQueue),
  },
  {
    name: 'total-queue',
    summary: 'every enqueued element is dequeued exactly once',
    functions: queueVocabulary.functions,
    options: ['initial', 'atLeastOnce'],
    checker: (options) => perKeyChecker(options, checkTotalQueue),
    recognizes: (_, functions) => isSubset(functions, ['enqueue', 'dequeue', 'drain']) && functions.has('drain'),
  },
];

/** Returns a checker that checks each key independently, starting from that key's initial value. */
function perKeyChecker(
  options: InvariantOptions,
  check: (history: readonly Operation[], options: InvariantOptions) => CheckerResult,
): Checker {
  return independently((part) => {
    const key = part.find((operation) => operation.key !== undefined)?.key;
    return check(part, { ...options, initial: initialAt(options.initial, key) });
  });
}

function withOpenStartPerKey(options: InvariantOptions, check: Parameters<typeof perKeyChecker>[1]): Checker {
  const checkAll = withOpenStart<InvariantOptions>(
    (history, all = {}) => perKeyChecker(all, check)(history),
    emptyStart,
  );
  return (history) => checkAll(history, options);
}

function isSetHistory(history: readonly Operation[], functions: ReadonlySet<string>): boolean {
  const hasAdditions = [...functions].some((f) => f !== 'read');
  if (!isSubset(functions, setVocabulary.functions) || !hasAdditions) {
    return false;
  }
  // Counters also use `add` and `read`, so require a read that returned a list. If no read returned
  // a value at all, the two cannot be told apart, and the history counts as that of a set.
  const reads = history.filter(({ type, f, value }) => type === 'ok' && f === 'read' && !isMissing(value));
  return reads.length === 0 || reads.some(({ value }) => Array.isArray(value));
}

function isSubset(functions: ReadonlySet<string>, names: readonly string[]): boolean {
  return functions.size > 0 && [...functions].every((f) => names.includes(f));
}

/**
 * Whether the operation's value is a list of reads and writes, such as `[["r",0,null],["r",1,1]]`.
 * Register operations never have such values. Also true for nemesis operations and missing values,
 * which say nothing about the kind of history.
 */
function hasMicroOps({ process, value }: Operation): boolean {
  if (process === 'nemesis' || isMissing(value)) {
    return true;
  }
  const isMicroOp = (part: unknown): boolean => Array.isArray(part) && microOpNames.includes(part[0]);
  return Array.isArray(value) && value.length > 0 && value.every(isMicroOp);
}

const microOpNames: readonly unknown[] = ['r', 'w', 'read', 'write'];

function isNumberOrNil({ process, value }: Operation): boolean {
  return process === 'nemesis' || isMissing(value) || typeof value === 'number' || typeof value === 'bigint';
}
