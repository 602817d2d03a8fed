// @module-tag integration

import { describe, expect, it } from 'vitest';
import { defaultCompaction } from '../../src/raft/config.ts';
import type { RaftConfig } from '../../src/raft/index.ts';
import {
  aloneInMemory,
  bytes,
  configs,
  eventually,
  newDirectory,
  node,
  received,
  recorder,
  started,
  startedWithoutThird,
} from './rafts.ts';

describe('messages', () => {
  it('are delivered on all nodes in the same order, and again after a restart', async () => {
    const all = await configs(3);
    const rafts = await started(all);
    await Promise.all(rafts.map((raft, index) => raft.broadcast(bytes(`m${index}`))));
    const orders = await Promise.all(rafts.map((raft) => received(raft, 3)));
    expect(orders[1]).toEqual(orders[0]);
    expect(orders[2]).toEqual(orders[0]);
    await rafts[0]?.stop();
    const [again] = await started(all.slice(0, 1));
    expect(await received(again!, 3)).toEqual(orders[0]);
  });

  it('do not change if the caller reuses their bytes', async () => {
    const all = await configs(3);
    const [first, second] = await startedWithoutThird(all);
    const message = bytes('pay 100 to A');
    await first?.broadcast(message);
    message.fill(120);
    const [late] = await started(all.slice(2));
    for (const raft of [first, second, late]) {
      expect(await received(raft!, 1)).toEqual(['pay 100 to A']);
    }
  });

  it('are rejected if they are too large or not bytes, and the cluster continues', async () => {
    const [raft] = await started(await configs(1));
    const session = await raft!.openSession();
    const large = new Uint8Array(4 * 1024 * 1024 + 1);
    await expect(session.broadcast(large)).rejects.toMatchObject({ code: 'too-large', definite: true });
    await expect(raft?.broadcast(large)).rejects.toMatchObject({ code: 'too-large', definite: true });
    await expect(raft?.broadcast('text' as never)).rejects.toMatchObject({ code: 'bad-message', definite: true });
    expect(await session.broadcast(bytes('small'))).toBe(1);
  });

  it('that a snapshot has replaced are no longer in `deliveries`, but in the state machine', async () => {
    const { texts, machine } = recorder();
    const compaction = { snapshotEvery: 5, keptEntries: 0 };
    const all = await configs(1, () => ({ stateMachine: machine, compaction }));
    const [raft] = await started(all);
    for (let number = 1; number <= 20; number++) {
      await raft?.broadcast(bytes(`m${number}`));
    }
    // The snapshot is written concurrently with the broadcasts, and takes as long as the disk does.
    await eventually(() => (raft?.status().snapshotIndex ?? 0) > 0);
    await expect(received(raft!, 1)).rejects.toMatchObject({ code: 'compacted' });
    await raft?.stop();
    const before = texts.splice(0);
    await (await started(all))[0]?.read();
    expect(texts).toEqual(before);
  });

  it.each(amounts)(
    'are never compacted if compaction is disabled, however %s',
    { tags: 'slow' },
    async (_, half, eachBytes) => {
      const stateMachine = { ...recorder().machine, apply: () => undefined };
      await aloneInMemory({ stateMachine, compaction: null }, async (raft) => {
        const message = bytes('m'.repeat(eachBytes));
        for (let times = 0; times < 2; times++) {
          await Promise.all(Array.from({ length: half }, () => raft.broadcast(message)));
        }
        expect(await received(raft, 1)).toEqual(['m'.repeat(eachBytes)]);
        expect(raft.status()).toMatchObject({
          commitIndex: expect.toSatisfy((index) => index > 2 * half),
          snapshotIndex: 0,
          snapshotPosition: 0,
        });
      });
    },
  );
});

describe('a node', () => {
  it('can be added as a voter, become the leader, and remain as the only member', async () => {
    const all = await configs(2, (index) => ({ join: index === 1 }));
    const [first, second] = await started([
      { ...(all[0] as RaftConfig), peers: { n1: (all[0] as { peers: Record<string, string> }).peers['n1']! } },
      all[1] as RaftConfig,
    ]);
    await first?.broadcast(bytes('before'));
    const { n1, n2 } = (all[0] as { peers: Record<string, string> }).peers as { n1: string; n2: string };
    await first?.changeMembership({ voters: { n1, n2 } }, { expected: first.status().members });
    await first?.transferLeadership('n2');
    // Until it commits an entry of its term, the new leader cannot know whether another change is
    // in progress.
    await second?.read();
    await second?.changeMembership({ voters: { n2 } }, { expected: second.status().members });
    await first?.stop();
    expect(await second?.broadcast(bytes('after'))).toBe(2);
    expect(second?.status()).toMatchObject({ role: 'leader', members: [{ id: 'n2', role: 'voter' }] });
  });

  it('that fails to start unlocks its directory', async () => {
    const [config] = await configs(1);
    const [holder] = await started([config as RaftConfig]);
    const other = { ...(config as RaftConfig), path: newDirectory() };
    await expect(node(other).start()).rejects.toMatchObject({ code: 'EADDRINUSE' });
    await holder?.stop();
    await started([other]);
  });

  it('may be stopped while it starts, and stopped twice', async () => {
    const [config] = await configs(1);
    const raft = node(config as RaftConfig);
    const starting = raft.start().then(
      () => 'started',
      (error: { code: string }) => error.code,
    );
    await Promise.all([raft.stop(), raft.stop()]);
    expect(await starting).toBe('stopped');
    await raft.stop();
    await started([config as RaftConfig]);
  });

  it('that fails reports the error, ends waiting requests, and can be stopped', async () => {
    const failures: string[] = [];
    const onFailure = (error: Error) => void failures.push(error.message);
    const [raft] = await started(await configs(1, () => ({ stateMachine: recorder().machine, onFailure })));
    await expect(raft?.broadcast(bytes('poison'))).rejects.toMatchObject({
      code: 'stopped',
      definite: false,
      message: expect.stringContaining('this cannot be applied'),
      remedy: expect.stringContaining('Fix the state machine'),
    });
    expect(failures.join()).toContain('this cannot be applied');
    const message = expect.stringMatching(/^the node has stopped: .*: this cannot be applied$/);
    const reason = { code: 'stopped', message, cause: { code: 'state-machine-failed' } };
    await expect(raft?.broadcast(bytes('more'))).rejects.toMatchObject({ ...reason, definite: true });
    expect(() => raft?.status()).toThrow(expect.objectContaining({ message }));
    await expect(received(raft!, 1)).rejects.toMatchObject(reason);
    await raft?.stop();
    await expect(raft?.read()).rejects.toMatchObject(reason);
  });
});

/**
 * Twice `half` is more than is kept without a snapshot by default: in bytes, or in messages, which
 * takes long.
 */
const amounts: [what: string, half: number, eachBytes: number][] = [
  ['large they are', 9, 4 * 1024 * 1024],
  ['many there are', defaultCompaction.snapshotEvery / 2 + 500, 1],
];
