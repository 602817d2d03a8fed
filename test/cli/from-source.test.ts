// @module-tag integration

import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { run, withDirectory } from './command-line.ts';

const main = join(import.meta.dirname, '../../src/cli/main.ts');

/** Rejects unless the command succeeds. */
const runSource = (args: readonly string[]) => promisify(execFile)(process.execPath, [main, ...args]);

it('the sources give the same history as the build, and check it', () =>
  withDirectory(async (folder) => {
    const args = 'run --backend sim --seed 1 --nodes 3 --time-limit 1 --nemesis none --runs-dir'.split(' ');
    const historyOf = (name: string) => join(folder, name, 'latest/history.jsonl');
    await Promise.all([runSource([...args, join(folder, 'source')]), run([...args, join(folder, 'built')])]);
    expect(readFileSync(historyOf('source'), 'utf8')).toBe(readFileSync(historyOf('built'), 'utf8'));

    const { stdout } = await runSource(['check', historyOf('source'), '--json']);
    expect(JSON.parse(stdout)).toMatchObject({ valid: true });
  }));
