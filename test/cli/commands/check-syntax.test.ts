import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect, it } from 'vitest';
import { layouts, staleRead } from '../../history/formats/spellings.ts';
import { runInProcess, withDirectory, writeFiles } from '../command-line.ts';

const root = join(import.meta.dirname, '../../..');
const calls = layouts['JSON lines of calls']!;
const events = layouts['JSON lines of events']!;
const unfinished = '{"process":9,"f":"wri';

it.each([
  ['valid so far', events(staleRead.slice(0, 2)), ['check'], 2],
  ['valid so far, with --partial', events(staleRead.slice(0, 2)), ['check', '--partial'], 0],
  ['invalid, and in time order', events(staleRead), ['check'], 1],
  ['invalid unless a call is missing', calls(staleRead), ['check'], 2],
  ['not certain to be invalid, and so not shrunk', calls(staleRead), ['shrink'], 254],
])('a cut file that is %s', (_, text, args, expected) =>
  withDirectory(async (directory) => {
    writeFiles(directory, { history: text + unfinished });
    const { status, stderr } = await runInProcess([...args, join(directory, 'history')]);
    expect(stderr).toContain('cut off');
    expect(status).toBe(expected);
  }),
);

it('a run whose controller died is not valid, whatever checks it', () =>
  withDirectory(async (folder) => {
    cpSync(join(root, 'test/frozen/bb935655/runs/hard-cases'), folder, { recursive: true });
    const statusOf = async (...args: string[]) => (await runInProcess([...args, folder])).status;
    expect(await statusOf('check')).toBe(0);

    const { ending: _, ...test } = JSON.parse(readFileSync(join(folder, 'test.json'), 'utf8'));
    writeFileSync(join(folder, 'test.json'), JSON.stringify(test));
    rmSync(join(folder, 'results.json'));
    expect(await statusOf('report')).toBe(0);
    expect(JSON.parse(readFileSync(join(folder, 'results.json'), 'utf8')).valid).toBe('unknown');
    expect(await statusOf('check')).toBe(2);
    expect(await statusOf('check', '--checker', 'total-order')).toBe(2);
    expect(await statusOf('export', '--format', 'edn')).toBe(254);
  }));

it('a JSON configuration may have a byte order mark', () =>
  withDirectory(async (directory) => {
    writeFiles(directory, { history: calls(staleRead), 'config.json': '\ufeff{"check":{"time":"60s"}}' });
    const args = ['check', join(directory, 'history'), '--config', join(directory, 'config.json')];
    expect((await runInProcess(args)).status).toBe(1);
  }));

it('- is the standard input', { tags: 'integration' }, () => {
  const check = (input: string | Buffer) =>
    spawnSync(process.execPath, [join(root, 'dist/cli/main.js'), 'check', '-'], { input, encoding: 'utf8' });
  expect(check(gzipSync(calls(staleRead))).status).toBe(1);
  expect(check('hello\n')).toMatchObject({ status: 254, stderr: expect.stringContaining('standard input, line 1') });
});
