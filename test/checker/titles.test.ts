// The number in a finding's title is compared with a naive count of the things that it names.

import { expect } from 'vitest';
import { analyzeHistory } from '../../src/checker/analyze.ts';
import type { Checker } from '../../src/checker/compose.ts';
import { checkListAppend } from '../../src/checker/elle/check.ts';
import { checkBank } from '../../src/checker/invariants/bank.ts';
import { checkTotalQueue } from '../../src/checker/invariants/queue.ts';
import { checkSetFull } from '../../src/checker/invariants/set-full.ts';
import { checkUniqueIds } from '../../src/checker/invariants/unique-ids.ts';
import type { Operation } from '../../src/history/operation.ts';
import { bruteForcePairs, checkRandomly, randomHistory, script, sequential } from './invariants/random-histories.ts';

/** Returns the number with which the title of the finding of `kind` begins, or 0 without one. */
function titledCount(history: readonly Operation[], checker: Checker, kind: string): number {
  const finding = analyzeHistory(history, { checker }).findings.find((each) => each.kind === kind);
  return finding === undefined ? 0 : Number.parseInt(finding.title, 10);
}

function succeeded(history: readonly Operation[], f: string) {
  return bruteForcePairs(history, f).flatMap(({ invocation, completion, isOk }) =>
    isOk ? { invocation, completion: completion! } : [],
  );
}

checkRandomly('"N reads were stale" counts the reads that miss a known element', 4000, (choices) => {
  const elements: number[] = [];
  let last = 0;
  const load = randomHistory(
    choices,
    {
      next: () => (choices.below(3) === 0 ? { f: 'add', value: ++last } : { f: 'read' }),
      apply: ({ f, value }) => {
        if (f === 'read') {
          return elements.filter(() => choices.below(3) !== 1);
        }
        elements.push(Number(value));
        return value;
      },
    },
    100,
  );
  // A last read shows that nothing is lost.
  const history = [...load, ...sequential([999, 'read', null, elements])].map((each, index) => ({ ...each, index }));

  const reads = succeeded(history, 'read');
  const knownBefore = ({ index }: Operation) =>
    [...succeeded(history, 'add'), ...reads].flatMap(({ completion }) =>
      completion.index < index ? completion.value : [],
    );
  const stale = reads.filter(({ invocation, completion }) =>
    knownBefore(invocation).some((element) => !(completion.value as unknown[]).includes(element)),
  );
  expect(titledCount(history, (all) => checkSetFull(all, { linearizable: true }), 'stale')).toBe(stale.length);
});

checkRandomly('"N writes were lost" counts the enqueues that no dequeue can have returned', 2000, (choices) => {
  const enqueued = Array.from({ length: choices.below(30) }, () => choices.below(8));
  const dequeued = enqueued.filter(() => choices.below(3) === 0);
  const unknownCount = choices.below(4);
  const history = script(
    ...enqueued.flatMap((value) => [['invoke', 0, 'enqueue', value] as const, ['ok', 0, 'enqueue', value] as const]),
    ...dequeued.flatMap((value) => [['invoke', 0, 'dequeue'] as const, ['ok', 0, 'dequeue', value] as const]),
    ...Array.from({ length: unknownCount }, (_, n) => [
      ['invoke', n, 'dequeue'] as const,
      ['info', n, 'dequeue'] as const,
    ]).flat(),
  );
  expect(titledCount(history, checkTotalQueue, 'lost')).toBe(
    Math.max(0, enqueued.length - dequeued.length - unknownCount),
  );
});

checkRandomly('a read of a bank counts both for its wrong total and for its negative balance', 2000, (choices) => {
  const reads = Array.from({ length: 30 }, () => [choices.below(4) - 1, choices.below(4)] as const);
  const history = sequential(...reads.map(([a, b]) => [0, 'read', null, { a, b }] as const));
  const count = (kind: string) => titledCount(history, (all) => checkBank(all, { total: 2 }), kind);
  expect(count('wrong-total')).toBe(reads.filter(([a, b]) => a + b !== 2).length);
  expect(count('negative-balance')).toBe(reads.filter(([a]) => a < 0).length);
});

checkRandomly('"N duplicates were found" counts the ids that had been generated before', 2000, (choices) => {
  const ids = Array.from({ length: 30 }, () => choices.below(40));
  const history = sequential(...ids.map((id) => [0, 'generate', null, id] as const));
  expect(titledCount(history, checkUniqueIds, 'duplicated')).toBe(ids.length - new Set(ids).size);
});

checkRandomly('"N reads saw writes of failed transactions" counts reads, not elements', 2000, (choices) => {
  const appends = [1, 2, 3].map((element) => ['append', 'x', element]);
  const lengths = Array.from({ length: 20 }, () => choices.below(4));
  const history = script(
    ['invoke', 0, 'txn', appends],
    ['fail', 0, 'txn', appends],
    ...lengths.flatMap((length, index) => [
      ['invoke', index + 1, 'txn', [['r', 'x', null]]] as const,
      ['ok', index + 1, 'txn', [['r', 'x', [1, 2, 3].slice(0, length)]]] as const,
    ]),
  );
  const checker: Checker = (all) => checkListAppend(all, { anomalies: ['G1a'] });
  expect(titledCount(history, checker, 'G1a')).toBe(lengths.filter((length) => length > 0).length);
});
