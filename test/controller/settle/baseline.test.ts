import { expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import type { Attempt } from '../../../src/controller/settle/attempts.ts';
import { showsLoss } from '../../../src/controller/settle/baseline.ts';

/** In `results`, o is a served operation, and x a failure. */
const attempts = (results: string) =>
  [...results].map((result) => ({ result: result === 'x' ? 'failed' : 'served' }) as Attempt);
const degraded = 'oxx'.repeat(40);

it.each([
  ['a long baseline, and many failures since', true, 40, degraded],
  ['a baseline that chance explains', false, 3, degraded],
  ['a queue that takes as long as the baseline to fill', false, 40, 'o'.repeat(40) + degraded],
])('%s: a loss of capacity is %s', (_, isLoss, cleanCount, closing) => {
  expect(showsLoss(cleanCount, attempts(closing))).toBe(isLoss);
});

// The seed is fixed, because the rule does allow a rare false alarm.
it('sees no loss if the share of failures has stayed the same', () => {
  const random = seededRandom(1);
  for (let trial = 0; trial < 2000; trial++) {
    const share = 0.05 + 0.8 * random.fraction();
    const draw = () => Array.from({ length: 150 }, () => (random.fraction() < share ? 'x' : 'o')).join('');
    expect(showsLoss(draw().split('x').at(-1)!.length, attempts(draw()))).toBe(false);
  }
});
