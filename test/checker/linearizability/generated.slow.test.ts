import { describe, expect, it } from 'vitest';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import { defaultSemantics } from '../../../src/checker/linearizability/model.ts';
import { historyByBruteForce, linearizableByPlainSearch } from './brute-force.ts';
import { generated, testLinearizable, testStaleRead } from './generated.fixtures.ts';

const larger = [
  'register-unique 1000 10',
  'register-unique 1000 100',
  'register-unique 10000 10',
  'register-unique 3000 20 --crash 0.05',
  'cas 1000 10',
  'cas 1000 30',
  'cas 10000 10',
  'kv 10000 20 --keys 100',
];

describe('generated histories', () => {
  testLinearizable(larger);

  testStaleRead(['register-unique 1000 30', 'register-unique 10000 10']);

  it('agrees with a plain search if the injected value may be legal', () => {
    const verdicts = { true: 0, false: 0 };
    for (let seed = 1; seed <= 20; seed++) {
      const history = generated(`cas 60 4 --values 4 --crash 0.03 --bad --seed ${seed}`);
      const expected = historyByBruteForce('cas-register', history, null, defaultSemantics, linearizableByPlainSearch);
      verdicts[`${expected}`]++;
      expect([seed, checkLinearizability(history, getModel('cas-register')).valid]).toEqual([seed, expected]);
    }
    expect(Math.min(verdicts.true, verdicts.false)).toBeGreaterThan(0);
  });
});
