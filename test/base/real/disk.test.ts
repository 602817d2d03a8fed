import fs, { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import { toPromise } from '../../../src/base/ports/clock.ts';
import type { DiskFile } from '../../../src/base/ports/disk.ts';
import { realClock } from '../../../src/base/real/clock.ts';
import { realDisk } from '../../../src/base/real/disk.ts';

// This only pretends to be on macOS, where Node.js issues F_FULLFSYNC for `fdatasync`.
it('a durable write on macOS ends with a sync of its bytes, and fails if that does', async () => {
  const root = mkdtempSync(join(tmpdir(), 'raft-chaos-disk-'));
  const synced: string[] = [];
  const sync = vi.spyOn(fs, 'fdatasync').mockImplementation((_, done) => {
    const count = synced.push(readFileSync(join(root, 'file'), 'utf8'));
    done(count === 1 ? null : Object.assign(new Error('the drive has failed'), { code: 'EIO' }));
  });
  const { platform } = process;
  Object.defineProperty(process, 'platform', { value: 'darwin' });
  syncBuiltinESMExports();
  onTestFinished(() => {
    Object.defineProperty(process, 'platform', { value: platform });
    sync.mockRestore();
    syncBuiltinESMExports();
    rmSync(root, { recursive: true });
  });

  const clock = realClock();
  const file = await toPromise<DiskFile>(clock, (done) => realDisk(root).open('file', done));
  const write = (text: string) => toPromise<void>(clock, (done) => file.writeDurably(0, Buffer.from(text), done));
  await write('one');
  await expect(write('two')).rejects.toMatchObject({ code: 'EIO' });
  await toPromise<void>(clock, (done) => file.close(done));
  expect(synced).toEqual(['one', 'two']);
});
