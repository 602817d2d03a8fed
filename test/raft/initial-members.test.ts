import { describe, expect, it } from 'vitest';
import type { Raft } from '../../src/raft/index.ts';
import { idsOf, type Named, nodes, restarted } from './initial-members.fixtures.ts';
import { bytes, configs, started } from './rafts.ts';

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
});
