import { describe, expect, it } from 'vitest';
import { present } from '../../../src/base/assert.ts';
import { analyzeHistory } from '../../../src/checker/analyze.ts';
import type { Checker } from '../../../src/checker/compose.ts';
import { defineInvariant } from '../../../src/checker/define-invariant.ts';
import { checkCounter } from '../../../src/checker/invariants/counter.ts';
import { checkSetFull } from '../../../src/checker/invariants/set-full.ts';
import { checkUniqueIds } from '../../../src/checker/invariants/unique-ids.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { minimizeHistory } from '../../../src/runner/shrink/minimize-history.ts';

type Call = readonly [f: string, value: unknown, outcome?: 'info'];

const add = (amount: number): Call => ['add', amount];
const timedOutAdd = (amount: number): Call => ['add', amount, 'info'];
const read = (value: unknown): Call => ['read', value];
const additions = Array.from({ length: 59 }, (_, index) => add(index + 1));

/** Shrinks a history of sequential calls, and returns those that remain. */
async function shrink(checker: Checker, calls: readonly Call[]): Promise<Call[]> {
  const history = calls.flatMap(([f, value, outcome], process): Operation[] => [
    { index: 2 * process, process, type: 'invoke', f, value: f === 'add' ? value : null },
    { index: 2 * process + 1, process, type: outcome ?? 'ok', f, value },
  ]);
  const check = (candidate: readonly Operation[]) => analyzeHistory(candidate, { checker });
  const { operations } = present(await minimizeHistory(history, check, () => false), 'an anomaly');
  return calls.filter((_, index) => operations.some(({ process }) => process === index));
}

describe('the wording of an anomaly does not limit shrinking', () => {
  const printsCount = defineInvariant((calls) => {
    const count = calls.filter(({ f }) => f === 'add').length;
    return calls
      .filter(({ f, output }) => f === 'read' && Number(output) < count)
      .map((call) => ({ kind: 'too-few', sentence: `${call.output} of ${count} additions remain.`, calls: [call] }));
  });

  it.each<[string, Checker, unknown]>([
    ['a set', checkSetFull, []],
    ['a counter, whose sentence has a sum', checkCounter, 0],
    ["a user's invariant that prints a count", printsCount, 0],
  ])('one of 59 lost additions and the read remain for %s', async (_name, checker, empty) => {
    expect(await shrink(checker, [...additions, read(empty)])).toEqual([add(expect.any(Number)), read(empty)]);
  });

  it('only the two calls that got the same id remain', async () => {
    const generate = (id: number): Call => ['generate', id];
    expect(await shrink(checkUniqueIds, [1, 2, 3, 2, 4].map(generate))).toEqual([2, 2].map(generate));
  });
});

describe('a removal invents no anomaly', () => {
  it.each([
    ['a read that is too low does not become too high', [add(2), add(2), read(3)]],
    ['a read that is too high keeps the additions that it exceeds', [add(1), timedOutAdd(2), read(4)]],
    ['a read that is too low keeps the decrements that could explain it', [add(5), add(-2), read(1)]],
    ['an impossible sum keeps all of its terms', [add(1), timedOutAdd(4), timedOutAdd(8), read(3)]],
  ])('%s', async (_name, calls) => {
    expect(await shrink(checkCounter, calls)).toEqual(calls);
  });

  it("a user's invariant keeps the calls that it cites", async () => {
    const notTooHigh = defineInvariant((calls) =>
      Number(calls.at(-1)!.output) >= calls.length ? [{ kind: 'too-many', sentence: 'Too many.', calls }] : [],
    );
    expect(await shrink(notTooHigh, [add(1), add(1), read(3)])).toHaveLength(3);
  });

  it("a set's read keeps the additions of its elements", async () => {
    expect(await shrink(checkSetFull, [add(1), add(2), read([1, 2, 9])])).toHaveLength(3);
  });

  it("a user's invariant gets no second violation by the same call", async () => {
    const onlyAdded = defineInvariant((calls) => {
      const last = calls.at(-1)!;
      return (last.output as number[])
        .filter((element) => !calls.some(({ input }) => input === element))
        .map((element) => ({ kind: 'unknown-element', sentence: `Nobody added ${element}.`, calls: [last] }));
    });
    expect(await shrink(onlyAdded, [add(1), add(2), read([1, 9])])).toEqual([add(1), read([1, 9])]);
  });
});
