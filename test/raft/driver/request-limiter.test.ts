import { expect, it } from 'vitest';
import { RequestLimiter } from '../../../src/raft/driver/request-limiter.ts';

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
