import { expect, it } from 'vitest';
import { concatBytes } from '../../src/base/bytes.ts';
import { sleep } from '../../src/base/ports/clock.ts';
import { Raft } from '../../src/raft/index.ts';
import { EffectQueue } from '../../src/raft/protocol/effect-queue.ts';
import { Log } from '../../src/raft/protocol/log.ts';
import { encodeFrame, FrameReader } from '../../src/raft/transport/frames.ts';
import { memoryWorld } from '../../src/simulator/world/world.ts';
import { aloneInMemory, recorder } from './rafts.ts';
import { forward } from './transport/peers.ts';

const MiB = 1024 * 1024;

/** Broadcasts until the node is overloaded, but at most 30 times. Returns how many succeeded. */
async function fill(raft: Raft, messageBytes: number): Promise<number> {
  let count = 0;
  try {
    for (; count < 30; count++) {
      await raft.broadcast(new Uint8Array(messageBytes));
    }
  } catch (error) {
    expect(error).toMatchObject({ code: 'overloaded', definite: true });
  }
  return count;
}

it('the log counts its bytes across truncation and compaction', () => {
  const entry = (bytes: number) =>
    ({ kind: 'message', term: 1, payload: new Uint8Array(bytes - 64), stamp: null }) as const;
  const log = Log.of(1, [100, 200, 400].map(entry));
  const changed = log
    .truncate(3)
    .append([entry(800)])
    .dropBefore(2);
  expect([log.bytesBetween(0, 3), log.bytesBetween(1, 2), changed.bytesBetween(0, 3)]).toEqual([700, 200, 1000]);
});

it('entries that deliver nothing count toward a snapshot', () =>
  aloneInMemory(
    { stateMachine: recorder().machine, compaction: { snapshotEvery: 1000, snapshotBytes: 500, keptEntries: 0 } },
    async (raft) => {
      for (let count = 0; count < 30; count++) {
        await raft.openSession();
      }
      expect(raft.status().snapshotIndex).toBeGreaterThan(0);
    },
  ));

it('a leader takes only so much that its own disk has not written', async () => {
  const world = memoryWorld(1);
  const peers = { n1: 'n1:7000', n2: 'n2:7000', n3: 'n3:7000' };
  const limits = { maxUncommittedBytes: 10_000 };
  const rafts = Object.keys(peers).map(
    (self) => new Raft({ peers, self, path: 'data', requestTimeoutMs: 2000 }, { ...world.host(self).start(), limits }),
  );
  const work = async (leader: Raft) => {
    await Promise.all(rafts.map((raft) => raft.start()));
    await leader.transferLeadership('n1');
    await sleep(world.clock, 100);
    world
      .host('n1')
      .disk.impair('hang', { kind: 'slow', operations: ['write'], extra: { kind: 'constant', ns: 60e9 } });
    expect(await fill(leader, 1000)).toBe(10);
  };
  await world.clock.drive(work(rafts[0]!));
});

it('a full log waits for a slow snapshot', { tags: 'integration' }, () => {
  let finish = (): void => {};
  const finished = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const stateMachine = {
    apply: () => {},
    restore: async () => {},
    async *snapshot() {
      yield new Uint8Array(1);
      await finished;
    },
  };
  const compaction = { snapshotEvery: 1000, snapshotBytes: MiB, keptEntries: 0 };
  return aloneInMemory({ stateMachine, compaction, onNotice: () => {} }, async (raft) => {
    expect(await fill(raft, 4 * MiB)).toBe(17);
    finish();
    expect(await raft.broadcast(new Uint8Array(1))).toBe(18);
  });
});

it('a small payload does not keep the chunk alive in which it arrived', () => {
  const reader = new FrameReader(MiB);
  reader.push(
    concatBytes([10, 60_000].map((bytes) => encodeFrame({ kind: 'message', number: 1, message: forward(1, bytes) }))),
  );
  const payload = expect.toSatisfy(({ buffer }: Uint8Array) => buffer.byteLength < 100);
  expect(reader.next()).toMatchObject({ message: { requests: [{ request: { payload } }] } });
});

it('responses do not pile up behind a write that hangs', () => {
  const queue = new EffectQueue(() => {});
  queue.submit(new Array(10_000).fill({ type: 'send', to: 'n1', message: forward(1), afterWrite: 1 }));
  expect(queue.deferred).toHaveLength(4096);
});
