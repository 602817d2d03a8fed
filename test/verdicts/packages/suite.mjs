// Runs each file of programs/ on Node.js itself, and twice in a simulation. It is valid if the
// simulations print what Node.js prints, and have the same trace. A program with a database gets a
// real server on Node.js (servers.mjs), and `postgres()` or `redis()` in the simulation.
//
// The packages are installed in a temporary folder, or in FOLDER if that variable is set, which can
// be reused for other Node.js versions.
import { execFile, execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { seededRandom } from '../../../dist/base/random.js';
import { postgres } from '../../../dist/simulator/databases/postgres.js';
import { redis } from '../../../dist/simulator/databases/redis.js';
import { Program } from '../../../dist/simulator/nodejs/program.js';
import { memoryWorld } from '../../../dist/simulator/world/world.js';
import { startPostgres, startRedis } from './servers.mjs';

const programsFolder = join(import.meta.dirname, 'programs');
const simulatedTimeNs = 10e9;

/** A program that names one of these environment variables gets a new server of that kind. */
const servers = [
  {
    variable: 'DATABASE_URL',
    url: (address) => `postgres://postgres@${address}/postgres`,
    simulated: postgres({ server: 'installed' }),
    start: startPostgres,
  },
  { variable: 'REDIS_URL', url: (address) => `redis://${address}`, simulated: redis(), start: startRedis },
];

const cases = readdirSync(programsFolder)
  .filter((name) => /\.[jt]s$/.test(name))
  .map((name) => ({ name, is: 'correct', command: `node ${name}`, backend: 'sim', seeds: [7] }));

export default { cases, run };

let project;

async function run({ name }, seed) {
  project ??= installProject();
  const file = join(project, name);
  const server = servers.find(({ variable }) => readFileSync(file, 'utf8').includes(variable));

  const first = await runSimulated(file, server, seed);
  const second = await runSimulated(file, server, seed);
  // Node.js runs TypeScript from version 22.18 on.
  const runsOnNode = name.endsWith('.js') || process.features.typescript;
  const expected = runsOnNode ? await runOnNode(file, server) : first.output;

  if (first.output !== expected) {
    return { seed, valid: false, kinds: 'output', summary: `It prints\n${first.output}\ninstead of\n${expected}` };
  }
  const index = [...first.trace, undefined].findIndex((line, at) => line !== second.trace[at]);
  if (index >= 0) {
    const summary = `Two simulations differ:\n${first.trace[index]}\n${second.trace[index]}`;
    return { seed, valid: false, kinds: 'trace', summary };
  }
  return { seed, valid: true, kinds: '', summary: `The trace has ${first.trace.length} lines.` };
}

/** Returns a folder with the programs, their packages and a TLS certificate. */
function installProject() {
  const cwd = process.env.FOLDER ?? mkdtempSync(join(tmpdir(), 'packages-'));
  if (process.env.FOLDER === undefined) {
    process.on('exit', () => rmSync(cwd, { recursive: true }));
  }
  cpSync(programsFolder, cwd, { recursive: true });
  if (!existsSync(join(cwd, 'node_modules'))) {
    execFileSync('npm', ['install', '--no-audit', '--no-fund', '--no-engine-strict'], { cwd, stdio: 'inherit' });
  }
  if (!existsSync(join(cwd, 'key.pem'))) {
    const names = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost'];
    const args = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '3650', ...names];
    execFileSync('openssl', [...args, '-keyout', 'key.pem', '-out', 'certificate.pem'], { cwd, stdio: 'ignore' });
  }
  return cwd;
}

/** Resolves to what the program prints on Node.js itself. */
async function runOnNode(file, server) {
  const started = await server?.start();
  const env = { ...process.env, TMPDIR: mkdtempSync(join(tmpdir(), 'program-')) };
  if (started) {
    env[server.variable] = server.url(`127.0.0.1:${started.port}`);
  }
  const output = await new Promise((resolve) => {
    execFile(process.execPath, [file], { cwd: project, env, timeout: 60_000 }, (error, stdout, stderr) => {
      resolve(error === null ? stdout.trimEnd() : `${stdout}${stderr || error}`);
    });
  });
  await started?.stop();
  rmSync(env.TMPDIR, { recursive: true });
  return output;
}

/**
 * Resolves to what the program prints in a simulation, and to the trace: lines, messages and file
 * operations, with their virtual times.
 */
async function runSimulated(file, server, seed) {
  const world = memoryWorld(seed);
  const lines = [];
  const trace = [];
  const cleanups = new Set();
  const startMachine = (node, log) => {
    const host = world.host(node);
    const exit = () => void (cleanups.delete(exit) && host.crash());
    cleanups.add(exit);
    return {
      ...host.start(),
      node,
      incarnation: 1,
      cluster: { seed, nodes: [{ name: 'n1', host: 'n1' }], dependencies: [{ name: 'db', host: 'db' }] },
      random: seededRandom(seed),
      log,
      exit,
      trace: { nowNs: () => world.clock.nowNs(), append: (text) => trace.push(text) },
      runScoped: (create, discard) => {
        const value = create();
        cleanups.add(() => discard(value));
        return value;
      },
      nextWriteDelay: () => null,
      onTerminate: () => undefined,
      warn: () => undefined,
    };
  };

  const machine = startMachine('n1', (line) => {
    lines.push(line);
    trace.push(`${world.clock.nowNs()} ${line}`);
  });
  const environment = server ? { [server.variable]: server.url(`db:${server.simulated.port}`) } : {};
  const program = new Program(machine, { file, environment, arguments: [], start: 1, exitsWhenIdle: true });

  try {
    const serverReady = Promise.resolve(server?.simulated.simulate(startMachine('db', () => undefined)));
    await Promise.all([serverReady.then(() => void program.run()), world.clock.run(simulatedTimeNs)]);
  } finally {
    for (const cleanup of cleanups) {
      cleanup();
    }
  }
  return { output: lines.join('\n').trimEnd(), trace };
}
