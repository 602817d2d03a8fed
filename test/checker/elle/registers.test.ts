import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { seededRandom } from '../../../src/base/random.ts';
import { checkRwRegister } from '../../../src/checker/elle/check.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { scaled, testSeed } from '../../support/scale.ts';
import { Choices } from '../choices.ts';
import { holds, type LevelName, type ScopeName } from './register-axioms.ts';
import { registerHistory } from './register-histories.ts';
import { atOnce, inSequence } from './scripts.ts';
import { SimulatedStore } from './stores.ts';

// A failing run prints its seed and the shrunk decisions; `RAFT_CHAOS_TEST_SEED` replays it, and
// `RAFT_CHAOS_TEST_SCALE` multiplies the number of histories.
const seed = testSeed();
const runs = scaled(40);
const decisions = fc.array(fc.nat(119), { minLength: 120, maxLength: 400, size: 'max' });

function format(history: readonly Operation[], reason: string): string {
  return `${reason}\n${history.map((operation) => JSON.stringify(operation)).join('\n')}`;
}

const levels: readonly (readonly [model: string, level: LevelName, scope: ScopeName])[] = [
  ['read-committed', 'committed', 'data'],
  ['cursor-stability', 'cursor', 'data'],
  ['monotonic-atomic-view', 'monotonic', 'data'],
  ['read-atomic', 'atomic', 'data'],
  ['causal-cerone', 'causal', 'data'],
  ['causal', 'causal', 'process'],
  ['parallel-snapshot-isolation', 'parallel', 'data'],
  ['prefix', 'prefix', 'data'],
  ['snapshot-isolation', 'snapshot', 'data'],
  ['strong-session-snapshot-isolation', 'snapshot', 'process'],
  ['strong-snapshot-isolation', 'snapshot', 'realtime'],
  ['serializable', 'serial', 'data'],
  ['strong-session-serializable', 'serial', 'process'],
  ['strong-serializable', 'serial', 'realtime'],
];

test.each(levels)(`%s agrees with its axioms (seed ${seed})`, { timeout: 3_600_000 }, async (model, level, scope) => {
  const check = (numbers: readonly number[]): void => {
    const history = registerHistory(new Choices(numbers));
    const { valid, reason } = checkRwRegister(history, { consistencyModels: [model] });
    const isPossible = holds(history, level, scope);
    // A history without dependencies is unknown, although it is legal.
    if (isPossible) {
      expect(valid, format(history, reason)).not.toBe(false);
    } else {
      expect(valid, format(history, reason)).toBe(false);
    }
    if (valid === 'unknown') {
      expect(reason, format(history, reason)).toMatch(nothingTested);
    }
    // Without an invocation, the start time of an indeterminate transaction is unknown.
    if (scope === 'realtime' || history.some(({ type }) => type === 'info')) {
      return;
    }
    const untimed = checkRwRegister(withoutTimes(history), { consistencyModels: [model] });
    if (untimed.valid === 'unknown') {
      expect(untimed.reason, format(history, untimed.reason)).toMatch(nothingTested);
    } else {
      expect(untimed.valid, format(history, untimed.reason)).toBe(isPossible);
    }
  };
  await fc.assert(fc.property(decisions, check), { numRuns: runs, seed });
});

const nothingTested = /^no (committed )?transaction read/;

function withoutTimes(history: readonly Operation[]): Operation[] {
  return history.filter(({ type }) => type !== 'invoke');
}

test('session order is enough to decide a large history without timestamps', () => {
  const random = seededRandom(29);
  const choices = new Choices(Array.from({ length: 40_000 }, () => random.integer(0, 999)));
  const store = new SimulatedStore(
    'snapshot',
    'w',
    Array.from({ length: 100 }, (_, key) => `k${key}`),
  );
  store.run(choices, 1500, 40);
  const history = withoutTimes(store.history);
  const { valid, reason } = checkRwRegister(history, { consistencyModels: ['snapshot-isolation'] });
  expect(valid, reason).toBe(true);
});

test('revisions reported by the database decide histories that reads alone do not', () => {
  const history = atOnce('wx1wy1', 'wx2wy2', 'rx1ry1wz1', 'rx2ry2wz2');
  const check = (versions: readonly number[]) =>
    checkRwRegister(
      history.map((operation) => {
        const version = versions[operation.index - 4];
        return version === undefined ? operation : { ...operation, version };
      }),
      { consistencyModels: ['serializable'] },
    );
  expect(check([10, 11, 13, 14]).valid).toBe(true);
  expect(check([10, 11, 14, 13]).valid).toBe(false);
});

test('a transaction need not know the writer of an earlier version', () => {
  const history = atOnce('wx1', 'wx2', 'rx2wz1', 'rx1wz2').map((operation) =>
    operation.type === 'ok' ? { ...operation, version: operation.index } : operation,
  );
  const check = (model: string) => checkRwRegister(history, { consistencyModels: [model] }).valid;
  expect(check('causal')).toBe(true);
  expect(check('prefix')).toBe(true);
  expect(check('parallel-snapshot-isolation')).toBe(false);
});

test.each([
  ['read-your-writes', ['1:wx1', '1:rxwy1'], 'missing-your-writes'],
  ['monotonic-reads', ['1:wx1', '2:rx1wy1', '2:rxwy2'], 'non-monotonic-reads'],
  ['monotonic-reads', ['1:wx1', '2:wx2', '3:rx1wy1', '3:rx2wy2', '3:rx1wy3'], 'non-monotonic-reads'],
])('%s is violated by %j whatever the order of the writes', (model, lines, kind) => {
  const history = inSequence(...lines);
  for (const name of [model, 'PRAM', 'sequential', 'linearizable']) {
    const { valid, anomalies } = checkRwRegister(history, { consistencyModels: [name] });
    expect(valid).toBe(false);
    expect(anomalies[0]?.kind).toBe(kind);
    expect(anomalies[0]?.sentence).toMatchSnapshot(name);
  }
  const others = ['monotonic-reads', 'read-your-writes'].filter((name) => name !== model);
  expect(checkRwRegister(history, { consistencyModels: others }).valid).not.toBe(false);
});

test('reports a revision that contradicts a write', () => {
  const read = (version: number) => [...inSequence('wx1', 'wx2'), ...readOf(2, version)];
  const stated = (version: number) =>
    checkRwRegister(
      read(version).map((operation) =>
        operation.type === 'ok' && operation.index < 4 ? { ...operation, version: 10 + operation.index } : operation,
      ),
    );
  expect(stated(13).valid).toBe(true);
  expect(stated(12)).toMatchObject({ valid: false, anomalies: [{ kind: 'version-mismatch' }] });
  expect(stated(12).anomalies[0]?.sentence).toMatchSnapshot();
});

function readOf(value: number, version: number): Operation[] {
  const operation = { process: 9, f: 'txn' };
  return [
    { ...operation, index: 4, type: 'invoke', value: [['r', 'x', null]] },
    { ...operation, index: 5, type: 'ok', value: [['r', 'x', value, version]] },
  ];
}
