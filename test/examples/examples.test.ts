import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { dist } from './redis-nodes.ts';

function run(example: string) {
  return spawnSync(process.execPath, [join(dist, 'examples/library', example)], { encoding: 'utf8', timeout: 60_000 });
}

it('dinner: three guests agree', () => {
  const { status, stdout, stderr } = run('dinner/main.js');
  const venues = [...stdout.matchAll(/^Guest \d: we'll have dinner at (.+)!$/gm)].map(([, venue]) => venue);
  expect(venues, stderr).toHaveLength(3);
  expect(new Set(venues).size).toBe(1);
  expect(status).toBe(0);
});

it('redis-kv prints its usage', () => {
  const { status, stderr } = run('redis-kv/server.js');
  expect(stderr).toContain('--id is missing');
  expect(stderr).toContain('usage: server.js --id NAME');
  expect(status).toBe(2);
});

it('kv: the store survives a leader restart, and the old leader catches up from a snapshot', { tags: 'slow' }, () => {
  const { status, stdout, stderr } = run('kv/main.js');
  expect(stderr).toBe('');
  expect(stdout).toContain('500 increments were applied, each exactly once');
  expect(stdout).toMatch(/restarted and caught up from a snapshot: 501 changes/);
  expect(status).toBe(0);
});
