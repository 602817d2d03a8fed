import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { describe, expect, it, onTestFinished } from 'vitest';
import { freeAddresses } from '../../examples/library/addresses.ts';
import { withDirectory, writeFiles } from '../cli/command-line.ts';
import { root } from '../support/pages.ts';
import { type FinishedStep, readRepoFile, runScript, runStep } from './steps.ts';

const verdaccio = 'verdaccio@6.2.9';
const changelog = '# Changelog\n\n## Unreleased\n\n- A [guide](docs/guide.md).\n';
const smallProject = {
  'package.json': '{ "name": "raft-chaos", "version": "0.1.0" }\n',
  'CHANGELOG.md': changelog,
  'README.md': 'npm install raft-chaos-0.1.0.tgz raft-chaos-raft-0.1.0.tgz other-0.1.0.tgz\n',
  'scripts/release.mjs': readRepoFile('scripts/release.mjs'),
};

describe('a release', () => {
  it('has a README that does not call it unpublished', async () => {
    await withDirectory(async (directory) => {
      const github = await startGitHub(directory, { ...smallProject, 'README.md': readRepoFile('README.md') });
      const readme = github.git('show', `${await pushRelease(github, '0.1.0')}:README.md`);
      expect(readme).not.toMatch(/unpublished|not on npm/);
      expect(readme).toContain('`npm install --save-dev raft-chaos`');
    });
  });

  it("does not take a stranger's package of the same version for its own", async () => {
    await withDirectory(async (directory) => {
      const github = await startGitHub(directory, smallProject);
      const clone = github.checkOut('main');
      writeFiles(clone, { 'package/package.json': smallProject['package.json'] });
      execFileSync('tar', ['-czf', 'packages/raft-chaos-0.1.0.tgz', 'package'], { cwd: clone });
      writeFileSync(join(directory, 'npm'), '#!/bin/sh\n[ "$3" != version ] || echo 0.1.0\n', { mode: 0o755 });
      const step = await github.step('Publish the packages', clone, '', {
        PATH: `${directory}:${process.env['PATH']}`,
      });
      expect(step).toMatchObject(failure('does not name this repository'));
    });
  });

  it('works the first time, resumes after GitHub fails, and moves the major tag the second time', async () => {
    await withDirectory(async (directory) => {
      const github = await startGitHub(directory, smallProject);
      const tested = github.git('rev-parse', 'main');
      const commit = await pushRelease(github, '0.1.0');
      const released = /^# Changelog\n\n## Unreleased\n\n## 0\.1\.0 \(\d{4}-\d\d-\d\d\)\n\n- A \[guide/;
      expect(github.git('show', 'main:CHANGELOG.md')).toMatch(released);

      github.state.isDown = true;
      expect(await finish(github, commit)).toMatchObject(failure('GitHub did not create the release: 503'));
      github.state.isDown = false;
      github.commit({
        'CHANGELOG.md': github.git('show', 'main:CHANGELOG.md').replace('ased\n', 'ased\n\n- A fix.\n'),
      });
      // Both a repeated run of the workflow and a new one find the release commit, although the
      // branch has moved on.
      for (const start of [tested, 'main']) {
        expect(await pushRelease(github, '0.1.0', start)).toBe(commit);
      }
      succeeded(await finish(github, commit));
      expect(github.git('rev-parse', 'v0.1.0', 'v0')).toBe(`${commit}\n${commit}`);

      const second = await pushRelease(github, '0.10.0');
      succeeded(await finish(github, second));
      expect(await finish(github, commit)).toMatchObject(failure('the tag v0.1.0 exists already'));
      expect(github.git('rev-parse', 'v0.10.0', 'v0')).toBe(`${second}\n${second}`);
      expect(github.git('show', 'v0:README.md')).toContain(
        'chaos-0.10.0.tgz raft-chaos-raft-0.10.0.tgz other-0.1.0.tgz',
      );
      expect(github.state.notes).toEqual([
        '- A [guide](https://github.example/owner/name/blob/v0.1.0/docs/guide.md).',
        '- A fix.',
      ]);
    });
  });

  it('is refused before anything has changed', async () => {
    await withDirectory(async (directory) => {
      const github = await startGitHub(directory, smallProject);
      const refuses = async (version: string, message: string, clone = github.checkOut('main')): Promise<void> => {
        const state = () => [git(clone, 'diff', 'HEAD'), git(clone, 'rev-parse', 'HEAD'), github.git('show-ref')];
        const before = state();
        expect(await github.step('Push the release commit', clone, version)).toMatchObject(failure(message));
        expect(state()).toEqual(before);
      };
      await refuses('v0.1.0', 'is not a version such as');
      await refuses('0.0.9', '0.0.9 is not higher than 0.1.0');
      const dirty = github.checkOut('main');
      writeFileSync(join(dirty, 'README.md'), 'changed');
      await refuses('0.1.0', 'uncommitted changes', dirty);
      github.commit({ 'CHANGELOG.md': '## Unreleased\n\n## 0.1.0 (2026-01-01)\n\n- Old.\n' });
      await refuses('0.1.0', 'has a section for 0.1.0 already');
      await refuses('0.2.0', 'has no changes under "## Unreleased"');
      await refuses('0.2.0', 'not the newest commit', github.checkOut('main~'));
      github.git('tag', 'v0.10.0', 'main');
      await refuses('0.10.0', 'the tag v0.10.0 exists already');
      await refuses('0.9.0', '0.9.0 is not higher than 0.10.0');
    });
  });

  it('publishes packages that work, also if publishing stops halfway, and builds the site', async () => {
    await withDirectory(async (directory) => {
      const version = '99.0.0';
      const paths = git(root, 'ls-files', '--cached', '--others', '--exclude-standard').split('\n');
      const present = paths.filter((path) => existsSync(join(root, path)));
      const files = Object.fromEntries(present.map((path) => [path, readFileSync(join(root, path))]));
      const github = await startGitHub(directory, { ...files, 'CHANGELOG.md': changelog });
      const registry = await startRegistry(directory);

      const build = github.checkOut('main');
      for (const name of ['Set the version', 'Make the packages']) {
        succeeded(await github.step(name, build, version));
      }
      const commit = await pushRelease(github, version);
      expect(JSON.parse(github.git('show', 'main:package-lock.json')).version).toBe(version);

      const publisher = github.checkOut(commit);
      cpSync(join(build, 'packages'), join(publisher, 'packages'), { recursive: true });
      const publish = (environment: Environment) =>
        github.step('Publish the packages', publisher, version, environment);
      const maintainer = await registry.logIn('maintainer');
      // The workflow asks for provenance, which npm cannot provide here.
      expect(await publish(maintainer)).toMatchObject(failure('provenance generation not supported'));
      const noProvenance = { NPM_CONFIG_PROVENANCE: 'false' };
      expect(await publish({ ...(await registry.logIn('outsider')), ...noProvenance })).toMatchObject(failure('E403'));
      const resumed = succeeded(await publish({ ...maintainer, ...noProvenance }));
      expect(resumed.output).toContain(`raft-chaos@${version} is published already`);
      succeeded(await finish(github, commit));
      expect(github.git('rev-parse', `v${version}`, 'v99')).toBe(`${commit}\n${commit}`);

      const project = join(directory, 'project');
      writeFiles(project, { 'package.json': '{}', 'parts.mjs': usesParts });
      const shell = async (script: string) => succeeded(await runScript(script, project, maintainer)).output;
      await shell('npm install raft-chaos @raft-chaos/raft @raft-chaos/checker');
      expect(await shell('node_modules/.bin/raft-chaos --version')).toBe(`${version}\n`);
      await shell('node_modules/.bin/raft-chaos run --backend sim --time-limit 15');
      expect(await shell(`node parts.mjs ${await freeAddresses(1)}`)).toBe('1 true\n');
      for (const name of ['raft-chaos', '@raft-chaos/raft', '@raft-chaos/checker']) {
        const manifest = JSON.parse(readFileSync(join(project, 'node_modules', name, 'package.json'), 'utf8'));
        expect(manifest).toMatchObject({ version, repository: { url: 'git+https://github.example/owner/name.git' } });
      }

      const installed = readdirSync(join(project, 'node_modules/raft-chaos'), { recursive: true, encoding: 'utf8' });
      const pages = present.filter((path) => /^docs\/(tutorials|guides|concepts|reference|raft)\/.*\.md$/.test(path));
      expect(installed).toEqual(expect.arrayContaining([...pages, 'SECURITY.md', 'dist/simulator/redis.wasm']));
      const needless = /^(src|test|bench|docs\/(api|index|node_modules|package|\.vitepress))|\.(map|png|webp|tgz)$/;
      expect(installed.filter((path) => needless.test(path))).toEqual([]);

      succeeded(await github.step('Build the site', build));
      expect(readFileSync(join(build, 'docs/.vitepress/dist/index.html'), 'utf8')).toContain('"/name/assets/');
    });
  });
});

const usesParts = `
import { checkLinearizability, getModel } from '@raft-chaos/checker';
import { Raft } from '@raft-chaos/raft';

const raft = new Raft({ peers: { n1: process.argv[2] }, self: 'n1', path: 'data' });
await raft.start();
console.log(String(await raft.broadcast(new Uint8Array(1))), String(checkLinearizability([], getModel('register')).anomalies.length === 0));
await raft.stop();
`;

type Environment = Readonly<Record<string, string>>;
type Files = Readonly<Record<string, string | Buffer>>;
type GitHub = Awaited<ReturnType<typeof startGitHub>>;

/**
 * Stands in for GitHub: a bare repository with these files, and the API for releases, which creates
 * their tags.
 */
async function startGitHub(directory: string, files: Files) {
  const origin = join(directory, 'origin');
  git(directory, 'init', '--bare', '--initial-branch=main', origin);
  const state = { isDown: false, notes: [] as string[] };
  const server = createServer(async (request, response) => {
    const release = (await json(request)) as { tag_name: string; target_commitish: string; body: string };
    if (state.isDown) {
      return void response.writeHead(503).end();
    }
    if (request.url !== '/repos/owner/name/releases' || request.headers.authorization !== 'Bearer token') {
      return void response.writeHead(404).end();
    }
    git(origin, 'tag', release.tag_name, release.target_commitish);
    state.notes.push(release.body);
    response.writeHead(201).end('{}');
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  onTestFinished(() => void server.close());

  const clone = (): string => {
    const folder = mkdtempSync(join(directory, 'clone-'));
    git(folder, 'clone', origin, '.');
    writeFiles(folder, { '.git/info/exclude': '.runner\n' });
    return folder;
  };
  const commit = (changed: Files): void => {
    const folder = clone();
    writeFiles(folder, changed);
    git(folder, 'add', '.');
    git(folder, '-c', 'user.name=a', '-c', 'user.email=a@example.org', 'commit', '--message', 'A change');
    git(folder, 'push', 'origin', 'HEAD:main');
  };
  commit(files);
  const variables = {
    GITHUB_SERVER_URL: 'https://github.example',
    GITHUB_API_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    GITHUB_REPOSITORY: 'owner/name',
  };
  return {
    state,
    commit,
    git: (...args: readonly string[]) => git(origin, ...args),
    /** Each job of a workflow has its own clone. */
    checkOut: (revision: string): string => {
      const folder = clone();
      git(folder, 'checkout', '--detach', revision);
      return folder;
    },
    step: (name: string, folder: string, version = '', environment: Environment = {}) => {
      const values = { 'inputs.version': version, 'github.token': 'token', 'secrets.NPM_TOKEN': '' };
      return runStep(name, folder, values, { ...variables, ...environment });
    },
  };
}

/** Returns the release commit. */
async function pushRelease(github: GitHub, version: string, start = 'main'): Promise<string> {
  const { outputs } = succeeded(await github.step('Push the release commit', github.checkOut(start), version));
  return outputs['commit'] ?? '';
}

function finish(github: GitHub, commit: string): Promise<FinishedStep> {
  return github.step('Create the tags and the release', github.checkOut(commit));
}

/**
 * Starts an npm registry in which only `maintainer` may publish the scoped packages. Dependencies
 * come from this machine's registry.
 */
async function startRegistry(directory: string) {
  const folder = join(directory, 'registry');
  const upstream = execFileSync('npm', ['config', 'get', 'registry'], { encoding: 'utf8' }).trim();
  const config = {
    storage: 'storage',
    max_body_size: '100mb',
    auth: { htpasswd: { file: 'htpasswd' } },
    uplinks: { upstream: { url: upstream, timeout: '5m' } },
    packages: {
      'raft-chaos': { access: '$all', publish: '$authenticated' },
      '@raft-chaos/*': { access: '$all', publish: 'maintainer' },
      '**': { access: '$all', proxy: 'upstream' },
    },
  };
  writeFiles(folder, { 'package.json': '{}', 'config.yaml': JSON.stringify(config) });
  succeeded(await runScript(`npm install --ignore-scripts --prefer-offline ${verdaccio}`, folder, {}));
  const [address = ''] = await freeAddresses(1);
  const args = ['node_modules/.bin/verdaccio', '--config', 'config.yaml', '--listen', address];
  const server = spawn(process.execPath, args, { cwd: folder, stdio: 'ignore' });
  onTestFinished(() => void server.kill('SIGKILL'));
  const url = `http://${address}/`;
  await expect.poll(async () => (await fetch(`${url}-/ping`)).ok, { timeout: 120_000 }).toBe(true);
  return {
    /**
     * Returns the variables that make npm use this registry, and none of the credentials of this
     * machine's user.
     */
    async logIn(name: string): Promise<Environment> {
      const response = await fetch(`${url}-/user/org.couchdb.user:${name}`, {
        method: 'PUT',
        headers: { 'content-type': 'application/json' },
        body: JSON.stringify({ name, password: 'password' }),
      });
      const { token } = (await response.json()) as { token: string };
      const file = join(folder, `${name}.npmrc`);
      writeFileSync(file, `//${address}/:_authToken=${token}\naudit=false\nignore-scripts=true\n`);
      return {
        npm_config_userconfig: file,
        NPM_CONFIG_USERCONFIG: file,
        npm_config_registry: url,
        NPM_CONFIG_REGISTRY: url,
      };
    },
  };
}

function succeeded(step: FinishedStep): FinishedStep {
  expect(step.status, step.output).toBe(0);
  return step;
}

function failure(message: string): object {
  return { status: 1, output: expect.stringContaining(message) };
}

function git(cwd: string, ...args: readonly string[]): string {
  return execFileSync('git', args, { cwd, encoding: 'utf8', stdio: 'pipe' }).trim();
}
