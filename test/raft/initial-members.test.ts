// @module-tag integration

import { describe, expect, it } from 'vitest';
import type { Raft, RaftConfig } from '../../src/raft/index.ts';
import { bytes, configs, started } from './rafts.ts';

type Named = RaftConfig & { readonly peers: Record<string, string> };

async function nodes(count: number, more: (index: number) => Partial<RaftConfig> = () => ({})) {
  const notices: string[] = [];
  const onNotice = (description: string) => void notices.push(description);
  const all = (await configs(count, (index) => ({ onNotice, ...more(index) }))) as Named[];
  return { all: all as [Named, Named, Named], notices };
}

async function restarted(raft: Raft, config: RaftConfig): Promise<Raft> {
  await raft.stop({ graceful: false });
  const [again] = await started([config]);
  return again!;
}

const idsOf = (raft: Raft) => raft.status().members.map(({ id }) => id);

describe('the initial membership', () => {
  it('is stored at the first start: an operator who edits `peers` later cannot create a second cluster', async () => {
    const { all, notices } = await nodes(3);
    const [first, second] = (await started(all)) as [Raft, Raft, Raft];
    expect(await first.broadcast(bytes('of three'))).toBe(1);
    const n1 = all[0].peers['n1']!;
    const again = await restarted(first, { ...all[0], peers: { n1 } });
    expect(idsOf(again)).toEqual(['n1', 'n2', 'n3']);
    expect(notices.filter((description) => description.includes('`peers` lists'))).toEqual([
      expect.stringMatching(/lists n1 at \S+, .*first start: .* n1 at .*n3 at .*addMember/),
    ]);
    expect(await again.broadcast(bytes('of three as well'))).toBe(2);
    await second.read();
    expect(second.status().position).toBe(2);
  });

  it('uses the addresses in `peers` until the log has a membership change', async () => {
    const { all, notices } = await nodes(2);
    const [, elsewhere] = (await configs(2)) as [Named, Named];
    const rafts = (await started(all.slice(0, 2))) as [Raft, Raft];
    await rafts[0].broadcast(bytes('m'));
    await Promise.all(rafts.map((raft) => raft.stop({ graceful: false })));
    const peers = { n1: all[0].peers['n1']!, n2: elsewhere.peers['n2']! };
    const moved = (await started(all.slice(0, 2).map((config) => ({ ...config, peers })))) as [Raft, Raft];
    expect(await moved[0].broadcast(bytes('m'))).toBe(2);
    expect(notices.filter((description) => description.includes('first start'))).toEqual([]);
  });

  it('does not change if a joining node is restarted without `join` before it is added', { tags: 'slow' }, async () => {
    const { all, notices } = await nodes(2, (index) => ({ join: index === 1 }));
    const [joining] = (await started([all[1]])) as [Raft];
    expect(notices).toEqual([]);
    const again = await restarted(joining, { ...all[1], join: false, peers: { n2: all[1].peers['n2']! } });
    await expect(again.broadcast(bytes('of one'), { timeoutMs: 1000 })).rejects.toMatchObject({ code: 'no-leader' });
    expect(idsOf(again)).toEqual([]);
    expect(notices).toEqual([expect.stringContaining('waits until `addMember` adds it')]);
  });

  it('causes no notice if `peers` matches the initial or the current members', { tags: 'slow' }, async () => {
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
