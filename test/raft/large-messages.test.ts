// @module-tag integration

import { describe, expect, it } from 'vitest';
import { nowMs, sleep } from '../../src/base/ports/clock.ts';
import { Raft } from '../../src/raft/index.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { inMemory } from './rafts.ts';

const names = ['n1', 'n2', 'n3'];

const MiB = 1024 * 1024;

/**
 * Runs a scenario on three nodes with default timeouts. The leader comes first. `limit` sets the
 * bandwidth of a link in Mbit/s.
 */
async function onSlowLinks(
  scenario: (cluster: {
    readonly rafts: readonly [Raft, Raft, Raft];
    readonly world: ReturnType<typeof memoryWorld>;
    readonly notices: string[];
    readonly limit: (from: Raft, to: Raft, mbit: number) => void;
    readonly timed: (action: () => Promise<unknown>) => Promise<number>;
  }) => Promise<void>,
  transfers = 0,
): Promise<void> {
  const world = memoryWorld(1);
  const peers = Object.fromEntries(names.map((name) => [name, `${name}:7000`]));
  const notices: string[] = [];
  const all = names.map(
    (self) =>
      new Raft(
        { peers, self, path: 'data', requestTimeoutMs: 60_000, onNotice: (_, { code }) => void notices.push(code) },
        world.host(self).start(),
      ),
  );
  const nameOf = (raft: Raft) => names[all.indexOf(raft)]!;
  const limit = (from: Raft, to: Raft, mbit: number) =>
    world.network.degrade('slow', nameOf(from), nameOf(to), { bandwidthBytesPerS: (mbit * 1e6) / 8 });
  const timed = async (action: () => Promise<unknown>) => {
    const startMs = nowMs(world.clock);
    await action();
    return nowMs(world.clock) - startMs;
  };
  await world.clock.drive(
    (async () => {
      await Promise.all(all.map((raft) => raft.start()));
      await Promise.all(all.map((raft) => raft.read()));
      const leads = (raft: Raft) => Number(raft.status().role === 'leader');
      const rafts = all.toSorted((a, b) => leads(b) - leads(a)) as [Raft, Raft, Raft];
      const { term } = rafts[0].status();
      await scenario({ rafts, world, notices, limit, timed });
      for (const raft of rafts) {
        expect(raft.status(), 'there was no election').toMatchObject({ term: term + transfers });
      }
    })(),
  );
}

describe('a message of 4 MiB', () => {
  it('takes its 3.4 s at 10 Mbit/s, while all nodes serve reads', () =>
    onSlowLinks(async ({ rafts: [leader, item, other], world, notices, limit, timed }) => {
      for (const follower of [item, other]) {
        limit(leader, follower, 10);
      }
      const small = leader.broadcast(new Uint8Array(1));
      const large = timed(() => leader.broadcast(new Uint8Array(4 * MiB)));
      await small;
      await sleep(world.clock, 500);
      for (const raft of [leader, item, other]) {
        expect(await timed(() => raft.read())).toBeLessThan(500);
      }
      expect(await large).toBeLessThan(3700);
      expect(notices).toEqual([]);
    }));

  it('is forwarded once over a slow link, although it belongs to a session', () =>
    onSlowLinks(async ({ rafts: [leader, item, other], limit, timed }) => {
      for (const follower of [item, other]) {
        limit(follower, leader, 10);
      }
      const session = await item.openSession();
      const { lastIndex } = leader.status();
      expect(await timed(() => session.broadcast(new Uint8Array(4 * MiB)))).toBeLessThan(4000);
      await item.broadcast(new Uint8Array(1));
      expect(leader.status().lastIndex).toBe(lastIndex + 2);
    }));

  it('holds back later requests, which are not sent once they have timed out', () =>
    onSlowLinks(async ({ rafts: [leader, follower], limit }) => {
      limit(follower, leader, 10);
      const large = follower.broadcast(new Uint8Array(4 * MiB - 2));
      // These two share a frame.
      const hasty = follower.broadcast(new Uint8Array(1), { timeoutMs: 100 });
      const patient = follower.broadcast(new Uint8Array(1));
      await expect(hasty).rejects.toMatchObject({ code: 'timeout' });
      expect([await large, await patient]).toEqual([1, 2]);
    }));

  it('causes one notice if a link cannot keep up, and does not hold the others back', () =>
    onSlowLinks(async ({ rafts: [leader, slow], notices, limit, timed }) => {
      limit(leader, slow, 1);
      expect(await timed(() => leader.broadcast(new Uint8Array(4 * MiB)))).toBeLessThan(200);
      expect(await timed(() => slow.read())).toBeLessThan(36_000);
      expect(notices).toEqual(['slow-link']);
    }));

  it('causes no election if a fast link drops to 10 Mbit/s', () =>
    onSlowLinks(async ({ rafts: [leader, item, other], limit }) => {
      await leader.broadcast(new Uint8Array(4 * MiB));
      for (const follower of [item, other]) {
        limit(leader, follower, 10);
      }
      await leader.broadcast(new Uint8Array(4 * MiB));
    }));

  it('is sent again if its connection breaks', () =>
    onSlowLinks(async ({ rafts: [leader, slow], world, limit }) => {
      const from = leader.status().self;
      const to = slow.status().self;
      limit(leader, slow, 10);
      await leader.broadcast(new Uint8Array(4 * MiB));
      await sleep(world.clock, 2000);
      world.network.cut(from, to);
      await sleep(world.clock, 1300);
      world.network.heal(from, to);
      await sleep(world.clock, 6000);
      expect(slow.status().position).toBe(1);
    }));

  it('keeps a known outcome if the leadership is transferred while it is forwarded', () =>
    onSlowLinks(async ({ rafts: [leader, item, other], world, limit }) => {
      limit(item, leader, 20);
      const position = item.broadcast(new Uint8Array(4 * MiB));
      await sleep(world.clock, 300);
      await leader.transferLeadership(other.status().self);
      expect(await position).toBe(1);
    }, 1));

  it('still fills a link whose latency has grown', () =>
    onSlowLinks(async ({ rafts: [leader], world, timed }) => {
      const delay = { kind: 'uniform', minNs: 80e6, maxNs: 90e6 } as const;
      for (const to of names) {
        world.network.degrade('far', leader.status().self, to, { delay });
      }
      await sleep(world.clock, 1000);
      expect(await timed(() => leader.broadcast(new Uint8Array(4 * MiB)))).toBeLessThan(1200);
    }));
});

it('many clients with messages of 100 KB do not depose the leader, although the links are slow', {
  tags: 'slow',
}, async () => {
  const world = memoryWorld(1);
  const peers = Object.fromEntries(names.map((name) => [name, `${name}:7000`]));
  const rafts = names.map((self) => new Raft({ peers, self, path: 'data' }, world.host(self).start()));
  // A link of a gigabit for each pair and direction.
  for (const from of names) {
    for (const to of names) {
      if (from !== to) {
        world.network.degrade('gigabit', from, to, { bandwidthBytesPerS: 125e6 });
      }
    }
  }
  const scenario = async (): Promise<void> => {
    await Promise.all(rafts.map((raft) => raft.start()));
    await Promise.all(rafts.map((raft) => raft.read()));
    const { term } = rafts[0]!.status();
    const client = async (raft: Raft, index: number): Promise<void> => {
      for (let time = 0; time < 4; time++) {
        await raft.broadcast(new Uint8Array(100_000).fill(index));
      }
    };
    await Promise.all(Array.from({ length: 64 }, (_, index) => client(rafts[index % 3]!, index)));
    for (const raft of rafts) {
      await raft.read();
      expect(raft.status()).toMatchObject({ term, position: 256 });
    }
  };
  await world.clock.drive(scenario());
});

it('a follower takes more bytes of requests than the queue to its leader has room for', { tags: 'slow' }, async () => {
  await inMemory(3, {}, async (rafts) => {
    await Promise.all(rafts.map((raft) => raft.start()));
    await Promise.all(rafts.map((raft) => raft.read()));
    const follower = rafts.find((raft) => raft.status().role === 'follower')!;
    // The queue to the leader has room for eight of them.
    const positions = Array.from({ length: 11 }, () => follower.broadcast(new Uint8Array(1_000_000)));
    expect(new Set(await Promise.all(positions)).size).toBe(11);
  });
});
