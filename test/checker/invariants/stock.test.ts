import { expect, it } from 'vitest';
import { checkStock } from '../../../src/checker/invariants/stock.ts';
import type { Operation } from '../../../src/history/operation.ts';

/**
 * The history of an item with two units. Each take returns true or false, or has no such result.
 */
function historyOf(takes: readonly (boolean | 'info' | 'fail')[]): Operation[] {
  const calls = [
    { f: 'create', input: 2, type: 'ok', value: 2 } as const,
    ...takes.map((take) => ({
      f: 'take',
      input: 'b',
      type: typeof take === 'string' ? take : ('ok' as const),
      value: take,
    })),
  ];
  return calls.flatMap(({ f, input, type, value }, process): Operation[] => [
    { index: 2 * process, type: 'invoke', process, f, key: 'k1', value: input },
    { index: 2 * process + 1, type, process, f, key: 'k1', value },
  ]);
}

it.each([
  [[true, true, false], true],
  [[true, true, false, true], false],
  [[true, 'info', 'fail', true, false], true],
  [[true, 'info', false], 'unknown'],
  [[true, true], 'unknown'],
  [[false, false, false], 'unknown'],
] as const)('checks the takes %j of two units as %s', (takes, valid) => {
  expect(checkStock(historyOf(takes)).valid).toBe(valid);
});

it.each([
  [['info', 'info'], 'unknown'],
  [['info', false], true],
] as const)('checks the final takes %j as %s', (finalTakes, valid) => {
  const recovery: Operation = { index: 0, type: 'invoke', process: 'nemesis', f: 'recovery' };
  const history = historyOf([true, true, false, ...finalTakes]).toSpliced(8, 0, recovery);
  expect(checkStock(history.map((operation, index) => ({ ...operation, index }))).valid).toBe(valid);
});
