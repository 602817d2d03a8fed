import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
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
