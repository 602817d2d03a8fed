import { describe, expect, it } from 'vitest';
import type { Raft, RaftConfig, StreamedStateMachine } from '../../src/raft/index.ts';
import { bytes, configs, eventually, started } from './rafts.ts';
import { broadcast, compaction, streamed, texts } from './streamed-machines.fixtures.ts';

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
      stateMachine: machines[index]?.machine as StreamedStateMachine,
      compaction,
    }));
    const [first, second] = (await started(all.slice(0, 2))) as [Raft, Raft];
    await broadcast(first, 1, 60);
    await eventually(() => [first, second].every((raft) => raft.status().snapshotIndex > 10));
    const [third] = (await started(all.slice(2))) as [Raft];
    await third.applied(60);
    expect(machines[2]?.calls.restored.length).toBeGreaterThan(0);
    expect(machines[2]?.machine.texts).toEqual(texts(60));
  });

  it.each<[string, () => AsyncIterable<Uint8Array>, string]>([
    ['throws', () => streamed(() => Promise.reject(new Error('no cursor'))).machine.snapshot(), 'no cursor'],
    [
      'gives something else',
      async function* () {
        yield 'text' as never;
      },
      'each chunk must be a Uint8Array',
    ],
  ])('stops the node if it %s, and says where', async (_, snapshot, message) => {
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
