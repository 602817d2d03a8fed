import { expect, it } from 'vitest';
import { aloneInMemory } from './rafts.ts';

it('messages that wait for a number count for the memory limit of the node', async () => {
  const large = new Uint8Array(1024 * 1024);
  const outcomes = await aloneInMemory({}, async (raft) => {
    const session = await raft.openSession();
    return await Promise.allSettled(Array.from({ length: 120 }, () => session.broadcast(large)));
  });
  const codes = outcomes.map((outcome) => (outcome.status === 'fulfilled' ? 'done' : outcome.reason.code));
  expect(new Set(codes)).toEqual(new Set(['done', 'overloaded']));
  expect(codes.filter((code) => code === 'done')).toHaveLength(63);
});
