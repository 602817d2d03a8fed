import { describe, expect, it } from 'vitest';
import { checkBank } from '../../../src/checker/invariants/bank.ts';
import { checkLongFork } from '../../../src/checker/invariants/long-fork.ts';
import { checkSessions } from '../../../src/checker/invariants/sessions.ts';
import { script, sequential, wholeRun } from './random-histories.ts';

describe('a bank', () => {
  const transfer = (amount: number) => [0, 'transfer', { from: 'a', to: 'b', amount }, null] as const;
  const read = (a: number) => [1, 'read', null, { a, b: 10 - a }] as const;
  const load = sequential(read(10), transfer(5), transfer(1), read(4));

  it('lost a transfer if the total is right but no final read shows the expected balances', () => {
    expect(checkBank(wholeRun(load, sequential(read(5), read(5))))).toMatchObject({
      valid: false,
      anomalies: [{ kind: 'wrong-balance', sentence: expect.stringContaining('account a has 4 in the end') }],
    });
  });

  it('applied a transfer twice if no subset of the indeterminate transfers explains the final balances', () => {
    const unknown = script(
      ['invoke', 2, 'transfer', { from: 'a', to: 'b', amount: 3 }],
      ['info', 2, 'transfer', { from: 'a', to: 'b', amount: 3 }],
    );
    const during = [...sequential(read(10), transfer(5)), ...unknown];
    const final = (a: number) => checkBank(wholeRun(during, sequential(read(a))));
    expect([5, 2].map((a) => final(a).valid)).toEqual([true, true]);
    expect(final(4)).toMatchObject({ valid: false, anomalies: [{ kind: 'wrong-balance' }] });
  });

  it('adds amounts with cents exactly', () => {
    const cents = [0, 'transfer', { from: 'a', to: 'b', amount: 0.2 }, null] as const;
    const balances = (a: number, b: number) => [1, 'read', null, { a, b }] as const;
    const during = sequential(balances(0.3, 0.1), cents, balances(0.1, 0.3));
    expect(checkBank(wholeRun(during, sequential(balances(0.1, 0.3)))).valid).toBe(true);
  });

  it('is valid if a later final read has caught up', () => {
    expect(checkBank(wholeRun(load, sequential(read(5), read(4)))).valid).toBe(true);
  });
});

describe('a group of registers', () => {
  const write = (key: string) => [0, 'write', [['w', key, 1]], [['w', key, 1]]] as const;
  const read = (x: number | null, y: number | null) => {
    const found = [
      ['r', 'x', x],
      ['r', 'y', y],
    ];
    return [1, 'read', found, found] as const;
  };
  const load = sequential(write('x'), write('y'), read(1, 1));

  it('has lost a write if no final read shows it', () => {
    expect(checkLongFork(wholeRun(load, sequential(read(1, null), read(1, null))))).toMatchObject({
      valid: false,
      anomalies: [{ kind: 'lost', details: { key: 'y' } }],
    });
  });

  it('is healthy if only one node is behind', () => {
    expect(checkLongFork(wholeRun(load, sequential(read(1, null), read(1, 1)))).valid).toBe(true);
  });
});

describe('the registers of sessions', () => {
  const w = (process: number, value: number) => [process, 'write', value, value] as const;
  const r = (process: number, value: number | null) => [process, 'read', null, value] as const;

  it.each([
    ['nothing is there', [w(0, 1), w(1, 2)], [r(2, null), r(3, null)], [1, 2]],
    ['only what its session had written before', [w(0, 1), w(0, 2)], [r(2, 1), r(3, 1)], [2]],
  ])('have lost a write if %s', (_, load, finalReads, values) => {
    const { anomalies } = checkSessions(wholeRun(sequential(...load), sequential(...finalReads)));
    expect(anomalies.map(({ kind, details }) => [kind, details?.['value']])).toEqual(
      values.map((value) => ['lost', value]),
    );
  });

  it.each([
    ['one node is behind', [r(2, 1), r(3, 2)]],
    ['another write came last', [r(2, 3), r(3, 3)]],
  ])('are healthy if %s', (_, finalReads) => {
    const load = sequential(w(0, 1), w(0, 2), w(1, 3));
    expect(checkSessions(wholeRun(load, sequential(...finalReads))).valid).toBe(true);
  });
});
