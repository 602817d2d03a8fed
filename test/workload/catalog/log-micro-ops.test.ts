import { expect, it } from 'vitest';
import { virtualClock } from '../../../src/simulator/world/clock.ts';
import { type Completion, NotLeader } from '../../../src/system/tested-node.ts';
import { typedClient } from '../../../src/workload/typed-client.ts';
import { getWorkload } from '../../../src/workload/workloads.ts';

/** Polls and sends `value` in a transaction, with a client whose `refusing` methods throw. */
async function transact(value: number, refusing: readonly string[]) {
  const calls: string[] = [];
  const results = { begin: null, poll: { k: [[0, 1]] }, send: 5, commit: null, abort: null };
  const methods = Object.entries(results).map(([name, result]) => [
    name,
    () => {
      calls.push(name);
      return refusing.includes(name) ? Promise.reject(new NotLeader()) : Promise.resolve(result);
    },
  ]);
  const clock = virtualClock();
  const client = typedClient(getWorkload('log'), {
    clock,
    node: 'n1',
    timeoutMs: 500,
    open: () => Object.fromEntries(methods),
  });
  const [completion, leaderHint] = await clock.drive(
    new Promise<[Completion, (string | undefined)?]>((resolve) =>
      client.invoke({ f: 'txn', value: [['poll'], ['send', 'k', value]] }, (...args) => resolve(args)),
    ),
  );
  return { ...completion, leaderHint, calls: calls.join(' ') };
}

it.each([
  { value: 7, refusing: [], type: 'ok', calls: 'begin poll send commit' },
  { value: 8, refusing: [], type: 'fail', calls: 'begin poll send abort' },
  { value: 7, refusing: ['begin'], type: 'fail', calls: 'begin abort' },
  { value: 7, refusing: ['send'], type: 'fail', calls: 'begin poll send abort' },
  { value: 8, refusing: ['abort'], type: 'info', calls: 'begin poll send abort' },
  { value: 7, refusing: ['commit'], type: 'info', calls: 'begin poll send commit' },
])('records a transaction that sends $value as $type if $refusing throw', async ({ value, refusing, type, calls }) => {
  expect(await transact(value, refusing)).toMatchObject({ type, calls, leaderHint: undefined });
});

it('keeps the records that a failed transaction has polled', async () => {
  expect((await transact(7, ['send'])).value).toEqual([
    ['poll', { k: [[0, 1]] }],
    ['send', 'k', 7],
  ]);
});
