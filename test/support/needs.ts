import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { findPrograms } from '../../src/simulator/databases/postgres/installed/programs.ts';

/**
 * Checks whether a test can run on this machine. If something is missing, the test is skipped, and
 * the run ends with the remedy; in CI (`CI=true`) that is an error. Use it as
 * `describe.skipIf(!(await needsDocker()))(...)`.
 */
export async function needsDocker(): Promise<boolean> {
  try {
    await connectEngine();
    return true;
  } catch (thrown) {
    return missing('Docker', `install and start it, or set DOCKER_HOST (${(thrown as Error).message})`);
  }
}

/** The path of Chromium, from RAFT_CHAOS_CHROMIUM or the usual paths. False if there is none. */
export function needsChromium(): string | false {
  const configured = process.env['RAFT_CHAOS_CHROMIUM'];
  const candidates = configured
    ? [configured]
    : ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'];
  return (
    candidates.find((path) => existsSync(path)) ??
    missing('Chromium', 'install it, or set RAFT_CHAOS_CHROMIUM to its path')
  );
}

/** Whether this is Linux, which alone has `feature`. Elsewhere, even CI skips the test. */
export function needsLinux(feature: string): boolean {
  return (process.platform === 'linux' && existsSync('/proc/self')) || skip(feature, 'run the tests on Linux');
}

/** Whether redis-cli and redis-benchmark are installed. */
export function needsRedisTools(): boolean {
  return ['redis-cli', 'redis-benchmark'].every((tool) => needsProgram(tool, '--version'));
}

/** Whether Redis is compiled for simulations. */
export function needsSimulatedRedis(): boolean {
  const program = new URL('../../dist/simulator/redis.wasm', import.meta.url);
  return existsSync(program) || missing('redis.wasm', '`npm run redis` builds it');
}

/**
 * The directory of recorded histories with known verdicts, or false if RAFT_CHAOS_CORPUS names
 * none. The corpus is not part of the repository, so even CI may lack it.
 */
export function needsCorpus(): string | false {
  const directory = process.env['RAFT_CHAOS_CORPUS'];
  if (directory && !existsSync(`${directory}/manifest.jsonl`)) {
    throw new Error(`RAFT_CHAOS_CORPUS is ${directory}, which has no manifest.jsonl`);
  }
  return (
    directory || skip('the corpus', 'set RAFT_CHAOS_CORPUS to a folder of histories from Porcupine, Knossos and Elle')
  );
}

/** Whether the git history has this commit. A shallow clone or a tarball lacks it, even in CI. */
export function needsCommit(commit: string): boolean {
  const { status } = spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: import.meta.dirname });
  return status === 0 || skip(`the commit ${commit}`, 'run the tests in a git clone, after `git fetch --unshallow`');
}

/** The path of another version of Node.js, installed from the npm registry. False if that fails. */
export function needsNode(version: string): string | false {
  const args = ['--yes', '--package', `node@${version}`, 'node', '-p', 'process.execPath'];
  const { stdout, stderr } = spawnSync('npx', args, { encoding: 'utf8', cwd: tmpdir() });
  const path = stdout?.trim() ?? '';
  return existsSync(path) ? path : missing(`Node.js ${version}`, `not in the registry: ${stderr?.trim()}`);
}

/** Whether a program can be run with these arguments. */
export function needsProgram(name: string, ...args: readonly string[]): boolean {
  return spawnSync(name, args).status === 0 || missing(name, 'install it, and add it to PATH');
}

/** The folder of a `docker` command that can use BuildKit. False if PATH has none. */
export function needsBuildKit(): string | false {
  const options = { env: { ...process.env, DOCKER_BUILDKIT: '1' }, encoding: 'utf8' } as const;
  const hasBuildKit = (folder: string) =>
    spawnSync(join(folder, 'docker'), ['build', '--help'], options).stdout?.includes('--secret');
  return process.env['PATH']?.split(delimiter).find(hasBuildKit) ?? missing('BuildKit', "install Docker's buildx");
}

/**
 * The prefix for a command that must reach the engine's socket, but not its containers. Outside
 * Linux, those are in a virtual machine anyway. False if this machine forbids user namespaces.
 */
export function needsSeparateNetwork(): readonly string[] | false {
  if (process.platform !== 'linux') {
    return [];
  }
  const args = ['--map-root-user', '--net', 'sh', '-c', 'ip link set lo up && exec "$@"', 'sh'];
  return spawnSync('unshare', [...args, 'true']).status === 0
    ? ['unshare', ...args]
    : skip('a network namespace', 'install iproute2, and allow unprivileged user namespaces');
}

/** Whether openssl is installed, which creates the certificates for TLS tests. */
export function needsOpenssl(): boolean {
  return needsProgram('openssl', 'version');
}

/** Whether a PostgreSQL server is installed. */
export function needsPostgres(): boolean {
  try {
    findPrograms();
    return true;
  } catch (thrown) {
    return missing('PostgreSQL', `install its server (${(thrown as Error).message})`);
  }
}

function missing(need: string, remedy: string): false {
  if (process.env['CI'] === 'true') {
    throw new Error(`a test needs ${need}, so CI fails: ${remedy}`);
  }
  return skip(need, remedy);
}

/** skipped-setup.ts names a file in RAFT_CHAOS_SKIPPED, and prints each of its lines once. */
function skip(need: string, remedy: string): false {
  const file = process.env['RAFT_CHAOS_SKIPPED'];
  if (file !== undefined) {
    appendFileSync(file, `  ${need}: ${remedy.replaceAll('\n', ' ')}\n`);
  }
  return false;
}
