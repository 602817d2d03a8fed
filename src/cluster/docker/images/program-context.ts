import { type Dirent, existsSync } from 'node:fs';
import { readdir, readFile, readlink, realpath } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { basename, dirname, join, posix, relative, resolve, sep } from 'node:path';
import dockerIgnore from '@balena/dockerignore';
import { UsageError } from '../../../base/errors.ts';
import { builtFolder } from '../../../base/real/package-folder.ts';
import { isRecord } from '../../../base/value-checks.ts';
import { isTypeScript, TypeScriptCompiler } from '../../../simulator/nodejs/typescript-compiler.ts';
import { ancestorFolders, isInPackage, programFolder } from '../../../system/program.ts';
import { type BuildContext, type ContextFile, listFiles, posixPath } from './build-context.ts';

/**
 * Creates the build context for an unmodified Node.js program. It contains the program's package
 * folder, plus any dependencies that Node.js resolves from parent folders, as in a monorepo. The
 * image's `/app` folder mirrors the local layout, so imports resolve to the same files.
 */
export async function programContext(program: string): Promise<BuildContext> {
  const file = await realpath(program);
  const folder = await realpath(programFolder(program));
  const compiler = new TypeScriptCompiler();
  compiler.compile(file);

  // Also include the monorepo packages that a path alias or a relative import leads to, which may
  // not be listed in `dependencies`.
  const outsideFiles = [file, ...compiler.importedFiles].filter((path) => !path.startsWith(folder + sep));
  const filesByPath = await collectFiles(folder, outsideFiles.map(programFolder));
  if (!filesByPath.has(file)) {
    throw new UsageError('bad-system', `${join(folder, '.dockerignore')} excludes the program ${file}`, {
      remedy: 'Add `!` exceptions to .dockerignore for the program and the files that it imports.',
    });
  }
  if (isTypeScript(file)) {
    compileFiles(compiler, filesByPath, dirname(file));
  }

  const root = commonAncestor(filesByPath.keys(), folder);
  const files = [...filesByPath].map(([path, copied]): [string, ContextFile] => {
    const contextPath = posixPath(root, path);
    // Installed packages go in a separate image layer, which the engine reuses if only the program
    // changes.
    const isPackage = path !== file && contextPath.split('/').includes('node_modules');
    return [`${isPackage ? 'packages' : 'program'}/app/${contextPath}`, copied];
  });
  const workingDirectory = posix.join('/app', posixPath(root, folder));
  const hasAddOns = files.some(([path]) => path.endsWith('.node'));
  const text = programDockerfile(workingDirectory, `/app/${posixPath(root, file)}`, hasAddOns);
  return new Map([...files, ...(await loaderFiles()), ['Dockerfile', { text }]]);
}

/**
 * Rethrows the error of a failed image build. The build runs check-add-ons.ts, which tries to load
 * the native add-ons copied from this machine. If one of them did not load, the error becomes a
 * UsageError that says what to do.
 */
export function rethrowProgramFailure(error: Error): never {
  const refusals = error.message.match(/(?<=\[raft-chaos:add-on\] ).*/g);
  if (refusals === null) {
    throw error;
  }
  throw new UsageError('bad-system', refusals.join('\n'), {
    remedy:
      "Add `image: { dockerfile: './Dockerfile' }` to the system, with a Dockerfile that runs `npm ci`. " +
      'If only the version of Node.js differs, `npm rebuild` is enough.',
  });
}

/**
 * Replaces TypeScript files in `files` with their compiled code. This covers the files that the
 * program imports, and all files in `sourceFolder`, which the program may load dynamically.
 */
function compileFiles(compiler: TypeScriptCompiler, files: Map<string, ContextFile>, sourceFolder: string): void {
  const isSource = (path: string): boolean =>
    path.startsWith(sourceFolder + sep) && !isInPackage(path) && !/[.-](d|test|spec)\.\w+$/.test(path);
  // This set grows during the loop.
  const paths = new Set([...compiler.importedFiles, ...[...files.keys()].filter(isSource)]);
  for (const path of paths) {
    const file = files.get(path);
    const isCopiedFile = file !== undefined && 'source' in file;
    if (!isTypeScript(path) || !isCopiedFile) {
      continue;
    }
    try {
      const text = compiler.compile(path);
      if (text !== null) {
        files.set(path, { text });
      }
    } catch (error) {
      // Defer the compile error to run time, because the program may never load this file.
      files.set(path, { text: `throw new SyntaxError(${JSON.stringify((error as Error).message)});` });
    }
    for (const imported of compiler.importedFiles) {
      paths.add(imported);
    }
  }
}

const loaderFile = 'start-program.js';
const checkFile = 'check-add-ons.js';

/**
 * The files that a container needs to run a TypeScript program. They include the compiler jiti,
 * because Node.js only strips types, and so cannot load enums or decorators. The script that checks
 * native add-ons is added here too.
 */
async function loaderFiles(): Promise<readonly (readonly [string, ContextFile])[]> {
  const contextPath = 'packages/raft-chaos';
  const jiti = dirname(createRequire(import.meta.url).resolve('jiti/package.json'));
  return [
    [`${contextPath}/package.json`, { text: '{ "type": "module" }' }],
    ...(await listFiles(join(builtFolder, 'cluster', 'docker', loaderFile), `${contextPath}/${loaderFile}`)),
    ...(await listFiles(join(builtFolder, 'cluster', 'docker', checkFile), `${contextPath}/${checkFile}`)),
    ...(await listFiles(jiti, `${contextPath}/node_modules/jiti`)),
  ];
}

function programDockerfile(folder: string, program: string, hasAddOns: boolean): string {
  const entrypoint = isTypeScript(program) ? ['node', `/raft-chaos/${loaderFile}`, program] : ['node', program];
  const lines = [
    'ARG BASE_IMAGE',
    // biome-ignore lint/suspicious/noTemplateCurlyInString: Docker substitutes the build argument.
    'FROM ${BASE_IMAGE}',
    'LABEL raft-chaos.image=node',
    'COPY packages /',
    'COPY program /',
    `WORKDIR ${folder}`,
    ...(hasAddOns ? [`RUN node /raft-chaos/${checkFile}`] : []),
    `ENTRYPOINT ${JSON.stringify(entrypoint)}`,
  ];
  return `${lines.join('\n')}\n`;
}

/** Returns the deepest common ancestor of these paths, which becomes `/app` in the image. */
function commonAncestor(paths: Iterable<string>, folder: string): string {
  let root = folder;
  for (const path of paths) {
    while (relative(root, path).startsWith(`..${sep}`)) {
      root = dirname(root);
    }
  }
  // If the common ancestor is a `node_modules` folder, use its parent. Renaming the folder to
  // `/app` would break imports between its packages, because Node.js looks for them in a folder
  // called `node_modules`.
  return basename(root) === 'node_modules' ? dirname(root) : root;
}

/**
 * The maximum number of files in the build context. Without a limit, a stray `package.json` in a
 * home folder would pull in that entire folder.
 */
const maxFiles = 200_000;

/** Returns the files and symlinks that a program in this folder may need, keyed by local path. */
async function collectFiles(folder: string, otherPackages: readonly string[]): Promise<Map<string, ContextFile>> {
  const filesByPath = new Map<string, ContextFile>();
  // This set grows during the loop as transitive dependencies are found.
  const packages = new Set([folder, ...otherPackages]);
  const addDependencies = async (manifest: string): Promise<void> => {
    for (const name of await readDependencyNames(manifest)) {
      const installed = resolvePackage(dirname(manifest), name);
      if (installed === null) {
        continue;
      }
      const realPath = await realpath(installed);
      if (realPath !== installed) {
        filesByPath.set(installed, relativeSymlink(installed, realPath));
      }
      packages.add(realPath);
    }
  };

  // In a monorepo, the manifest of a parent folder may list dependencies too.
  for (const parent of ancestorFolders(dirname(folder))) {
    await addDependencies(join(parent, 'package.json'));
  }

  const isIgnored = await readDockerignore(folder);
  for (const packageFolder of packages) {
    // Skip a package that has been copied as part of another.
    if (filesByPath.has(join(packageFolder, 'package.json'))) {
      continue;
    }
    for await (const entry of walkFolder(packageFolder)) {
      const path = join(entry.parentPath, entry.name);
      if (packageFolder === folder && isIgnored(posixPath(folder, path))) {
        continue;
      }
      if (entry.isFile()) {
        filesByPath.set(path, { source: path });
      } else {
        const target = resolve(entry.parentPath, await readlink(path));
        filesByPath.set(path, relativeSymlink(path, target));
      }
      if (filesByPath.size > maxFiles) {
        throw tooManyFilesError(folder);
      }
      if (entry.name === 'package.json') {
        await addDependencies(path);
      }
    }
  }
  return filesByPath;
}

/**
 * Creates a symlink entry from `path` to `target`. The link is relative, because absolute paths are
 * different in the image.
 */
function relativeSymlink(path: string, target: string): ContextFile {
  return { link: posixPath(dirname(path), target) };
}

/**
 * Folders that are never copied into the image. Tools create them, and modify them even when the
 * program has not changed.
 */
const excludedFolders: ReadonlySet<string> = new Set(['.git', '.cache', '.vite']);

async function* walkFolder(folder: string): AsyncGenerator<Dirent> {
  for (const entry of await readdir(folder, { withFileTypes: true })) {
    if (entry.isDirectory() && !excludedFolders.has(entry.name)) {
      yield* walkFolder(join(folder, entry.name));
    } else if (entry.isFile() || (entry.isSymbolicLink() && entry.name !== 'node_modules')) {
      // A `node_modules` that is a symlink is skipped. Each package that the program needs from it
      // gets its own symlink when the dependencies are resolved.
      yield entry;
    }
  }
}

/**
 * Returns a predicate for whether `.dockerignore` excludes a path in the package folder.
 * `node_modules` is never excluded: the image build does not run `npm install`, so the packages
 * have to be copied.
 */
async function readDockerignore(folder: string): Promise<(path: string) => boolean> {
  const text = await readFile(join(folder, '.dockerignore'), 'utf8').catch(() => '');
  const ignored = dockerIgnore.default({ ignorecase: false });
  // `runs` is the default folder for the results of raft-chaos.
  ignored.add('runs').add(text).add(['!package.json', '!**/node_modules']);
  return (path) => ignored.ignores(path);
}

async function readDependencyNames(manifest: string): Promise<readonly string[]> {
  // Treat invalid JSON as empty, because some packages ship invalid manifests as test fixtures.
  const content: unknown = await readFile(manifest, 'utf8')
    .then(JSON.parse)
    .catch(() => null);
  if (!isRecord(content)) {
    return [];
  }
  const { dependencies, optionalDependencies, peerDependencies } = content;
  return [dependencies, optionalDependencies, peerDependencies].flatMap((section) =>
    isRecord(section) ? Object.keys(section) : [],
  );
}

/**
 * Returns the path that Node.js resolves a package to when it is imported from `folder`, or null if
 * it is not installed.
 */
function resolvePackage(folder: string, name: string): string | null {
  const candidates = ancestorFolders(folder).map((ancestor) => join(ancestor, 'node_modules', name));
  return candidates.find((candidate) => existsSync(candidate)) ?? null;
}

function tooManyFilesError(folder: string): UsageError {
  return new UsageError('bad-system', `the program's package, ${folder}, has more than ${maxFiles} files`, {
    remedy: 'Put a package.json beside the program, or list unneeded files in .dockerignore.',
  });
}
