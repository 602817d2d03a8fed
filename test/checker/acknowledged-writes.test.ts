import { expect, it } from 'vitest';
import { analyzeHistory } from '../../src/checker/analyze.ts';
import { checkLongFork } from '../../src/checker/invariants/long-fork.ts';
import { checkTotalQueue } from '../../src/checker/invariants/queue.ts';
import { checkSessions } from '../../src/checker/invariants/sessions.ts';
import { checkSetFull } from '../../src/checker/invariants/set-full.ts';
import type { Operation } from '../../src/history/operation.ts';

/** A history of successful calls, one after the other. */
function historyOf(calls: readonly (readonly [f: string, value: unknown])[]): Operation[] {
  return calls.flatMap(([f, value], index): Operation[] => [
    { index: 2 * index, process: 0, type: 'invoke', f, value },
    { index: 2 * index + 1, process: 0, type: 'ok', f, value },
  ]);
}

it.each([
  [
    'set',
    checkSetFull,
    [
      ['add', 1],
      ['add', 2],
      ['read', [1, 2]],
    ],
  ],
  [
    'queue',
    checkTotalQueue,
    [
      ['enqueue', 1],
      ['enqueue', 2],
      ['dequeue', 1],
    ],
  ],
  [
    'sessions',
    checkSessions,
    [
      ['write', 1],
      ['write', 2],
      ['read', 2],
    ],
  ],
  [
    'long-fork',
    checkLongFork,
    [
      ['txn', [['w', 0, 1]]],
      ['txn', [['w', 1, 1]]],
      ['txn', [['r', 0, 1]]],
    ],
  ],
] as const)('the checker %s counts the writes that could be lost', (_, check, calls) => {
  expect(analyzeHistory(historyOf(calls), { check }).checkers['check']?.acknowledgedWrites).toBe(2);
});
