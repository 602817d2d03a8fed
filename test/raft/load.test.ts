import { expect, it } from 'vitest';
import { Load } from '../../src/raft/driver/load.ts';

it('bounds the memory of waiting requests, and always accepts one if no other waits', async () => {
  // Each request counts with a kibibyte in addition to its message.
  const load = new Load(2 * 1024 + 10);
  const overloaded = { code: 'overloaded', definite: true };
  await load.held(5000, async () => {
    await expect(load.held(0, async () => {})).rejects.toMatchObject(overloaded);
  });
  await load.held(6, async () => {
    await load.held(4, async () => expect(load).toMatchObject({ requests: 2, bytes: 2 * 1024 + 10 }));
    await expect(load.held(5, async () => {})).rejects.toMatchObject(overloaded);
  });
  expect(load).toMatchObject({ requests: 0, bytes: 0 });
});
