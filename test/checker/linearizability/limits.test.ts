import { describe, expect, it } from 'vitest';
import type { Budget } from '../../../src/checker/budget.ts';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import { defineModel } from '../../../src/checker/linearizability/define.ts';
import type { SequentialModel } from '../../../src/checker/linearizability/model.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { stride } from '../../support/scale.ts';
import { type OperationSpec, ok, pending, recorded, unlimited } from './histories.ts';

const stepMs = 100;
/** The interval between the time limits that are tried. */
const apartMs = stride(7) * stepMs;

/** A model with slow steps, measured by a fake clock that only the steps advance. */
function slowRegister(): {
  readonly model: SequentialModel;
  readonly elapsedMs: () => number;
  budget(timeMs: number): Budget;
} {
  let nowMs = 0;
  const model = defineModel<number>({
    name: 'slow-register',
    functions: ['write', 'read'],
    reads: ['read'],
    initial: 0,
    step: (state, { f, input, output }) => {
      nowMs += stepMs;
      if (f === 'write') {
        return input as number;
      }
      return output === undefined || output === state ? state : undefined;
    },
  });
  const budget = (timeMs: number): Budget => ({ ...unlimited, timeMs, deadlineReached: () => nowMs > timeMs });
  return { model, elapsedMs: () => nowMs, budget };
}

/** Writes that never returned, or overlap, and reads between them. */
const overlapping = (last: number): Operation[] => {
  const writes = [1, 2, 3, 4].map((value) => pending('write', value));
  return recorded(ok('write', 5), ...writes, ok('read', 3), ok('read', 2), ok('read', 4), ok('read', last));
};
const oneByOne = (last: number): Operation[] =>
  recorded(...[1, 2, 3, 4, 5].flatMap((value) => [ok('write', value), ok('read', value)]), ok('read', last));

describe('a time limit', () => {
  it.each([
    ['overlapping calls, valid', overlapping(1), true],
    ['overlapping calls, invalid', overlapping(3), false],
    ['sequential calls, valid', oneByOne(5), true],
    ['sequential calls, invalid', oneByOne(4), false],
  ])(
    'is enforced for slow models and never causes a wrong verdict: %s',
    { tags: 'integration' },
    (_, history, valid) => {
      const verdicts = new Set<unknown>();
      for (let timeMs = 0; ; timeMs += apartMs) {
        const { model, elapsedMs, budget } = slowRegister();
        const result = checkLinearizability(history, model, { budget: budget(timeMs) });
        // `defineModel` runs each step twice. No further step starts after the deadline.
        expect(elapsedMs()).toBeLessThanOrEqual(timeMs + 2 * stepMs);
        expect(['unknown', valid]).toContain(result.valid);
        verdicts.add(result.valid);
        if (result.valid === 'unknown') {
          expect(result.reason).toContain(`the time limit was reached (limit: ${timeMs / 1000} s)`);
        }
        if (elapsedMs() < timeMs) {
          break;
        }
      }
      expect([...verdicts]).toEqual(['unknown', valid]);
    },
  );

  it('keeps the verdict, with a note, if it expires while the counterexample is shrunk', () => {
    const { model, elapsedMs } = slowRegister();
    const history = overlapping(3);
    checkLinearizability(history, model, { budget: unlimited });
    const enoughMs = elapsedMs();
    const sentences = new Set<string | undefined>();
    for (let timeMs = 0; timeMs < enoughMs; timeMs += apartMs) {
      const slow = slowRegister();
      const { valid, anomalies } = checkLinearizability(history, slow.model, { budget: slow.budget(timeMs) });
      if (valid === false) {
        sentences.add(anomalies[0]?.sentence);
      }
    }
    expect([...sentences].some((sentence) => sentence?.includes('may not be minimal'))).toBe(true);
  });
});

describe('after one key is found non-linearizable', () => {
  const on = (key: string, ...calls: readonly OperationSpec[]): OperationSpec[] =>
    calls.map((call) => ({ ...call, key }));
  /** The additions are all indeterminate, and no subset of them has the sum that was read. */
  const additions = Array.from({ length: 12 }, (_, index) => pending('add', 2 ** index));
  const hard = on('hard', ...additions, ok('read', 0), ok('read', 2 ** 12));
  const history = recorded(...hard, ...on('broken', ok('add', 1), ok('read', 0)));
  const reasonOf = (budget: Budget): string => checkLinearizability(history, getModel('counter'), { budget }).reason;

  it('the other keys are searched only for a short time, and the verdict says so', () => {
    expect(reasonOf(unlimited)).toMatchSnapshot();
  });

  it('a time limit determines how long the others are searched', () => {
    expect(reasonOf({ ...unlimited, timeMs: 60_000 })).toBe('2 of 2 keys are not linearizable');
  });
});

describe('a memory limit', () => {
  it('is enforced for a model with large states', () => {
    let states = 0;
    const model = defineModel<string>({
      name: 'large',
      functions: ['add'],
      initial: '',
      step: (state, { input }) => {
        states++;
        return `${state}${String(input).repeat(100_000)}`;
      },
    });
    const adds = Array.from({ length: 12 }, (_, i) => pending('add', i));
    const result = checkLinearizability(recorded(ok('add', 'x'), ...adds, ok('add', 'y')), model, {
      budget: { ...unlimited, memoryBytes: 1e7 },
    });
    expect(result.reason).toMatch(/memory limit.*\b10 MB/);
    expect(states).toBeLessThan(200);
  });
});
