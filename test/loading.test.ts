import { execFile } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { withDirectory } from './cli/command-line.ts';

const built = resolve(import.meta.dirname, '../dist');

/** Each of these takes longer to load than a small history takes to check. */
const heavyPackages = /\/node_modules\/(dockerode|testcontainers|typescript|jiti|undici)\//;
const backends = /\/dist\/(simulator\/(world|nodejs\/modules)|cluster\/(sim|docker|kubernetes))\//;

/** The URLs of the files that a Node.js process loads. It writes its coverage into `directory`. */
async function filesLoadedBy(args: readonly string[], directory: string): Promise<string[]> {
  const coverage = join(directory, 'coverage');
  await promisify(execFile)(process.execPath, args, { env: { ...process.env, NODE_V8_COVERAGE: coverage } });
  return readdirSync(coverage).flatMap((name) => {
    const { result } = JSON.parse(readFileSync(join(coverage, name), 'utf8')) as { result: { url: string }[] };
    return result.map(({ url }) => url);
  });
}

it('`check` loads no Docker client, compiler or simulator', async () => {
  await withDirectory(async (directory) => {
    const history = join(directory, 'history.jsonl');
    const lines = ['invoke', 'ok'].map((type) => JSON.stringify({ type, process: 0, f: 'write', value: 1 }));
    writeFileSync(history, lines.join('\n'));

    const files = await filesLoadedBy([join(built, 'cli/main.js'), 'check', history], directory);
    expect(files).toContainEqual(expect.stringContaining('/dist/checker/linearizability/'));
    expect(files.filter((url) => heavyPackages.test(url) || backends.test(url))).toEqual([]);
  });
});

it.each(['--help', 'run --backend sim --time-limit 1 --nemesis none'])('`%s` loads no Docker client', async (line) => {
  await withDirectory(async (directory) => {
    const args = [join(built, 'cli/main.js'), ...line.split(' '), `--runs-dir=${directory}`];
    const files = await filesLoadedBy(args, directory);
    expect(files.filter((url) => /\/node_modules\/(dockerode|testcontainers)\//.test(url))).toEqual([]);
  });
});

it('importing the package to define a system loads no harness', async () => {
  await withDirectory(async (directory) => {
    const files = await filesLoadedBy([join(built, 'index.js')], directory);
    const harness = /\/dist\/(controller|search|report|cli|raft|node)\//;
    expect(files).toContainEqual(expect.stringContaining('/dist/system/define-system.js'));
    expect(files.filter((url) => [heavyPackages, backends, harness].some((pattern) => pattern.test(url)))).toEqual([]);
  });
});
