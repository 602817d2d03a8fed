import { describe, expect, it } from 'vitest';
import { UsageError } from '../../../src/base/errors.ts';
import { checkLinearizability, getModel } from '../../../src/checker/linearizability/check.ts';
import { defaultSemantics, type Semantics } from '../../../src/checker/linearizability/model.ts';
import { checkRegister } from '../../../src/checker/linearizability/register.ts';
import type { Operation } from '../../../src/history/operation.ts';
import { failed, ok, pending, recorded, unlimited } from './histories.ts';

const register = getModel('cas-register');

describe('the register workload', () => {
  it('is valid if every key is linearizable, and counts the operations', () => {
    const onKey = (key: string) => [ok('write', 1), ok('read', 1), ok('cas', [1, 2])].map((op) => ({ ...op, key }));
    const result = checkRegister(recorded(...onKey('a'), ...onKey('b')));
    expect(result).toMatchObject({ valid: true, reason: 'all 6 operations on 2 keys are linearizable', anomalies: [] });
    expect(checkRegister(recorded(...onKey('a'))).reason).toBe('all 3 operations on "a" are linearizable');
  });

  it('is invalid if one key is not linearizable, and names it', () => {
    const history = recorded({ ...ok('write', 1), key: 'a' }, { ...ok('read', 1), key: 'b' });
    const result = checkRegister(history);
    expect(result).toMatchObject({ valid: false, reason: '1 of 2 keys are not linearizable' });
    expect(result.anomalies).toMatchObject([{ kind: 'thin-air-read', operations: [2, 3], details: { key: 'b' } }]);
  });

  it('lists ten keys in full and counts the rest', () => {
    const keys = Array.from({ length: 13 }, (_, key) => ({ ...ok('read', 1), key }));
    const result = checkRegister(recorded(...keys));
    expect([result.anomalies.length, result.unlisted]).toEqual([10, { 'thin-air-read': 3 }]);
  });

  it.each([
    ['nothing was read', [ok('write', 1)], 'no read succeeded'],
    ['nothing was written', [ok('read', null)], 'no write succeeded'],
    ['nothing succeeded', [pending('write', 1), failed('read', null)], 'no operation succeeded'],
    ['the history is empty', [], 'no operation succeeded'],
  ])('is unknown if %s', (_, operations, reason) => {
    const result = checkRegister(recorded(...operations));
    expect(result.valid).toBe('unknown');
    expect(result.reason).toContain(reason);
  });

  it('treats a failed cas as an observation only for the error cas-mismatch', () => {
    const withCas = (code?: string) => recorded(ok('write', 1), failed('cas', [1, 2], code), ok('read', 1));
    expect(checkRegister(withCas('cas-mismatch')).valid).toBe(false);
    expect(checkRegister(withCas()).valid).toBe(false);
    expect(checkRegister(withCas('no-leader')).valid).toBe(true);
  });

  it('explains in one sentence what a failed cas contradicts', () => {
    const history = recorded(ok('write', 1), failed('cas', [1, 2]));
    expect(checkRegister(history).anomalies[0]?.sentence).toMatchSnapshot();
  });
});

describe('conventions of different sources', () => {
  const verdict = (history: Operation[], semantics: Partial<Semantics>) =>
    checkLinearizability(history, register, { semantics: { ...defaultSemantics, ...semantics } }).valid;

  it('a read of nil found no value, or proves nothing', () => {
    const history = recorded(ok('write', 1), ok('read', null));
    expect(verdict(history, { nilRead: 'absent' })).toBe(false);
    expect(verdict(history, { nilRead: 'unknown' })).toBe(true);
  });

  it('a failed cas found another value, or proves nothing', () => {
    const history = recorded(ok('write', 1), failed('cas', [1, 2]));
    expect(verdict(history, { failedCas: 'value-differed' })).toBe(false);
    expect(verdict(history, { failedCas: 'never-happened' })).toBe(true);
  });

  it('the initial value can be given', () => {
    const history = recorded(ok('read', 0));
    expect(verdict(history, {})).toBe(false);
    expect(verdict(history, { initial: 0 })).toBe(true);
  });

  it('integers beyond 2^53 are distinct', () => {
    const history = recorded(ok('write', 9007199254740993n), ok('read', 9007199254740992n));
    expect(verdict(history, {})).toBe(false);
    expect(verdict(recorded(ok('write', 9007199254740993n), ok('read', 9007199254740993n)), {})).toBe(true);
    expect(verdict(recorded(ok('write', { a: 1, b: 2 }), ok('read', { b: 2, a: 1 })), {})).toBe(true);
  });

  it.each([
    ['cas-register', recorded(ok('append', 1)), 'operation 0', 'cas-register does not support this operation'],
    ['cas-register', recorded(ok('cas', 1)), 'operation 0 (cas)', '[from, to]'],
    ['kv-append', recorded(ok('put', 1)), 'operation 0 (put)', 'must be a string'],
    ['multi-register', recorded(ok('txn', 'x')), 'operation 0 (txn)', 'must be a list'],
    [
      'multi-register',
      recorded(
        ok('txn', [
          ['r', 'x', 0],
          ['append', 'x', 1],
        ]),
      ),
      'operation 0',
      'a read or a write',
    ],
  ])('%s: an unsupported operation is a usage error', (model, history, where, label) => {
    const check = () => checkLinearizability(history, getModel(model));
    expect(check).toThrow(UsageError);
    expect(check).toThrow(where);
    expect(check).toThrow(label);
  });
});

describe('budgets', () => {
  /** Pending writes with many alternating reads, which forces an exhaustive search. */
  const hard = (): Operation[] => {
    const writes = Array.from({ length: 60 }, (_, write) => pending('write', write % 20));
    const cas = Array.from({ length: 60 }, (_, write) => pending('cas', [write % 20, (write * 7) % 20]));
    const reads = Array.from({ length: 300 }, (_, read) => ok('read', (read * read * 31 + read) % 20));
    return recorded(ok('write', 0), ok('read', 0), ...writes, ...cas, ...reads);
  };

  it('a timeout gives unknown and reports the progress', () => {
    let checks = 3;
    const budget = { ...unlimited, workLimitReached: () => --checks < 0 };
    const result = checkLinearizability(hard(), register, { budget });
    expect(result).toMatchObject({ valid: 'unknown', anomalies: [], stats: { undecided: 1 } });
    expect(result.reason).toMatchSnapshot();
  });

  it('a timeout gives unknown even if no operations overlap', () => {
    const budget = { ...unlimited, workLimitReached: () => true };
    const writes = Array.from({ length: 10_000 }, (_, value) => ok('write', value % 5));
    const result = checkLinearizability(recorded(...writes, ok('cas', [4, 0])), register, { budget });
    expect(result.valid).toBe('unknown');
    expect(result.reason).toMatchSnapshot();
  });

  it('the memory limit gives unknown', () => {
    const budget = { ...unlimited, memoryBytes: 1e6 };
    const result = checkLinearizability(hard(), register, { budget });
    expect(result.valid).toBe('unknown');
    expect(result.reason).toMatchSnapshot();
  });

  it('an undecided key does not hide an anomaly on another key', () => {
    const planned = hard().map((operation) => ({ ...operation, key: 'hard' }));
    const wrong = recorded({ ...ok('read', 99), key: 'wrong' }).map((operation) => ({
      ...operation,
      index: planned.length + operation.index,
      process: 10_000,
    }));
    const budget = { ...unlimited, memoryBytes: 1e6 };
    const result = checkLinearizability([...planned, ...wrong], register, { budget });
    expect(result).toMatchObject({ valid: false, stats: { undecided: 1 } });
    expect(result.anomalies).toMatchObject([{ details: { key: 'wrong' } }]);
  });
});

it.each([
  ['a value that vanishes', ok('read', null), ['--nil-read']],
  ['a cas that should have matched', failed('cas', [1, 2]), ['--failed-cas']],
  ['an ordinary read', ok('read', 1), null],
])('names the options on which a valid verdict depends: %s', (_, last, flags) => {
  const semantics: Semantics = { nilRead: 'unknown', failedCas: 'never-happened' };
  const { valid, reason } = checkLinearizability(recorded(ok('write', 1), last), register, { semantics });
  expect([valid, reason.match(/--[\w-]+/g)]).toEqual([true, flags]);
});
