import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { loadSystem } from '../../src/controller/spec/user-module.ts';
import { shippedFileOf, shippedSystems } from '../../src/system/shipped.ts';
import { run, runInProcess, withDirectory, writeFiles } from '../cli/command-line.ts';
import { userProject } from '../support/user-project.ts';

const root = join(import.meta.dirname, '../..');
const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Readonly<
  Record<'dependencies' | 'devDependencies', Readonly<Record<string, string>>>
>;

function importsOf(source: string): string[] {
  return [...source.matchAll(/ from '([^']+)';/g)].map(([, specifier]) => specifier!);
}

/** The source of a module, followed by that of the files which it imports. */
function sourceOf(file: string, seen = new Set<string>()): string {
  if (seen.has(file)) {
    return '';
  }
  seen.add(file);
  const source = readFileSync(file, 'utf8');
  const files = importsOf(source).filter((specifier) => specifier.startsWith('.'));
  return [source, ...files.map((path) => sourceOf(join(dirname(file), path), seen))].join('\n');
}

describe('the table of shipped systems', () => {
  it('has the modules of systems/', () => {
    const modules = readdirSync(join(root, 'systems')).filter((name) => name.endsWith('.ts'));
    expect(shippedSystems.map(({ name }) => `${name}.ts`).sort()).toEqual(modules.sort());
  });

  it.each(shippedSystems)('has the driver of $name, in the version that is tested', (system) => {
    const { driver } = system;
    const packages = importsOf(sourceOf(shippedFileOf(system))).filter(
      (name) => !/^(\.|node:|raft-chaos)/.test(name) && !(name in manifest.dependencies),
    );
    expect([...new Set(packages)]).toEqual(driver ? (driver.specifiers ?? [driver.name]) : []);
    if (driver) {
      expect(`${manifest.devDependencies[driver.name]}.`.startsWith(`${driver.version}.`)).toBe(true);
    }
  });

  it.each(shippedSystems.filter(({ name }) => name !== 'maelstrom'))('has the programs of $name', async (system) => {
    const source = sourceOf(shippedFileOf(system));
    const called = [...source.matchAll(/execFileSync\('(\w+)'/g)].map(([, program]) => program);
    const { image, options = {} } = (await loadSystem(system.name)).definition;
    const defaults = Object.fromEntries(Object.entries(options).map(([name, option]) => [name, option.default]));
    // An image that takes a download is not asked for.
    const text = called.length > 0 ? source : JSON.stringify(typeof image === 'function' ? image(defaults) : image);
    const installers = [/\bconda"?:/.test(text) && 'micromamba', /\bgo"?:/.test(text) && 'go'].filter(Boolean);
    expect(system.programs ?? []).toEqual([...called, ...installers]);
  });
});

it('lists the shipped systems, and the workloads and options of one', async () => {
  const { stdout } = await runInProcess(['list', 'systems']);
  expect(stdout).toMatch(/^ {2}etcd +etcd's keys/m);
  expect(stdout).toMatch(/^ {2}kafka .*; needs Maven and the npm package @platformatic\/kafka$/m);

  const details = await runInProcess(['list', 'systems', 'etcd']);
  expect(details.stdout).toContain('workloads: register, append');
  expect(details.stdout).toMatch(/reads= .*linearizable, serializable; default: linearizable/);
});

it.each([
  ['run --system nats', 'Go', 'https://go.dev/dl'],
  ['run --system systems/zookeeper.ts', 'Maven', 'https://maven.apache.org'],
  ['run --system hazelcast', 'Maven and micromamba', 'https://mamba.readthedocs.io'],
  ['run --system postgres --option version=12.3', 'micromamba', 'https://mamba.readthedocs.io'],
  ['run --system etcd --option upgrade=3.6.0', 'Go', 'https://go.dev/dl'],
])('`%s` says at once that it needs %s', { tags: 'integration' }, async (command, needs, url) => {
  await withDirectory(async (folder) => {
    const { status, stderr } = await run([...command.split(' '), '--runs-dir', folder], { PATH: '/nowhere' });
    expect([status, stderr]).toEqual([255, expect.stringContaining(`needs ${needs}, which`)]);
    expect(stderr).toContain(url);
    expect(readdirSync(folder)).toEqual([]);
  });
});

it('leaves a system out of a nightly run if its program is missing', { tags: 'integration' }, async () => {
  await withDirectory(async (folder) => {
    const { status, stderr } = await run(['nightly', '--system', 'nats'], { PATH: '/nowhere' }, folder);
    expect([status, stderr]).toEqual([2, expect.stringContaining('needs Go, which is not installed. Install Go from')]);
  });
});

it("takes drivers from the user's project, and says which is missing", { tags: 'integration' }, async () => {
  await withDirectory(async (folder) => {
    const project = userProject(folder, []);
    // Keep only the packages that are installed with raft-chaos.
    rmSync(join(folder, 'node_modules'));
    const link = (name: string, parent: string) => {
      const path = join(parent, 'node_modules', name);
      mkdirSync(dirname(path), { recursive: true });
      symlinkSync(join(root, 'node_modules', name), path);
    };
    for (const name of Object.keys(manifest.dependencies)) {
      link(name, project);
    }
    const runIn = (cwd: string, command: string) => {
      const args = [join(project, 'node_modules/raft-chaos/dist/cli/main.js'), ...command.split(' ')];
      return spawnSync(process.execPath, args, { cwd, encoding: 'utf8', env: { ...process.env, COLUMNS: '1000' } });
    };

    const remedy = expect.stringContaining('npm install --save-dev mysql2@3');
    expect(runIn(project, 'list systems mariadb')).toMatchObject({ status: 0, stdout: remedy });
    expect(runIn(project, 'run --system mariadb')).toMatchObject({ status: 255, stderr: remedy });
    expect(existsSync(join(project, 'runs'))).toBe(false);

    // As after a global installation, raft-chaos is outside this project.
    const other = join(folder, 'other');
    writeFiles(other, { 'package.json': '{}' });
    link('mysql2', other);
    expect(runIn(other, 'list systems mariadb').stdout).toContain('snapshot-isolation=');
  });
});
