/**
 * This is a replicated list on SOFAJRaft, with its default log storage (RocksDB) and RPC (Bolt):
 *
 *   npx raft-chaos run --system examples/rafts/sofajraft/system.ts
 *
 * The first run of each version builds the server, which needs Maven and a JDK, 17 or newer.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { defineSystem, NotLeader, ResponseError, type TestedNode } from 'raft-chaos';

const pom = join(import.meta.dirname, 'pom.xml');
const source = join(import.meta.dirname, 'Server.java');
const cache = join(homedir(), '.cache', 'raft-chaos');

/** Returns a folder with the server and its libraries. Each version is built once. */
function buildServer(version: string): string {
  const hash = createHash('sha256').update(readFileSync(pom)).update(readFileSync(source)).digest('hex');
  const folder = join(cache, `sofajraft-${version}-${hash.slice(0, 12)}`);
  if (existsSync(folder)) {
    return folder;
  }

  mkdirSync(cache, { recursive: true });
  const draft = mkdtempSync(`${folder}-`);
  // Maven prints its errors to the standard output, so both streams go to our standard error.
  const run = (command: string, ...args: string[]) => execFileSync(command, args, { cwd: draft, stdio: [0, 2, 2] });
  try {
    const properties = [`-Djraft.version=${version}`, `-DoutputDirectory=${draft}`];
    run('mvn', '--batch-mode', '--quiet', '--file', pom, 'dependency:copy-dependencies', ...properties);
    run('javac', '--release', '17', '-proc:none', '-cp', '*', '-d', '.', source);
    // RocksDB would otherwise unpack its native library at each start.
    const rocksdb = readdirSync(draft).find((file) => file.startsWith('rocksdbjni')) as string;
    run('jar', 'xf', rocksdb, 'librocksdbjni-linux64.so', 'librocksdbjni-linux-aarch64.so');
    if (!existsSync(folder)) {
      renameSync(draft, folder);
    }
  } finally {
    rmSync(draft, { recursive: true, force: true });
  }
  return folder;
}

const javaFlags = [
  // These flags trade peak speed for a quick start and little CPU.
  '-Xms64m',
  '-Xmx256m',
  '-XX:+UseSerialGC',
  '-XX:TieredStopAtLevel=1',
  '-XX:ActiveProcessorCount=2',
  '-XX:-UsePerfData',
  '-Djava.library.path=/app',
  // Bolt would log a stack trace for each failed connection.
  '-Dorg.slf4j.simpleLogger.log.com.alipay.sofa.common.log=error',
  '-Dorg.slf4j.simpleLogger.showDateTime=true',
  '-Dorg.slf4j.simpleLogger.dateTimeFormat=HH:mm:ss.SSS',
  // The serializer of Bolt reflects on classes of the JDK.
  '--add-opens=java.base/java.lang=ALL-UNNAMED',
  '--add-opens=java.base/java.util=ALL-UNNAMED',
];

const names = (nodes: readonly { name: string }[]) => nodes.map(({ name }) => name);

async function post<Body>(node: TestedNode, path: string): Promise<Body> {
  try {
    return await node.post<Body>(path, {});
  } catch (error) {
    throw error instanceof ResponseError && error.status === 421 ? new NotLeader(String(error.body)) : error;
  }
}

export default defineSystem({
  name: 'sofajraft',
  options: {
    version: { summary: 'the release of jraft-core', default: '1.4.1', values: ['1.3.7', '1.4.1'] },
    reads: { summary: 'how the leader confirms a read', default: 'quorum', values: ['quorum', 'lease'] },
  },
  image: ({ version }) => ({ packages: ['default-jre-headless'], files: { '/app': buildServer(version) } }),
  command: ({ name }, { nodes }) => ['java', ...javaFlags, '-cp', '/app:/app/*', 'Server', name, ...names(nodes)],
  environment: (_, { options }) => ({ READS: options.reads }),
  port: 8000,
  nodes: 3,
  minNodes: 1,
  survives: ['partition', 'kill', 'pause', 'power', 'network', 'transfer', 'membership'],
  isRaft: true,
  status: (node) => node.get('/status'),
  actions: {
    snapshot: (node) => post(node, '/snapshot'),
    transferLeadership: (leader, to) => post(leader, `/transfer/${to.name}`),
    changeMembers: (leader, { voters, learners }) =>
      post(leader, `/members/${names(voters).join()}/${names(learners).join()}`),
  },
  clients: {
    broadcast: (node) => ({
      broadcast: (message) => post(node, `/broadcast/${message}`),
      deliveries: (from) => node.get(`/deliveries/${from}`),
      readEnd: () => post(node, '/end'),
    }),
  },
});
