import { describe, expect, it } from 'vitest';
import { RequestLimiter } from '../../../src/raft/driver/request-limiter.ts';
import { RequestThrottle } from '../../../src/raft/driver/request-throttle.ts';

describe('RequestLimiter', () => {
  it('bounds the memory of waiting requests, and always accepts one if no other waits', async () => {
    // Each request counts with a kibibyte in addition to its message.
    const load = new RequestLimiter(2 * 1024 + 10);
    const overloaded = { code: 'overloaded', definite: true };
    await load.track(5000, async () => {
      await expect(load.track(0, async () => {})).rejects.toMatchObject(overloaded);
    });
    await load.track(6, async () => {
      await load.track(4, async () => expect(load).toMatchObject({ requests: 2, bytes: 2 * 1024 + 10 }));
      await expect(load.track(5, async () => {})).rejects.toMatchObject(overloaded);
    });
    expect(load).toMatchObject({ requests: 0, bytes: 0 });
  });
});

describe('RequestThrottle', () => {
  const MiB = 1024 * 1024;

  function throttleWith(...lengths: readonly number[]) {
    const throttle = new RequestThrottle();
    for (const [at, length] of lengths.entries()) {
      throttle.push({
        requestId: at + 1,
        request: { type: 'broadcast', payload: new Uint8Array(length), stamp: null },
      });
    }
    const awaited = new Set(lengths.map((_, at) => at + 1));
    const take = (isLeader = false) =>
      throttle.take(isLeader, (requestId) => awaited.has(requestId)).map(({ requestId }) => requestId);
    return { throttle, awaited, take };
  }

  it('a follower holds back requests while many bytes are on the way to its leader', () => {
    const { throttle, awaited, take } = throttleWith(2 * MiB, MiB, 3 * MiB, 3 * MiB, 10);
    expect(take()).toEqual([1, 2]);
    expect(take()).toEqual([]);
    throttle.end(1);
    expect(take()).toEqual([3]);
    awaited.delete(4);
    throttle.end(3);
    expect([throttle.queuedCount > 0, take(), throttle.queuedCount]).toEqual([true, [5], 0]);
  });

  it('a leader takes all requests at once', () => {
    expect(throttleWith(4 * MiB, 4 * MiB, 4 * MiB).take(true)).toEqual([1, 2, 3]);
  });
});
