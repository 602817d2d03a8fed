import { describe, expect, it } from 'vitest';
import type { Raft, RaftConfig } from '../../src/raft/index.ts';
import { bytes, configs, inMemory, started } from './rafts.ts';

describe('broadcasts that were made before there is a leader', () => {
  it('are all acknowledged, however many', async () => {
    await inMemory(2, {}, async (rafts) => {
      const [first, other] = rafts as [Raft, Raft];
      await first.start();
      const message = bytes('m');
      const positions = Promise.all(Array.from({ length: 30_000 }, () => first.broadcast(message, 60_000)));
      await expect(first.broadcast(message, 1000)).rejects.toMatchObject({ code: 'no-leader', definite: true });
      await other.start();
      expect(new Set(await positions).size).toBe(30_000);
    });
  });

  it('end with `overloaded` if they would take too much memory', async () => {
    const [item] = (await configs(2)) as [RaftConfig];
    const [first] = (await started([item])) as [Raft];
    const message = new Uint8Array(4 * 1024 * 1024 - 1024);
    const max = Array.from({ length: 16 }, () => first.broadcast(message, 2000));
    const more = first.broadcast(bytes('m'), 2000);
    await expect(more).rejects.toMatchObject({ code: 'overloaded', definite: true });
    for (const outcome of await Promise.allSettled(max)) {
      expect(outcome).toMatchObject({ status: 'rejected', reason: { code: 'no-leader' } });
    }
    // They leave their room to others.
    await expect(first.broadcast(message, 100)).rejects.toMatchObject({ code: 'no-leader' });
  });
});
