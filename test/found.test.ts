import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { folder, page, runFound, setUp } from './found.fixtures.ts';
import { root } from './support/pages.ts';

setUp();

/** Changes the stored runs of one part of the row `lowdb`, and writes the page from them. */
function runWithEdit(part: string, change: object) {
  const stored = JSON.parse(readFileSync(join(root, 'test/verdicts/found/results/lowdb.json'), 'utf8'));
  stored[part] = stored[part].map((run: object) => ({ ...run, ...change }));
  writeFileSync(join(folder, 'lowdb.json'), JSON.stringify(stored));
  return runFound(['--page-only', 'lowdb']);
}

describe('npm run found', () => {
  it('has written docs/found.md from the stored runs', () => {
    cpSync(join(root, 'test/verdicts/found/results'), folder, { recursive: true });
    expect(runFound(['--page-only'])).toMatchObject({ status: 0, stderr: '' });
    expect(page()).toBe(readFileSync(join(root, 'docs/found.md'), 'utf8'));
  });

  it('has every measured row in one table, and the bugs without a report first', () => {
    const [tables = '', commands = ''] = readFileSync(join(root, 'docs/found.md'), 'utf8').split('## Commands');
    expect(tables.match(/ \| \d+ of \d+(, \d+ s)? \| /g)).toHaveLength(commands.split('`raft-chaos run').length - 1);
    const sections = tables.split('\n## ').slice(1);
    expect(sections.map((section) => section.includes('not yet reported upstream'))).toEqual([true, false, false]);
  });

  it('fails if the runs are invalid for another reason than the bug', () => {
    const { status, stderr } = runWithEdit('bug', { kinds: 'no-progress' });
    expect([status, stderr]).toEqual([1, expect.stringContaining('lowdb: the bug was not found')]);
    expect(page()).toContain('| 0 of ');
  });

  it('fails if a control is unknown', () => {
    const { status, stderr } = runWithEdit('control', { valid: 'unknown' });
    expect([status, stderr]).toEqual([1, expect.stringContaining('the control with seed 1 is not valid')]);
    expect(page()).toContain('unknown**');
  });

  it('fails if a control is missing', () => {
    const { status, stderr } = runWithEdit('control', { command: 'raft-chaos run' });
    expect([status, stderr]).toEqual([1, 'lowdb: the control has not run\n']);
  });

  it('fails if the control of a default run is invalid', () => {
    const { status, stderr } = runWithEdit('defaultControl', { valid: false });
    expect([status, stderr]).toEqual([1, expect.stringContaining('the control with seed 1 is not valid')]);
  });

  it('fails if default runs find too few rows', () => {
    cpSync(join(root, 'test/verdicts/found/results/lowdb.json'), join(folder, 'lowdb.json'));
    expect(runFound(['--page-only'])).toMatchObject({
      status: 1,
      stderr: expect.stringContaining('find 1 of the rows'),
    });
  });

  it('does not credit a default run whose control is not valid', () => {
    runWithEdit('defaultControl', { valid: 'unknown' });
    expect(page()).toContain('| no |');
  });

  it('does not show the runs of another command', () => {
    runWithEdit('bug', { command: 'raft-chaos run' });
    expect(page()).not.toContain('lowdb');
  });
});
