import { describe, expect, it } from 'vitest';
import { type Raft, RaftError } from '../../src/raft/index.ts';
import { led } from './operations.fixtures.ts';
import { bytes, eventually } from './rafts.ts';

describe('transferLeadership', () => {
  it('rejects for an unknown voter, after the timeout, and when the node is stopped', async () => {
    const rafts = await led(3);
    for (const raft of rafts) {
      await expect(raft.transferLeadership('n9')).rejects.toMatchObject({ code: 'not-a-voter' });
    }
    await rafts[2]?.stop();
    const failed = rafts[0]?.transferLeadership('n3');
    await expect(failed).rejects.toMatchObject({ code: 'transfer-failed' });
    expect(rafts[0]?.status()).toMatchObject({ leader: 'n1', transferringTo: null });
    await rafts[1]?.stop();
    await expect(rafts[0]?.transferLeadership('n2', 1500)).rejects.toBeInstanceOf(RaftError);
    const waiting = expect(rafts[0]?.transferLeadership('n3')).rejects.toMatchObject({
      code: 'stopped',
      definite: false,
    });
    await rafts[0]?.stop();
    await waiting;
  });
});

describe('status', () => {
  it('of a leader shows which followers lag and which do not respond', async () => {
    const rafts = await led(3);
    const [first, , third] = rafts as [Raft, Raft, Raft];
    await first.broadcast(bytes('m'));
    await eventually(() => first.status().followers?.every(({ lag }) => lag === 0) ?? false);
    const { lastIndex, commitIndex } = first.status();
    expect(commitIndex).toBe(lastIndex);
    await eventually(() => first.status().durableIndex === lastIndex);
    expect(first.status()).toMatchObject({
      self: 'n1',
      leader: 'n1',
      position: 1,
      membersAreCommitted: true,
      change: null,
      transferringTo: null,
      followers: ['n2', 'n3'].map((id) => ({
        id,
        role: 'voter',
        isActive: true,
        match: lastIndex,
        lag: 0,
        snapshot: null,
      })),
    });
    await eventually(() => third.status().position === 1);
    expect(third.status()).toMatchObject({ role: 'follower', followers: null, lastIndex, position: 1 });
    await third.stop();
    for (let count = 0; count < 5; count++) {
      await first.broadcast(bytes('m'));
    }
    await eventually(() => first.status().followers?.[1]?.isActive === false);
    expect(first.status().followers?.[1]).toMatchObject({ id: 'n3', isActive: false, match: lastIndex, lag: 5 });
  });
});
