import { type Dirent, existsSync } from 'node:fs';
import { readdir, readFile, readlink, realpath } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { basename, dirname, join, posix, relative, resolve, sep } from 'node:path';
import dockerIgnore from '@balena/dockerignore';
import { UsageError } from '../../../base/errors.ts';
import { builtFolder } from '../../../base/real/package-folder.ts';
import { isRecord } from '../../../base/value-checks.ts';
import { programFolder } from '../../../system/program.ts';
import { type BuildContext, type ContextFile, filesAt, pathFrom } from './build-context.ts';

/**
 * Creates the build context for an unmodified Node.js program. It contains the program's package folder, plus any dependencies that Node.js resolves
 * from parent folders, as in a monorepo. The image's `/app` folder mirrors the local layout, so imports resolve to the same files.
 */
export async function programContext(program: string): Promise<BuildContext> {
  const file = await realpath(program);
  const folder = programFolder(file);
  const found = await filesFor(folder);
  if (!found.has(file)) {
    throw new UsageError('bad-system', `${join(folder, '.dockerignore')} names the program ${file}`, {
      remedy: 'Except the program there, and the files that it imports, with lines that begin with `!`.',
    });
  }
  const root = rootOf(found.keys(), folder);
  const files = [...found].map(([path, copied]): [string, ContextFile] => {
    const place = pathFrom(root, path);
    // Installed packages go in a separate image layer, which the engine reuses if only the program changes.
    const isPackage = path !== file && place.split('/').includes('node_modules');
    return [`${isPackage ? 'packages' : 'program'}/app/${place}`, copied];
  });
  const text = programDockerfile(posix.join('/app', pathFrom(root, folder)), `/app/${pathFrom(root, file)}`);
  return new Map([...files, ...(await starterFiles()), ['Dockerfile', { text }]]);
}

const starter = 'start-program.js';

/**
 * The files that a container needs to run a TypeScript program. They include a compiler, because Node.js 20 has none built in. Simulations use the
 * same compiler.
 */
async function starterFiles(): Promise<readonly (readonly [string, ContextFile])[]> {
  const place = 'packages/raft-chaos';
  const jiti = dirname(createRequire(import.meta.url).resolve('jiti/package.json'));
  return [
    [`${place}/package.json`, { text: '{ "type": "module" }' }],
    ...(await filesAt(join(builtFolder, 'cluster', 'docker', starter), `${place}/${starter}`)),
    ...(await filesAt(jiti, `${place}/node_modules/jiti`)),
  ];
}

function programDockerfile(folder: string, program: string): string {
  const isTyped = /\.[cm]?tsx?$/.test(program);
  const lines = [
    'ARG BASE_IMAGE',
    // biome-ignore lint/suspicious/noTemplateCurlyInString: Docker puts the argument in.
    'FROM ${BASE_IMAGE}',
    'LABEL raft-chaos.image=node',
    'COPY packages /',
    'COPY program /',
    `WORKDIR ${folder}`,
    `ENTRYPOINT ${JSON.stringify(['node', ...(isTyped ? [`/raft-chaos/${starter}`] : []), program])}`,
  ];
  return `${lines.join('\n')}\n`;
}

/** Returns the deepest common ancestor of these paths, which becomes `/app` in the image. */
function rootOf(paths: Iterable<string>, folder: string): string {
  let root = folder;
  for (const path of paths) while (relative(root, path).startsWith(`..${sep}`)) root = dirname(root);
  // If the common ancestor is a `node_modules` folder, use its parent. Renaming the folder to `/app` would break imports between its packages,
  // because Node.js looks for them in a folder called `node_modules`.
  return basename(root) === 'node_modules' ? dirname(root) : root;
}

/** The maximum number of files in the build context. Without a limit, a stray `package.json` in a home folder would pull in that entire folder. */
const maxFiles = 200_000;

/** Returns the files and symlinks that a program in this folder may need, keyed by local path. */
async function filesFor(folder: string): Promise<ReadonlyMap<string, ContextFile>> {
  const found = new Map<string, ContextFile>();
  // This set grows during the loop as transitive dependencies are found.
  const packages = new Set([folder]);
  const addDependencies = async (manifest: string): Promise<void> => {
    for (const name of await dependenciesIn(manifest)) {
      const installed = installedFor(dirname(manifest), name);
      if (installed === null) continue;
      const real = await realpath(installed);
      if (real !== installed) found.set(installed, linkBetween(installed, real));
      packages.add(real);
    }
  };
  for (const above of foldersFrom(dirname(folder))) await addDependencies(join(above, 'package.json'));
  const isIgnored = await ignoredIn(folder);
  for (const place of packages) {
    if (found.has(join(place, 'package.json'))) continue;
    for await (const entry of entriesBelow(place)) {
      const path = join(entry.parentPath, entry.name);
      if (place === folder && isIgnored(pathFrom(folder, path))) continue;
      found.set(
        path,
        entry.isFile() ? { source: path } : linkBetween(path, resolve(entry.parentPath, await readlink(path))),
      );
      if (found.size > maxFiles) throw tooManyFiles(folder);
      if (entry.name === 'package.json') await addDependencies(path);
    }
  }
  return found;
}

/** Creates a symlink entry from `path` to `target`. The link is relative, because absolute paths are different in the image. */
function linkBetween(path: string, target: string): ContextFile {
  return { link: pathFrom(dirname(path), target) };
}

/** Folders that are never copied into the image. Tools create them, and modify them even when the program has not changed. */
const neverNeeded: ReadonlySet<string> = new Set(['.git', '.cache', '.vite']);

async function* entriesBelow(folder: string): AsyncGenerator<Dirent> {
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (entry.isDirectory() && !neverNeeded.has(entry.name)) yield* entriesBelow(join(folder, entry.name));
    // Skip `node_modules` if it is a symlink. Each package that the program needs from it gets its own symlink when the dependencies are resolved.
    else if (entry.isFile() || (entry.isSymbolicLink() && entry.name !== 'node_modules')) yield entry;
  }
}

/**
 * Returns a predicate for whether `.dockerignore` excludes a path in the package folder. `node_modules` is never excluded: the image build does not
 * run `npm install`, so the packages have to be copied.
 */
async function ignoredIn(folder: string): Promise<(path: string) => boolean> {
  const text = await readFile(join(folder, '.dockerignore'), 'utf8').catch(() => '');
  const ignored = dockerIgnore.default({ ignorecase: false });
  ignored.add('runs').add(text).add(['!package.json', '!**/node_modules']);
  return (path) => ignored.ignores(path);
}

async function dependenciesIn(manifest: string): Promise<readonly string[]> {
  // Treat invalid JSON as empty, because some packages ship invalid manifests as test fixtures.
  const content: unknown = await readFile(manifest, 'utf8')
    .then(JSON.parse)
    .catch(() => null);
  if (!isRecord(content)) return [];
  const { dependencies, optionalDependencies, peerDependencies } = content;
  return [dependencies, optionalDependencies, peerDependencies].flatMap((each) =>
    isRecord(each) ? Object.keys(each) : [],
  );
}

/** Returns the path that Node.js resolves a package to when it is imported from `folder`, or null if it is not installed. */
function installedFor(folder: string, name: string): string | null {
  const places = foldersFrom(folder).map((each) => join(each, 'node_modules', name));
  return places.find((place) => existsSync(place)) ?? null;
}

/** Returns a folder and all of its ancestors. */
function foldersFrom(folder: string): readonly string[] {
  const above = dirname(folder);
  return above === folder ? [folder] : [folder, ...foldersFrom(above)];
}

function tooManyFiles(folder: string): UsageError {
  return new UsageError('bad-system', `the program's package, ${folder}, has more than ${maxFiles} files`, {
    remedy: 'Put a package.json beside the program, or name what it does not need in .dockerignore.',
  });
}
