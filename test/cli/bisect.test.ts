import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { isLong } from '../support/long.ts';
import { run, withDirectory } from './command-line.ts';

/** Clients of this workload never see the number of visitors go down, unless each visitor takes one away. */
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

/** How many commits there are, which one plants the bug, and which one is broken. */
const [count, planted, broken] = [30, 17, 15];

it.runIf(isLong)('finds the commit that planted a bug, and passes over one that cannot be loaded', async () => {
  await withDirectory(async (directory) => {
    const git = (...words: readonly string[]): string =>
      execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.org', ...words], {
        ...{ cwd: directory, encoding: 'utf8' },
      }).trim();
    git('init', '--quiet');
    for (let commit = 1; commit <= count; commit++) {
      const text = `${workload(commit < planted ? 1 : -1)}// ${commit}`;
      writeFileSync(join(directory, 'visitors.ts'), commit === broken ? 'not a module' : text);
      git('add', '.');
      git('commit', '--quiet', '--message', `commit ${commit}`);
    }
    const small = ['--backend', 'sim', '--nodes', '3', '--time-limit', '1', '--nemesis', 'none'];
    const made = await run(['run', ...small, '--workload', './visitors.ts', '--seed', '7', '--json'], {}, directory);
    expect(made.status, made.stderr).toBe(1);
    const { folder } = JSON.parse(made.stdout) as { folder: string };
    const first = git('rev-list', '--max-parents=0', 'HEAD');
    const found = await run(['nightly', 'bisect', folder, '--good', first, '--times', '1'], {}, directory);
    expect(found.stdout, found.stderr).toBe(
      `first bad commit: ${git('rev-parse', `HEAD~${count - planted}`)} commit ${planted}\n`,
    );
    expect(found.stderr).toContain(`commit ${broken}: skipped: `);
    expect(found.status).toBe(0);
    expect(git('worktree', 'list').split('\n')).toHaveLength(1);
  });
});
