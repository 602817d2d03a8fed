// @module-tag slow

import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it, vi } from 'vitest';
import { check } from '../../src/api/index.ts';
import { run, withDirectory, writeFiles } from './command-line.ts';

const generator = join(import.meta.dirname, '../../bench/checker/soak-history.mjs');
const heapOf = (mebibytes: number) => `--max-old-space-size=${mebibytes}`;

it('a long history is valid in a small heap, and unknown in one that is too small', async () => {
  await withDirectory(async (directory) => {
    const path = join(directory, 'soak.jsonl');
    writeFiles(directory, { 'soak.jsonl': execFileSync(process.execPath, [generator, '100000'], { maxBuffer: 1e8 }) });
    expect(await run(['check', path], { NODE_OPTIONS: heapOf(50) })).toMatchObject({ status: 0 });

    const { status, stdout, stderr } = await run(['check', path], { NODE_OPTIONS: heapOf(16) });
    expect({ status, stderr: stderr.trim() }).toEqual({ status: 2, stderr: '' });
    expect(stdout).toMatch(/UNKNOWN.*--max-old-space-size/);

    vi.stubEnv('NODE_OPTIONS', heapOf(16));
    const result = await check(path).finally(vi.unstubAllEnvs);
    expect(result).toMatchObject({ status: 2, valid: 'unknown', error: { code: 'out-of-memory' } });
  });
});

it('a small compressed file that does not fit into the heap is unknown too', async () => {
  await withDirectory(async (directory) => {
    const calls =
      '{"type":"invoke","process":0,"f":"write","value":1}\n{"type":"ok","process":0,"f":"write","value":1}\n';
    writeFiles(directory, { 'history.gz': gzipSync(calls.repeat(500_000)) });

    const { status, stdout } = await run(['check', join(directory, 'history.gz')], { NODE_OPTIONS: heapOf(16) });
    expect(status).toBe(2);
    expect(stdout).toMatch(/UNKNOWN.*--max-old-space-size/);
  });
});
