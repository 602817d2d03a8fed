import { formatList, plural } from '../../base/format.ts';
import { recordOf } from '../../base/value-checks.ts';
import type { Operation, Pair } from '../../history/operation.ts';
import { type Anomaly, AnomalyCollector, type CheckerResult, sortedIndices } from '../verdict.ts';
import { type Vocabulary, validatedCalls } from '../vocabulary.ts';
import { Convergence, type ConvergenceOptions } from './convergence.ts';
import {
  addExact,
  filterCalls,
  isNumeric,
  isOk,
  malformedError,
  maxOf,
  minOf,
  type Numeric,
  operationOutcome,
  type Success,
  updatesByRead,
} from './values.ts';

export interface BankOptions extends Pick<ConvergenceOptions, 'linearizable'> {
  /** The sum of all balances. Defaults to the total in the first read. */
  readonly total?: Numeric;
  /** The names of all accounts. Defaults to the accounts in the first read and in the transfers. */
  readonly accounts?: readonly string[];
  readonly negativeBalances?: boolean;
}

export const bankVocabulary: Vocabulary = {
  name: 'bank',
  functions: ['transfer', 'read'],
  needsInvocations: false,
};

/**
 * Checks a bank workload, in which `transfer` takes `{"from","to","amount"}` and `read` returns all
 * balances. If a read returns a list, the accounts are numbered from 0, as in Jepsen's original
 * bank tests. The anomalies are:
 *
 * - `wrong-total`: a read's balances do not add up to the expected total, so it observed a partial
 *   transfer.
 * - `unexpected-account`: a read shows an unknown account.
 * - `nil-balance`: a read shows an account without a balance.
 * - `negative-balance`: a read shows a negative balance, and these are not allowed.
 * - `wrong-balance`: on every node, the balances of the last final read differ from the first read
 *   plus all later transfers. This catches the loss of an entire transfer, which leaves the total
 *   unchanged.
 * - `not-converged`: only some nodes have wrong final balances, or the nodes disagree about them.
 * - `stale`: a read does not reflect the transfers that were acknowledged before it began. This is
 *   checked only with the option `linearizable`.
 *
 * A transfer with an unknown outcome may or may not be included in the final balances. For up to 24
 * such transfers, every combination is tried. Beyond that, each balance only has to lie within its
 * possible range.
 */
export function checkBank(history: readonly Operation[], options: BankOptions = {}): CheckerResult {
  const calls = validatedCalls(history, bankVocabulary);
  const reads = filterCalls(calls, 'read')
    .filter(isOk)
    .sort((a, b) => a.completion.index - b.completion.index)
    .map(parseBalances);
  const [first] = reads;
  if (first === undefined) {
    return { valid: 'unknown', reason: 'no read of the balances succeeded', anomalies: [], stats: { reads: 0 } };
  }

  // Each read must be consistent by itself.
  const expected = expectations(first, filterCalls(calls, 'transfer'), options);
  const findings = new AnomalyCollector();
  for (const balances of reads) {
    checkReadAlone(balances, expected, findings);
  }

  // The final reads, or all reads of a linearizable bank, must also reflect the transfers since the
  // first read.
  const { linearizable = false } = options;
  // `Convergence` selects the final reads, and compares the last of them on each node.
  const convergence = new Convergence(history, filterCalls(calls, 'read'), findings, { linearizable });
  const freshReads = linearizable ? filterCalls(calls, 'read').filter(isOk) : convergence.reads;
  const checked = freshReads.filter(({ invocation }) => invocation.index > first.read.completion.index);
  const problems = compareReadsWithTransfers(
    checked,
    filterCalls(calls, 'transfer'),
    first,
    new Set(convergence.reads),
  );
  if (findings.total === 0) {
    convergence.checkStates((read) => problems.get(read), formatBalances);
  }
  if (findings.total === 0 && linearizable) {
    for (const { sentence, operations, premises } of problems.values()) {
      findings.add('stale', operations.at(-1), () => ({ sentence, operations, premises }));
    }
  }

  const stats = {
    reads: reads.length,
    accounts: expected.accounts.size,
    total: expected.total,
    lowest: minOf(reads.map(({ total }) => total)),
    highest: maxOf(reads.map(({ total }) => total)),
    ...findings.counts(),
  };
  const isComplete = (read: Success): boolean => !problems.has(read);
  return convergence.verdict(stats, isComplete, () => {
    const observed = reads.length === 1 ? 'the only read shows' : `all ${reads.length} reads show`;
    return [true, `${observed} the total ${expected.total} over ${plural(expected.accounts.size, 'account')}`];
  });
}

interface Expected {
  /** The first read, which supplies the total and the accounts unless the user specified them. */
  readonly first: Success;
  readonly total: Numeric;
  readonly isTotalGiven: boolean;
  readonly accounts: ReadonlySet<string>;
  readonly negativeBalances: boolean;
}

function expectations(first: Balances, transfers: readonly Pair[], options: BankOptions): Expected {
  // Accounts named in transfers also count as known, because a transfer may create an account.
  const transferred = transfers.flatMap(({ invocation }) => {
    const { from, to } = recordOf(invocation.value);
    return [from, to].filter((account) => account !== undefined).map(String);
  });
  return {
    first: first.read,
    // `addExact` turns a small bigint into a number, so that totals compare with `===`.
    total: options.total === undefined ? first.total : addExact(options.total, 0),
    isTotalGiven: options.total !== undefined,
    accounts: new Set(options.accounts ?? [...first.balances.keys(), ...transferred]),
    negativeBalances: options.negativeBalances === true,
  };
}

interface Balances {
  readonly read: Success;
  readonly balances: ReadonlyMap<string, Numeric | null>;
  readonly total: Numeric;
}

function parseBalances(read: Success): Balances {
  const { completion } = read;
  const { value } = completion;
  if (typeof value !== 'object' || value === null) {
    throw malformedError(
      completion,
      'the value of a read must be a map of accounts to balances, or a list of balances',
    );
  }

  const balances = new Map<string, Numeric | null>();
  let total: Numeric = 0;
  for (const [account, balance] of Object.entries(value)) {
    if (balance !== null && !isNumeric(balance)) {
      throw malformedError(completion, `the balance of account ${account} is not a number`);
    }
    balances.set(account, balance);
    total = addExact(total, balance ?? 0);
  }
  return { read, balances, total };
}

/** An account that is omitted, or has a nil balance, counts as empty. */
function balanceOf(balances: Balances['balances'], account: string): Numeric {
  return balances.get(account) ?? 0;
}

/**
 * Checks the balances returned by one read. Reports at most one anomaly, because any others would
 * be consequences of the first.
 */
function checkReadAlone({ read, balances, total }: Balances, expected: Expected, findings: AnomalyCollector): void {
  const { index } = read.completion;
  const unknownAccounts = [...balances.keys()].filter((account) => !expected.accounts.has(account));
  const nilAccounts = accountsWhere(balances, (balance) => balance === null);
  const negative = accountsWhere(balances, (balance) => balance !== null && balance < 0);

  if (unknownAccounts.length > 0) {
    findings.add('unexpected-account', index, () => ({
      sentence: `A read shows ${formatAccounts(unknownAccounts)}, which should not exist (operation #${index}).`,
      operations: sortedIndices(index, expected.first.completion.index),
      details: { accounts: unknownAccounts },
    }));
  } else if (nilAccounts.length > 0) {
    findings.add('nil-balance', index, () => ({
      sentence: `A read shows no balance for ${formatAccounts(nilAccounts)} (operation #${index}).`,
      operations: [index],
      details: { accounts: nilAccounts },
    }));
  } else if (total !== expected.total) {
    findings.add('wrong-total', index, () => describeWrongTotal(read, total, expected));
  }
  if (negative.length > 0 && !expected.negativeBalances) {
    findings.add('negative-balance', index, () => ({
      sentence: `A read shows a negative balance for ${formatAccounts(negative)} (operation #${index}).`,
      operations: [index],
      details: { balances: Object.fromEntries(negative.map((account) => [account, balances.get(account)])) },
    }));
  }
}

function accountsWhere(
  balances: Balances['balances'],
  condition: (balance: Numeric | null) => boolean,
): readonly string[] {
  return [...balances].filter(([, balance]) => condition(balance)).map(([account]) => account);
}

function formatAccounts(accounts: readonly string[]): string {
  return `${accounts.length === 1 ? 'account' : 'accounts'} ${formatList(accounts)}`;
}

function describeWrongTotal(read: Success, total: Numeric, { first, total: expected, isTotalGiven }: Expected) {
  const { index } = read.completion;
  const source = isTotalGiven
    ? `and it should be ${expected}`
    : `and that of the first read is ${expected} (operation #${first.completion.index})`;
  return {
    sentence: `The total of a read is ${total} (operation #${index}), ${source}.`,
    operations: isTotalGiven ? [index] : sortedIndices(index, first.completion.index),
    details: { total, expected },
  };
}

interface Transfers {
  /**
   * The balances from the first read, updated with every later transfer that definitely took
   * effect.
   */
  readonly balances: ReadonlyMap<string, Numeric>;
  /**
   * The transfers that may or may not need to be added to these balances. Each is a list of balance
   * changes.
   */
  readonly possible: readonly Changes[];
  /** The sums of their negative and of their positive changes, by account. */
  readonly debits: ReadonlyMap<string, Numeric>;
  readonly credits: ReadonlyMap<string, Numeric>;
}

type Changes = readonly (readonly [account: string, change: Numeric])[];

function changesOf({ invocation }: Pair): Changes {
  const { from, to, amount } = invocation.value as { from: string | number; to: string | number; amount: Numeric };
  return [
    [String(from), -amount],
    [String(to), amount],
  ];
}

function inverseOf(changes: Changes): Changes {
  return changes.map(([account, change]) => [account, -change]);
}

function apply(changes: Changes, balances: Map<string, Numeric>): void {
  for (const [account, change] of changes) {
    balances.set(account, addExact(balanceOf(balances, account), change));
  }
}

/** Formats balances so that equal states have equal strings. A read may omit an empty account. */
function formatBalances(read: Success): string {
  const entries = [...parseBalances(read).balances].filter(([, balance]) => balance !== 0);
  return JSON.stringify(entries.map((entry) => entry.join(': ')).sort());
}

/**
 * Returns an anomaly for each read whose balances the transfers cannot explain. A read in `finals`
 * must match some subset of the uncertain transfers. In any other read, each balance only has to
 * lie within its possible range.
 */
function compareReadsWithTransfers(
  reads: readonly Success[],
  calls: readonly Pair[],
  first: Balances,
  finals: ReadonlySet<Success>,
) {
  const anomalies = new Map<Success, Anomaly>();
  const balances = new Map([...first.balances].map(([account, balance]) => [account, balance ?? 0]));
  // The first read may already reflect a transfer that began before that read ended, so such a
  // transfer is treated as if its outcome were unknown.
  const updates = calls
    .filter((call) => operationOutcome(call) !== 'fail')
    .map((call) => (call.invocation.index > first.read.completion.index ? call : { ...call, completion: null }));

  const lasting = { count: 0, debits: new Map<string, Numeric>(), credits: new Map<string, Numeric>() };
  const possible: Changes[] = [];
  const addPossible = (transfers: readonly Pair[], { debits, credits }: Omit<typeof lasting, 'count'>): void => {
    for (const changes of transfers.map(changesOf)) {
      possible.push(changes);
      for (const change of changes) {
        apply([change], change[1] < 0 ? debits : credits);
      }
    }
  };

  // `acknowledged` has only the transfers acknowledged since the previous read began, so `balances`
  // accumulates them. Likewise, `lasting` accumulates the indeterminate ones.
  for (const { read, acknowledged, indeterminate, concurrent } of updatesByRead(reads, updates)) {
    for (const transfer of acknowledged) {
      apply(changesOf(transfer), balances);
    }
    possible.length = lasting.count;
    addPossible(indeterminate, lasting);
    lasting.count = possible.length;
    const transfers = { balances, possible, debits: new Map(lasting.debits), credits: new Map(lasting.credits) };
    addPossible(concurrent, transfers);
    const anomaly = findWrongBalance(read, transfers, { isFinal: finals.has(read) });
    if (anomaly !== null) {
      anomalies.set(read, anomaly);
    }
  }
  return anomalies;
}

function findWrongBalance(
  read: Success,
  transfers: Transfers,
  { isFinal }: { readonly isFinal: boolean },
): Anomaly | null {
  const observed = parseBalances(read).balances;
  const accounts = isFinal ? unexplainedAccounts(observed, transfers) : outOfBounds(observed, transfers);
  const [account] = accounts;
  if (account === undefined) {
    return null;
  }

  const { index } = read.completion;
  const { lower, upper } = boundsOf(account, transfers);
  const expected = lower === upper ? `${lower}` : `between ${lower} and ${upper}`;
  const found = balanceOf(observed, account);
  const contrast = isFinal ? 'in the end, but a final read' : 'by then, but a read';
  const indeterminate = plural(transfers.possible.length, 'indeterminate one');
  const isOutOfBounds = found < lower || found > upper;
  const problem = isOutOfBounds
    ? `According to the acknowledged transfers, account ${account} has ${expected} ${contrast} shows ${found}`
    : `The balances of a final read do not match the acknowledged transfers plus any subset of the ${indeterminate}`;
  const sentence = `${problem} (operation #${index}): some are missing, or were applied twice.`;

  // `missing` is the total distance from the expected balances. The controller watches it across
  // repeated final reads, to see whether the nodes are catching up.
  const difference = (name: string): number =>
    Math.abs(Number(balanceOf(transfers.balances, name)) - Number(balanceOf(observed, name)));
  const missing = accounts.reduce((sum, name) => sum + difference(name), 0);
  // One account proves a balance out of bounds. Otherwise the proof needs all transfers.
  const premises = isOutOfBounds
    ? { account, lower, upper }
    : { balances: [...transfers.balances], possible: transfers.possible.length };
  return { kind: 'wrong-balance', sentence, operations: [index], details: { accounts, missing }, premises };
}

/**
 * The maximum number of uncertain transfers for which every combination is checked against a read.
 * The search splits them into two halves, so 24 transfers need only 2 × 2^12 sums.
 */
const maxUncertainTransfers = 24;

/**
 * Returns the accounts whose balances are out of bounds. An account that a read omits has the
 * balance 0.
 */
function outOfBounds(read: Balances['balances'], transfers: Transfers): readonly string[] {
  return [...new Set([...read.keys(), ...transfers.balances.keys()])].filter((account) => {
    const { lower, upper } = boundsOf(account, transfers);
    const balance = balanceOf(read, account);
    return balance < lower || balance > upper;
  });
}

/**
 * Returns the accounts whose balances cannot be explained by any subset of the uncertain transfers.
 */
function unexplainedAccounts(read: Balances['balances'], transfers: Transfers): readonly string[] {
  const outOfRange = outOfBounds(read, transfers);
  const { possible, balances } = transfers;
  if (outOfRange.length > 0 || possible.length > maxUncertainTransfers) {
    return outOfRange;
  }
  const accounts = [...new Set([...read.keys(), ...possible.flat().map(([account]) => account)])];

  // Meet in the middle. Apply every subset of the first half of the transfers to the known
  // balances, and undo every subset of the second half from the read's balances. The read is
  // explained if the two sets of results overlap.
  const half = Math.ceil(possible.length / 2);
  const firstHalfSums = new Set(subsetSums(accounts, balances, possible.slice(0, half)));
  const undoneSecondHalf = possible.slice(half).map(inverseOf);
  const isExplained = subsetSums(accounts, read, undoneSecondHalf).some((sums) => firstHalfSums.has(sums));
  return isExplained ? [] : accounts;
}

/** Returns the balances that result from each subset of the transfers, encoded as strings. */
function subsetSums(accounts: readonly string[], start: Balances['balances'], transfers: readonly Changes[]): string[] {
  let sums = [new Map(accounts.map((account) => [account, balanceOf(start, account)]))];
  for (const changes of transfers) {
    const applied = sums.map((before) => {
      const after = new Map(before);
      apply(changes, after);
      return after;
    });
    sums = [...sums, ...applied];
  }
  return sums.map((balances) => [...balances.values()].join(' '));
}

/** Returns an account's lowest and highest possible final balance, given the transfers. */
function boundsOf(account: string, { balances, debits, credits }: Transfers): { lower: Numeric; upper: Numeric } {
  const balance = balanceOf(balances, account);
  return {
    lower: addExact(balance, balanceOf(debits, account)),
    upper: addExact(balance, balanceOf(credits, account)),
  };
}
