// The steps of a release, which .github/workflows/release.yml calls in the order of `commands`.
// CONTRIBUTING.md describes it. Each step can be repeated. The version's tag is created last, so a
// release is finished exactly if its tag exists.
import { execFileSync, spawnSync } from 'node:child_process';
import { appendFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';

const commands = {
  prepare,
  pack,
  push,
  npm: publishPackages,
  image: publishImage,
  runner: publishRunner,
  github: publishRelease,
};
const versionPattern = /^(0|[1-9]\d*)\.(0|[1-9]\d*)\.(0|[1-9]\d*)$/;
const author = ['-c', 'user.name=github-actions[bot]', '-c', 'user.email=github-actions[bot]@users.noreply.github.com'];

process.chdir(join(import.meta.dirname, '..'));
try {
  const [name = '', ...args] = process.argv.slice(2);
  if (!Object.hasOwn(commands, name)) {
    throw new Error(
      'usage: release.mjs prepare VERSION | pack | push | npm | image NAME | runner NAME [TARBALL] | github',
    );
  }
  await commands[name](...args);
} catch (error) {
  process.stderr.write(`release: ${error.message}\n`);
  process.exitCode = 1;
}

/**
 * Checks out the release commit: the one that an earlier attempt has pushed, or else a new one.
 * Changes nothing in origin.
 */
function prepare(version = '') {
  if (!versionPattern.test(version)) {
    throw new Error(`"${version}" is not a version such as 1.2.3`);
  }
  if (git('status', '--porcelain') !== '') {
    throw new Error('the working tree has uncommitted changes');
  }
  git('fetch', '--quiet', 'origin', 'HEAD');
  const tip = git('rev-parse', 'FETCH_HEAD');
  requireUnreleased(version);

  const subject = `Release ${version}`;
  const commits = git('log', '--format=%H %s', tip).split('\n');
  const pushed = commits.find((line) => line.slice(tip.length + 1) === subject)?.slice(0, tip.length);
  if (pushed === undefined) {
    if (git('rev-parse', 'HEAD') !== tip) {
      throw new Error('this is not the newest commit of the default branch. Start the release again from there');
    }
    const changelog = datedChangelog(version);
    setVersion(version);
    writeFileSync('README.md', publishedReadme());
    writeFileSync('CHANGELOG.md', changelog);
    git(...author, 'commit', '--quiet', '--all', '--message', subject);
  } else {
    git('checkout', '--quiet', '--detach', pushed);
    if (currentVersion() !== version || !releaseNotes(version)) {
      throw new Error(`commit ${pushed} is called "${subject}", but is no release commit. Choose another version`);
    }
    log(`resuming the release from commit ${pushed}`);
  }
}

function requireUnreleased(version) {
  const tags = git('ls-remote', '--tags', '--refs', 'origin').matchAll(/\trefs\/tags\/v(.*)/g);
  const released = [...tags].map(([, name]) => name).filter((name) => versionPattern.test(name));
  if (released.includes(version)) {
    throw new Error(`the tag v${version} exists already`);
  }
  // The version in package.json may be equal, as before the first release.
  const higher = [...released, currentVersion()].find(
    (other) => other.localeCompare(version, 'en', { numeric: true }) > 0,
  );
  if (higher !== undefined) {
    throw new Error(`${version} is not higher than ${higher}`);
  }
}

function datedChangelog(version) {
  if (releaseNotes(version) !== undefined) {
    throw new Error(`CHANGELOG.md has a section for ${version} already`);
  }
  if (!releaseNotes('Unreleased')) {
    throw new Error('CHANGELOG.md has no changes under "## Unreleased"');
  }
  const today = new Date().toISOString().slice(0, 10);
  return readFileSync('CHANGELOG.md', 'utf8').replace(/^## Unreleased$/m, `$&\n\n## ${version} (${today})`);
}

/**
 * npm shows the README of a version for good, so it must not say that the package is unpublished.
 */
function publishedReadme() {
  return readFileSync('README.md', 'utf8')
    .replace(/^raft-chaos is not on npm yet.*?\. Build/m, 'Run `npm install --save-dev raft-chaos`. Or build')
    .replace(/^Version \S+ is unpublished, tested/m, 'raft-chaos is tested');
}

/**
 * The text of the changelog's section whose heading begins with `name`, or undefined if there is
 * none.
 */
function releaseNotes(name) {
  const sections = readFileSync('CHANGELOG.md', 'utf8').split(/^## /m).slice(1);
  const section = sections.find((text) => text.split(/\s/, 1)[0] === name);
  return section?.replace(/.*/, '').trim();
}

/**
 * The other packages and the program take their version from package.json. The docs have it in the
 * names of tarballs.
 */
function setVersion(version) {
  const tarballs = new RegExp(`(?<=raft-chaos-(\\w+-)?)${currentVersion().replaceAll('.', '\\.')}(?=\\.tgz)`, 'g');
  for (const page of git('ls-files', '*.md').split('\n')) {
    writeFileSync(page, readFileSync(page, 'utf8').replaceAll(tarballs, version));
  }
  run('npm', 'version', version, '--no-git-tag-version', '--allow-same-version');
}

function pack() {
  // npm refuses a package that does not name the repository of its provenance.
  run('npm', 'pkg', 'set', `repository.url=git+${repositoryUrl()}.git`);
  run('npm', 'ci');
  run('npm', 'run', 'packages');
}

/**
 * Pushes the release commit to the default branch. Git refuses that if the branch has moved since
 * the tested commit.
 */
function push() {
  const [, branch] = /^ref: (\S+)/.exec(git('ls-remote', '--symref', 'origin', 'HEAD'));
  git('fetch', '--quiet', 'origin', branch);
  if (git('rev-list', 'FETCH_HEAD..HEAD') !== '') {
    run('git', 'push', 'origin', `HEAD:${branch}`);
  }
  appendFileSync(variable('GITHUB_OUTPUT'), `commit=${git('rev-parse', 'HEAD')}\n`);
}

function publishPackages() {
  const version = currentVersion();
  const tarballs = readdirSync('packages').filter((file) => file.endsWith(`-${version}.tgz`));
  if (tarballs.length === 0) {
    throw new Error(`packages/ has no tarballs of ${version}`);
  }
  for (const tarball of tarballs.sort().map((file) => `./packages/${file}`)) {
    const { name } = JSON.parse(execFileSync('tar', ['-xOf', tarball, 'package/package.json'], { encoding: 'utf8' }));
    const id = `${name}@${version}`;
    const published = (field) => spawnSync('npm', ['view', id, field], { encoding: 'utf8' }).stdout.trim();
    if (published('version') !== version) {
      run('npm', 'publish', tarball, '--access', 'public', '--loglevel', 'warn');
    } else if (published('repository.url') === `git+${repositoryUrl()}.git`) {
      log(`${id} is published already`);
    } else {
      throw new Error(`${id} is on npm, but does not name this repository. Does somebody else own the name?`);
    }
  }
}

/** Builds the agent's image exactly as a run does, and pushes it as `name:VERSION`. */
async function publishImage(name) {
  if (!name) {
    throw new Error('the image needs a name, such as REGISTRY/OWNER/REPOSITORY/agent');
  }
  const { connectEngine } = await import('../dist/cluster/docker/engine.js');
  const { podImages } = await import('../dist/cluster/docker/images/images.js');
  const { raft } = await import('../dist/node/raft.js');
  const { docker } = await connectEngine();
  const { agent } = await podImages(docker, { system: raft, environment: process.env, log });
  // GitHub allows capitals in the names of repositories, and Docker does not.
  const reference = `${name.toLowerCase()}:${currentVersion()}`;
  run('docker', 'tag', agent.id, reference);
  run('docker', 'push', reference);
}

/**
 * Builds the base of users' runner images from the package's tarball, and pushes it as
 * `name:VERSION`.
 */
async function publishRunner(name, tarball = `packages/raft-chaos-${currentVersion()}.tgz`) {
  if (!name) {
    throw new Error('the image needs a name, such as REGISTRY/OWNER/REPOSITORY/runner');
  }
  const { connectEngine } = await import('../dist/cluster/docker/engine.js');
  const { baseImage } = await import('../dist/cluster/docker/images/base-image.js');
  const base = await baseImage((await connectEngine()).docker, process.env, log);
  const reference = `${name.toLowerCase()}:${currentVersion()}`;
  const context = mkdtempSync(join(tmpdir(), 'raft-chaos-runner-'));
  try {
    run('npm', 'install', '--prefix', context, '--ignore-scripts', '--no-audit', '--prefer-offline', resolve(tarball));
    const options = ['--file=scripts/runner-base.Dockerfile', `--build-arg=BASE_IMAGE=${base.reference}`];
    run('docker', 'build', ...options, '--tag', reference, context);
  } finally {
    rmSync(context, { recursive: true });
  }
  run('docker', 'push', reference);
}

/**
 * Moves the action's major tag, and creates the release on GitHub, which also creates the version's
 * tag.
 */
async function publishRelease() {
  const version = currentVersion();
  // An old attempt that is repeated must not move the major tag backwards.
  requireUnreleased(version);
  run('git', 'push', '--force', 'origin', `HEAD:refs/tags/v${version.split('.')[0]}`);
  const notes = releaseNotes(version).replaceAll(/(?<=\]\()(?![a-z]+:|#)/g, `${repositoryUrl()}/blob/v${version}/`);
  const response = await fetch(`${variable('GITHUB_API_URL')}/repos/${variable('GITHUB_REPOSITORY')}/releases`, {
    method: 'POST',
    headers: { authorization: `Bearer ${variable('GITHUB_TOKEN')}`, 'content-type': 'application/json' },
    body: JSON.stringify({
      tag_name: `v${version}`,
      target_commitish: git('rev-parse', 'HEAD'),
      name: version,
      body: notes,
    }),
  });
  if (!response.ok) {
    throw new Error(`GitHub did not create the release: ${response.status} ${await response.text()}`);
  }
}

function currentVersion() {
  return JSON.parse(readFileSync('package.json', 'utf8')).version;
}

function repositoryUrl() {
  return `${variable('GITHUB_SERVER_URL')}/${variable('GITHUB_REPOSITORY')}`;
}

function variable(name) {
  if (!process.env[name]) {
    throw new Error(`${name} is not set. The Release workflow sets it`);
  }
  return process.env[name];
}

function git(...args) {
  return execFileSync('git', args, { encoding: 'utf8', maxBuffer: 2 ** 28 }).trim();
}

function run(command, ...args) {
  execFileSync(command, args, { stdio: 'inherit' });
}

function log(line) {
  process.stdout.write(`${line}\n`);
}
