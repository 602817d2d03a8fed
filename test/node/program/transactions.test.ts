import { expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { errorOf, type Nodes, withNodes } from '../nodes.ts';

async function transact(nodes: Nodes, ...operations: unknown[]): Promise<unknown> {
  return ((await nodes.post('n1', '/txn', { operations })).body as { operations: unknown }).operations;
}

it('a transaction sees earlier transactions and its own appends', () =>
  withNodes(1, {}, async (nodes) => {
    const first = transact(nodes, ['append', 'x', 1]);
    // This request is ordered first, even if the second one has lower latency.
    await sleep(nodes.world.clock, 1.6);
    const second = transact(nodes, ['r', 'x', null], ['append', 'x', 2], ['r', 'x', null], ['r', 'y', null]);
    expect(await first).toEqual([['append', 'x', 1]]);
    expect(await second).toEqual([
      ['r', 'x', [1]],
      ['append', 'x', 2],
      ['r', 'x', [1, 2]],
      ['r', 'y', []],
    ]);
    expect(await transact(nodes, ['r', 'x', null])).toEqual([['r', 'x', [1, 2]]]);
  }));

it.each([
  undefined,
  [],
  'append',
  [['append', 'x']],
  [['append', 1, 1]],
  [['append', 'x', { deep: 1 }]],
  [['r', 'x', [1]]],
  [['cas', 'x', 1]],
])('rejects %j as an invalid transaction', (operations) =>
  withNodes(1, {}, async (nodes) => {
    expect(errorOf(await nodes.post('n1', '/txn', { operations }))).toEqual([400, 'bad-request', true]);
  }),
);

it('with the planted bug snapshot-reads, a transaction reads a stale snapshot', () =>
  withNodes(1, { bug: 'snapshot-reads' }, async (nodes) => {
    const first = transact(nodes, ['append', 'x', 1]);
    expect(await transact(nodes, ['r', 'x', null], ['append', 'y', 1])).toEqual([
      ['r', 'x', []],
      ['append', 'y', 1],
    ]);
    await first;
  }));

it.each([
  ['half-applied', true],
  [null, false],
] as const)('with the planted bug %j, others see half of a transaction: %j', (bug, seen) =>
  withNodes(1, { bug }, async (nodes) => {
    const reads: Promise<unknown>[] = [];
    const whole = transact(nodes, ['append', 'x', 1], ['append', 'x', 2]);
    for (let time = 0; time < 100; time++) {
      reads.push(transact(nodes, ['r', 'x', null]));
      await sleep(nodes.world.clock, 0.1);
    }
    await whole;
    const lists = (await Promise.all(reads)).map((read) => JSON.stringify(read));
    expect(lists.includes('[["r","x",[1]]]')).toBe(seen);
  }),
);
