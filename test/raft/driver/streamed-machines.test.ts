// @module-tag integration

import { describe, expect, it } from 'vitest';
import type { Raft, RaftConfig, StateMachine } from '../../../src/raft/index.ts';
import { bytes, configs, eventually, inMemory, readAll, started, startedWithoutThird, storedAt } from '../rafts.ts';

const paddingBytes = 700_000;

/**
 * Keeps texts. Its snapshots have padding, so that they are longer than what is stored or sent at
 * once.
 */
function streamed(betweenChunks: () => Promise<void> = async () => {}) {
  const calls = { applied: [] as string[], restored: [] as number[] };
  const machine: StateMachine & { texts: string[] } = {
    texts: [],
    apply: ({ payload }) => {
      const text = new TextDecoder().decode(payload);
      machine.texts.push(text);
      calls.applied.push(text);
    },
    snapshot: async function* () {
      const now = bytes(JSON.stringify(machine.texts));
      for (let chunk = 0; chunk < 4; chunk++) {
        yield new Uint8Array(paddingBytes).fill(chunk);
        await betweenChunks();
      }
      yield now;
    },
    restore: async (chunks, position) => {
      const all: Uint8Array[] = [];
      for await (const chunk of chunks) {
        all.push(chunk);
      }
      const whole = Buffer.concat(all);
      for (let chunk = 0; chunk < 4; chunk++) {
        expect(whole[(chunk + 1) * paddingBytes - 1]).toBe(chunk);
      }
      machine.texts = JSON.parse(whole.subarray(4 * paddingBytes).toString());
      calls.restored.push(position);
    },
  };
  return { machine, calls };
}

const compaction = { snapshotEvery: 10, keptEntries: 0 };

async function broadcast(raft: Raft, from: number, to: number): Promise<void> {
  for (let number = from; number <= to; number++) {
    await raft.broadcast(bytes(`m${number}`));
  }
}

function texts(to: number): string[] {
  return Array.from({ length: to }, (_, at) => `m${at + 1}`);
}

describe('a state machine whose snapshots come in chunks', () => {
  it('applies messages while a snapshot is taken, which has the earlier state', async () => {
    let release = (): void => {};
    const released = new Promise<void>((resolve) => {
      release = resolve;
    });
    const { machine } = streamed(() => released);
    const all = await configs(1, () => ({ stateMachine: machine, compaction }));
    const [raft] = (await started(all)) as [Raft];
    await broadcast(raft, 1, 40);
    expect(raft.status().snapshotIndex).toBe(0);
    release();
    await eventually(() => raft.status().snapshotIndex > 0);
    await raft.stop();

    const again = streamed();
    const [restarted] = (await started([{ ...(all[0] as RaftConfig), stateMachine: again.machine }])) as [Raft];
    await restarted.read();
    expect(again.machine.texts).toEqual(texts(40));
    expect(again.calls.restored).toHaveLength(1);
    expect(again.calls.applied).toEqual(texts(40).slice(again.calls.restored[0]));
  });

  it('gets its state from the leader if the log no longer has the missing messages', async () => {
    const machines = [streamed(), streamed(), streamed()];
    const all = await configs(3, (index) => ({
      stateMachine: machines[index]?.machine as StateMachine,
      compaction,
    }));
    const [first, second] = (await startedWithoutThird(all)) as [Raft, Raft];
    await broadcast(first, 1, 60);
    await eventually(() => [first, second].every((raft) => raft.status().snapshotIndex > 10));
    const [third] = (await started(all.slice(2))) as [Raft];
    await third.applied(60);
    expect(machines[2]?.calls.restored.length).toBeGreaterThan(0);
    expect(machines[2]?.machine.texts).toEqual(texts(60));
  });

  it.each<[string, StateMachine['snapshot'], string]>([
    ['throws', streamed(() => Promise.reject(new Error('no cursor'))).machine.snapshot, 'no cursor'],
    [
      'gives something else',
      async function* () {
        yield 'text' as never;
      },
      'each chunk must be a Uint8Array',
    ],
  ])('stops the node if it %s, and reports where', async (_, snapshot, message) => {
    const failures: Error[] = [];
    const stateMachine = { ...streamed().machine, snapshot };
    const onFailure = (error: Error) => void failures.push(error);
    const [raft] = (await started(await configs(1, () => ({ stateMachine, compaction, onFailure })))) as [Raft];
    await Promise.allSettled(texts(20).map((text) => raft.broadcast(bytes(text))));
    await eventually(() => failures.length > 0);
    expect(failures[0]).toMatchObject({
      code: 'state-machine-failed',
      message: expect.stringMatching(`take a snapshot .* position .*${message}`),
    });
  });
});

describe('a state machine with its own storage', { tags: 'slow' }, () => {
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
      const stateMachine = { ...again.machine, ...storedAt(stored) };
      const [restarted] = (await started([{ ...(all[0] as RaftConfig), stateMachine }])) as [Raft];
      await restarted.read();
      expect(again.machine.texts, `${stored} are stored`).toEqual(texts(35));
      expect(again.calls.restored).toHaveLength(restores);
      await restarted.stop();
    }
  });
});

it('followers take their snapshots before the leader, and at different times', { tags: 'slow' }, async () => {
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
      restore: readAll,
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
