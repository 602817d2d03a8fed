import { checkBank } from '../../checker/invariants/bank.ts';
import type { BankClient } from '../../system/typed-clients.ts';
import { readAt } from '../final-reads.ts';
import { mix } from '../generators.ts';
import { expectResult, resultTypes } from '../results.ts';
import type { OperationGenerator, Workload } from '../workload.ts';
import { abortCodes } from './transactions.ts';

interface Transfer {
  readonly from: string;
  readonly to: string;
  readonly amount: number;
}

/**
 * Jepsen's bank workload. Transfers move money but never create it, so every read of all accounts
 * must show the same total.
 */
export const bank: Workload<BankClient> = {
  name: 'bank',
  summary: 'transfers money between accounts and reads all balances; checks the total and the final balances',
  start: (context) => {
    const forbidsOverdrafts = context.optionalGuarantees?.includes('no-overdrafts') === true;
    /**
     * The accounts used for transfers, with their initial balances. Null until a read has revealed
     * which accounts exist.
     */
    let accounts: Balances | null = null;

    const read = () => ({ f: 'read' });
    const transfer: OperationGenerator = ({ random }) => {
      if (accounts === null) {
        return 'pending';
      }
      const [from = '', to = ''] = random.shuffle([...accounts.keys()]);
      const amount = random.integer(1, maxTransfer(accounts.get(from) ?? 0, forbidsOverdrafts));
      return { f: 'transfer', value: { from, to, amount } };
    };

    return {
      next: mix([1, transfer], [1, read]),
      nextRead: read,
      // The operation with which the harness tests whether a node has recovered.
      probe: () => {
        const names = [...(accounts?.keys() ?? [])];
        // If overdrafts are forbidden, pick random accounts, because a fixed account could be
        // empty.
        const [from, to] = forbidsOverdrafts ? context.random.shuffle(names) : names;
        return from === undefined ? read() : { f: 'transfer', value: { from, to, amount: 1 } };
      },
      completed: ({ f }, { type, value }) => {
        if (accounts === null && f === 'read' && type === 'ok') {
          accounts = initialBalances(value);
        }
      },
      finalReads: (nodes) => readAt(nodes, read()),
    };
  },
  operations: {
    transfer: async (client, { from, to, amount }: Transfer) => void (await client.transfer(from, to, amount)),
    read: async (client) => expectResult('read', await client.read(), resultTypes.numbersByName),
  },
  // `declines` lists the errors that are normal results: serialization failures and deadlocks.
  traits: { transfer: { declines: abortCodes }, read: { access: 'read', declines: abortCodes } },
  // Eventual consistency is the default, because many correct banks acknowledge a transfer before
  // they apply it.
  guarantees: ['eventual', 'linearizable'],
  optionalGuarantees: ['no-overdrafts'],
  // Repeat the final reads while the balances still lack acknowledged transfers.
  converges: true,
  checkers: {
    bank: (history, { guarantee, optionalGuarantees = [] }) => {
      const first = history.find(({ f, type }) => f === 'read' && type === 'ok');
      const accounts = [...initialBalances(first?.value ?? {}).keys()];
      const negativeBalances = !optionalGuarantees.includes('no-overdrafts');
      return checkBank(history, { accounts, negativeBalances, linearizable: guarantee === 'linearizable' });
    },
  },
};

type Balances = ReadonlyMap<string, number>;

/**
 * The accounts that the workload uses if the system has none. They start at zero, so they do not
 * need to be created first.
 */
const defaultAccounts: Balances = new Map(['a1', 'a2', 'a3', 'a4', 'a5', 'a6', 'a7', 'a8'].map((name) => [name, 0]));

/**
 * Returns the accounts to use, given the result of the first read, which precedes all transfers.
 * Adds `defaultAccounts` if the system has fewer than two accounts.
 */
function initialBalances(firstResult: unknown): Balances {
  const existing = Object.entries(firstResult as Record<string, number>);
  return new Map(existing.length < 2 ? [...defaultAccounts, ...existing] : existing);
}

/**
 * Returns the largest amount to transfer from an account: 5% of its initial balance, but at least
 * 5. A wide range of amounts makes it easier to tell from the balances which transfers took effect.
 * The cap keeps the account from running dry after a few transfers. A test for overdrafts needs the
 * opposite, so it transfers up to the whole initial balance.
 */
function maxTransfer(balance: number, forbidsOverdrafts: boolean): number {
  return Math.max(5, Math.floor(balance / (forbidsOverdrafts ? 1 : 20)));
}
