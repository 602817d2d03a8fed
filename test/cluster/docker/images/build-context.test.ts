import { truncateSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { expect, it } from 'vitest';
import { folderArchive } from '../../../../src/cluster/docker/images/build-context.ts';
import { withDirectory, writeFiles } from '../../../cli/command-line.ts';

it('packs the files that .dockerignore leaves', () =>
  withDirectory(async (folder) => {
    writeFiles(folder, { '.dockerignore': 'c', a: '', b: 'kept text', c: 'ignored text' });
    const archive = await text(folderArchive(folder, 'Dockerfile'));
    expect(archive).toContain('kept text');
    expect(archive).not.toContain('ignored text');
  }));

it('streams a file that is too large to read at once', () =>
  withDirectory(async (folder) => {
    writeFiles(folder, { 'seed.db': '' });
    truncateSync(join(folder, 'seed.db'), 2 ** 31);
    const chunks = folderArchive(folder, 'Dockerfile')[Symbol.asyncIterator]();
    expect(String((await chunks.next()).value)).toContain('seed.db');
    await chunks.return?.();
  }));
