import { expect, it } from 'vitest';
import { errorOf, withNodes } from '../nodes.ts';

type Call = readonly [node: string, procedure: string, key: string, argument: unknown, value: unknown];

it.each<[what: string, calls: readonly Call[]]>([
  [
    'a set has each element once',
    [
      ['n1', 'set.read', 'x', null, []],
      ['n1', 'set.add', 'x', 1, 1],
      ['n2', 'set.add', 'x', 2, 2],
      ['n3', 'set.add', 'x', 1, 1],
      ['n2', 'set.read', 'x', null, [1, 2]],
    ],
  ],
  [
    'a counter returns the sum of its increments',
    [
      ['n1', 'counter.add', 'x', 5, 5],
      ['n2', 'counter.add', 'x', -2, -2],
      ['n3', 'counter.read', 'x', null, 3],
      ['n3', 'counter.read', 'y', null, 0],
    ],
  ],
  [
    'a queue is FIFO, and dequeue is idempotent per attempt',
    [
      ['n1', 'queue.enqueue', '', 'a', 'a'],
      ['n2', 'queue.enqueue', '', 'b', 'b'],
      ['n3', 'queue.dequeue', '', { attempt: '1' }, 'a'],
      ['n1', 'queue.dequeue', '', { attempt: '1' }, 'a'],
      ['n1', 'queue.dequeue', '', { attempt: '2' }, 'b'],
      ['n2', 'queue.dequeue', '', { attempt: '3' }, null],
    ],
  ],
  [
    'a transfer preserves the total balance',
    [
      ['n1', 'bank.transfer', '', { from: 'a', to: 'b', amount: 3 }, { from: 'a', to: 'b', amount: 3 }],
      ['n2', 'bank.read', '', null, { a: -3, b: 3 }],
    ],
  ],
  [
    'IDs are unique across nodes',
    [
      ['n1', 'unique-ids.generate', '', null, 1],
      ['n2', 'unique-ids.generate', '', null, 2],
    ],
  ],
  [
    'only its owner can release a lock',
    [
      ['n1', 'lock.acquire', 'x', 'anna', 'anna'],
      ['n2', 'lock.acquire', 'x', 'anna', 'anna'],
      ['n2', 'lock.release', 'x', 'bob', 'bob'],
      ['n3', 'lock.acquire', 'x', 'bob', [409, 'held', true]],
      ['n3', 'lock.release', 'x', 'anna', 'anna'],
      ['n3', 'lock.acquire', 'x', 'bob', 'bob'],
    ],
  ],
])('%s', (_what, calls) =>
  withNodes(3, {}, async (nodes) => {
    for (const [node, procedure, key, argument, value] of calls) {
      const response = await nodes.post(node, '/call', { procedure, key, argument });
      const found = response.status === 200 ? (response.body as { value: unknown }).value : errorOf(response);
      expect(found, `${procedure} at ${node}`).toEqual(value);
    }
  }),
);

it.each([
  undefined,
  {},
  { procedure: 'toString' },
  { procedure: 'counter.add', key: 'x' },
  { procedure: 'counter.add', key: 1, argument: 1 },
  { procedure: 'queue.dequeue', argument: 'first' },
  { procedure: 'bank.transfer', argument: { from: 'a' } },
])('the call %j is rejected with a definite error', (body) =>
  withNodes(1, {}, async (nodes) => {
    expect(errorOf(await nodes.post('n1', '/call', body))).toEqual([400, 'bad-request', true]);
  }),
);
