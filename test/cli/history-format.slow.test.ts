import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { needsProgram } from '../support/needs.ts';
import { runInProcess, withDirectory } from './command-line.ts';

const page = readFileSync(new URL('../../docs/reference/history-format.md', import.meta.url), 'utf8');

// With a cold cache, Go compiles its standard library first.
it.skipIf(!needsProgram('go', 'version'))('the Go example writes a valid history', { timeout: 120_000 }, async () => {
  const [, code = ''] = /```go\n(.*?)```/s.exec(page) ?? [];
  await withDirectory(async (directory) => {
    writeFileSync(join(directory, 'client.go'), code);
    const recorded = spawnSync('go', ['run', 'client.go'], { cwd: directory, encoding: 'utf8' });
    expect(recorded).toMatchObject({ status: 0, stderr: '' });
    const { stdout, status } = await runInProcess(['check', join(directory, 'history.jsonl')]);
    expect(stdout).toContain('all 2 operations on "x" are linearizable');
    expect(status).toBe(0);
  });
});
