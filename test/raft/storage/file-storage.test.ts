import { describe, expect, it } from 'vitest';
import type { ChaosError } from '../../../src/base/errors.ts';
import { toPromise } from '../../../src/base/ports/clock.ts';
import type { DiskFile } from '../../../src/base/ports/disk.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { FileStorage } from '../../../src/raft/storage/file-storage.ts';
import type { RecoveredState } from '../../../src/raft/storage/storage.ts';
import type { DiskOutcome } from '../../../src/simulator/world/disk-scheduler.ts';
import type { DiskOperation } from '../../../src/simulator/world/file-calls.ts';
import { type MemoryHost, type MemoryWorld, memoryWorld } from '../../../src/simulator/world/world.ts';
import { scaled } from '../../support/scale.ts';
import {
  appending,
  applied,
  bytes,
  type Contents,
  drawWrite,
  empty,
  message,
  nothing,
  recovered,
  StorageIncarnation,
  snapshotOf,
  textOf,
  writing,
} from './storage-incarnation.ts';

const segmentBytes = 4096;

/** An unopened storage in a new process on this host. */
function begin(host: MemoryHost, directory = 'data', options = { segmentBytes }): StorageIncarnation {
  const { clock, disk } = host.start();
  return new StorageIncarnation(clock, new FileStorage(clock, disk, directory, options));
}

async function opened(
  world: MemoryWorld,
  host: MemoryHost,
  directory?: string,
): Promise<[StorageIncarnation, RecoveredState]> {
  const incarnation = begin(host, directory);
  return [incarnation, await world.clock.drive(incarnation.open())];
}

async function found(world: MemoryWorld, host: MemoryHost, directory?: string): Promise<RecoveredState> {
  const [, result] = await opened(world, host, directory);
  return result;
}

const named = (host: MemoryHost, start: string): string[] =>
  host.disk.names('data').filter((name) => name.startsWith(start));

/** Every call has the same latency, and fails if `failing` selects it. */
function steady(failing: (operation: DiskOperation) => string | null = () => null) {
  const operations: DiskOperation[] = [];
  const decide = (operation: DiskOperation): DiskOutcome => {
    operations.push(operation);
    return { delayNs: 1000, error: failing(operation) };
  };
  return { operations, disk: { decide } };
}

describe('what is reported durable survives', () => {
  /**
   * One incarnation's initial state, its writes, and those reported durable, which the next one
   * must recover.
   */
  interface Guarantees {
    readonly states: readonly Contents[];
    readonly durable: number;
  }

  async function runIncarnation(
    world: MemoryWorld,
    host: MemoryHost,
    seed: number,
    incarnation: number,
    before: Guarantees,
  ) {
    const random = seededRandom(seed).fork(`life ${incarnation}`);
    const storage = begin(host);
    let result: RecoveredState | null = null;
    void storage.open().then((value) => {
      result = value;
    });
    if (random.integer(0, 3) === 0) {
      // Dies while it opens, perhaps while the log is being made.
      await world.clock.run(world.clock.nowNs() + random.integer(0, 9_000_000));
      if (result === null) {
        return before;
      }
    }
    await world.clock.run();
    const { durable: state } = result as unknown as RecoveredState;
    const possible = before.states.slice(before.durable).map((item) => textOf(recovered(item)));
    expect(possible).toContain(textOf(state));

    const states: Contents[] = [{ ...nothing, ...state }];
    for (let write = 1, count = random.pick([1, 1, 3, 12]); write <= count; write++) {
      const last = states.at(-1) ?? nothing;
      const next = drawWrite(random, write, last);
      states.push(applied(last, next));
      storage.storage.append(next);
      await world.clock.run(world.clock.nowNs() + random.pick([0, 10_000, 500_000, 3_000_000]));
    }
    // At last long enough for everything to become durable.
    await world.clock.run(world.clock.nowNs() + random.pick([0, 100_000, 2_000_000, 100_000_000]));
    expect(storage.failed).toEqual([]);
    expect(storage.durable).toEqual([...new Set(storage.durable)].sort((a, b) => a - b));
    return { states, durable: storage.durable.at(-1) ?? 0 };
  }

  it.each(Array.from({ length: scaled(25) }, (_, seed) => seed))('crashes and power losses, seed %i', async (seed) => {
    const world = memoryWorld(seed);
    const host = world.host('n');
    let before: Guarantees = { states: [nothing], durable: 0 };
    for (let incarnation = 0; incarnation < 6; incarnation++) {
      before = await runIncarnation(world, host, seed, incarnation, before);
      if (world.random.integer(0, 2) === 0) {
        host.crash();
      } else {
        host.powerLoss();
      }
    }
    await opened(world, host);
  });

  it.each(['data', 'data/raft'])(
    'a power loss right after the very first durable write, in a new directory %s',
    async (directory) => {
      for (let seed = 0; seed < scaled(20); seed++) {
        const world = memoryWorld(seed);
        const host = world.host('n');
        const [incarnation] = await opened(world, host, directory);
        await world.clock.drive(incarnation.commit(appending(1, message(1, 'a'))));
        host.powerLoss();
        const durable = { ...empty, term: 1, votedFor: 'a', entries: [message(1, 'a')] };
        expect(await found(world, host, directory), `seed ${seed}`).toEqual({ durable, tornBytes: 0 });
      }
    },
  );

  it('the log as it was found at the start, although the previous run had not synced it', async () => {
    for (let seed = 0; seed < 50; seed++) {
      const world = memoryWorld(seed);
      const host = world.host('n');
      const [first] = await opened(world, host);
      first.storage.append(appending(1, message(1)));
      await world.clock.run(world.clock.nowNs() + 60_000);
      expect(first.durable).toEqual([]);
      host.crash();
      const { durable } = await found(world, host);
      host.powerLoss();
      expect((await found(world, host)).durable, `seed ${seed}`).toEqual(durable);
    }
  });
});

describe('group commit', () => {
  it('writes everything that arrives while the disk is busy at once, and reports only the last write', async () => {
    const { operations, disk } = steady();
    const world = memoryWorld(5, { disk });
    const host = world.host('n');
    const [incarnation] = await opened(world, host);
    operations.length = 0;
    await world.clock.drive(
      incarnation.commit(...[1, 2, 3, 4, 5].map((write) => appending(write, message(1, `${write}`)))),
    );
    expect(incarnation.durable).toEqual([1, 5]);
    const ofLog = operations.filter(({ path }) => path !== 'data/durable');
    expect(ofLog.map(({ kind }) => kind)).toEqual(['write', 'fdatasync', 'write', 'fdatasync']);
  });

  it('splits many writes into groups of limited length', async () => {
    const { operations, disk } = steady();
    const world = memoryWorld(5, { disk });
    const host = world.host('n');
    const incarnation = begin(host, 'data', { segmentBytes: 1024 * 1024 * 64 });
    await world.clock.drive(incarnation.open());
    operations.length = 0;
    const entry = message(1, 'x'.repeat(400_000));
    await world.clock.drive(incarnation.commit(...[1, 2, 3, 4, 5, 6, 7].map((write) => appending(write, entry))));
    expect(incarnation.durable).toEqual([1, 4, 7]);
    expect(Math.max(...operations.map(({ byteCount }) => byteCount))).toBeLessThan(1_300_000);
    host.powerLoss();
    expect((await found(world, host)).durable.entries).toHaveLength(7);
  });

  it('accepts a write within the callback, and reports nothing after it was closed', async () => {
    const world = memoryWorld(6);
    const { clock, disk } = world.host('n').start();
    const storage = new FileStorage(clock, disk, 'data');
    const durable: number[] = [];
    const events = {
      onDurable: (write: number) => {
        durable.push(write);
        if (write < 4) {
          storage.append(appending(write + 1, message(1)));
        }
      },
      onFailure: (error: ChaosError) => {
        throw error;
      },
    };
    storage.open(events, () => storage.append(appending(1, message(1))));
    await world.clock.run();
    expect(durable).toEqual([1, 2, 3, 4]);
    storage.append(appending(5, message(1)));
    let closed = 0;
    storage.close(() => closed++);
    storage.append(appending(6, message(1)));
    await world.clock.run();
    expect([durable.length, closed]).toEqual([4, 1]);
  });
});

describe('the next chunk of a snapshot', () => {
  it('is read at once, even if nothing else happens', async () => {
    const { disk } = steady();
    const world = memoryWorld(1, { disk });
    const { clock, disk: port } = world.host('n').start();
    const storage = new FileStorage(clock, port, 'data', { segmentBytes });
    const incarnation = new StorageIncarnation(clock, storage);
    await world.clock.drive(incarnation.open());
    await world.clock.drive(incarnation.save(snapshotOf(1, 1), bytes(100)));
    const tookNs: number[] = [];
    const read = (offset: number): void => {
      const beganNs = clock.nowNs();
      storage.readSnapshot(1, offset, 10, () => void tookNs.push(clock.nowNs() - beganNs));
    };
    // Events that settle no promise, such as heartbeats.
    for (let ms = 1; ms < 100; ms++) {
      clock.setTimer(ms, ms % 20 === 0 ? () => read(ms) : () => {});
    }
    await world.clock.run();
    expect(tookNs).toHaveLength(4);
    expect(Math.max(...tookNs)).toBeLessThan(20_000);
  });
});

describe('segments', () => {
  it('exceed their maximum length by one group at most, and are created in the background', async () => {
    const { operations, disk } = steady();
    const world = memoryWorld(1, { disk });
    const host = world.host('n');
    const [incarnation] = await opened(world, host);
    operations.length = 0;
    for (let write = 1; write <= 200; write++) {
      await world.clock.drive(incarnation.commit(appending(write, message(1, `${write}`.padEnd(200)))));
    }
    const lengths = named(host, 'log-').map((name) => host.disk.content(`data/${name}`)?.length ?? 0);
    expect(lengths.length).toBeGreaterThan(10);
    expect(Math.max(...lengths)).toBeLessThan(segmentBytes + 512);
    // A group waits for its own write and sync only, whatever else is done meanwhile.
    expect(world.clock.nowNs()).toBeLessThan(1000 * (2 * 200 + 20));
    host.powerLoss();
    expect((await found(world, host)).durable.entries).toHaveLength(200);
  });

  it('are deleted after a snapshot, without losing term and vote', async () => {
    const world = memoryWorld(2);
    const host = world.host('n');
    const [incarnation] = await opened(world, host);
    await world.clock.drive(incarnation.commit(writing(1, { term: 7, votedFor: 'b' })));
    const entries = Array.from({ length: 60 }, (_, at) => message(7, `${at}`.padEnd(300)));
    for (const [at, entry] of entries.entries()) {
      await world.clock.drive(incarnation.commit(writing(at + 2, { term: 7, votedFor: 'b', entries: [entry] })));
    }
    expect(named(host, 'log-').length).toBeGreaterThan(3);
    await world.clock.drive(incarnation.save(snapshotOf(60, 7), bytes(10)));
    expect(named(host, 'log-').length).toBeLessThanOrEqual(2);
    host.powerLoss();
    const state = { term: 7, votedFor: 'b', snapshot: snapshotOf(60, 7), entries: [] };
    expect((await found(world, host)).durable).toEqual(state);
  });

  it('are deleted at the start if the node crashed between the snapshot and the deletion', async () => {
    let broken = true;
    const { disk } = steady(({ kind }) => (broken && kind === 'remove' ? 'EIO' : null));
    const world = memoryWorld(2, { disk });
    const host = world.host('n');
    const [incarnation] = await opened(world, host);
    for (let write = 1; write <= 60; write++) {
      await world.clock.drive(incarnation.commit(appending(write, message(1, 'x'.repeat(300)))));
    }
    await expect(world.clock.drive(incarnation.save(snapshotOf(60, 1), bytes(10)))).rejects.toMatchObject({
      code: 'EIO',
    });
    expect(named(host, 'log-').length).toBeGreaterThan(3);
    host.crash();
    broken = false;
    expect((await found(world, host)).durable).toEqual({
      term: 1,
      votedFor: 'a',
      snapshot: snapshotOf(60, 1),
      entries: [],
    });
    expect(named(host, 'log-').length).toBeLessThanOrEqual(2);
  });
});

describe('temporary files', () => {
  it('of an interrupted run are deleted at the next start, and other files are not', async () => {
    const world = memoryWorld(3);
    const host = world.host('n');
    const [incarnation] = await opened(world, host);
    await world.clock.drive(incarnation.receive(snapshotOf(7, 1), 0, bytes(10), false));
    host.crash();
    const { clock, disk } = host.start();
    for (const name of ['log-draft.tmp', 'snapshot-taken.tmp', 'boot', 'other.tmp']) {
      await world.clock.drive(toPromise<DiskFile>(clock, (done) => disk.open(`data/${name}`, done)));
    }
    host.crash();
    await found(world, host);
    expect(host.disk.names('data')).toEqual(['boot', 'durable', 'log-00000001.wal', 'other.tmp']);
  });
});

describe('a disk that is full', () => {
  const owner = { id: 'n', clusterId: 'cluster' };

  /** Leaves four snapshots and the log that they cover for a follower, and one unfinished snapshot. */
  async function fill(host: MemoryHost): Promise<void> {
    const { clock, disk } = host.start();
    const storage = new FileStorage(clock, disk, 'data', { segmentBytes });
    await toPromise(clock, (done) => storage.claim(owner, [], seededRandom(1), done));
    let onDurable = () => {};
    const needs = { catchUpIndexes: () => [0], pinnedSnapshots: () => [5, 10] };
    const events = { ...needs, onDurable: () => onDurable(), onFailure: () => expect.unreachable() };
    await toPromise(clock, (done) => storage.open(events, done));
    for (let index = 1; index <= 25; index++) {
      await clock.promise<void>((resolve) => {
        onDurable = resolve;
        storage.append(appending(index, message(1, 'x'.repeat(1000))));
      });
      if (index % 5 === 0) {
        const chunk = { snapshot: snapshotOf(index, 1), offset: 0, data: bytes(10), last: index < 25 };
        await toPromise<void>(clock, (done) => storage.saveSnapshot(chunk, done));
      }
    }
  }

  /** Restarts on a disk that is full until `file` is deleted. */
  async function restart(file: string, claimant = owner) {
    const world = memoryWorld(1);
    const host = world.host('n');
    await world.clock.drive(fill(host));
    host.crash();
    host.disk.impair('full', { kind: 'full' });
    host.disk.onCall((when, { kind, path }) => {
      if (when === 'after' && kind === 'remove' && path.endsWith(file)) {
        host.disk.heal('full');
      }
    });

    const { clock, disk } = host.start();
    const storage = new FileStorage(clock, disk, 'data');
    const claim = toPromise(clock, (done) => storage.claim(claimant, [], seededRandom(2), done));
    const opening = world.clock.drive(claim.then(() => new StorageIncarnation(clock, storage).open()));
    return { result: await opening.catch(({ code }: ChaosError) => code), files: host.disk.names('data') };
  }

  it.each(['snapshot-taken.tmp', 'snapshot-5.snap', 'log-00000001.wal'])('starts by deleting its %s', async (file) => {
    const { result } = await restart(file);
    expect(result).toMatchObject({ durable: { snapshot: { index: 20 }, entries: { length: 5 } } });
  });

  it('fails to start if the space is taken by a file that it needs', async () => {
    expect((await restart('snapshot-20.snap')).result).toBe('ENOSPC');
  });

  it("deletes nothing in another node's directory", async () => {
    const { result, files } = await restart('snapshot-taken.tmp', { ...owner, id: 'other' });
    expect(result).toBe('wrong-directory');
    expect(files).toContain('snapshot-taken.tmp');
  });
});

describe('a disk that fails', () => {
  it.each([
    ['write', 'ENOSPC'],
    ['fdatasync', 'EIO'],
  ] as const)('stops the log permanently at a failed %s', async (kind, code) => {
    let broken = false;
    const { disk } = steady((operation) => {
      const fails = broken && operation.kind === kind;
      // The disk recovers immediately, but the log must stay failed.
      if (fails) {
        broken = false;
      }
      return fails ? code : null;
    });
    const world = memoryWorld(8, { disk });
    const host = world.host('n');
    const [incarnation] = await opened(world, host);
    await world.clock.drive(incarnation.commit(appending(1, message(1, 'a'))));
    broken = true;
    for (const write of [2, 3]) {
      incarnation.storage.append(appending(write, message(1, 'b')));
    }
    await world.clock.run();
    incarnation.storage.append(appending(4, message(1, 'c')));
    await world.clock.run();
    expect(incarnation.failed.map((error) => error.code)).toEqual([code]);
    expect(incarnation.durable).toEqual([1]);
    host.powerLoss();
    expect((await found(world, host)).durable.entries).toEqual([message(1, 'a')]);
  });

  it('stops the log if the next segment cannot be created', async () => {
    const { disk } = steady(({ kind, path }) => (kind === 'rename' && path.includes('log') ? 'EIO' : null));
    const world = memoryWorld(8, { disk });
    const incarnation = begin(world.host('n'));
    await expect(world.clock.drive(incarnation.open())).rejects.toMatchObject({ code: 'EIO' });

    let broken = false;
    const later = steady(({ kind }) => (broken && kind === 'rename' ? 'EIO' : null));
    const other = memoryWorld(8, { disk: later.disk });
    const [long] = await opened(other, other.host('n'));
    broken = true;
    for (let write = 1; write <= 20; write++) {
      long.storage.append(appending(write, message(1, 'x'.repeat(500))));
    }
    await other.clock.run();
    expect(long.failed.map(({ code }) => code)).toEqual(['EIO']);
  });

  it.each(['open', 'write', 'fdatasync', 'rename', 'sync-directory', 'close'] as const)(
    'fails the snapshot if %s fails, and leaves none behind',
    async (kind) => {
      let broken = false;
      const { disk } = steady((operation) => (broken && operation.kind === kind ? 'ENOSPC' : null));
      const world = memoryWorld(8, { disk });
      const host = world.host('n');
      const [incarnation] = await opened(world, host);
      await world.clock.drive(incarnation.commit(appending(1, message(1), message(1))));
      await world.clock.drive(incarnation.save(snapshotOf(1, 1), bytes(10)));
      broken = true;
      const saved = incarnation.save(snapshotOf(2, 1), bytes(10));
      await expect(world.clock.drive(saved)).rejects.toMatchObject({ code: 'ENOSPC' });
      broken = false;
      host.powerLoss();
      const { durable } = await found(world, host);
      // A rename whose sync failed may still have been persisted.
      expect(kind === 'sync-directory' ? [1, 2] : [1]).toContain(durable.snapshot?.index);
    },
  );

  it.each([0, 1])(
    'does not trust the page cache after a failed fdatasync and a restart; %i writes before',
    async (count) => {
      let broken = count === 0;
      const { disk } = steady(({ kind }) => {
        const fails = broken && kind === 'fdatasync';
        if (fails) {
          broken = false;
        }
        return fails ? 'EIO' : null;
      });
      const world = memoryWorld(10, { disk });
      const host = world.host('n');
      const first = begin(host);
      if (count === 0) {
        await expect(world.clock.drive(first.open())).rejects.toMatchObject({ code: 'EIO' });
      } else {
        await world.clock.drive(first.open());
        await world.clock.drive(first.commit(appending(1, message(1))));
        broken = true;
        first.storage.append(appending(2, message(1, 'x'.repeat(2000))));
        await world.clock.run();
        expect(first.failed.map(({ code }) => code)).toEqual(['EIO']);
      }
      host.crash();
      const [second, { durable }] = await opened(world, host);
      await world.clock.drive(second.commit(writing(1, { entries: [message(1, 'y')] })));
      host.powerLoss();
      const after = { ...durable, term: 1, votedFor: 'a', entries: [...durable.entries, message(1, 'y')] };
      expect((await found(world, host)).durable).toEqual(after);
    },
  );

  it('is unlocked if it could not be opened', async () => {
    let broken = true;
    const { disk } = steady(({ kind }) => (broken && kind === 'fdatasync' ? 'EIO' : null));
    const world = memoryWorld(9, { disk });
    const { clock, disk: port } = world.host('n').start();
    const storage = () => new StorageIncarnation(clock, new FileStorage(clock, port, 'data'));
    await expect(world.clock.drive(storage().open())).rejects.toMatchObject({ code: 'EIO' });
    broken = false;
    expect((await world.clock.drive(storage().open())).durable).toEqual(empty);
  });
});
