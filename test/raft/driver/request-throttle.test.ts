import { expect, it } from 'vitest';
import { RequestThrottle } from '../../../src/raft/driver/request-throttle.ts';

const MiB = 1024 * 1024;

function asking(...lengths: readonly number[]) {
  const requested = new RequestThrottle();
  for (const [at, length] of lengths.entries()) {
    requested.push({ requestId: at + 1, request: { type: 'broadcast', payload: new Uint8Array(length), stamp: null } });
  }
  const awaited = new Set(lengths.map((_, at) => at + 1));
  const take = (isLeader = false) =>
    requested.take(isLeader, (requestId) => awaited.has(requestId)).map(({ requestId }) => requestId);
  return { asked: requested, awaited, take };
}

it('a follower holds back requests while many bytes are on the way to its leader', () => {
  const { asked: requested, awaited, take } = asking(2 * MiB, MiB, 3 * MiB, 3 * MiB, 10);
  expect(take()).toEqual([1, 2]);
  expect(take()).toEqual([]);
  requested.end(1);
  expect(take()).toEqual([3]);
  awaited.delete(4);
  requested.end(3);
  expect([requested.isEmpty, take(), requested.isEmpty]).toEqual([false, [5], true]);
});

it('a leader takes all requests at once', () => {
  expect(asking(4 * MiB, 4 * MiB, 4 * MiB).take(true)).toEqual([1, 2, 3]);
});
