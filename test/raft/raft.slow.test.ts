import { describe, expect, it } from 'vitest';
import { defaultCompaction } from '../../src/raft/index.ts';
import { aloneInMemory, bytes, received, recorder } from './rafts.ts';

/**
 * Twice `half` is more than is kept without a snapshot by default: in bytes, or in messages, which
 * takes long.
 */
const amounts: [what: string, half: number, eachBytes: number][] = [
  ['large they are', 9, 4 * 1024 * 1024],
  ['many there are', defaultCompaction.snapshotEvery / 2 + 500, 1],
];

describe('messages', () => {
  it.each(amounts)('are never compacted if compaction is disabled, however %s', async (_, half, eachBytes) => {
    const stateMachine = { ...recorder().machine, apply: () => undefined };
    await aloneInMemory({ stateMachine, compaction: null }, async (raft) => {
      const message = bytes('m'.repeat(eachBytes));
      for (let times = 0; times < 2; times++) {
        await Promise.all(Array.from({ length: half }, () => raft.broadcast(message)));
      }
      expect(await received(raft, 1)).toEqual(['m'.repeat(eachBytes)]);
      expect(raft.status()).toMatchObject({
        commitIndex: expect.toSatisfy((index) => index > 2 * half),
        snapshotIndex: 0,
      });
    });
  });
});
