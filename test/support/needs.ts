import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { fileURLToPath } from 'node:url';
import { connectEngine } from '../../src/cluster/docker/engine.ts';
import { findPrograms } from '../../src/simulator/databases/postgres/installed/programs.ts';

/**
 * Checks whether a test can run on this machine. If something is missing, the test is skipped with a message; in CI (`CI=true`) that is
 * an error. Use it as `describe.skipIf(!(await needsDocker()))(...)`.
 */
export async function needsDocker(): Promise<boolean> {
  try {
    await connectEngine();
    return true;
  } catch (thrown) {
    return missing(`no Docker engine: ${thrown instanceof Error ? thrown.message : thrown}`);
  }
}

/** Whether this machine can start more Docker engines, each in its own network namespace. */
export function needsEngines(): boolean {
  if (process.getuid?.() !== 0) return missing('no root, who may start Docker engines');
  return needsProgram('dockerd', '--version') && needsProgram('ip', '-V') && needsProgram('nsenter', '--version');
}

/** The path of Chromium, from RAFT_CHAOS_CHROMIUM or the usual places. False if there is none. */
export function needsChromium(): string | false {
  const asked = process.env['RAFT_CHAOS_CHROMIUM'];
  const places = asked ? [asked] : ['/usr/bin/chromium', '/usr/bin/chromium-browser', '/usr/bin/google-chrome'];
  return places.find((place) => existsSync(place)) ?? missing(`no chromium at ${places.join(', ')}`);
}

/** Whether redis-cli and redis-benchmark are installed. */
export function needsRedisTools(): boolean {
  const lacking = ['redis-cli', 'redis-benchmark'].filter((tool) => spawnSync(tool, ['--version']).status !== 0);
  return lacking.length === 0 || missing(`no ${lacking.join(', no ')}`);
}

/** Whether Redis is compiled for simulations. */
export function needsSimulatedRedis(): boolean {
  const program = new URL('../../dist/simulator/redis.wasm', import.meta.url);
  return existsSync(program) || missing('no dist/simulator/redis.wasm, which `npm run redis` makes');
}

/**
 * The directory of recorded histories with known verdicts: RAFT_CHAOS_CORPUS, or a folder beside the repository. False if there is none.
 * The corpus is not part of the repository, so its absence is an error only if RAFT_CHAOS_CORPUS names it.
 */
export function needsCorpus(): string | false {
  const named = process.env['RAFT_CHAOS_CORPUS'];
  const directory = named || fileURLToPath(new URL('../../../shared/corpus', import.meta.url));
  if (existsSync(`${directory}/manifest.jsonl`)) return directory;
  if (named) throw new Error(`RAFT_CHAOS_CORPUS is ${named}, which has no manifest.jsonl`);
  process.stderr.write(
    'skipped: no corpus of histories from Porcupine, Knossos and Elle; set RAFT_CHAOS_CORPUS to use one\n',
  );
  return false;
}

/** The path of another version of Node.js, installed from the npm registry. False if that fails. */
export function needsNode(version: string): string | false {
  const words = ['--yes', '--package', `node@${version}`, 'node', '-p', 'process.execPath'];
  const { stdout, stderr } = spawnSync('npx', words, { encoding: 'utf8', cwd: tmpdir() });
  const path = stdout?.trim() ?? '';
  return existsSync(path) ? path : missing(`no Node ${version} from the registry: ${stderr?.trim()}`);
}

/** Whether a program can be run with these arguments. */
export function needsProgram(name: string, ...words: readonly string[]): boolean {
  return spawnSync(name, words).status === 0 || missing(`no ${name}`);
}

/** Whether openssl is installed, which creates the certificates for TLS tests. */
export function needsOpenssl(): boolean {
  const { error } = spawnSync('openssl', ['version']);
  return error === undefined || missing(`no openssl: ${error.message}`);
}

/** Whether a PostgreSQL server is installed. */
export function needsPostgres(): boolean {
  try {
    findPrograms();
    return true;
  } catch (thrown) {
    return missing((thrown as Error).message);
  }
}

function missing(what: string): false {
  if (process.env['CI'] === 'true') throw new Error(`${what}; in CI that is a failure`);
  process.stderr.write(`skipped: ${what}\n`);
  return false;
}
