/**
 * A replicated list on openraft:
 *
 *   npx raft-chaos run --system examples/rafts/openraft/system.ts --option version=0.9.26
 *
 * The first run of each version builds the server. That needs Cargo, and a Linux whose glibc is no
 * newer than Debian's.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { defineSystem, NotLeader, ResponseError, type TestedNode, UsageError } from 'raft-chaos';

const port = 8000;
const source = join(import.meta.dirname, 'src');
const cache = join(homedir(), '.cache', 'raft-chaos');
const seriesOf = (version: string) => (version.startsWith('0.9.') ? '09' : '010');
const idOf = ({ name }: { name: string }) => Number(name.slice(1));

/** Returns the path of the server for a version of openraft, and builds it if the source has changed. */
function buildServer(version: string): string {
  const series = seriesOf(version);
  const pin = new RegExp(`(?<=^openraft${series} .*version = "=)[^"]+`, 'm');
  const manifest = readFileSync(join(import.meta.dirname, 'Cargo.toml'), 'utf8').replace(pin, version);
  const inputs = [manifest, ...readdirSync(source).map((file) => readFileSync(join(source, file)))];
  const hash = createHash('sha256').update(inputs.join()).digest('hex').slice(0, 12);
  // All builds share a target folder to reuse the dependencies, so each program needs its own name.
  const name = `openraft-${version.replaceAll('.', '-')}-${hash}`;
  const target = join(cache, 'openraft-target');
  const program = join(target, 'debug', name);
  if (!existsSync(program)) {
    const cwd = join(cache, name);
    cpSync(source, join(cwd, 'src'), { recursive: true });
    writeFileSync(join(cwd, 'Cargo.toml'), manifest.replace('name = "server"', `name = "${name}"`));
    execFileSync('cargo', ['build', `--features=v${series}`, `--target-dir=${target}`], { cwd, stdio: [0, 2, 2] });
  }
  return program;
}

async function call<Body>(node: TestedNode, path: string, ...args: unknown[]): Promise<Body> {
  try {
    return await node.post<Body>(path, args);
  } catch (error) {
    if (error instanceof ResponseError && error.status === 421) {
      throw new NotLeader(error.body ? String(error.body) : undefined);
    }
    throw error;
  }
}

export default defineSystem({
  name: 'openraft',
  options: {
    version: { summary: 'the release of openraft', default: '0.10.2', values: ['0.9.7', '0.9.26', '0.10.2'] },
  },
  image: ({ version }) => ({ files: { '/usr/local/bin/server': buildServer(version) } }),
  command: (self, { nodes }) => ['server', '/data', ...[self, ...nodes].map(({ name }) => `${name}:${port}`)],
  port,
  nodes: 3,
  minNodes: 1,
  survives: ({ version }) => {
    const faults = ['partition', 'kill', 'pause', 'power', 'network', 'membership'];
    return seriesOf(version) === '09' ? faults : [...faults, 'transfer'];
  },
  tuning: {
    validate: ({ version = '' }, { nemeses }) => {
      if (seriesOf(version) === '09' && nemeses.some(({ name }) => name === 'transfer')) {
        const remedy = 'Omit --nemesis transfer, or choose version 0.10.';
        throw new UsageError('bad-nemesis', `openraft ${version} cannot transfer leadership`, { remedy });
      }
    },
  },
  isRaft: true,
  status: (node) => call(node, '/status'),
  actions: {
    snapshot: (node) => call(node, '/snapshot'),
    transferLeadership: (leader, to) => call(leader, '/transfer', idOf(to)),
    changeMembers: (leader, { voters, learners }) => call(leader, '/members', voters.map(idOf), learners.map(idOf)),
  },
  clients: {
    broadcast: (node) => ({
      broadcast: (message) => call(node, '/broadcast', message),
      deliveries: (from) => call(node, '/deliveries', from),
      readEnd: () => call(node, '/end'),
    }),
  },
});
