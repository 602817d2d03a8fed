import { describe, expect, it } from 'vitest';
import type { Raft } from '../../src/raft/index.ts';
import { idsOf, nodes, restarted } from './initial-members.fixtures.ts';
import { bytes, started } from './rafts.ts';

describe('the initial membership', () => {
  it('does not change if a joining node is restarted without `join` before it is added', async () => {
    const { all, notices } = await nodes(2, (index) => ({ join: index === 1 }));
    const [joining] = (await started([all[1]])) as [Raft];
    expect(notices).toEqual([]);
    const again = await restarted(joining, { ...all[1], join: false, peers: { n2: all[1].peers['n2']! } });
    await expect(again.broadcast(bytes('of one'), 1000)).rejects.toMatchObject({ code: 'no-leader' });
    expect(idsOf(again)).toEqual([]);
    expect(notices).toEqual([expect.stringContaining('waits until `addMember` adds it')]);
  });

  it('causes no notice if `peers` matches the initial or the current members', async () => {
    const { all, notices } = await nodes(2, (index) => ({ join: index === 1 }));
    const { n1, n2 } = all[0].peers as { n1: string; n2: string };
    const alone = { ...all[0], peers: { n1 } };
    const [first, second] = (await started([alone, all[1]])) as [Raft, Raft];
    await first.changeMembership({ voters: { n1, n2 } }, { expected: first.status().members });
    const before = await restarted(first, alone);
    const after = await restarted(before, all[0]);
    const joined = await restarted(second, { ...all[1], join: false });
    await joined.read();
    expect(idsOf(after)).toEqual(['n1', 'n2']);
    expect(notices.filter((description) => description.includes('first start'))).toEqual([]);
  });
});
