import { describe, expect, it } from 'vitest';
import { checkSetFull } from '../../../src/checker/invariants/set-full.ts';
import type { Operation } from '../../../src/history/operation.ts';
import type { Choices } from '../choices.ts';
import {
  bruteForcePairs,
  checkRandomly,
  mutated,
  randomHistory,
  type Shared,
  script,
  sequential,
  wholeRun,
} from './random-histories.ts';

const kindsOf = ({ anomalies }: { anomalies: readonly { kind: string }[] }) => anomalies.map(({ kind }) => kind);

/** A correct set. */
function correctSet(): Shared {
  const elements: number[] = [];
  let last = 0;
  return {
    next: (choices) => (choices.below(3) === 0 ? { f: 'read', value: null } : { f: 'add', value: ++last }),
    apply: ({ f, value }) => {
      if (f === 'read') {
        return [...elements];
      }
      elements.push(value as number);
      return value;
    },
  };
}

/** Mutates a response by dropping, duplicating or adding an element. */
function changedRead({ f, value }: Operation, choices: Choices): unknown {
  if (f !== 'read') {
    return value;
  }
  const elements = value as readonly number[];
  const at = choices.below(Math.max(1, elements.length));
  switch (choices.below(3)) {
    case 0:
      return elements.toSpliced(at, 1);
    case 1:
      return [...elements, ...elements.slice(at, at + 1)];
    default:
      return [...elements, choices.below(30)];
  }
}

describe('set-full', () => {
  it('is valid if the last read contains all acknowledged elements, and perhaps others', () => {
    const result = checkSetFull(
      script(
        ['invoke', 0, 'add', 1],
        ['ok', 0, 'add', 1],
        ['invoke', 0, 'add', 2],
        ['info', 0, 'add', 2],
        ['invoke', 1, 'add', 3],
        ['fail', 1, 'add', 3],
        ['invoke', 1, 'read'],
        ['ok', 1, 'read', [2, 1]],
      ),
    );
    expect(result).toMatchObject({ valid: true, stats: { attempted: 3, stable: 2 } });
  });

  it('accepts an element that appears late', () => {
    const history = sequential([0, 'add', 1, 1], [0, 'read', null, []], [0, 'read', null, [1]]);
    expect(checkSetFull(history).valid).toBe(true);
  });

  it.each([
    ['lost', sequential([0, 'add', [0, 1], [0, 1]], [0, 'add', 2, 2], [0, 'read', null, [2]]), [0, 1, 5]],
    ['unexpected', sequential([0, 'add', 1, 1], [0, 'read', null, [1, 7]]), [3]],
    ['duplicated', sequential([0, 'add', 1, 1], [0, 'read', null, [1, 1]]), [0, 1, 3]],
    [
      'unexpected',
      script(['invoke', 0, 'add', 1], ['fail', 0, 'add', 1], ['invoke', 0, 'read'], ['ok', 0, 'read', [1]]),
      [0, 1, 3],
    ],
    [
      'unexpected',
      script(['invoke', 0, 'read'], ['ok', 0, 'read', [1]], ['invoke', 1, 'add', 1], ['ok', 1, 'add', 1]),
      [1, 2],
    ],
  ])('finds %s', (kind, history, operations) => {
    expect(checkSetFull(history)).toMatchObject({ valid: false, anomalies: [{ kind, operations }] });
  });

  it('is unknown without a read or an add', () => {
    expect(checkSetFull(sequential([0, 'add', 1, 1])).valid).toBe('unknown');
    expect(checkSetFull(sequential([0, 'read', null, []])).valid).toBe('unknown');
    const concurrent = script(
      ['invoke', 0, 'read'],
      ['invoke', 1, 'add', 1],
      ['ok', 1, 'add', 1],
      ['ok', 0, 'read', []],
    );
    expect(checkSetFull(concurrent)).toMatchObject({ valid: 'unknown', anomalies: [] });
    expect(() => checkSetFull(sequential([0, 'read', null, 5]))).toThrowErrorMatchingSnapshot();
  });

  it('distinguishes strings from numbers, and accepts lists and maps as elements', () => {
    expect(kindsOf(checkSetFull(sequential([0, 'add', 1, 1], [0, 'read', null, ['1']]))).sort()).toEqual([
      'lost',
      'unexpected',
    ]);
    expect(
      checkSetFull(sequential([0, 'add', { b: 1, a: [2n] }, null], [0, 'read', null, [{ a: [2n], b: 1 }]])).valid,
    ).toBe(true);
  });

  it('measures the time until elements are visible', () => {
    // Known at 1 ms, missed by the read from 2 ms on, seen by the read from 6 ms on.
    const history = sequential([0, 'add', 1, 1], [1, 'read', null, []], [0, 'add', 2, 2], [1, 'read', null, [1, 2]]);
    const result = checkSetFull(history);
    expect(result).toMatchObject({ valid: true, stats: { stable: 2, staleElements: 1, neverRead: 0 } });
    expect(result.stats?.['visibleAfterNs']).toEqual({ p50: 0, p95: 1e6, p99: 1e6, max: 1e6 });
    expect(checkSetFull(history, { linearizable: true })).toMatchObject({
      valid: false,
      anomalies: [{ kind: 'stale', operations: [0, 1, 3, 7] }],
    });
  });

  it.each([
    ['lost', sequential([0, 'add', 1, 1], [1, 'read', null, [1]], [1, 'read', null, []]), [0, 1, 3, 5]],
    ['lost', sequential([0, 'add', 1, 1], [1, 'read', null, []]), [0, 1, 3]],
    ['duplicated', sequential([0, 'add', 1, 1], [1, 'read', null, [1, 1]]), [0, 1, 3]],
    ['unexpected', sequential([0, 'add', 1, 1], [1, 'read', null, [1, 2]]), [3]],
  ])('finds %s', (kind, history, operations) => {
    expect(checkSetFull(history)).toMatchObject({ valid: false, anomalies: [{ kind, operations }] });
  });

  it('finds elements that vanished after a read, though their adds were never acknowledged', () => {
    const history = script(
      ['invoke', 0, 'add', 1],
      ['info', 0, 'add', 1],
      ['invoke', 1, 'read'],
      ['ok', 1, 'read', [1]],
      ['invoke', 1, 'read'],
      ['ok', 1, 'read', []],
    );
    const vanished = { kind: 'vanished', operations: [0, 3, 5] };
    expect(checkSetFull(history)).toMatchObject({ valid: false, anomalies: [vanished] });
    const acknowledged = sequential([0, 'add', 2, 2], [1, 'read', null, [2]]);
    const all = [...history, ...acknowledged].map((operation, index) => ({ ...operation, index }));
    const { valid, reason } = checkSetFull(all, { dirtyReads: true });
    expect([valid, reason]).toEqual([
      true,
      expect.stringContaining('1 that were read, but never acknowledged, are gone'),
    ]);
  });

  it('reports an element as lost after a recovery only if it stays missing', () => {
    const load = sequential([0, 'add', 1, 1], [0, 'add', 2, 2], [1, 'read', null, [1, 2]]);
    const readsAfter = (...reads: readonly number[][]) =>
      wholeRun(load, sequential(...reads.map((read) => [1, 'read', null, read] as const)));
    expect(checkSetFull(readsAfter([1], [1, 2])).valid).toBe(true);
    expect(kindsOf(checkSetFull(readsAfter([1], [1, 2], [1])))).toEqual(['lost']);
    expect(kindsOf(checkSetFull(readsAfter([1], [1, 2]), { linearizable: true }))).toEqual(['stale']);
    expect(kindsOf(checkSetFull(readsAfter([1], [1])))).toEqual(['lost']);
  });

  it('cites the first read that lacks a lost element', () => {
    const reads = [[1], [], [], []].map((elements) => [1, 'read', null, elements] as const);
    const { anomalies } = checkSetFull(sequential([0, 'add', 1, 1], ...reads));
    expect(anomalies).toMatchObject([{ kind: 'lost', operations: [0, 1, 3, 5] }]);
  });

  it('does not check elements without a later read', () => {
    const late = sequential([1, 'read', null, []], [0, 'add', 1, 1]);
    expect(checkSetFull(late)).toMatchObject({ valid: 'unknown', stats: { neverRead: 1 } });
    const some = sequential([0, 'add', 1, 1], [1, 'read', null, [1]], [0, 'add', 2, 2]);
    expect(checkSetFull(some)).toMatchObject({ valid: true, stats: { stable: 1, neverRead: 1 } });
  });

  it("treats Maelstrom's broadcast as an add", () => {
    const history = sequential([0, 'broadcast', 1, 1], [1, 'read', null, []], [1, 'read', null, []]);
    expect(kindsOf(checkSetFull(history))).toEqual(['lost']);
  });

  checkRandomly('agrees with its definition', 3000, (choices) => {
    const history = mutated(randomHistory(choices, correctSet(), 70), choices, changedRead);
    const outcomes = expectedOutcomes(history);
    const result = checkSetFull(history);
    const count = (fate: string): number => outcomes.filter((each) => each === fate).length;
    const found = (kind: string): unknown => result.stats?.[kind] ?? 0;
    expect([found('lost'), found('vanished')]).toEqual([count('lost'), count('vanished')]);
    expect(result.stats).toMatchObject({
      stable: count('stable') + count('stale'),
      staleElements: count('stale'),
      neverRead: count('never-read'),
    });
    const isBad = kindsOf(result).length > 0;
    const withoutAnomalies = count('stable') + count('stale') > 0 ? true : 'unknown';
    expect(result.valid).toBe(isBad ? false : withoutAnomalies);
  });

  checkRandomly('finds nothing in what a correct set did', 1000, (choices) => {
    const history = randomHistory(choices, correctSet(), 80);
    expect(checkSetFull(history, { linearizable: true }).anomalies).toEqual([]);
  });
});

function expectedOutcomes(history: readonly Operation[]): string[] {
  const reads = bruteForcePairs(history, 'read').filter(({ isOk }) => isOk);
  return bruteForcePairs(history, 'add').map(({ invocation, completion, isOk }) => {
    const has = reads.filter((read) => ((read.completion?.value ?? []) as unknown[]).includes(invocation.value));
    const misses = reads.filter((read) => !has.includes(read) && (read.completion?.index ?? 0) > invocation.index);
    const knownIndices = [...(isOk ? [completion?.index ?? 0] : []), ...has.map((read) => read.completion?.index ?? 0)];
    if (knownIndices.length === 0) {
      return 'unknown';
    }
    const known = Math.min(...knownIndices);
    const lastOf = (pairs: typeof reads): number => Math.max(-1, ...pairs.map((read) => read.invocation.index));
    const present = lastOf(has);
    const absent = lastOf(misses);
    if (known < absent && present < absent) {
      return isOk && (completion?.index ?? 0) < absent ? 'lost' : 'vanished';
    }
    if (present < 0) {
      return 'never-read';
    }
    return known < absent ? 'stale' : 'stable';
  });
}
