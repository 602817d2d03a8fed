import { describe, expect, it, vi } from 'vitest';
import { seededRandom } from '../../src/base/random.ts';
import { virtualClock } from '../../src/simulator/world/clock.ts';
import type { Completion, Invocation } from '../../src/system/tested-node.ts';
import { guardedRun } from '../../src/workload/guarded-run.ts';
import { typedClient } from '../../src/workload/typed-client.ts';
import { getWorkload } from '../../src/workload/workloads.ts';

/** Performs an operation with a client whose methods all return the same result. */
function invokeReturning(workload: string, invocation: Invocation, result: unknown): Promise<Completion> {
  const clock = virtualClock();
  const method = async () => result;
  const typed = Object.fromEntries(
    ['read', 'cas', 'transact', 'dequeue', 'generate', 'acquire', 'send', 'poll', 'update', 'events', 'broadcast'].map(
      (name) => [name, method],
    ),
  );
  const client = typedClient(getWorkload(workload), { clock, node: 'n1', timeoutMs: 1000, open: () => typed });
  return clock.drive(clock.promise((resolve) => client.invoke({ key: 'k1', ...invocation }, resolve)));
}

const transaction = [
  ['append', 'k1', 2],
  ['r', 'k1', null],
];

describe('a run is aborted if a client returns', () => {
  it.each([
    ['register', { f: 'read' }, '5', 'read returned "5", expected a number or null'],
    ['register', { f: 'read' }, Number.NaN, 'read returned NaN'],
    [
      'register',
      { f: 'read' },
      undefined,
      'read returned undefined, expected a number or null; is a `return` missing?',
    ],
    ['set', { f: 'read' }, undefined, 'read returned undefined'],
    ['queue', { f: 'dequeue', value: { attempt: '1' } }, undefined, 'dequeue returned undefined'],
    [
      'register',
      { f: 'cas', value: [1, 2] },
      { swapped: false },
      'cas returned {"swapped":false}, expected true or false',
    ],
    ['set', { f: 'read' }, ['1', '2'], 'read returned ["1","2"], expected a list of numbers'],
    ['counter', { f: 'read' }, '12', 'read returned "12", expected a number'],
    ['queue', { f: 'dequeue', value: { attempt: '1' } }, '7', 'dequeue returned "7"'],
    ['log', { f: 'send', value: [['send', 'k1', 1]] }, '12', 'send returned "12"'],
    ['log', { f: 'poll' }, { k1: [[12, '7']] }, 'poll returned'],
    ['watch', { f: 'update', value: { a: 1 } }, { revision: '5', deleted: [] }, 'update returned'],
    ['watch', { f: 'update', value: { a: 1 } }, { revision: 5, deleted: ['a'] }, 'update returned'],
    ['watch', { f: 'events' }, [{ events: [[5, 'a', '7']] }], 'events returned'],
    ['watch', { f: 'events' }, [{ compacted: 5 }, { progress: 6 }], 'events returned'],
    ['bank', { f: 'read' }, { a1: '5' }, 'read returned {"a1":"5"}, expected numbers by account'],
    ['unique-ids', { f: 'generate' }, undefined, 'generate returned undefined'],
    ['lock', { f: 'acquire', value: 'o1' }, 'OK', 'acquire returned "OK", expected true or false'],
    ['broadcast', { f: 'broadcast', value: 'm1' }, undefined, 'broadcast returned undefined'],
    [
      'append',
      { f: 'txn', value: transaction },
      [transaction[0], ['r', 'k1', ['2']]],
      'with a list of numbers or null',
    ],
    ['append', { f: 'txn', value: transaction }, [[2]], 'transact returned [[2]]'],
    ['rw-register', { f: 'txn', value: [['r', 'k1', null]] }, [['r', 'k1', '4']], 'with a number or null'],
  ])('%s: %j with %j', async (name, invocation, result, message) => {
    const completion = await invokeReturning(name, invocation, result);
    expect(completion).toMatchObject({ type: 'info', error: { code: 'wrong-result' } });
    expect(completion.error?.message).toContain(message);

    const failed = vi.fn();
    const context = {
      keyPrefix: '',
      nodes: ['n1'],
      clock: virtualClock(),
      random: seededRandom(1),
      options: { keys: 2, operations: 100 },
    };
    guardedRun(getWorkload(name), context, failed).completed?.({ key: 'k1', ...invocation }, completion, 0);
    expect(failed).toHaveBeenCalledWith(expect.objectContaining({ code: 'wrong-result' }));
  });
});

it('a missing value in a transaction is read as null', async () => {
  const read = [['r', 'k1', undefined]];
  expect(await invokeReturning('append', { f: 'txn', value: [['r', 'k1', null]] }, read)).toMatchObject({ type: 'ok' });
});
