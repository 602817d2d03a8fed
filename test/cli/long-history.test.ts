import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it, vi } from 'vitest';
import { check } from '../../src/api/index.ts';
import { run, withDirectory, writeFiles } from './command-line.ts';

const generator = join(import.meta.dirname, '../../bench/checker/soak-history.mjs');
const { tileRun } = await import(join(import.meta.dirname, '../../bench/report/tile-run.mjs'));
const heapOf = (mebibytes: number) => `--max-old-space-size=${mebibytes}`;

it('a long history is valid in a small heap, and unknown in one that is too small', { tags: 'slow' }, async () => {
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

it('a run is checked in a heap that its operations do not fit into', { tags: 'slow' }, () =>
  withDirectory(async (directory) => {
    await run([...'run --backend sim --nemesis partition --seed 1 --time-limit 10 --runs-dir'.split(' '), directory]);
    tileRun(join(directory, 'latest'), join(directory, 'long'), 3600);
    const { status, stdout } = await run(['check', 'long'], { NODE_OPTIONS: heapOf(128) }, directory);
    expect(status, stdout).toBe(0);
  }),
);

it('a small compressed file that does not fit into the heap is unknown too', () =>
  withDirectory(async (directory) => {
    const write = (value: string) =>
      ['invoke', 'ok'].map((type) => `${JSON.stringify({ type, process: 0, f: 'write', value })}\n`).join('');
    const compressed = gzipSync(Array.from({ length: 40 }, (_, n) => write(`${n}`.padEnd(200_000, 'x'))).join(''));
    writeFiles(directory, {
      'history.gz': compressed,
      'as-large.jsonl': write('x'.repeat(compressed.length / 2)),
      'count.cjs': "require('node:fs').appendFileSync('processes', '.');",
    });

    // Its size alone would not get it a subprocess.
    const plain = await run(['check', 'as-large.jsonl'], { NODE_OPTIONS: `${heapOf(16)} -r ./count.cjs` }, directory);
    expect(plain.status, plain.stdout + plain.stderr).toBe(0);
    expect(readFileSync(join(directory, 'processes'), 'utf8')).toBe('.');

    const { status, stdout } = await run(['check', 'history.gz'], { NODE_OPTIONS: heapOf(16) }, directory);
    expect(status).toBe(2);
    expect(stdout).toMatch(/UNKNOWN.*--max-old-space-size/);
  }));

it('a file that is small only beside the young generation still gets a verdict', () =>
  withDirectory(async (directory) => {
    const rows = Array.from({ length: 24_000 }, (_, i) => `0,write,${i},1,${2 * i},${2 * i + 1}\n`);
    writeFiles(directory, { 'history.csv': `process,f,key,value,start,end\n${rows.join('')}` });
    const { status } = await run(['check', 'history.csv'], { NODE_OPTIONS: heapOf(32) }, directory);
    expect(status).toBeOneOf([0, 2]);
  }));
