import { describe, expect, it } from 'vitest';
import { checkHistory } from '../../../src/controller/check/check-history.ts';
import type { NewOperation } from '../../../src/history/operation.ts';

type Call = readonly NewOperation[];

const call = (f: string, value: unknown, result: unknown, more: Partial<NewOperation> = {}): Call => [
  { process: 0, f, value, ...more, type: 'invoke' },
  { process: 0, f, value: result, type: 'ok', ...more },
];
const add = (value: number) => call('add', value, value);
const maybeAdd = (value: number) => call('add', value, value, { type: 'info', process: 9 });
const final = (node: string, result: unknown) => call('read', null, result, { node, final: true });
const wait = (type: 'invoke' | 'info', value?: string): Call => [{ process: 'nemesis', f: 'convergence', type, value }];

/** Checks the calls as `raft-chaos check` does. One event happens every 100 ms. */
function check(...calls: readonly Call[]) {
  const history = calls.flat().map((operation, index) => ({ ...operation, index, time: index * 1e8 }));
  return checkHistory(history, { format: 'jsonl' });
}

describe.each([
  ['a set', [add(1), add(2)], [1, 2], [1]],
  ['a counter', [add(1), add(2)], 3, 1],
  [
    'a bank',
    [call('read', null, { a: 5, b: 5 }), call('transfer', { from: 'a', to: 'b', amount: 2 }, null)],
    { a: 3, b: 7 },
    { a: 5, b: 5 },
  ],
])('the final reads of %s', (_, load, complete, stale) => {
  it('name a node that lags, in either order', () => {
    const reads = [final('n1', complete), final('n2', stale)];
    for (const order of [reads, reads.toReversed()]) {
      expect(check(...load, ...order).anomalies).toMatchObject([{ kind: 'not-converged', nodes: ['n2'] }]);
    }
  });

  it('report how long convergence took', () => {
    const { valid, summary } = check(...load, final('n2', stale), final('n1', complete), final('n2', complete));
    expect([valid, summary]).toEqual([true, expect.stringContaining('converged after 400 ms')]);
  });

  it('prove nothing about a node that could not be read', () => {
    const failed = call('read', null, null, { node: 'n2', final: true, type: 'fail' });
    expect(check(...load, final('n1', complete), failed).valid).toBe('unknown');
  });

  it('prove no loss if the run was stopped while it waited', () => {
    const waiting = [...load, wait('invoke'), final('n1', stale)];
    expect(check(...waiting).valid).toBe('unknown');
    expect(check(...waiting, wait('info', 'interrupted')).valid).toBe('unknown');
    expect(check(...waiting, wait('info', 'stuck')).valid).toBe(false);
  });
});

describe('a counter with an addition of unknown outcome', () => {
  it('ends at a possible sum', () => {
    const verdicts = [3, 7, 13].map((sum) => check(add(3), maybeAdd(10), final('n1', sum)));
    expect(verdicts.map(({ anomalies }) => anomalies[0]?.kind)).toEqual([undefined, 'impossible-sum', undefined]);
  });

  it('must end at the same sum on all nodes of a run', () => {
    const reads = [wait('invoke'), final('n1', 13), final('n2', 3), wait('info', 'stuck')];
    expect(check(add(3), maybeAdd(10), ...reads).anomalies).toMatchObject([{ kind: 'not-converged' }]);
  });
});

describe('a history with few successes', () => {
  const times = (count: number, one: Call) => Array.from({ length: count }, () => one);
  const write = call('write', 1, 1);
  const failed = (f: string, value: unknown) => call(f, value, value, { type: 'fail' });

  it('is unknown, like a run', () => {
    expect(check(...times(2, write), ...times(100, failed('write', 2))).summary).toContain('Only 2 of 102 operations');
    expect(check(...times(10, write), ...times(100, failed('write', 2))).valid).toBe('unknown');
    expect(check(...times(100, write), ...times(20, failed('read', null))).summary).toContain('No read ever succeeded');
  });

  it('is valid if the failures are results of a working system', () => {
    expect(check(write, ...times(100, failed('cas', [2, 3]))).valid).toBe(true);
  });
});
