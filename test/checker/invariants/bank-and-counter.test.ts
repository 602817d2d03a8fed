import { describe, expect, it } from 'vitest';
import { checkBank } from '../../../src/checker/invariants/bank.ts';
import { checkCounter } from '../../../src/checker/invariants/counter.ts';
import type { Operation } from '../../../src/history/operation.ts';
import {
  bruteForcePairs,
  checkRandomly,
  mutated,
  randomHistory,
  type Shared,
  script,
  sequential,
} from './random-histories.ts';

describe('bank', () => {
  const transfer = { from: 'a', to: 'b', amount: 5 };
  const reads = (...values: readonly unknown[]): Operation[] =>
    sequential(...values.map((value) => [0, 'read', null, value] as const));

  it('is valid if every read shows the same total', () => {
    const history = [...sequential([0, 'read', null, { a: 10, b: 0 }], [1, 'transfer', transfer, transfer])];
    expect(checkBank(history)).toMatchObject({
      valid: true,
      stats: { total: 10, accounts: 2, lowest: 10, highest: 10 },
    });
  });

  it.each([
    [
      'wrong-total',
      [
        { a: 10, b: 0 },
        { a: 5, b: 0 },
      ],
      [1, 3],
      /total of a read is 5 .*first read is 10/,
    ],
    [
      'negative-balance',
      [
        { a: 10, b: 0 },
        { a: 15, b: -5 },
      ],
      [3],
      /a negative balance for account b/,
    ],
    ['unexpected-account', [{ a: 10 }, { a: 5, c: 5 }], [1, 3], /account c, which should not exist/],
    [
      'nil-balance',
      [
        { a: 10, b: 0 },
        { a: 10, b: null },
      ],
      [3],
      /no balance for account b/,
    ],
  ])('finds %s', (kind, values, operations, sentence) => {
    expect(checkBank(reads(...values))).toMatchObject({
      valid: false,
      anomalies: [{ kind, operations, sentence: expect.stringMatching(sentence) }],
    });
  });

  it('uses the given total, accounts and permission for negative balances', () => {
    expect(checkBank(reads({ a: 5 }), { total: 10 }).anomalies).toMatchObject([
      { kind: 'wrong-total', operations: [1] },
    ]);
    expect(checkBank(reads({ a: 5 }), { accounts: ['b'] }).anomalies).toMatchObject([{ kind: 'unexpected-account' }]);
    expect(checkBank(reads({ a: 15, b: -5 }), { negativeBalances: true }).valid).toBe(true);
    expect(checkBank(reads({ a: 15, b: -5 })).valid).toBe(false);
  });

  it('reads a list of balances as those of the accounts 0, 1 and so on', () => {
    expect(checkBank(reads([10, 10], { 0: 5, 1: 15 })).valid).toBe(true);
    expect(checkBank(reads([10, 10], [5, 10])).anomalies).toMatchObject([{ kind: 'wrong-total', operations: [1, 3] }]);
    expect(checkBank(reads([10, 10], [10, 10, 0])).anomalies).toMatchObject([{ kind: 'unexpected-account' }]);
  });

  it('adds integers beyond 2^53 exactly', () => {
    expect(checkBank(reads({ a: 2n ** 60n, b: 1 }, { a: 2n ** 60n + 1n, b: 0 })).valid).toBe(true);
    expect(checkBank(reads({ a: 2n ** 60n, b: 1 }, { a: 2n ** 60n, b: 0 })).valid).toBe(false);
    expect(checkBank(reads({ a: 2n ** 53n, b: -1 }, { a: 2 ** 53 - 1, b: 0 }), { negativeBalances: true }).valid).toBe(
      true,
    );
  });

  it('is unknown without a read, and rejects malformed balances', () => {
    expect(checkBank(sequential([1, 'transfer', transfer, transfer])).valid).toBe('unknown');
    expect(() => checkBank(reads('much'))).toThrowErrorMatchingSnapshot();
    expect(() => checkBank(reads({ a: 'much' }))).toThrowErrorMatchingSnapshot();
  });

  checkRandomly('finds a read of half a transfer, and nothing else', 1000, (choices) => {
    const balances = [10, 10, 10];
    let torn = 0;
    const bank: Shared = {
      next: () =>
        choices.below(2) === 0
          ? { f: 'read' }
          : { f: 'transfer', value: [choices.below(3), choices.below(3), 1 + choices.below(3)] },
      apply: ({ f, value }) => {
        if (f === 'read') {
          const copy = [...balances];
          const isTorn = choices.below(20) === 0;
          if (isTorn) {
            copy[0] = (copy[0] ?? 0) - 1;
          }
          if (isTorn) {
            torn++;
          }
          return { ...copy };
        }
        const [from, to, amount] = value as [number, number, number];
        balances[from] = (balances[from] ?? 0) - amount;
        balances[to] = (balances[to] ?? 0) + amount;
        return value;
      },
    };
    const history = randomHistory(choices, bank, 60);
    const okReads = bruteForcePairs(history, 'read').filter(({ isOk }) => isOk);
    const wrong = okReads.filter(
      ({ completion }) => Object.values(completion?.value as object).reduce((a, b) => a + b, 0) !== 30,
    );
    const result = checkBank(history, { total: 30, negativeBalances: true });
    expect(result.valid).toBe(okReads.length === 0 ? 'unknown' : wrong.length === 0);
    expect(torn).toBeGreaterThanOrEqual(wrong.length);
  });
});

describe('counter', () => {
  it('is 0 if a read finds none', () => {
    const history = sequential([0, 'read', null, null], [0, 'add', 1, 1], [0, 'read', null, 1]);
    expect(checkCounter(history).valid).toBe(true);
    expect(checkCounter(sequential([0, 'add', 1, 1], [0, 'read', null, null])).valid).toBe(false);
  });

  it('accepts reads between the certain and the possible additions', () => {
    const history = script(
      ['invoke', 0, 'add', 1],
      ['ok', 0, 'add', 1],
      ['invoke', 1, 'add', 2],
      ['info', 1, 'add', 2],
      ['invoke', 2, 'add', 4],
      ['fail', 2, 'add', 4],
      ['invoke', 0, 'read'],
      ['invoke', 3, 'add', 8],
      ['ok', 0, 'read', 3],
    );
    const read = (value: unknown): Operation[] => history.with(8, { ...history[8]!, value });
    for (const value of [1, 3, 9, 11]) {
      expect(checkCounter(read(value)).valid).toBe(true);
    }
    // The addition that failed explains 12, and not 0.
    for (const [value, operations, why] of [
      [0, [6, 8], /^A read returned 0 \(operation #8\), but at least 1 was expected[^#]* is missing/],
      [12, [5, 6, 8], /at most 11 was possible.* had failed/],
      [16, [6, 8], /at most 11 was possible.* counted twice/],
    ] as const) {
      expect(checkCounter(read(value))).toMatchObject({
        valid: false,
        anomalies: [
          { kind: 'out-of-bounds', operations, details: { lower: 1, upper: 11 }, sentence: expect.stringMatching(why) },
        ],
      });
    }
  });

  it('subtracts negative amounts', () => {
    const history = script(['invoke', 0, 'add', -3], ['invoke', 1, 'read'], ['ok', 1, 'read', -3]);
    expect(checkCounter(history).valid).toBe(true);
    expect(checkCounter(script(['invoke', 1, 'read'], ['ok', 1, 'read', -1])).valid).toBe(false);
  });

  it('adds 64-bit integers exactly', () => {
    const big = 2n ** 53n;
    const adds = [0, 'add', big, big] as const;
    expect(checkCounter(sequential(adds, [0, 'add', 1, 1], [0, 'read', null, big + 1n])).valid).toBe(true);
    expect(checkCounter(sequential(adds, [0, 'add', 1, 1], [0, 'read', null, big])).valid).toBe(false);
  });

  it('is valid if it is never read, and unknown if no operation succeeded', () => {
    expect(checkCounter(sequential([0, 'add', 1, 1]))).toMatchObject({
      valid: true,
      untested: true,
      reason: expect.stringContaining('never read'),
    });
    expect(checkCounter(script(['invoke', 0, 'add', 1], ['info', 0, 'add', 1])).valid).toBe('unknown');
    expect(() => checkCounter(sequential([0, 'read', null, 'x']))).toThrowErrorMatchingSnapshot();
  });

  checkRandomly('agrees with its definition', 3000, (choices) => {
    let sum = 0;
    const counter: Shared = {
      next: () => (choices.below(2) === 0 ? { f: 'read' } : { f: 'add', value: choices.below(9) - 3 }),
      apply: ({ f, value }) => {
        if (f === 'add') {
          sum += value as number;
        }
        return f === 'add' ? value : sum;
      },
    };
    const correct = randomHistory(choices, counter, 60);
    expect(checkCounter(correct).valid).not.toBe(false);
    const history = mutated(correct, choices, ({ f, value }) =>
      f === 'read' ? (value as number) + choices.below(9) - 4 : value,
    );
    const adds = bruteForcePairs(history, 'add').filter(({ hasFailed }) => !hasFailed);
    const kinds = bruteForcePairs(history, 'read').map(({ isOk, invocation, completion }) => {
      if (!isOk || completion === undefined) {
        return null;
      }
      const invoked = adds.filter((add) => add.invocation.index < completion.index);
      const isCertain = (add: (typeof adds)[number]) => add.isOk && (add.completion?.index ?? 0) < invocation.index;
      const certain = invoked.filter(isCertain).reduce((total, add) => total + (add.invocation.value as number), 0);
      const open = invoked.filter((add) => !isCertain(add)).map((add) => add.invocation.value as number);
      const lower = open.filter((value) => value < 0).reduce((total, value) => total + value, certain);
      const upper = open.filter((value) => value > 0).reduce((total, value) => total + value, certain);
      const found = completion.value as number;
      if (found < lower || found > upper) {
        return 'out-of-bounds';
      }
      const sums = new Set([certain]);
      for (const value of open) {
        for (const each of [...sums]) {
          sums.add(each + value);
        }
      }
      return sums.has(found) || sums.size > 32 ? null : 'impossible-sum';
    });
    const result = checkCounter(history);
    for (const kind of ['out-of-bounds', 'impossible-sum']) {
      expect(result.stats?.[kind] ?? 0).toBe(kinds.filter((each) => each === kind).length);
    }
    expect(result.valid === false).toBe(kinds.some((kind) => kind !== null));
  });
});
