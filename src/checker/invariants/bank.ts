import type { Operation, Pair } from '../../history/operation.ts';
import { type CheckerResult, citing, counted, enumeration, Findings } from '../verdict.ts';
import { callsOf, type Vocabulary } from '../vocabulary.ts';
import {
  greatest,
  isNumeric,
  isOk,
  least,
  malformed,
  type Numeric,
  named,
  operationOutcome,
  plus,
  recoveryOf,
  type Success,
} from './values.ts';

export interface BankOptions {
  /** The sum of all balances. Defaults to the total in the first read. */
  readonly total?: Numeric;
  /** The names of all accounts. Defaults to the accounts in the first read. */
  readonly accounts?: readonly string[];
  readonly negativeBalances?: boolean;
}

export const bankVocabulary: Vocabulary = {
  name: 'bank',
  functions: ['transfer', 'read'],
  needsInvocations: false,
};

/**
 * Checks a bank workload, in which `transfer` takes `{"from","to","amount"}` and `read` returns all balances. If a read returns a list, the accounts
 * are numbered from 0, as in Jepsen's original bank tests. The anomalies are:
 *
 * - `wrong-total`: a read's balances do not add up to the expected total, so it observed a partial transfer.
 * - `unexpected-account`: a read shows an unknown account.
 * - `nil-balance`: a read shows an account without a balance.
 * - `negative-balance`: a read shows a negative balance, and these are not allowed.
 * - `wrong-balance`: after the system has recovered from all faults, the balances differ from the first read plus all later transfers. This catches
 *   the loss of an entire transfer, which leaves the total unchanged.
 *
 * A transfer with an unknown outcome may or may not be included in the final balances. For up to 24 such transfers, every combination is tried.
 * Beyond that, each balance only has to lie within its possible range.
 */
export function checkBank(history: readonly Operation[], options: BankOptions = {}): CheckerResult {
  const calls = callsOf(history, bankVocabulary);
  const reads = named(calls, 'read')
    .filter(isOk)
    .sort((a, b) => a.completion.index - b.completion.index)
    .map(balancesOf);
  const [first] = reads;
  if (first === undefined) {
    return { valid: 'unknown', reason: 'no read of the balances succeeded', anomalies: [], stats: { reads: 0 } };
  }
  const expected: Expected = {
    first: first.read,
    total: options.total === undefined ? first.total : plus(options.total, 0),
    isGiven: options.total !== undefined,
    accounts: new Set(options.accounts ?? first.balances.keys()),
    negativeBalances: options.negativeBalances === true,
  };
  const findings = new Findings();
  for (const balances of reads) judgeBalances(balances, expected, findings);
  const recovered = recoveryOf(history);
  const last = reads.filter(({ read }) => read.invocation.index > recovered);
  if (last.length > 0 && findings.total === 0)
    judgeTransfers(last, transfersSince(named(calls, 'transfer'), first), findings);
  const stats = {
    reads: reads.length,
    accounts: expected.accounts.size,
    total: expected.total,
    ...rangeOf(reads),
    ...findings.counts(),
  };
  return findings.verdict(stats, () => {
    const shown = reads.length === 1 ? 'the one read shows' : `all ${reads.length} reads show`;
    return [true, `${shown} the total ${expected.total} over ${counted(expected.accounts.size, 'account')}`];
  });
}

interface Expected {
  /** The first read, which supplies the total and the accounts unless the user specified them. */
  readonly first: Success;
  readonly total: Numeric;
  readonly isGiven: boolean;
  readonly accounts: ReadonlySet<string>;
  readonly negativeBalances: boolean;
}

interface Balances {
  readonly read: Success;
  readonly balances: ReadonlyMap<string, Numeric | null>;
  readonly total: Numeric;
}

function balancesOf(read: Success): Balances {
  const { completion } = read;
  const { value } = completion;
  if (typeof value !== 'object' || value === null) {
    throw malformed(completion, 'the value of a read must be a map of accounts to balances, or a list of balances');
  }
  const balances = new Map<string, Numeric | null>();
  let total: Numeric = 0;
  for (const [account, balance] of Object.entries(value)) {
    if (balance !== null && !isNumeric(balance)) {
      throw malformed(completion, `the balance of account ${account} is not a number`);
    }
    balances.set(account, balance);
    total = plus(total, balance ?? 0);
  }
  return { read, balances, total };
}

/** Checks the balances returned by one read. Reports at most one anomaly, because any others would be consequences of the first. */
function judgeBalances({ read, balances, total }: Balances, expected: Expected, findings: Findings): void {
  const { index } = read.completion;
  const strangers = [...balances.keys()].filter((account) => !expected.accounts.has(account));
  const without = accountsWhere(balances, (balance) => balance === null);
  const negative = accountsWhere(balances, (balance) => balance !== null && balance < 0);
  if (strangers.length > 0) {
    findings.add('unexpected-account', () => ({
      sentence: `A read shows ${inWords(strangers)}, which should not exist (operation ${index}).`,
      operations: citing(index, ...(expected.first === read ? [] : [expected.first.completion.index])),
      details: { accounts: strangers },
    }));
  } else if (without.length > 0) {
    findings.add('nil-balance', () => ({
      sentence: `A read shows no balance for ${inWords(without)} (operation ${index}).`,
      operations: [index],
      details: { accounts: without },
    }));
  } else if (total !== expected.total) {
    findings.add('wrong-total', () => wrongTotal(read, total, expected));
  } else if (negative.length > 0 && !expected.negativeBalances) {
    findings.add('negative-balance', () => ({
      sentence: `A read shows less than nothing on ${inWords(negative)} (operation ${index}).`,
      operations: [index],
      details: { balances: Object.fromEntries(negative.map((account) => [account, balances.get(account)])) },
    }));
  }
}

interface Transfers {
  /** The balances from the first read, updated with every later transfer that definitely took effect. */
  readonly balances: ReadonlyMap<string, Numeric>;
  /**
   * The transfers that may or may not need to be added to the first read's balances: their outcome is unknown, or they began before that read
   * completed. Each is a list of balance changes.
   */
  readonly possible: readonly Changes[];
}

type Changes = readonly (readonly [account: string, change: Numeric])[];

/** Splits the transfers into those that a final read must include and those that it may include. */
function transfersSince(transfers: readonly Pair[], { read, balances: first }: Balances): Transfers {
  const balances = new Map([...first].map(([account, balance]) => [account, balance ?? 0]));
  const possible: Changes[] = [];
  for (const transfer of transfers) {
    const outcome = operationOutcome(transfer);
    if (outcome === 'fail') continue;
    const { from, to, amount } = transfer.invocation.value as { from: string; to: string; amount: Numeric };
    const changes: Changes = [
      [from, -amount],
      [to, amount],
    ];
    if (outcome === 'ok' && transfer.invocation.index > read.completion.index) apply(changes, balances);
    else possible.push(changes);
  }
  return { balances, possible };
}

function apply(changes: Changes, balances: Map<string, Numeric>): void {
  for (const [account, change] of changes) balances.set(account, plus(balances.get(account) ?? 0, change));
}

/** Checks the balances at the end of the run. One correct final read is enough, because other nodes may lag behind. */
function judgeTransfers(reads: readonly Balances[], transfers: Transfers, findings: Findings): void {
  const last = reads.at(-1);
  if (last === undefined || reads.some(({ balances }) => unexplained(balances, transfers).length === 0)) return;
  const { index } = last.read.completion;
  findings.add('wrong-balance', () => {
    const accounts = unexplained(last.balances, transfers);
    const [account = ''] = accounts;
    const { lower, upper } = boundsOf(account, transfers);
    const expected = lower === upper ? `${lower}` : `between ${lower} and ${upper}`;
    const found = last.balances.get(account) ?? 0;
    const sentence =
      found < lower || found > upper
        ? `By the acknowledged transfers account ${account} has ${expected} in the end, but a final read shows ${found} (operation ${index})`
        : `The balances of a final read do not fit the acknowledged transfers, whichever of the ${counted(transfers.possible.length, 'unknown one')} were made (operation ${index})`;
    return { sentence: `${sentence}: some were lost, or made twice.`, operations: [index], details: { accounts } };
  });
}

/**
 * The maximum number of uncertain transfers for which every combination is checked against a read. The search splits them into two halves, so 24
 * transfers need only 2 × 2^12 sums.
 */
const mostChosen = 24;

/** Returns the accounts whose balances cannot be explained by any subset of the uncertain transfers. */
function unexplained(read: Balances['balances'], transfers: Transfers): readonly string[] {
  const accounts = [...read.keys()];
  const outside = accounts.filter((account) => {
    const { lower, upper } = boundsOf(account, transfers);
    const balance = read.get(account) ?? 0;
    return balance < lower || balance > upper;
  });
  const { possible, balances } = transfers;
  if (outside.length > 0 || possible.length > mostChosen) return outside;
  // Meet in the middle. Apply every subset of the first half of the transfers to the known balances, and undo every subset of the second half from
  // the read's balances. The read is explained if the two sets of results overlap.
  const half = Math.ceil(possible.length / 2);
  const forwards = new Set(choices(accounts, balances, possible.slice(0, half)));
  const others = possible.slice(half).map((changes) => changes.map(([account, change]) => [account, -change] as const));
  return choices(accounts, read, others).some((sums) => forwards.has(sums)) ? [] : accounts;
}

/** Returns the balances that result from each subset of the transfers, encoded as strings. */
function choices(accounts: readonly string[], start: Balances['balances'], transfers: readonly Changes[]): string[] {
  let sums = [new Map(accounts.map((account) => [account, start.get(account) ?? 0]))];
  for (const changes of transfers) {
    const made = sums.map((before) => {
      const after = new Map(before);
      apply(changes, after);
      return after;
    });
    sums = [...sums, ...made];
  }
  return sums.map((balances) => [...balances.values()].join(' '));
}

/** Returns an account's lowest and highest possible final balance, given the transfers. */
function boundsOf(account: string, { balances, possible }: Transfers): { lower: Numeric; upper: Numeric } {
  let lower = balances.get(account) ?? 0;
  let upper = lower;
  for (const [, change] of possible.flat().filter(([changed]) => changed === account)) {
    if (change < 0) lower = plus(lower, change);
    else upper = plus(upper, change);
  }
  return { lower, upper };
}

function accountsWhere(
  balances: Balances['balances'],
  condition: (balance: Numeric | null) => boolean,
): readonly string[] {
  return [...balances].filter(([, balance]) => condition(balance)).map(([account]) => account);
}

function inWords(accounts: readonly string[]): string {
  return `${accounts.length === 1 ? 'account' : 'accounts'} ${enumeration(accounts)}`;
}

function wrongTotal(read: Success, total: Numeric, { first, total: expected, isGiven }: Expected) {
  const { index } = read.completion;
  const source = isGiven
    ? `and it should be ${expected}`
    : `and that of the first read is ${expected} (operation ${first.completion.index})`;
  return {
    sentence: `The total of a read is ${total} (operation ${index}), ${source}.`,
    operations: citing(index, ...(isGiven ? [] : [first.completion.index])),
    details: { total, expected },
  };
}

function rangeOf(reads: readonly Balances[]): { readonly lowest: Numeric; readonly highest: Numeric } {
  const totals = reads.map(({ total }) => total);
  return { lowest: least(totals), highest: greatest(totals) };
}
