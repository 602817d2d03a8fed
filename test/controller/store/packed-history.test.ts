import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { packHistory } from '../../../src/controller/store/packed-history.ts';
import { nemesisOperations } from '../../../src/history/history.ts';
import type { Operation } from '../../../src/history/operation.ts';

const operation = fc.record(
  {
    type: fc.constantFrom('invoke', 'ok', 'fail', 'info'),
    process: fc.constantFrom(0, 7, '7', 'nemesis'),
    f: fc.string(),
    time: fc.nat(),
    key: fc.constantFrom(0, '0', ''),
    value: fc.oneof(fc.json({ maxDepth: 2, stringUnit: 'binary' }).map(JSON.parse), fc.bigInt()),
    node: fc.string(),
    error: fc.record({ code: fc.string(), message: fc.string() }),
    version: fc.bigInt(),
    final: fc.constant(true),
  },
  { requiredKeys: ['type', 'process', 'f'] },
);

/** Repeats a few operations until they fill several blocks. */
function historyOf(operations: readonly object[], length: number) {
  return Array.from({ length }, (_, index) => ({ index, ...operations[index % operations.length] }) as Operation);
}

it('a packed history and its slices behave like arrays', async () => {
  const position = fc.nat(2500);
  const property = fc.property(
    fc.array(operation, { minLength: 1 }),
    position,
    position,
    position,
    (few, length, start, end) => {
      const array = historyOf(few, length);
      const packed = packHistory(array);
      for (const [actual, expected] of [
        [packed, array],
        [packed.slice(start, end), array.slice(start, end)],
        [packed.slice(1).slice(start), array.slice(1).slice(start)],
      ] as const) {
        expect([...actual]).toEqual(expected);
        expect(nemesisOperations(actual)).toEqual(nemesisOperations(expected));
        expect([actual.length, actual.at(start), actual.at(-1 - end)]).toEqual([
          expected.length,
          expected.at(start),
          expected.at(-1 - end),
        ]);
      }
    },
  );
  await fc.assert(property, { numRuns: 15 });
});

it('gives the operations of a long history in any order', () => {
  const array = historyOf([{ type: 'ok', process: 1, f: 'read' }], 40_000).map((each) => ({
    ...each,
    value: each.index,
  }));
  const packed = packHistory(array);
  const positions = Array.from({ length: 100 }, (_, step) => (step * 7919) % array.length);
  expect(positions.map((position) => packed.at(position))).toEqual(positions.map((position) => array[position]));
});

it.each(
  [1e20, 10n ** 20n, [Infinity], { low: -Infinity }, null, JSON.parse('['.repeat(999) + ']'.repeat(999))].map(
    (value) => ({ value }),
  ),
)('keeps the unusual value %#', ({ value }) => {
  const operation = { index: 0, type: 'ok', process: 1, f: 'read', value } as const;
  expect([...packHistory([operation])]).toStrictEqual([operation]);
});
