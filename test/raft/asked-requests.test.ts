import { expect, it } from 'vitest';
import { AskedRequests } from '../../src/raft/driver/asked-requests.ts';

const MiB = 1024 * 1024;

function asking(...lengths: readonly number[]) {
  const asked = new AskedRequests();
  for (const [at, length] of lengths.entries()) {
    asked.push({ requestId: at + 1, request: { type: 'broadcast', payload: new Uint8Array(length), stamp: null } });
  }
  const awaited = new Set(lengths.map((_, at) => at + 1));
  const take = (isLeader = false) =>
    asked.take(isLeader, (requestId) => awaited.has(requestId)).map(({ requestId }) => requestId);
  return { asked, awaited, take };
}

it('a follower holds back requests while many bytes are on the way to its leader', () => {
  const { asked, awaited, take } = asking(2 * MiB, MiB, 3 * MiB, 3 * MiB, 10);
  expect(take()).toEqual([1, 2]);
  expect(take()).toEqual([]);
  asked.end(1);
  expect(take()).toEqual([3]);
  awaited.delete(4);
  asked.end(3);
  expect([asked.isEmpty, take(), asked.isEmpty]).toEqual([false, [5], true]);
});

it('a leader takes all requests at once', () => {
  expect(asking(4 * MiB, 4 * MiB, 4 * MiB).take(true)).toEqual([1, 2, 3]);
});
