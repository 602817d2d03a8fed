import { execFileSync, spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { captured, pageAt, root } from '../support/pages.ts';
import { dist } from './redis-nodes.ts';

function run(example: string) {
  return spawnSync(process.execPath, [join(dist, 'examples/library', example)], { encoding: 'utf8', timeout: 420_000 });
}

it('dinner: three guests agree', { tags: 'integration' }, () => {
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

describe('core', () => {
  const page = pageAt('docs/raft/core.md');
  const unindented = (code: string): string => code.replaceAll(/^ +/gm, '');

  it('docs/raft/core.md shows what the example prints', () => {
    const output = execFileSync(process.execPath, [join(root, 'dist/examples/library/core/main.js')], {
      encoding: 'utf8',
    });
    expect(captured(page, /```text\n(.*?)```/gs)).toEqual([output]);
  });

  it('the code of docs/raft/core.md is that of the example', () => {
    const excerpts = captured(page, /```ts\n(.*?)```/gs);
    expect(excerpts).not.toHaveLength(0);
    for (const excerpt of excerpts) {
      expect(unindented(pageAt('examples/library/core/main.ts'))).toContain(unindented(excerpt));
    }
  });
});
