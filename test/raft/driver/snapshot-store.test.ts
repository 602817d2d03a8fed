import { expect, it } from 'vitest';
import { type Callback, ChaosError, failure, type Outcome, success } from '../../../src/base/errors.ts';
import { SnapshotStore } from '../../../src/raft/driver/snapshot-store.ts';
import type { SnapshotMeta } from '../../../src/raft/protocol/messages.ts';
import type { SnapshotChunk, SnapshotChunkWrite, Storage } from '../../../src/raft/storage/storage.ts';
import { virtualClock } from '../../../src/simulator/world/clock.ts';
import { fastClock } from '../storage/plain-disk.ts';

function snapshotAt(index: number): SnapshotMeta {
  return { index, term: 1, position: index, configuration: [], sessions: [] };
}

/** Storage that keeps the newest complete snapshot. The test decides when calls complete. */
class OneSnapshot {
  newest = 0;
  readonly pending: (() => void)[] = [];

  readonly storage = {
    receiveSnapshot: ({ snapshot, last }: SnapshotChunkWrite, done: Callback<void>) => {
      if (last) {
        this.newest = snapshot.index;
      }
      this.pending.push(() => done(success(undefined)));
    },
    readSnapshot: (index: number, _offset: number, _maxBytes: number, done: Callback<SnapshotChunk | null>) => {
      this.pending.push(() => {
        done(success(index === this.newest ? { data: Uint8Array.of(index), last: true } : null));
      });
    },
  } as unknown as Storage;

  settle(): void {
    while (this.pending.length > 0) {
      this.pending.shift()?.();
    }
  }
}

it('does not replace a snapshot that the application has not restored yet', async () => {
  const disk = new OneSnapshot();
  const received: string[] = [];
  const store = new SnapshotStore(disk.storage, fastClock, (error) => received.push(error.message));
  const receive = (index: number, offset: number, last: boolean) => {
    const chunk = { snapshot: snapshotAt(index), offset, data: Uint8Array.of(index), last };
    store.receive(chunk, () => received.push(`stored ${index}`));
  };
  receive(5, 0, true);
  disk.settle();
  store.hold();
  receive(9, 0, false);
  receive(9, 1, true);
  disk.settle();
  expect(disk.newest).toBe(5);
  void store
    .readChunksOrFail(5)
    .next()
    .then(({ value }) => received.push(`read ${value[0]}`));
  disk.settle();
  await new Promise((resolve) => setImmediate(resolve));
  store.release();
  disk.settle();
  expect(received).toEqual(['stored 5', 'read 5', 'stored 9']);
  receive(12, 0, true);
  disk.settle();
  expect(received.at(-1)).toBe('stored 12');
});

it('joins short chunks of a state machine, and stores every byte once and in order', async () => {
  const stored: { offset: number; data: Uint8Array; last: boolean }[] = [];
  const storage = {
    saveSnapshot: ({ offset, data, last }: SnapshotChunkWrite, done: Callback<void>) => {
      stored.push({ offset, data: data.slice(), last });
      done(success(undefined));
    },
  } as unknown as Storage;
  const lengths = [4096, 0, 1, 1024 * 1024, 4096, 3_000_000, 7];
  const state = lengths.map((length, at) => new Uint8Array(length).fill(at + 1));
  await new Promise<void>((resolve, reject) => {
    const chunks = (async function* () {
      yield* state;
    })();
    new SnapshotStore(storage, fastClock, reject).save(snapshotAt(5), chunks, resolve);
  });
  expect(stored.map(({ last }) => last)).toEqual([false, false, false, true]);
  expect(stored.every(({ offset }, at) => offset === at * 1024 * 1024)).toBe(true);
  expect(Buffer.compare(Buffer.concat(stored.map(({ data }) => data)), Buffer.concat(state))).toBe(0);
});

it('counts the snapshots that were stored, and not the ones that failed', () => {
  const replies: Callback<void>[] = [];
  const storage = {
    saveSnapshot: (_: SnapshotChunkWrite, done: Callback<void>) => replies.push(done),
  } as unknown as Storage;
  const received: string[] = [];
  const store = new SnapshotStore(storage, fastClock, (error) => received.push(error.code));
  const outcomes: readonly Outcome<void>[] = [success(undefined), failure(new ChaosError('ENOSPC', 'full'))];
  for (const outcome of outcomes) {
    store.save(snapshotAt(5), Uint8Array.of(1), () => received.push('stored'));
    replies.shift()?.(outcome);
  }
  expect([received, store.stats.count, store.saving]).toEqual([['stored', 'ENOSPC'], 1, false]);
});

it('sends larger and larger chunks to a follower that is 300 ms away', async () => {
  const sizes: number[] = [];
  const readSnapshot: Storage['readSnapshot'] = (_index, _offset, maxBytes, done) =>
    done(success({ data: new Uint8Array(maxBytes), last: false }));
  const clock = virtualClock();
  const store = new SnapshotStore({ readSnapshot } as Storage, clock, () => {});
  for (const offset of [0, 10, 30, 70]) {
    const request = { index: 5, offset, minChunkBytes: 10, maxChunkBytes: 50 };
    store.readChunkFor('n2', request, (chunk) => sizes.push(chunk!.data.length));
    await clock.run(clock.nowNs() + 300e6);
  }
  expect(sizes).toEqual([10, 20, 40, 50]);
});
