import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { needsProgram } from '../support/needs.ts';
import { runInProcess, withDirectory } from './command-line.ts';

const page = readFileSync(new URL('../../docs/reference/history-format.md', import.meta.url), 'utf8');

it('the log with other field names can be checked as documented', async () => {
  const [, log = ''] = /```json audit\.jsonl\n(.*?)```/s.exec(page) ?? [];
  const [, options = ''] = /raft-chaos check audit\.jsonl (.*)/.exec(page) ?? [];
  await withDirectory(async (directory) => {
    const file = join(directory, 'audit.jsonl');
    writeFileSync(file, log);
    expect((await runInProcess(['check', file])).status).toBe(254);
    expect(await runInProcess(['check', file, ...options.split(' ')])).toMatchObject({ status: 0, stderr: '' });
  });
});

// With a cold cache, Go compiles its standard library first.
it.skipIf(!needsProgram('go', 'version'))(
  'the Go example writes a valid history',
  { tags: 'slow', timeout: 120_000 },
  async () => {
    const program = join(import.meta.dirname, '../../examples/recorder/record.go');
    await withDirectory(async (directory) => {
      const recorded = spawnSync('go', ['run', program], { cwd: directory, encoding: 'utf8' });
      expect(recorded).toMatchObject({ status: 0, stderr: '' });
      const { stdout, status } = await runInProcess(['check', join(directory, 'history.jsonl')]);
      expect(stdout).toContain('all 2 operations on "x" are linearizable');
      expect(status).toBe(0);
    });
  },
);
