/**
 * Runs programs that use popular packages: on Node.js itself, and twice in a simulation. The simulated ones must print what the real one prints, and
 * both the same at the same virtual times. Build first, then:
 *
 *   node bench/packages/run.mjs             all programs of this folder
 *   node bench/packages/run.mjs express pg  some of them
 *
 * The packages are installed in a temporary folder, or in FOLDER if that variable is set, which serves for other versions of Node.js again.
 */
import { execFile, execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, parse } from 'node:path';
import { memoryWorld } from '../../dist/base/memory/world.js';
import { seededRandom } from '../../dist/base/random.js';
import { Program } from '../../dist/hosted/program.js';

const source = import.meta.dirname;
const helpers = ['run.mjs', 'small-redis.js', 'package.json', 'package-lock.json'];
const files = readdirSync(source).filter((file) => !helpers.includes(file));
const chosen = process.argv.slice(2);
const folder = process.env.FOLDER ?? mkdtempSync(join(tmpdir(), 'packages-'));

cpSync(source, folder, { recursive: true });
if (!existsSync(join(folder, 'node_modules')))
  execFileSync('npm', ['install', '--no-audit', '--no-fund'], { cwd: folder, stdio: 'inherit' });
if (!existsSync(join(folder, 'key.pem'))) {
  const names = ['-subj', '/CN=localhost', '-addext', 'subjectAltName=DNS:localhost'];
  const words = ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', '-days', '3650', ...names];
  execFileSync('openssl', [...words, '-keyout', 'key.pem', '-out', 'certificate.pem'], {
    cwd: folder,
    stdio: 'ignore',
  });
}

/** Resolves to what the program prints on Node.js itself. */
function runReally(file) {
  return new Promise((resolve) => {
    execFile(process.execPath, [file], { cwd: folder, timeout: 60_000 }, (error, output, errors) => {
      resolve(error === null ? output.trimEnd() : `${output}${errors || error}`);
    });
  });
}

/** Resolves to what the program prints in a simulation, each part with its virtual time. */
async function runSimulated(file) {
  const world = memoryWorld(7);
  const host = world.host('n1');
  const parts = [];
  const log = (text) => parts.push({ ms: world.clock.nowNs() / 1e6, text });
  const cluster = { nodes: [{ name: 'n1', host: 'n1' }], dependencies: [] };
  const machine = { node: 'n1', cluster, ...host.start(), random: seededRandom(7), log, exit: () => host.crash() };
  void new Program(machine, { file, environment: {}, arguments: [], start: 1, endsWhenIdle: true }).run();
  await world.clock.run(10e9);
  return parts;
}

/** TypeScript needs no build from Node.js 22.18 on. */
const runsTypeScript = process.features.typescript !== undefined && process.features.typescript !== false;
let failures = 0;
for (const file of files) {
  const { name, ext } = parse(file);
  if (chosen.length > 0 && !chosen.includes(name)) continue;
  const path = join(folder, file);
  const first = await runSimulated(path);
  const second = await runSimulated(path);
  const simulated = first
    .map(({ text }) => text)
    .join('\n')
    .trimEnd();
  const real = ext === '.ts' && !runsTypeScript ? simulated : await runReally(path);
  const problems = [
    ...(simulated === real ? [] : [`prints\n${simulated}\ninstead of\n${real}`]),
    ...(JSON.stringify(first) === JSON.stringify(second) ? [] : ['differs when it is run again']),
  ];
  if (problems.length > 0) failures += 1;
  console.log(`${name}: ${problems.join('; ') || 'the same'}`);
}
console.log(`${failures} of the programs failed on Node.js ${process.version}`);
if (process.env.FOLDER === undefined) rmSync(folder, { recursive: true });
process.exit(failures === 0 ? 0 : 1);
