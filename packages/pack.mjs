// Makes the tarballs of all packages: `npm run packages`, or `node packages/pack.mjs FOLDER` for another folder than this one.
// There is one tree of sources. The package of a part has the files that its entry in the main package.json reaches.
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, relative, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('..', import.meta.url));
const main = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
const parts = ['raft', 'checker', 'model', 'simulator'];

// Makes the files of an empty PostgreSQL server, which are published because that takes seconds.
const { keepEmptyServer } = await import('../dist/simulator/databases/postgres/data.js');
await keepEmptyServer();

const target = resolve(process.argv[2] ?? join(root, 'packages'));
pack(root);
for (const part of parts) {
  const folder = mkdtempSync(join(tmpdir(), 'raft-chaos-package-'));
  try {
    assemble(part, folder);
    pack(folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

function pack(folder) {
  execFileSync('npm', ['pack', '--silent', '--pack-destination', target], { cwd: folder, stdio: 'inherit' });
}

function assemble(part, folder) {
  const source = join(root, 'packages', part);
  const entry = main.exports[`./${part}`];
  const { files, packages } = reached([...Object.values(entry.import), ...Object.values(entry.require)]);
  for (const file of [...files, 'types/package.json', 'LICENSE']) write(file, readFileSync(join(root, file), 'utf8'));

  const readme = readFileSync(join(source, 'README.md'), 'utf8');
  const documents = new Map([[join(source, 'README.md'), 'README.md']]);
  for (const [, link] of readme.matchAll(/\]\(([^)#:]+\.md)/g)) {
    const name = relative(root, join(source, link));
    if (name.startsWith('docs')) documents.set(join(root, name), name);
  }
  for (const [path, name] of documents) write(name, linkedWithin(documents, path));

  const manifest = {
    ...JSON.parse(readFileSync(join(source, 'package.json'), 'utf8')),
    version: main.version,
    license: main.license,
    // The workflow of a release writes it into the main package.json. npm derives the homepage and the page for bugs from it.
    repository: main.repository && { ...main.repository, directory: `packages/${part}` },
    type: main.type,
    engines: main.engines,
    main: entry.require.default,
    types: entry.require.types,
    exports: { '.': entry, './package.json': './package.json' },
    sideEffects: main.sideEffects,
    dependencies: Object.fromEntries(packages.map((name) => [name, versionOf(name)])),
  };
  write('package.json', `${JSON.stringify(manifest, null, 2)}\n`);

  /** In its own package a part is not called `raft-chaos/raft`, but `@raft-chaos/raft`. */
  function write(file, text) {
    const names = new RegExp(`(?<![@\\w/-])raft-chaos/(?=(${parts.join('|')})\\b)`, 'g');
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), text.replaceAll(names, '@raft-chaos/'));
  }
}

/** The files that these name, directly or not, and the packages that they import. A worker's file is named by a string only. */
function reached(entries) {
  const files = new Set();
  const packages = new Set();
  const waiting = entries.map((entry) => join(root, entry));
  for (let path = waiting.pop(); path !== undefined; path = waiting.pop()) {
    if (files.has(path)) continue;
    files.add(path);
    const text = readFileSync(path, 'utf8');
    for (const [, name] of text.matchAll(/'(\.\.?\/[^'\s]+)'/g)) {
      const named = join(dirname(path), name);
      const file = /\.d\.m?ts$/.test(path) ? named.replace(/\.[jt]s$/, '.d.ts') : named;
      if (existsSync(file) && statSync(file).isFile()) waiting.push(file);
    }
    for (const [, name] of text.matchAll(
      /^(?:import|export|\}).* from '((?:@[\w.-]+\/)?[\w-][\w.-]*)(?:\/[^']*)?';$/gm,
    )) {
      packages.add(name);
    }
  }
  return { files: [...files].map((path) => relative(root, path)), packages: [...packages] };
}

function versionOf(name) {
  const version = main.dependencies[name];
  if (version === undefined) throw new Error(`${name} is imported, and is no dependency`);
  return version;
}

/** The text of a document. Links to what the package has lead there. Of other links to files the words are left, and of pictures nothing. */
function linkedWithin(documents, path) {
  const from = dirname(documents.get(path));
  return readFileSync(path, 'utf8').replaceAll(
    /```.*?```|`[^`]+`|(!?)\[([^\]]*)\]\(([^)#:\s]+)(#[^)]*)?\)/gs,
    (found, picture, words, link, part = '') => {
      if (link === undefined) return found; // code
      if (picture !== '') return '';
      const linked = documents.get(join(dirname(path), link));
      return linked === undefined ? words : `[${words}](${relative(from, linked)}${part})`;
    },
  );
}
