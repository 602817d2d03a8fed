// @module-tag slow

import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { run, withDirectory } from './command-line.ts';

/** A counter workload that checks monotonic reads. It fails if `sign` is negative. */
const workload = (sign: number): string => `
import { defineWorkload, mix, readAt } from 'raft-chaos';
import { checkMonotonicReads } from 'raft-chaos/checker';

const add = () => ({ f: 'add', value: 1 });
const read = () => ({ f: 'read' });
export default defineWorkload({
  name: 'visitors',
  summary: 'counts visitors',
  client: 'counter',
  start: () => ({ next: mix([1, add], [1, read]), nextRead: read, probe: add, finalReads: (nodes) => readAt(nodes, read()) }),
  operations: {
    add: (client, amount) => client.add('visitors', ${sign} * amount),
    read: (client) => client.read('visitors'),
  },
  checkers: { 'monotonic-reads': checkMonotonicReads },
});
`;

/** The number of commits, the commit that introduces the bug, and one that fails to load. */
const count = 30;
const firstBad = 17;
const unloadable = 15;

it('finds the commit that introduced a bug, and skips one that cannot be loaded', async () => {
  await withDirectory(async (directory) => {
    const git = (...args: readonly string[]): string =>
      execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.org', ...args], {
        cwd: directory,
        encoding: 'utf8',
      }).trim();
    git('init', '--quiet');
    for (let commit = 1; commit <= count; commit++) {
      const text = `${workload(commit < firstBad ? 1 : -1)}// ${commit}`;
      writeFileSync(join(directory, 'visitors.ts'), commit === unloadable ? 'not a module' : text);
      git('add', '.');
      git('commit', '--quiet', '--message', `commit ${commit}`);
    }
    const small = ['--backend', 'sim', '--nodes', '3', '--time-limit', '1', '--nemesis', 'none'];
    const failing = await run(['run', ...small, '--workload', './visitors.ts', '--seed', '7', '--json'], {}, directory);
    expect(failing.status, failing.stderr).toBe(1);
    const { folder } = JSON.parse(failing.stdout) as { folder: string };
    const first = git('rev-list', '--max-parents=0', 'HEAD');
    const bisected = await run(['nightly', 'bisect', folder, '--good', first, '--times', '1'], {}, directory);
    expect(bisected.stdout, bisected.stderr).toBe(
      `first bad commit: ${git('rev-parse', `HEAD~${count - firstBad}`)} commit ${firstBad}\n`,
    );
    expect(bisected.stderr).toContain(`commit ${unloadable}: skipped: `);
    expect(bisected.status).toBe(0);
    expect(git('worktree', 'list').split('\n')).toHaveLength(1);
  });
});
