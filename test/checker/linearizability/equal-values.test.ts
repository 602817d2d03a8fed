import { describe, expect, it } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { scaled } from '../../support/scale.ts';

const names = {
  'fifo-queue': ['enqueue', 'dequeue'],
} as const;

/** Simulates clients that insert and remove a few distinct values in a correct container. */
function simulated(model: keyof typeof names, seed: number, clients: number, steps: number): Operation[] {
  const random = seededRandom(seed);
  const [inserting, removing] = names[model];
  const contents: number[] = [];
  const history: Operation[] = [];
  const pending = new Map<number, { f: string; value: number | null; isDone: boolean }>();
  for (let step = 0; step < steps; step++) {
    const process = random.integer(0, clients - 1);
    const call = pending.get(process);
    if (call === undefined) {
      const value = random.integer(0, 1) === 0 ? random.integer(1, 5) : null;
      const f = value === null ? removing : inserting;
      pending.set(process, { f, value, isDone: false });
      history.push({ index: history.length, type: 'invoke', process, f, value });
    } else if (!call.isDone) {
      call.isDone = true;
      if (call.value === null) {
        call.value = contents.shift() ?? null;
      } else {
        contents.push(call.value);
      }
    } else {
      pending.delete(process);
      history.push({ index: history.length, type: 'ok', process, f: call.f, value: call.value });
    }
  }
  return history;
}

/** A work limit so low that few of these histories can be decided without the fast path. */
function decided(history: readonly Operation[], model: string): boolean | 'unknown' {
  let checks = 1000;
  const budget = { memoryBytes: 1 << 30, deadlineReached: () => false, workLimitReached: () => --checks < 0 };
  return checkLinearizability(history, getModel(model), { budget }).valid;
}

const count = scaled(4, 10);

describe('a queue with duplicate values', () => {
  it.each([
    ['fifo-queue', 10, 1],
    ['fifo-queue', 60, 0.75],
  ] as const)('%s, %i clients: histories are decided, or at least a share of %d', (model, clients, share) => {
    const verdicts = Array.from({ length: count }, (_, seed) => decided(simulated(model, seed, clients, 6000), model));
    expect(verdicts).not.toContain(false);
    expect(verdicts.filter((valid) => valid === true).length).toBeGreaterThanOrEqual(share * count);
  });

  it('is invalid if a value is removed more often than it was inserted', () => {
    const history = simulated('fifo-queue', 1, 10, 6000);
    const last = history.findLast(({ type, f }) => type === 'ok' && f === 'dequeue');
    const wrong = history.map((operation) => (operation === last ? { ...operation, value: 6 } : operation));
    expect(decided(wrong, 'fifo-queue')).toBe(false);
  });
});
