import { mkdirSync, mkdtempSync, readdirSync, readlinkSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { updateLatest } from '../../../src/base/real/latest-run.ts';
import { createRunFolder, removeIfEmpty } from '../../../src/controller/store/run-folder.ts';

let runs: string;
beforeEach(() => {
  runs = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
});
afterEach(() => rmSync(runs, { recursive: true }));

describe('a run folder', () => {
  const startedAt = new Date('2026-01-01T00:00:00Z');

  it('is created with its parent directories, and is different for each run', () => {
    const below = join(runs, 'a/b');
    const first = createRunFolder(below, 'test', startedAt);
    expect(first).toBe(join(below, 'test/20260101T000000.000Z'));
    expect(createRunFolder(below, 'test', startedAt)).toBe(`${first}-2`);
  });

  it.each(['file', 'file/below', 'dangling'])('cannot be created at %s', (name) => {
    writeFileSync(join(runs, 'file'), '');
    symlinkSync('nothing/here', join(runs, 'dangling'));
    expect(() => createRunFolder(join(runs, name), 'test', startedAt)).toThrow(
      expect.objectContaining({ name: 'ChaosError', remedy: expect.stringContaining('--runs-dir') }),
    );
  });
});

it('is removed if it has no history, as is the test folder once it is empty', () => {
  const [first, second] = [1, 2].map((day) => createRunFolder(runs, 'test', new Date(2026, 0, day)));
  expect([removeIfEmpty(first ?? ''), readdirSync(runs)]).toEqual([true, ['test']]);
  expect([removeIfEmpty(second ?? ''), readdirSync(runs)]).toEqual([true, []]);
});

describe('the link to the latest run', () => {
  it('points to the latest run, even if the previous one was removed', () => {
    for (const name of ['one', 'two']) {
      updateLatest(join(runs, 'test', name));
      expect(readlinkSync(join(runs, 'latest'))).toBe(join('test', name));
    }
    expect(readdirSync(runs)).toEqual(['latest']);
  });

  it.each([
    ['an empty directory', (path: string) => void mkdirSync(path)],
    ['a file', (path: string) => writeFileSync(path, 'mine')],
  ])('does not replace %s', (_, make) => {
    const latest = join(runs, 'latest');
    make(latest);
    expect(() => updateLatest(join(runs, 'test/one'))).toThrow(
      expect.objectContaining({
        code: 'latest-taken',
        message: expect.stringContaining(latest),
        remedy: expect.stringContaining(`Move ${latest}`),
      }),
    );
    expect(readdirSync(runs)).toEqual(['latest']);
  });
});
