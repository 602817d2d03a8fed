import { expect, it } from 'vitest';
import { Raft } from '../../src/raft/index.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { inMemory } from './rafts.ts';

const names = ['n1', 'n2', 'n3'];

it('many clients with messages of 100 KB do not depose the leader, although the links are slow', async () => {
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

it('a follower takes more bytes of requests than the queue to its leader has room for', async () => {
  await inMemory(3, {}, async (rafts) => {
    await Promise.all(rafts.map((raft) => raft.start()));
    await Promise.all(rafts.map((raft) => raft.read()));
    const follower = rafts.find((raft) => raft.status().role === 'follower')!;
    // The queue to the leader has room for eight of them.
    const positions = Array.from({ length: 11 }, () => follower.broadcast(new Uint8Array(1_000_000)));
    expect(new Set(await Promise.all(positions)).size).toBe(11);
  });
});
