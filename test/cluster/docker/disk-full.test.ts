import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Readable } from 'node:stream';
import type Docker from 'dockerode';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { copyTrace } from '../../../src/cluster/containers/node-files.ts';
import { untar } from '../../../src/cluster/containers/untar.ts';
import { collectNode, extractFrom } from '../../../src/cluster/docker/collect.ts';
import { needsLinux, needsProgram } from '../../support/needs.ts';

/** Every write to this device fails, because it is always full. */
const fullDisk = '/dev/full';

describe.skipIf(!needsLinux('/dev/full') || !needsProgram('tar', '--version'))('collecting logs on a full disk', () => {
  let directory: string;
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
    mkdirSync(join(directory, 'in'));
    mkdirSync(join(directory, 'out'));
  });
  afterEach(() => rmSync(directory, { recursive: true }));

  /** A tar archive in several chunks, as the engine sends it. */
  function packed(name: string, content: Buffer): Readable {
    writeFileSync(join(directory, 'in', name), content);
    const archive = execFileSync('tar', ['-c', '-C', join(directory, 'in'), name], { maxBuffer: 1e9 });
    const chunks: Buffer[] = [];
    for (let at = 0; at < archive.length; at += 65_536) {
      chunks.push(archive.subarray(at, at + 65_536));
    }
    return Readable.from(chunks);
  }

  const refusal = (path: string) => ({
    name: 'ChaosError',
    code: 'ENOSPC',
    message: expect.stringContaining(path),
    remedy: expect.stringMatching(/disk space.*--runs-dir/),
  });

  it.each([10, 64 * 1024, 10_000_000])('reports an error for a file of %d bytes', async (size) => {
    const archive = packed('file', Buffer.alloc(size, 'x'));
    await expect(untar(archive, () => fullDisk)).rejects.toMatchObject(refusal(fullDisk));
    expect(archive.destroyed).toBe(true);
  });

  it('names the file that blocks a directory', async () => {
    const target = join(directory, 'in/file/below');
    await expect(untar(packed('file', Buffer.from('x')), () => target)).rejects.toMatchObject({
      code: 'EEXIST',
      message: expect.stringContaining(target),
    });
  });

  it('rethrows archive stream errors unchanged', async () => {
    const broken = new Error('connection reset');
    async function* torn() {
      yield (packed('file', Buffer.alloc(5000)).read() as Buffer).subarray(0, 1000);
      throw broken;
    }
    await expect(untar(torn(), () => join(directory, 'out/file'))).rejects.toBe(broken);
  });

  it.each(['stdout.log', 'stderr.log', 'trace.jsonl'])('reports an error that names %s', async (name) => {
    const target = join(directory, 'out', name);
    symlinkSync(fullDisk, target);
    const container = containerWith(packed('trace.jsonl', Buffer.alloc(100_000, 'x')));
    const collecting = collectNode([container], join(directory, 'out'), { sinceS: 0, originMs: 0 }).then(() =>
      copyTrace(join(directory, 'out'), (...args) => extractFrom(container, ...args)),
    );
    await expect(collecting).rejects.toMatchObject(refusal(target));
  });
});

/** A container that has written one byte to each output stream, and has one file. */
function containerWith(archive: Readable): Docker.Container {
  const frame = (stream: number) => Buffer.from([stream, 0, 0, 0, 0, 0, 0, 1, 0x78]);
  return {
    id: 'id',
    modem: { dial: (_: unknown, done: (error: null, log: Buffer[]) => void) => done(null, [frame(1), frame(2)]) },
    getArchive: async () => archive,
  } as unknown as Docker.Container;
}
