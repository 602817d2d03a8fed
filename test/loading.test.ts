import { execFile, spawnSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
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

const write = '{"process":0,"f":"write","value":1,"start":1,"end":2}\n';

async function filesLoadedByCheck(flags: readonly string[]): Promise<string[]> {
  return withDirectory((directory) => {
    const history = join(directory, 'history.jsonl');
    writeFileSync(history, write);
    return filesLoadedBy([join(built, 'cli/main.js'), 'check', history, ...flags], directory);
  });
}

it('`check FILE` runs from the bundle alone', async () => {
  const files = (await filesLoadedByCheck([])).filter((url) => url.startsWith('file:'));
  expect(files.filter((url) => !url.includes('/dist/bundle/')).map((url) => basename(url))).toEqual([
    'main.js',
    'config-files.js',
    'node-version.js',
  ]);
});

it('`check FILE` with a configuration runs from the modules, but loads no harness', async () => {
  const files = await filesLoadedByCheck(['--config', 'none']);
  const harness = /\/dist\/(bundle|nemesis|cluster|simulator|workload)\//;
  expect(files).toContainEqual(expect.stringContaining('/dist/checker/linearizability/'));
  expect(files.filter((url) => heavyPackages.test(url) || harness.test(url))).toEqual([]);
});

it.each([
  ['a stale read', `${write}{"process":1,"f":"read","result":7,"start":3,"end":4}`, [], 1],
  ['a report', write, ['--report', 'report.html'], 0],
  ['transactions', '{"process":0,"f":"txn","value":[["r","x",[1]]],"start":1,"end":2}', [], 1],
  ['CSV', 'process,f,value,start,end\n0,write,1,1,2\n', ['--format', 'csv'], 0],
  ['a malformed file', `${write}{"process"\n${write}`, [], 254],
  ['a misspelt option', write, ['--modle', 'register'], 254],
  ["another command's option", write, ['--nemesis', 'kill'], 254],
])('the bundle and the modules print the same for %s', async (_, history, flags, status) => {
  await withDirectory(async (cwd) => {
    writeFileSync(join(cwd, 'history'), history);
    const check = (env: NodeJS.ProcessEnv) => {
      const args = [join(built, 'cli/main.js'), 'check', 'history', ...flags];
      const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd, env, encoding: 'utf8' });
      return { status, stdout, stderr };
    };
    expect(check(process.env)).toEqual({ ...check({ ...process.env, RAFT_CHAOS_CONFIG: 'none' }), status });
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
