import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { withDirectory } from './cli/command-line.ts';

const built = resolve(import.meta.dirname, '../dist');

/**
 * The number of files that a Node process loads, those of packages included. The process writes its
 * coverage into `directory`.
 */
async function filesLoadedBy(args: readonly string[], directory: string): Promise<number> {
  const coverage = join(directory, 'coverage');
  await promisify(execFile)(process.execPath, args, { env: { ...process.env, NODE_V8_COVERAGE: coverage } });
  const scripts = readdirSync(coverage).flatMap((name) => {
    const { result } = JSON.parse(readFileSync(join(coverage, name), 'utf8')) as { result: { url: string }[] };
    return result.map(({ url }) => url).filter((url) => url.startsWith('file:'));
  });
  return new Set(scripts).size;
}

it('`check` of a small file loads at most 190 files', async () => {
  await withDirectory(async (directory) => {
    const history = join(directory, 'history.jsonl');
    const operation = { process: 0, f: 'write', value: 1 };
    const lines = [
      { type: 'invoke', ...operation },
      { type: 'ok', ...operation },
    ];
    writeFileSync(history, lines.map((line) => JSON.stringify(line)).join('\n'));
    const count = await filesLoadedBy([join(built, 'cli/main.js'), 'check', history], directory);
    expect(count).toBeGreaterThan(50);
    expect(count).toBeLessThanOrEqual(190);
  });
});

it('importing the package to define a system loads no harness', async () => {
  await withDirectory(async (directory) => {
    expect(await filesLoadedBy([join(built, 'index.js')], directory)).toBeLessThanOrEqual(68);
  });
});
