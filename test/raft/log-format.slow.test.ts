import { describe, expect, it } from 'vitest';
import { sectorBytes } from '../../src/raft/storage/fragments.ts';
import { diskWith, entries, rejection, threeRecords } from './log-format.fixtures.ts';
import { appending, bytes, empty, message } from './storage-incarnation.ts';
import { incarnationOn } from './storage-script.ts';

describe('a log', () => {
  it('drops a record that is torn at any byte, reports its length, and continues after the last complete one', async () => {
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

  it('rejects every flipped bit, even in the last record, and names the sector', async () => {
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
      expect(error.remedy).toContain('rejoin');
    }
  });
});
