// Packs the tarballs of all packages into packages/: `npm run packages`. For another folder:
// `node scripts/pack.mjs FOLDER`. `npm run pack:light` leaves out the harness, whose Redis takes a
// C compiler to build.
//
// There is one tree of sources. A part, such as `raft-chaos/raft`, is also a light package of its
// own, `@raft-chaos/raft`. That has the README, description and commands in scripts/packages/,
// and the files which those commands and the part's entry in package.json reach.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { isBuiltin } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, isAbsolute, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { rolldown } from 'rolldown';
import { commonJsEntry, moduleOf } from './packages/entries.ts';
import { withPackageLinks } from './packages/links.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const main = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const parts = ['raft', 'checker'];

const { values, positionals } = parseArgs({ allowPositionals: true, options: { light: { type: 'boolean' } } });
const target = resolve(positionals[0] ?? join(root, 'packages'));
mkdirSync(target, { recursive: true });
if (!values.light) {
  execFileSync('npm', ['pack', '--silent', '--pack-destination', target], { cwd: root, stdio: 'inherit' });
}
for (const part of parts) {
  await pack((folder) => assemblePart(part, folder));
}

/** Packs what `assemble` writes into an empty folder, and prints the tarball's name. */
async function pack(assemble) {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'raft-chaos-package-'));
  await assemble(folder.path);
  const args = ['pack', '--silent', '--ignore-scripts', '--pack-destination', target];
  execFileSync('npm', args, { cwd: folder.path, stdio: 'inherit' });
}

/** Writes the package of a part into a folder: its code, its documents and its manifest. */
async function assemblePart(part, folder) {
  const source = join(root, 'scripts/packages', part);
  const own = JSON.parse(readFileSync(join(source, 'package.json'), 'utf8'));
  const entry = unbundled(main.exports[`./${part}`]);
  const subpaths = Object.entries(main.exports)
    .filter(([path]) => path.startsWith(`./${part}/`))
    .map(([path, subpath]) => [path.slice(`./${part}/`.length), unbundled(subpath)]);
  const entries = [entry, ...subpaths.map(([, subpath]) => subpath)];
  const code = await moduleGraph([...entries.map((each) => each.import.default), ...Object.values(own.bin ?? {})]);
  const declarations = entries.flatMap((each) => declarationFiles(each.import.types));
  const files = [...code.files, ...declarations, 'dist/commonjs/load.cjs', 'dist/types/package.json', 'LICENSE'];
  for (const file of files) {
    write(file, readFileSync(join(root, file), 'utf8'));
  }
  for (const each of entries) {
    write(each.require.default, commonJsEntry(each));
  }

  // The README, and the pages of docs/ that it links to: from their paths to those in the package.
  const readme = readFileSync(join(source, 'README.md'), 'utf8');
  const documents = new Map([[join(source, 'README.md'), 'README.md']]);
  for (const [, link] of readme.matchAll(/\]\(([^)#:]+\.md)/g)) {
    const name = relative(root, join(source, link));
    if (name.startsWith('docs')) {
      documents.set(join(root, name), name);
    }
  }
  for (const [path, name] of documents) {
    write(name, withPackageLinks(path, documents, main));
  }

  const manifest = {
    ...own,
    version: main.version,
    license: main.license,
    // The release workflow sets it. npm derives the homepage and the page for bugs from it.
    repository: main.repository,
    type: main.type,
    engines: main.engines,
    main: entry.require.default,
    types: entry.require.types,
    exports: {
      '.': entry,
      ...Object.fromEntries(subpaths.map(([name, subpath]) => [`./${name}`, subpath])),
      './package.json': './package.json',
    },
    typesVersions: { '*': Object.fromEntries(subpaths.map(([name, subpath]) => [name, [subpath.require.types]])) },
    sideEffects: main.sideEffects,
    dependencies: Object.fromEntries(code.packages.map((name) => [name, versionOf(name)])),
  };
  write('package.json', `${JSON.stringify(manifest, null, 2)}\n`);

  /** In its own package a part is not called `raft-chaos/raft`, but `@raft-chaos/raft`. */
  function write(file, text) {
    const names = new RegExp(`(?<![@\\w/-])raft-chaos/(?=(${parts.join('|')})\\b)`, 'g');
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text.replaceAll(names, '@raft-chaos/'));
  }
}

/** A light package has the compiled modules, because the bundle's chunks also hold the harness. */
function unbundled(entry) {
  return { ...entry, import: { ...entry.import, default: `./dist/${moduleOf(entry)}.js` } };
}

/**
 * Returns the modules that the entries import, directly or not, and the packages that those import.
 */
async function moduleGraph(entries) {
  const files = [];
  const packages = new Set();
  const build = await rolldown({
    cwd: root,
    input: entries.map((entry) => join(root, entry)),
    platform: 'node',
    // The modules are published unbundled, so Node.js loads even those of which nothing is used.
    treeshake: false,
    external: (specifier) => {
      if (specifier.startsWith('.') || isAbsolute(specifier)) {
        return false;
      }
      if (!isBuiltin(specifier)) {
        packages.add(specifier.split('/', specifier.startsWith('@') ? 2 : 1).join('/'));
      }
      return true;
    },
    plugins: [{ name: 'list-modules', load: (path) => void files.push(relative(root, path)) }],
  });
  await build.generate();
  await build.close();
  return { files, packages: [...packages].sort() };
}

/**
 * Returns the declaration files that an entry needs. The compiler lists them, because a bundler
 * does not follow type imports.
 */
function declarationFiles(entry) {
  const args = ['--ignoreConfig', '--listFilesOnly', '--module', 'nodenext', '--types', '', entry];
  const listing = execFileSync('npm', ['run', '--silent', 'tsc', '--', ...args], { cwd: root, encoding: 'utf8' });
  const paths = listing.trim().split('\n');
  return paths.map((path) => relative(root, resolve(root, path))).filter((path) => path.startsWith('dist/types/'));
}

function versionOf(name) {
  const version = main.dependencies[name];
  if (version === undefined) {
    throw new Error(`${name} is imported, and is no dependency`);
  }
  return version;
}
