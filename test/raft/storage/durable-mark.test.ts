import { describe, expect, it } from 'vitest';
import { sleep } from '../../../src/base/ports/clock.ts';
import { FileStorage } from '../../../src/raft/storage/file-storage.ts';
import { memoryWorld } from '../../../src/simulator/world/world.ts';
import { PlainDisk } from './plain-disk.ts';
import { appending, message, StorageIncarnation } from './storage-incarnation.ts';
import { incarnationOn } from './storage-script.ts';

const log = 'log-00000001.wal';

/** Returns the files of a node that was killed after three synced writes. */
async function killed(): Promise<Map<string, Uint8Array>> {
  const disk = new PlainDisk();
  const incarnation = incarnationOn(disk);
  await incarnation.open();
  for (const write of [1, 2, 3]) {
    await incarnation.commit(appending(write, message(1, 'x'.repeat(40))));
  }
  return new Map([...disk.files].map(([name, { bytes }]) => [name, bytes]));
}

function diskOf(files: Iterable<readonly [string, Uint8Array]>): PlainDisk {
  return new PlainDisk(new Map([...files].map(([name, bytes]) => [name, { bytes: bytes.slice() }])));
}

describe('a log that lost synced data', () => {
  it('is rejected at every length, also at record boundaries, and is left unchanged', async () => {
    const files = await killed();
    const content = files.get(log)!;
    for (let length = 512; length < content.length; length++) {
      const disk = diskOf([...files, [log, content.subarray(0, length)]]);
      await expect(incarnationOn(disk).open(), `length ${length}`).rejects.toMatchObject({
        code: 'corrupt-log',
        message: expect.stringContaining(`data/${log} has lost at least`),
      });
      expect(disk.files.get(log)?.bytes).toHaveLength(length);
    }
  });

  it('is rejected if it is deleted', async () => {
    const files = await killed();
    files.delete(log);
    await expect(incarnationOn(diskOf(files)).open()).rejects.toThrow(`data/${log} is missing`);
  });
});

describe('the mark', () => {
  it('is ignored and rewritten if it is torn', async () => {
    const files = await killed();
    const mark = files.get('durable')!;
    for (let at = 0; at < mark.length; at++) {
      for (const torn of [mark.subarray(0, at), mark.slice().fill(255, at)]) {
        const disk = diskOf([...files, ['durable', torn]]);
        expect((await incarnationOn(disk).open()).durable.entries).toHaveLength(3);
        expect(disk.files.get('durable')?.bytes).toEqual(mark);
      }
    }
  });

  it.each(['kill', 'close'])('is rate-limited under load, and is up to date at a later %s', async (end) => {
    let markWrites = 0;
    const world = memoryWorld(1, {
      disk: {
        decide: ({ kind, path }) => {
          if (kind === 'write' && path === 'data/durable') {
            markWrites++;
          }
          return { delayNs: 50_000, error: null };
        },
      },
    });
    const host = world.host('n');
    const { clock, disk } = host.start();
    const incarnation = new StorageIncarnation(clock, new FileStorage(clock, disk, 'data'));
    const work = async () => {
      await incarnation.open();
      for (let write = 1; write <= 1000; write++) {
        await incarnation.commit(appending(write, message(1)));
      }
      await (end === 'close' ? incarnation.close() : sleep(clock, 51));
    };
    await world.clock.drive(work());
    expect(markWrites).toBeLessThan(110);
    const content = (name: string) => host.disk.content(`data/${name}`)!;
    const truncated = diskOf([
      ['durable', content('durable')],
      [log, content(log).subarray(0, -1)],
    ]);
    await expect(incarnationOn(truncated).open()).rejects.toMatchObject({ code: 'corrupt-log' });
  });
});
