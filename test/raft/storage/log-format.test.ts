import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { writeU32 } from '../../../src/base/bytes.ts';
import { ChaosError } from '../../../src/base/errors.ts';
import { checksum } from '../../../src/raft/checksum.ts';
import { encodeFragments, FragmentReader, sectorBytes } from '../../../src/raft/storage/fragments.ts';
import { encodeGroup } from '../../../src/raft/storage/groups.ts';
import { scaled, stride } from '../../support/scale.ts';
import { PlainDisk } from './plain-disk.ts';
import { appending, bytes, empty, message, snapshotOf } from './storage-incarnation.ts';
import { incarnationOn } from './storage-script.ts';

type Files = ReadonlyMap<string, Uint8Array>;

const entries = ['a', 'b'.repeat(700), 'c'].map((text) => message(2, text));

/**
 * A log of three records, and where each of them ends, from its header on. It has no mark, so it
 * may be torn anywhere.
 */
async function threeRecords(): Promise<{ files: Files; ends: number[] }> {
  const disk = new PlainDisk();
  const incarnation = incarnationOn(disk);
  await incarnation.open();
  const length = (): number => disk.files.get('log-00000001.wal')?.bytes.length ?? 0;
  const ends = [length()];
  for (const [at, entry] of entries.entries()) {
    await incarnation.commit(appending(at + 1, entry));
    ends.push(length());
  }
  disk.files.delete('durable');
  return { files: contentsOf(disk), ends };
}

function contentsOf(disk: PlainDisk): Files {
  return new Map([...disk.files].map(([name, file]) => [name, file.bytes.slice()]));
}

function diskWith(files: Files, name: string, content: Uint8Array): PlainDisk {
  return new PlainDisk(new Map([...files, [name, content] as const].map(([at, now]) => [at, { bytes: now.slice() }])));
}

async function rejection(disk: PlainDisk): Promise<ChaosError> {
  const error: unknown = await incarnationOn(disk)
    .open()
    .then(
      () => null,
      (thrown) => thrown,
    );
  if (!(error instanceof ChaosError)) {
    return expect.unreachable(`not refused: ${error}`);
  }
  return error;
}

describe('fragments', () => {
  it('are read as they were written, at any offset and of any length, and cross no sector', async () => {
    await fc.assert(
      fc.property(
        fc.array(fc.uint8Array({ minLength: 1, maxLength: 1800 }), { minLength: 1, maxLength: 6 }),
        fc.nat(2000),
        fc.integer({ min: 1, max: 1e6 }),
        (records, offset, segment) => {
          let file: Uint8Array = new Uint8Array(offset);
          for (const [number, record] of records.entries()) {
            const written = encodeFragments(record, { segment, offset: file.length }, number);
            file = Uint8Array.from([...file, ...written]);
          }
          const reader = new FragmentReader(file, { segment, offset });
          const read: number[][] = [];
          while (reader.next() === 'fragment') {
            expect(Math.floor(reader.start / sectorBytes)).toBe(Math.floor((reader.dataEnd - 1) / sectorBytes));
            if (reader.isFirst) {
              read.push([]);
            }
            expect(reader.number).toBe(read.length - 1);
            read.at(-1)?.push(...file.subarray(reader.dataStart, reader.dataEnd));
          }
          expect(reader.next()).toBe('end');
          expect(read).toEqual(records.map((record) => [...record]));
        },
      ),
      { numRuns: scaled(25) },
    );
  });

  it('count as corrupt at another offset or in another segment', () => {
    const written = encodeFragments(bytes(100), { segment: 3, offset: 512 }, 1);
    const at = (offset: number) => Uint8Array.from([...new Uint8Array(offset), ...written]);
    const read = (offset: number, segment: number) => new FragmentReader(at(offset), { segment, offset }).next();
    expect([read(512, 3), read(1024, 3), read(513, 3), read(512, 4)]).toEqual([
      ...['fragment', 'damaged', 'damaged', 'damaged'],
    ]);
  });

  it('count as torn if they are cut off or zeros to the end of the sector, and otherwise as corrupt', () => {
    const written = encodeFragments(bytes(1000, 1), { segment: 1, offset: 300 }, 1);
    const file = Uint8Array.from([...new Uint8Array(300), ...written]);
    const next = (content: Uint8Array) => new FragmentReader(content, { segment: 1, offset: 300 }).next();
    for (let end = 301; end < 512; end++) {
      expect(next(file.subarray(0, end)), `cut at ${end}`).toBe(end < 316 ? 'torn' : 'cut');
    }
    expect(next(file.subarray(0, 512))).toBe('fragment');
    for (let start = 300; start < 512; start++) {
      expect(next(file.slice().fill(0, start, 512)), `zeros from ${start}`).toBe(start === 300 ? 'torn' : 'damaged');
    }
  });
});

describe('a log', () => {
  it('rejects a record after a torn one, but accepts other fragments of the torn one', async () => {
    const { files, ends } = await threeRecords();
    const content = files.get('log-00000001.wal') ?? bytes(0);
    // The second record begins in the first sector of records and ends in the next, where the third
    // stands too.
    const [, second = 0, third = 0] = ends;
    const withoutHead = content.slice().fill(0, second, 2 * sectorBytes);
    expect(await rejection(diskWith(files, 'log-00000001.wal', withoutHead))).toMatchObject({ code: 'corrupt-log' });
    // Enough of the third record to identify it.
    const cut = withoutHead.slice(0, third + 20);
    expect((await rejection(diskWith(files, 'log-00000001.wal', cut))).message).toContain(
      'has a record after a torn write',
    );
    const alone = withoutHead.slice(0, third);
    const { durable, tornBytes } = await incarnationOn(diskWith(files, 'log-00000001.wal', alone)).open();
    expect([durable.entries, tornBytes]).toEqual([entries.slice(0, 1), third - second]);
  });

  it('rejects a record with a wrong number', async () => {
    const { files } = await threeRecords();
    const content = files.get('log-00000001.wal') ?? bytes(0);
    const { bytes: group } = encodeGroup([appending(1, message(2))], null);
    for (const number of [3, 4, 5]) {
      const record = encodeFragments(group, { segment: 1, offset: content.length }, number);
      const disk = diskWith(files, 'log-00000001.wal', Uint8Array.from([...content, ...record]));
      if (number === 4) {
        expect((await incarnationOn(disk).open()).durable.entries).toHaveLength(4);
      } else {
        expect((await rejection(disk)).message).toContain(`record ${number} out of order`);
      }
    }
  });

  it('of another format version is rejected, with the version in the message', async () => {
    const { files } = await threeRecords();
    const content = (files.get('log-00000001.wal') ?? bytes(0)).slice();
    writeU32(content, 8, 2);
    writeU32(content, 12, checksum(content, 0, 12));
    const error = await rejection(diskWith(files, 'log-00000001.wal', content));
    expect(error.code).toBe('wrong-version');
    expect(error.message).toMatchSnapshot();
    expect(error.remedy).toContain('version of the library');
  });

  it('must exist if there is a snapshot, and must not have a gap', async () => {
    const disk = new PlainDisk();
    const incarnation = incarnationOn(disk);
    await incarnation.open();
    for (let write = 1; write <= 30; write++) {
      await incarnation.commit(appending(write, message(1, 'x'.repeat(300))));
    }
    await incarnation.save(snapshotOf(2, 1), bytes(10));
    await incarnation.close();
    const files = contentsOf(disk);
    const logs = [...files.keys()].filter((name) => name.startsWith('log-')).sort();
    expect(logs.length).toBeGreaterThan(4);
    const without = (gone: readonly string[]) =>
      new PlainDisk(
        new Map([...files].filter(([name]) => !gone.includes(name)).map(([name, now]) => [name, { bytes: now }])),
      );
    expect((await rejection(without(logs))).message).toContain('but no log');
    for (const name of logs.slice(0, -1)) {
      expect((await rejection(without([name]))).code, name).toBe('corrupt-log');
    }
    for (let retained = 1; retained < logs.length - 1; retained++) {
      expect((await rejection(without(logs.slice(retained)))).message).toContain('the next log segment is missing');
    }
  });

  it('drops a record that is torn at any byte, reports its length, and continues after the last complete one', {
    tags: 'slow',
  }, async () => {
    const { files, ends } = await threeRecords();
    const content = files.get('log-00000001.wal') ?? bytes(0);
    for (let cut = ends[0] ?? 0; cut <= content.length; cut++) {
      const whole = ends.findLastIndex((end) => end <= cut);
      const disk = diskWith(files, 'log-00000001.wal', content.slice(0, cut));
      const incarnation = incarnationOn(disk);
      const retained = entries.slice(0, whole);
      const voted = whole === 0 ? empty : { ...empty, term: 2, votedFor: 'a' };
      expect(await incarnation.open(), `cut at ${cut}`).toEqual({
        durable: { ...voted, entries: retained },
        tornBytes: cut - (ends[whole] ?? 0),
      });
      // Shorter than the torn record, none of whose bytes may remain.
      await incarnation.commit(appending(1, message(9, '')));
      await incarnation.close();
      expect((await incarnationOn(disk).open()).durable, `cut at ${cut}`).toEqual({
        ...empty,
        term: 9,
        votedFor: 'a',
        entries: [...retained, message(9, '')],
      });
    }
  });

  it('rejects every flipped bit, even in the last record, and names the sector', { tags: 'slow' }, async () => {
    const { files } = await threeRecords();
    const content = files.get('log-00000001.wal') ?? bytes(0);
    for (let at = 0; at < 8 * content.length; at++) {
      const flipped = content.slice();
      flipped[at >> 3] = (flipped[at >> 3] ?? 0) ^ (1 << (at & 7));
      const error = await rejection(diskWith(files, 'log-00000001.wal', flipped));
      expect(error.code, `bit ${at}`).toBe('corrupt-log');
      const [, path, offset] = /^(\S+) .*\(offset (\d+)\)$/.exec(error.message) ?? [];
      expect([path, Math.floor(Number(offset) / sectorBytes)]).toEqual([
        ...['data/log-00000001.wal', Math.floor((at >> 3) / sectorBytes)],
      ]);
      expect(error.remedy).toContain('new name');
    }
  });
});

describe('a snapshot', () => {
  it('rejects any flipped bit, and names the offset', async () => {
    const disk = new PlainDisk();
    const incarnation = incarnationOn(disk);
    await incarnation.open();
    await incarnation.commit(appending(1, message(1)));
    await incarnation.save(snapshotOf(1, 1), bytes(450));
    await incarnation.close();
    const files = contentsOf(disk);
    const content = files.get('snapshot-1.snap') ?? bytes(0);
    for (let at = 0; at < 8 * content.length; at += stride(31)) {
      const flipped = content.slice();
      flipped[at >> 3] = (flipped[at >> 3] ?? 0) ^ (1 << (at & 7));
      const error = await rejection(diskWith(files, 'snapshot-1.snap', flipped));
      expect(error.code, `bit ${at}`).toBe('corrupt-snapshot');
      expect(error.message).toMatch(/^data\/snapshot-1\.snap .*\(offset \d+\)$/);
    }
    // Swap the first two chunks, which have equal length.
    const start = content.length - 450 - 3 * 4;
    const chunks = [0, start, start + 204, start + 408, content.length];
    const [head, first, second, rest] = chunks.slice(1).map((end, at) => content.slice(chunks[at], end));
    const swapped = Uint8Array.from([...(head ?? []), ...(second ?? []), ...(first ?? []), ...(rest ?? [])]);
    for (const other of [
      swapped,
      content.slice(0, -1),
      Uint8Array.from([...content, 0]),
      content.slice(0, 10),
      bytes(0),
    ]) {
      expect((await rejection(diskWith(files, 'snapshot-1.snap', other))).code).toBe('corrupt-snapshot');
    }
  });

  it('that is not the newest is checked only when it is read', async () => {
    const disk = new PlainDisk();
    const incarnation = incarnationOn(disk);
    await incarnation.open();
    await incarnation.commit(appending(1, message(1), message(1)));
    await incarnation.save(snapshotOf(1, 1), bytes(450));
    await incarnation.save(snapshotOf(2, 1), bytes(450));
    await incarnation.close();
    const content = (disk.files.get('snapshot-1.snap')?.bytes ?? bytes(0)).slice();
    content[content.length - 1] = (content.at(-1) ?? 0) ^ 1;
    const again = incarnationOn(diskWith(contentsOf(disk), 'snapshot-1.snap', content));
    expect((await again.open()).durable.snapshot?.index).toBe(2);
    await expect(again.read(1, 0, 10)).resolves.toMatchObject({ last: false });
    await expect(again.read(1, 440, 10)).rejects.toMatchObject({ code: 'corrupt-snapshot' });
  });
});
