import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { dist } from './redis-nodes.ts';

function run(example: string) {
  return spawnSync(process.execPath, [join(dist, 'examples/library', example)], { encoding: 'utf8', timeout: 60_000 });
}

it('kv: the store survives a leader restart, and the old leader catches up from a snapshot', () => {
  const { status, stdout, stderr } = run('kv/main.js');
  expect(stderr).toBe('');
  expect(stdout).toContain('500 increments were applied, each exactly once');
  expect(stdout).toMatch(/restarted and caught up from a snapshot: 501 changes/);
  expect(status).toBe(0);
});
