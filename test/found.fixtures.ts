import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach } from 'vitest';
import { root } from './support/pages.ts';

export let folder = '';

export function setUp(): void {
  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'raft-chaos-found-'));
  });
  afterEach(() => rmSync(folder, { recursive: true }));
}

export function runFound(args: readonly string[], env = process.env) {
  const paths = ['--results', folder, '--page', join(folder, 'found.md'), '--runs-dir', join(folder, 'runs')];
  return spawnSync(process.execPath, ['test/verdicts/found/run.mjs', ...paths, ...args], {
    cwd: root,
    env,
    encoding: 'utf8',
  });
}

export const page = () => readFileSync(join(folder, 'found.md'), 'utf8');
