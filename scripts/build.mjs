// Builds everything into dist/: `npm run build`. As `prepare`, it also runs after `npm install` and
// before `npm pack` in a clone, and when a project installs this package from a git URL.
//
//   dist/           src/, compiled module by module, for images and the light packages
//   dist/types/     its type declarations
//   dist/commonjs/  the entry points for `require`
//   dist/bundle/    the entry points and their shared chunks: what users run (bundle.ts)
//   dist/browser/   the scripts and styles of the HTML pages
//   dist/examples/  the examples, compiled for tests and images
//
// Tests call this before they start, so it returns at once if no input has changed since the last
// successful build. It never empties dist/, because `npm run redis` also writes there.
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { commonJsEntry, moduleOf } from './packages/entries.ts';

process.chdir(join(import.meta.dirname, '..'));

const manifest = JSON.parse(readFileSync('package.json', 'utf8'));
const compiler = 'node_modules/typescript-native/bin/tsc';
const stampFile = 'dist/.build-stamp';

/**
 * Maps an output file to its source. The first pattern that matches applies.
 *
 * @type {[output: RegExp, source: string][]}
 */
const sourcePatterns = [
  [/^dist\/types\/(.+)\.d\.m?ts$/, 'src/$1.ts'],
  [/^dist\/browser\/(.+)\.js$/, 'src/report/browser/$1/main.ts'],
  [/^dist\/browser\/(.+)\.css$/, 'src/report/browser/styles/$1.css'],
  [/^dist\/examples\/(.+)\.js$/, 'examples/$1.ts'],
  [/^dist\/(.+)\.js$/, 'src/$1.ts'],
];

const commonJsLoader = `// Node's own \`require\` can load ES modules. Jest replaces it with one that cannot, and replaces
// \`process\` too. The main context still has the originals.
const { runInThisContext } = require('node:vm');
const { createRequire } = runInThisContext('process').getBuiltinModule('node:module');
module.exports = createRequire(__filename);
`;

const stamp = hashInputs();
if (!existsSync(stampFile) || readFileSync(stampFile, 'utf8') !== stamp) {
  await build();
}

async function build() {
  if (!existsSync(compiler)) {
    process.stderr.write(
      'raft-chaos was not built: the compiler is missing. Run `npm install --include=dev` in its clone.\n',
    );
    // `npm ci --omit=dev` may slim down a clone that is already built. Anything else fails, rather
    // than pack or run an outdated build.
    process.exitCode = process.env.npm_command === 'ci' && existsSync(stampFile) ? 0 : 1;
    return;
  }
  rmSync(stampFile, { force: true });

  compile('tsconfig.build.json');
  writeEntryPoints();
  await bundlePages();
  await bundleProbe();
  await (await import('./bundle.ts')).bundle();
  compile('examples/tsconfig.build.json');
  removeStaleOutput('dist');

  // For `npx raft-chaos` in a clone. Windows ignores the execute bits.
  chmodSync(manifest.bin['raft-chaos'], 0o755);

  if (!process.exitCode) {
    writeFileSync(stampFile, stamp);
  }
}

/** Hashes the names, sizes and modification times of all files that the build reads. */
function hashInputs() {
  const inputs = [
    'tsconfig.json',
    'tsconfig.build.json',
    'scripts/build.mjs',
    'scripts/bundle.ts',
    ...listFiles('src'),
    ...listFiles('examples').filter((path) => /\.(ts|json)$/.test(path)),
  ];
  // Every `npm install` writes the lock file again, so only its content counts.
  const hash = createHash('sha256').update(readFileSync('package.json')).update(readFileSync('package-lock.json'));
  for (const path of inputs) {
    const { size, mtimeMs } = statSync(path);
    hash.update(`${path} ${size} ${mtimeMs}\n`);
  }
  return hash.digest('hex');
}

function listFiles(folder) {
  return readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.name !== 'node_modules')
    .flatMap((entry) => {
      const path = `${folder}/${entry.name}`;
      return entry.isDirectory() ? listFiles(path) : [path];
    });
}

/**
 * The compiler writes its output despite type errors, so the build goes on and fails at its end.
 */
function compile(project) {
  const args = [compiler, '--project', project];
  const { status } = spawnSync(process.execPath, args, { stdio: 'inherit' });
  if (status !== 0) {
    process.exitCode = status ?? 1;
  }
}

/**
 * Writes the small files that `exports` in package.json names. They let `import` and `require`
 * share one copy of the code, which is ES modules, and one of the declarations, which are CommonJS.
 */
function writeEntryPoints() {
  write('dist/types/package.json', '{ "type": "commonjs" }\n');
  write('dist/commonjs/load.cjs', commonJsLoader);

  const entries = Object.values(manifest.exports).filter((entry) => typeof entry === 'object');
  for (const entry of entries) {
    write(entry.require.default, commonJsEntry(entry));
    write(entry.import.types, `export * from './${basename(moduleOf(entry))}.js';\n`);
  }
}

function write(path, content) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
}

/**
 * Each folder of src/report/browser with a `main.ts` has the script of one kind of page. It is bundled
 * into a single file, which `readBrowserAsset` reads.
 */
async function bundlePages() {
  const rolldown = await import('rolldown');
  const pages = readdirSync('src/report/browser').filter((name) => existsSync(`src/report/browser/${name}/main.ts`));
  for (const name of pages) {
    await rolldown.build({
      input: `src/report/browser/${name}/main.ts`,
      platform: 'browser',
      output: { file: `dist/browser/${name}.js`, format: 'iife', name: 'raftChaos', minify: true },
    });
  }
  cpSync('src/report/browser/styles', 'dist/browser', { recursive: true });
}

/** The probe is preloaded into users' programs and images, so it must be one CommonJS file. */
async function bundleProbe() {
  const rolldown = await import('rolldown');
  await rolldown.build({
    input: 'src/node/probe/preload.ts',
    platform: 'node',
    output: { file: 'dist/node/probe/preload.cjs', format: 'cjs' },
  });
}

/**
 * The compiler leaves the output of moved and deleted sources behind, where it would still load.
 */
function removeStaleOutput(folder) {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = `${folder}/${entry.name}`;
    if (entry.isDirectory()) {
      removeStaleOutput(path);
    } else if (isStale(path)) {
      rmSync(path);
    }
  }
  if (readdirSync(folder).length === 0) {
    rmSync(folder, { recursive: true });
  }
}

function isStale(output) {
  if (output.startsWith('dist/bundle/')) {
    return false;
  }
  for (const [pattern, source] of sourcePatterns) {
    if (pattern.test(output)) {
      return !existsSync(output.replace(pattern, source));
    }
  }
  return false;
}
