/**
 * A replicated list on raft-lite 0.2.7, the Rust library that this project's own is modelled on. It
 * has three bugs and a weakness (docs/found/raft-lite.md):
 *
 *   npx raft-chaos run --system examples/rafts/raft-lite/system.ts --seeds 5
 *
 * `--option version=patched` fixes all of them, and `--option version=only-offsets` all but that
 * one, so that no bug hides another. The first run builds the server, which needs Linux, Cargo and
 * `patch`. The build is unoptimized, to be quick. So on an overloaded machine, a follower may take
 * too long to catch up in the versions that have the weakness, `0.2.7` and `only-backlog`.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { defineSystem } from 'raft-chaos';

const bugs = ['offsets', 'torn-tail', 'sync', 'backlog'];
const source = import.meta.dirname;
const cache = join(homedir(), '.cache', 'raft-chaos');

/**
 * Returns the path of a server in which the given bugs are fixed. Each such server is built once.
 */
function buildServer(fixed: readonly string[]): string {
  const patches = fixed.map((bug) => join('patches', `${bug}.patch`));
  const inputs = ['Cargo.toml', 'src/main.rs', ...patches].map((file) => readFileSync(join(source, file)));
  const folder = join(cache, `raft-lite-${createHash('sha256').update(inputs.join()).digest('hex').slice(0, 12)}`);
  const program = join(folder, 'bin', 'server');
  if (existsSync(program)) {
    return program;
  }

  const run = (command: string, ...args: string[]) =>
    execFileSync(command, args, { cwd: folder, encoding: 'utf8', stdio: 'pipe', maxBuffer: Infinity });
  rmSync(folder, { recursive: true, force: true });
  cpSync(source, folder, { recursive: true });
  const crates: { name: string; manifest_path: string }[] = JSON.parse(
    run('cargo', 'metadata', '--quiet', '--format-version=1'),
  ).packages;
  const released = crates.find(({ name }) => name === 'raft-lite')?.manifest_path as string;
  cpSync(dirname(released), join(folder, 'library'), { recursive: true });
  for (const patch of patches) {
    run('patch', '-p1', '--directory=library', `--input=../${patch}`);
  }
  const options = ['--config=patch.crates-io.raft-lite.path="library"', `--target-dir=${cache}/raft-lite-target`];
  run('cargo', 'install', '--quiet', '--debug', '--path=.', '--root=.', ...options);
  return program;
}

export default defineSystem({
  name: 'raft-lite',
  options: {
    version: {
      summary: 'the release, a copy with all bugs fixed, or a copy with only one bug left',
      default: '0.2.7',
      values: ['0.2.7', 'patched', ...bugs.map((bug) => `only-${bug}`)],
    },
  },
  image: ({ version }) => {
    const fixed = version === '0.2.7' ? [] : bugs.filter((bug) => version !== `only-${bug}`);
    return { files: { '/usr/local/bin/server': buildServer(fixed) } };
  },
  command: ({ host }, { nodes }) => ['server', `${host}:7000`, ...nodes.map((node) => `${node.host}:7000`)],
  port: 8000,
  nodes: 3,
  survives: ['partition', 'kill', 'pause', 'power'],
  isRaft: true,
  status: (node) => node.get('/status'),
  clients: {
    broadcast: (node) => ({
      broadcast: (message) => node.post(`/broadcast/${message}`, {}),
      deliveries: (from) => node.get(`/deliveries/${from}`),
    }),
  },
});
