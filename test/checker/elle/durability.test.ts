import { describe, expect, it } from 'vitest';
import { analyzeHistory } from '../../../src/checker/analyze.ts';
import { checkListAppend, checkRwRegister } from '../../../src/checker/elle/check.ts';
import { consistencyModelNames } from '../../../src/checker/elle/models.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { inSequence } from './scripts.ts';

const recovery = (type: 'invoke' | 'info') => ({ process: 'nemesis', type, f: 'recovery', value: {} }) as const;

/** A run: the load, the recovery, and the final reads. */
function run(load: readonly string[], finalReads: readonly string[]): Operation[] {
  const parts = [inSequence(...load), [recovery('invoke'), recovery('info')], inSequence(...finalReads)];
  return parts.flat().map((operation, index) => ({ ...operation, index }));
}

/** The same run from another tool, with a pause instead of a recovery marker. */
function externalHistory(pause: number, load: readonly string[], finalReads: readonly string[]): Operation[] {
  const before = inSequence(...load);
  const after = inSequence(...finalReads);
  return [...before, ...after].map((operation, index) => ({
    ...operation,
    index,
    time: index < before.length ? index : index + pause,
  }));
}

const registers = (history: readonly Operation[]): Operation[] =>
  history.map((operation) => {
    if (operation.process === 'nemesis') {
      return operation;
    }
    const parts = operation.value as readonly (readonly [string, string, unknown])[];
    const value = parts.map(([f, key, read]) => [f, key, Array.isArray(read) ? read[0] : read]);
    return { ...operation, value };
  });

const untimed = { consistencyModels: ['serializable'] };
const load = ['0:ax1', '1:ay1', '2:ax2', '3:ay2'];

describe('an acknowledged append missing from every final read', () => {
  it.each(consistencyModelNames)('is lost under every consistency model: %s', (name) => {
    const result = checkListAppend(run(load, ['4:rx1ry12', '5:rx1ry12']), { consistencyModels: [name] });
    expect(result).toMatchObject({
      valid: false,
      anomalies: expect.arrayContaining([expect.objectContaining({ kind: 'lost', details: { key: 'x', value: '2' } })]),
    });
  });

  it('is lost in a history of another tool, if the reads came after a pause', () => {
    expect(checkListAppend(externalHistory(50, [...load, '3:rx12ry12'], ['4:rx1', '5:rx1']), untimed).valid).toBe(
      false,
    );
  });

  it('is lost in a history of another tool, if its reads are marked as final', () => {
    const reads = inSequence('4:rx1ry12').map((operation) => ({ ...operation, final: true as const }));
    const history = [...inSequence(...load), ...reads].map((operation, index) => ({ ...operation, index }));
    expect(checkListAppend(history, untimed).valid).toBe(false);
  });

  it('is reported in the first sentence, with the share of lost writes', () => {
    const history = run(load, ['3:rx1ry12']);
    const { summary } = analyzeHistory(history, { append: (operations) => checkListAppend(operations, untimed) });
    expect(summary).toMatch(/^1 of 4 /);
    expect(summary).toMatchSnapshot();
  });

  it('is reported in the first sentence if all writes are lost', () => {
    const history = run(load, ['3:rxry']);
    const { summary } = analyzeHistory(history, { append: (operations) => checkListAppend(operations, untimed) });
    expect(summary).toContain('4 of 4 acknowledged writes were lost.');
  });
});

describe('there is no false positive', () => {
  it.each([
    ['one of its nodes is behind', run(load, ['4:rx1ry1', '5:rx12ry12', '6:rx1ry1'])],
    ['a read came so soon that a replica may have been behind', externalHistory(0, load, ['3:rx1ry12'])],
    ['the reads have no timestamps', inSequence(...load, '3:rx1ry12')],
    ['a write came after the reads', run(load, ['3:rx1ry12', '4:ax3'])],
    ['the append was not acknowledged', run(['0:ax1', 'info 1:ax2', 'fail 2:ax3'], ['3:rx1'])],
  ])('if %s', (_, history) => {
    expect(checkListAppend(history, untimed).valid).toBe(true);
  });

  it('if a replica lags and the transaction rate is low', () => {
    const slow = externalHistory(0, [...load, '3:ry12'], ['4:ry12', '5:rx1ry12']);
    const history = slow.map((operation, i) => ({ ...operation, time: Math.floor(i / 2) * 100 + (i % 2) }));
    expect(checkListAppend(history, untimed).valid).toBe(true);
  });

  it('does not check keys without a final read, and reports it', () => {
    const { valid, reason } = checkListAppend(run(load, ['3:ry12']), untimed);
    expect(valid).toBe(true);
    expect(reason).toMatchSnapshot();
  });
});

describe('a register', () => {
  const check = (before: readonly string[], after: readonly string[]) =>
    checkRwRegister(registers(run(before, after)), untimed);

  it('that still has its initial value lost every write', () => {
    expect(check(['0:wx1', '1:wx2', '2:wy1'], ['3:rxry1']).anomalies.map(({ details }) => details?.['value'])).toEqual([
      '1',
      '2',
    ]);
  });

  it('lost a write if it holds the version that the writer had replaced', () => {
    expect(check(['0:wx1', '1:rx1wx2', '2:rx2wx3'], ['3:rx1', '4:rx2'])).toMatchObject({
      valid: false,
      anomalies: [{ kind: 'lost', details: { value: '3' } }],
    });
  });

  it('may hold any of several concurrent writes', () => {
    expect(check(['0:wx1', '1:wx2', '2:wx3wx4'], ['3:rx1']).valid).toBe(true);
  });
});
