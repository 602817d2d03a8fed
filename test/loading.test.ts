import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';
import { withSourceFiles } from '../src/base/subprocess/source-files.ts';
import { withDirectory } from './cli/command-line.ts';

const root = resolve(import.meta.dirname, '..');
const built = join(root, 'dist');

/** Each of these takes longer to load than a small history takes to check. */
const heavyPackages = /node_modules\/(dockerode|testcontainers|typescript|jiti|undici)\//;
const backends = /^src\/(simulator\/(world|nodejs\/modules)|cluster\/(sim|docker|kubernetes))\//;

/**
 * The files that a Node.js process and its subprocesses load, and the `modules` in them, relative
 * to the project. The processes write their coverage into `directory`.
 */
async function loadedBy(args: readonly string[], directory: string) {
  const coverage = join(directory, 'coverage');
  await promisify(execFile)(process.execPath, args, { env: { ...process.env, NODE_V8_COVERAGE: coverage } });
  const urls = readdirSync(coverage).flatMap((name) => {
    const { result } = JSON.parse(readFileSync(join(coverage, name), 'utf8')) as { result: { url: string }[] };
    return result.map(({ url }) => url).filter((url) => url.startsWith('file:'));
  });
  const files = [...new Set(urls)].map((url) => fileURLToPath(url));
  const modules = files.flatMap((file) => {
    const map = existsSync(`${file}.map`) ? JSON.parse(readFileSync(`${file}.map`, 'utf8')) : { sources: [file] };
    return (map.sources as string[]).map((source) => relative(root, resolve(file, '..', source)));
  });
  return { files: files.map((file) => relative(root, file)), modules };
}

it.each(['check', 'export --format edn'])('`%s FILE` loads a few chunks, and no harness', async (line) => {
  await withDirectory(async (directory) => {
    const history = join(directory, 'history.jsonl');
    writeFileSync(history, '{"process":0,"f":"write","value":1,"start":1,"end":2}\n');
    const { files, modules } = await loadedBy([join(built, 'cli/main.js'), ...line.split(' '), history], directory);
    expect(files.length).toBeLessThan(20);
    expect(modules).toContain('src/history/read-file.ts');
    const harness = /^src\/(raft|node|simulator|cluster\/docker)\//;
    expect(modules.filter((path) => heavyPackages.test(path) || harness.test(path))).toEqual([]);
  });
});

it.each(['--help', 'run --backend sim --time-limit 1 --nemesis none'])(
  '`%s` runs from the bundle, and loads no Docker client',
  async (line) => {
    await withDirectory(async (directory) => {
      const args = [join(built, 'cli/main.js'), ...line.split(' '), `--runs-dir=${directory}`];
      const { files } = await loadedBy(args, directory);
      expect(files.filter((path) => !path.startsWith('dist/bundle/')).sort()).toEqual([
        'dist/base/node-version.js',
        'dist/cli/main.js',
      ]);
    });
  },
);

it('importing the package to define a system loads no harness', async () => {
  await withDirectory(async (directory) => {
    const { modules } = await loadedBy([join(built, 'bundle/index.js')], directory);
    const harness = /^src\/(controller|report|cli|raft|node)\//;
    expect(modules).toContain('src/system/define-system.ts');
    expect(modules.filter((path) => [heavyPackages, backends, harness].some((each) => each.test(path)))).toEqual([]);
  });
});

it('importing the Raft library loads nothing but the library', async () => {
  await withDirectory(async (directory) => {
    const { modules } = await loadedBy([join(built, 'bundle/raft.js')], directory);
    expect(modules.filter((path) => !/^(src\/(raft|base)|dist\/bundle|node_modules\/pure-rand)\//.test(path))).toEqual(
      [],
    );
  });
});

it('a stack trace of the bundle is translated to the lines of the source', async () => {
  const program = `
    import { checkLinearizability } from 'raft-chaos/checker';
    const history = new Proxy([], { get() { console.log(new Error().stack); process.exit(); } });
    checkLinearizability(history, 'register');`;
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { cwd: root });
  expect(stdout).toContain('/dist/bundle/');

  const translated = withSourceFiles(stdout);
  expect(translated).not.toContain('/dist/bundle/');
  const [, file = '', line] = /\((\/.*\/src\/.*\.ts):(\d+):\d+\)/.exec(translated) ?? [];
  expect(readFileSync(file, 'utf8').split('\n')[Number(line) - 1]).toContain('history');
});
