import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { runInProcess, withDirectory } from '../command-line.ts';

const jsonl = [
  '{"index":0,"time":1,"type":"invoke","process":0,"f":"write","key":"x","value":9007199254740993}\n',
  '{"index":1,"time":2,"type":"ok","process":0,"f":"write","key":"x","value":9007199254740993}\n',
].join('');
const edn = [
  '{:index 0, :time 1, :type :invoke, :process 0, :f :write, :value ["x" 9007199254740993]}\n',
  '{:index 1, :time 2, :type :ok, :process 0, :f :write, :value ["x" 9007199254740993]}\n',
].join('');

it('round-trips a history between formats, to standard output or a file', async () => {
  await withDirectory(async (directory) => {
    const [ours, theirs, back] = ['ours', 'theirs', 'back'].map((name) => join(directory, name)) as [
      string,
      string,
      string,
    ];
    writeFileSync(ours, jsonl);
    expect(await runInProcess(['export', ours, '--format', 'edn'])).toEqual({ status: 0, stdout: edn, stderr: '' });
    expect(await runInProcess(['export', ours, '--format', 'edn', '--output', theirs])).toMatchObject({
      status: 0,
      stdout: '',
    });
    expect(readFileSync(theirs, 'utf8')).toBe(edn);
    expect((await runInProcess(['export', theirs, '--format', 'jsonl', '--output', back])).status).toBe(0);
    expect(readFileSync(back, 'utf8')).toBe(jsonl);
  });
});

it('accepts a run folder, and a truncated history only with --partial', async () => {
  await withDirectory(async (directory) => {
    writeFileSync(join(directory, 'history.jsonl'), `${jsonl}{"index":2,"ty`);
    const args = ['export', directory, '--format', 'edn'];
    expect(await runInProcess(args)).toMatchObject({ status: 254, stdout: '' });
    const { status, stdout, stderr } = await runInProcess([...args, '--partial']);
    expect([status, stdout]).toEqual([0, edn]);
    expect(stderr).toContain('warning:');
    expect(stderr).toContain('cut off');
  });
});

it('reports missing, malformed and unwritable files', async () => {
  await withDirectory(async (directory) => {
    const file = join(directory, 'history');
    expect(await runInProcess(['export', file, '--format', 'edn'])).toMatchObject({
      status: 254,
      stderr: expect.stringContaining('no file or folder'),
    });
    writeFileSync(file, jsonl);
    expect((await runInProcess(['export', file])).status).toBe(254);
    const unwritable = await runInProcess([
      'export',
      file,
      '--format',
      'edn',
      '--output',
      join(directory, 'missing', 'x'),
    ]);
    expect(unwritable).toMatchObject({ status: 255, stderr: expect.stringContaining('--output') });
    writeFileSync(file, '[{:type :invoke, :process 0, :f :read}\n {:type :ok, :process 0, :f :write}]');
    const malformed = await runInProcess(['export', file, '--format', 'jsonl']);
    expect(malformed).toMatchObject({ status: 254, stdout: '', stderr: expect.stringContaining('line 2:') });
  });
});
