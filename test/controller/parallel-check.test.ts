import { expect, it } from 'vitest';
import { checkLinearizability, getModel } from '../../src/checker/linearizability/check.ts';
import { defaultSemantics } from '../../src/checker/linearizability/model.ts';
import { createParallelCheck } from '../../src/controller/check/parallel/threads.ts';
import type { Operation } from '../../src/history/operation.ts';
import { type OperationSpec, ok, pending, recorded, unlimited } from '../checker/linearizability/histories.ts';
import { isLong } from '../support/long.ts';

const model = getModel('counter');

/** A counter with many possible sums, because many additions have an unknown outcome. `total` may be one of them. */
function hardHistory(key: string, total: number): OperationSpec[] {
  const adds = Array.from({ length: 13 }, (_, place) => pending('add', 2 ** place));
  return [...adds, ok('read', 0), ok('read', total), ok('read', total)].map((planned) => ({ ...planned, key }));
}

const possible = 2 ** 12 + 5;
const impossible = 2 ** 13;

function history(): Operation[] {
  return recorded(
    ...hardHistory('a', possible),
    ...hardHistory('b', impossible),
    ...hardHistory('c', impossible),
    ...hardHistory('d', possible),
  );
}

it.runIf(isLong)('gives the same result with and without threads', () => {
  let tasks = 0;
  const threads = createParallelCheck('counter', defaultSemantics, unlimited);
  const checkParallel: typeof threads = (histories, maxPolls) => {
    tasks = histories.length;
    return threads(histories, maxPolls);
  };
  const result = checkLinearizability(history(), model, { budget: unlimited, checkParallel });
  expect(tasks).toBeGreaterThan(1);
  expect(result).toEqual(checkLinearizability(history(), model, { budget: unlimited }));
  expect(result).toMatchObject({ valid: false, reason: '2 of 4 keys are not linearizable' });
});

it('respects the time limit', () => {
  let maxPolls = 0;
  const budget = { ...unlimited, workLimitReached: () => ++maxPolls > 170 };
  const checkParallel = createParallelCheck('counter', defaultSemantics, { ...unlimited, deadlineReached: () => true });
  const result = checkLinearizability(history(), model, { budget, checkParallel });
  expect(result.valid).toBe('unknown');
  expect(result.reason).toMatch(/^\d of 4 keys could not be checked; for the first, the time limit was reached/);
});
