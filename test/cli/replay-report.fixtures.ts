import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll } from 'vitest';
import type { CheckedRun } from '../../src/api/run-result.ts';
import { runInProcess } from './command-line.ts';

export const directory = mkdtempSync(join(tmpdir(), 'raft-chaos-test-'));
export const runsDir = ['--runs-dir', join(directory, 'runs')];
export let original: CheckedRun;
export let page: string;

export function setUp(): void {
  beforeAll(async () => {
    const options = '--nemesis partition:shape=isolate-leader:at=1:for=2 --time-limit 4 --rate 20 --nodes 3 --seed 1';
    const { stdout } = await runInProcess([
      ...`run --backend sim --bug lost-ack --json ${options}`.split(' '),
      ...runsDir,
    ]);
    original = JSON.parse(stdout);
    page = readFileSync(original.report, 'utf8');
  });
  afterAll(() => rmSync(directory, { recursive: true }));
}

export function save(content: string): string {
  const path = join(directory, 'copy.html');
  writeFileSync(path, content);
  return path;
}

export const replay = (path: string) => runInProcess(['replay', path, '--json', ...runsDir]);
