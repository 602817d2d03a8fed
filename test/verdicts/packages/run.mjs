/**
 * Runs programs that use popular packages: on Node.js itself, and twice in a simulation. The
 * simulated ones must print what the real one prints, and both must have the same trace. Programs
 * with a database get a real server on Node.js (servers.mjs), and `postgres()` or `redis()` in the
 * simulation. After `npm run build && npm run redis`:
 *
 *   node test/verdicts/packages/run.mjs             all programs of this folder
 *   node test/verdicts/packages/run.mjs express pg  some of them
 *
 * The packages are installed in a temporary folder, or in FOLDER if that variable is set, which can
 * be reused for other Node.js versions.
 */
import { execFile, execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, parse } from 'node:path';
import { seededRandom } from '../../../dist/base/random.js';
import { postgres } from '../../../dist/simulator/databases/postgres.js';
import { redis } from '../../../dist/simulator/databases/redis.js';
import { Program } from '../../../dist/simulator/nodejs/program.js';
import { memoryWorld } from '../../../dist/simulator/world/world.js';
import { startPostgres, startRedis } from './servers.mjs';

const source = join(import.meta.dirname, 'programs');
const helpers = ['run.mjs', 'servers.mjs', 'package.json', 'package-lock.json'];
const files = readdirSync(source).filter((file) => !helpers.includes(file));
const chosen = process.argv.slice(2);
const folder = process.env.FOLDER ?? mkdtempSync(join(tmpdir(), 'packages-'));

cpSync(source, folder, { recursive: true });
if (!existsSync(join(folder, 'node_modules'))) {
  execFileSync('npm', ['install', '--no-audit', '--no-fund'], { cwd: folder, stdio: 'inherit' });
}
if (!existsSync(join(folder, 'key.pem'))) {
  const names = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost'];
  const words = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '3650', ...names];
  execFileSync('openssl', [...words, '-keyout', 'key.pem', '-out', 'certificate.pem'], {
    cwd: folder,
    stdio: 'ignore',
  });
}

/** A program that names one of these environment variables gets a new server of that kind. */
const servers = [
  {
    variable: 'DATABASE_URL',
    url: 'postgres://postgres@PLACE/postgres',
    simulated: postgres({ server: 'pglite' }),
    start: startPostgres,
  },
  { variable: 'REDIS_URL', url: 'redis://PLACE', simulated: redis(), start: startRedis },
];

/** Resolves to what the program prints on Node.js itself. */
async function runReally(file, server) {
  const started = await server?.start();
  const env = { ...process.env, TMPDIR: mkdtempSync(join(tmpdir(), 'program-')) };
  if (started) {
    env[server.variable] = server.url.replace('PLACE', `127.0.0.1:${started.port}`);
  }
  const printed = await new Promise((resolve) => {
    execFile(process.execPath, [file], { cwd: folder, env, timeout: 60_000 }, (error, output, errors) => {
      resolve(error === null ? output.trimEnd() : `${output}${errors || error}`);
    });
  });
  await started?.stop();
  rmSync(env.TMPDIR, { recursive: true });
  return printed;
}

/**
 * Resolves to the lines that the program prints in a simulation, and to the trace: lines, messages
 * and file operations, with their virtual times.
 */
async function runSimulated(file, server) {
  const world = memoryWorld(7);
  const lines = [];
  const trace = [];
  const cluster = { nodes: [{ name: 'n1', host: 'n1' }], dependencies: [{ name: 'db', host: 'db' }] };
  const stops = new Set();
  const machineOf = (node, log) => {
    const host = world.host(node);
    const stop = () => void (stops.delete(stop) && host.crash());
    stops.add(stop);
    return {
      ...{ node, incarnation: 1, cluster, ...host.start(), random: seededRandom(7), log, exit: stop },
      trace: { nowNs: () => world.clock.nowNs(), append: (text) => trace.push(text) },
      ...{ onTerminate: () => undefined, warn: () => undefined },
    };
  };
  const log = (line) => {
    lines.push(line);
    trace.push(`${world.clock.nowNs()} ${line}`);
  };
  const environment = server ? { [server.variable]: server.url.replace('PLACE', `db:${server.simulated.port}`) } : {};
  const program = new Program(machineOf('n1', log), {
    file,
    environment,
    arguments: [],
    incarnation: 1,
    exitsWhenIdle: true,
  });
  const serves = Promise.resolve(server?.simulated.simulate(machineOf('db', () => undefined)));
  const started = serves.then(() => void program.run());
  await Promise.all([started, world.clock.run(10e9)]);
  for (const stop of stops) {
    stop();
  }
  return { printed: lines.join('\n').trimEnd(), trace };
}

/** TypeScript needs no build from Node.js 22.18 on. */
const runsTypeScript = process.features.typescript !== undefined && process.features.typescript !== false;
let failures = 0;
for (const file of files) {
  const { name, ext } = parse(file);
  if (chosen.length > 0 && !chosen.includes(name)) {
    continue;
  }
  const path = join(folder, file);
  const server = servers.find(({ variable }) => readFileSync(path, 'utf8').includes(variable));
  const { printed, trace } = await runSimulated(path, server);
  const { trace: again } = await runSimulated(path, server);
  const real = ext === '.ts' && !runsTypeScript ? printed : await runReally(path, server);
  const differs = [...trace, undefined].findIndex((line, place) => line !== again[place]);
  const problems = [
    ...(printed === real ? [] : [`prints\n${printed}\ninstead of\n${real}`]),
    ...(differs < 0 ? [] : [`differs when it is run again:\n${trace[differs]}\n${again[differs]}`]),
  ];
  if (problems.length > 0) {
    failures += 1;
  }
  console.log(`${name}: ${problems.join('; ') || `the same, with a trace of ${trace.length} lines`}`);
}
console.log(`${failures} of the programs failed on Node.js ${process.version}`);
if (process.env.FOLDER === undefined) {
  rmSync(folder, { recursive: true });
}
process.exit(failures === 0 ? 0 : 1);
