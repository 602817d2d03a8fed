import { describe, expect, it } from 'vitest';
import type { Raft, RaftConfig } from '../../src/raft/index.ts';
import { bytes, configs, eventually, inMemory, started } from './rafts.ts';
import { broadcast, compaction, streamed, texts } from './streamed-machines.fixtures.ts';

describe('a state machine with its own storage', () => {
  it('gets only the messages that it does not have, and each of them once', async () => {
    const first = streamed();
    const all = await configs(1, () => ({ stateMachine: first.machine, compaction }));
    const [raft] = (await started(all)) as [Raft];
    await broadcast(raft, 1, 35);
    await eventually(() => raft.status().snapshotIndex > 0);
    await raft.stop();

    for (const [stored, restores] of [
      [35, 0],
      [33, 0],
      [1, 1],
    ] as const) {
      const again = streamed();
      again.machine.texts = texts(stored);
      const stateMachine = { ...again.machine, storedPosition: () => stored };
      const [restarted] = (await started([{ ...(all[0] as RaftConfig), stateMachine }])) as [Raft];
      await restarted.read();
      expect(again.machine.texts, `${stored} are stored`).toEqual(texts(35));
      expect(again.calls.restored).toHaveLength(restores);
      await restarted.stop();
    }
  });
});

it('followers take their snapshots before the leader, and at different times', async () => {
  const takenAt = new Map<string, number>();
  const machineOf = (id: string) => {
    let position = 0;
    return {
      apply: (message: { readonly position: number }) => {
        position = message.position;
      },
      snapshot: () => {
        if (!takenAt.has(id)) {
          takenAt.set(id, position);
        }
        return new Uint8Array(1);
      },
      restore: () => {},
    };
  };
  const settings = (id: string) => ({
    stateMachine: machineOf(id),
    compaction: { snapshotEvery: 1000, keptEntries: 0 },
  });
  await inMemory(3, settings, async (rafts) => {
    await Promise.all(rafts.map((raft) => raft.start()));
    const [raft] = rafts as [Raft];
    for (let number = 0; number < 1100; number++) {
      await raft.broadcast(bytes('m'));
    }
    const leader = raft.status().leader ?? '';
    const followers = [...takenAt].filter(([id]) => id !== leader).map(([, position]) => position);
    expect(new Set(followers).size).toBe(2);
    expect(Math.max(...followers)).toBeLessThan(takenAt.get(leader) ?? 0);
    await Promise.all(rafts.map((each) => each.stop()));
  });
});
