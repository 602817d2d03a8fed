import { createHash } from 'node:crypto';
import { createReadStream, type Dirent, existsSync } from 'node:fs';
import { lstat, readdir, readFile, readlink, stat } from 'node:fs/promises';
import { join, relative, sep } from 'node:path';
import { pipeline } from 'node:stream/promises';
import dockerIgnore from '@balena/dockerignore';
import tar from 'tar-stream';
import { ChaosError } from '../../../base/errors.ts';

/**
 * The files that an image is built from, including the Dockerfile, keyed by their paths in the
 * build context.
 */
export type BuildContext = ReadonlyMap<string, ContextFile>;

/** Inline text, a copy of a local file, or a symbolic link. */
export type ContextFile = { readonly text: string } | { readonly source: string } | { readonly link: string };

/**
 * Creates a build context from a Dockerfile and local files and folders. `sources` maps build
 * context paths to local paths. Rejects with `not-built` if a source is missing.
 */
export async function loadContext(
  dockerfile: string,
  sources: Readonly<Record<string, string>>,
): Promise<BuildContext> {
  const all = { ...sources, Dockerfile: dockerfile };
  const files = await Promise.all(Object.entries(all).map(([contextPath, source]) => listFiles(source, contextPath)));
  return new Map(files.flat());
}

/**
 * Hashes all files in the build context together with `settings`, which covers everything else the
 * image depends on.
 */
export async function contextDigest(context: BuildContext, settings: string): Promise<string> {
  const hash = createHash('sha256').update(`${settings}\n`);
  for await (const { name, mode, linkname = '', bytes } of readEntries(context)) {
    hash.update(`${name} ${mode} ${linkname} ${bytes.length}\n`).update(bytes);
  }
  return hash.digest('hex').slice(0, 16);
}

/**
 * Streams the build context as a tar archive, reading files only as fast as the engine consumes
 * them.
 */
export function contextArchive(context: BuildContext): NodeJS.ReadableStream {
  return pack(readEntries(context));
}

/**
 * Streams a folder as `docker build` sends it: with its permissions and empty folders, and without
 * what its `.dockerignore` excludes. `dockerfile`, a path in the folder, is never excluded.
 */
export function folderArchive(folder: string, dockerfile: string): NodeJS.ReadableStream {
  return pack(readFolder(folder, dockerfile));
}

async function* readFolder(folder: string, dockerfile: string): AsyncGenerator<Entry | StreamedFile> {
  const ignoreFile = join(folder, '.dockerignore');
  const patterns = existsSync(ignoreFile) ? await readFile(ignoreFile, 'utf8') : '';
  const ignored = dockerIgnore.default({ ignorecase: false }).add(patterns);

  // Excluded folders are listed too, because a `!` pattern may include a file in them.
  for (const entry of await listEntries(folder)) {
    const path = join(entry.parentPath, entry.name);
    const name = posixPath(folder, path);
    if (name !== dockerfile && ignored.ignores(name)) {
      continue;
    }
    const stats = await lstat(path);
    const mode = stats.mode & 0o7777;
    if (entry.isFile()) {
      yield { path, header: { name, mode, size: stats.size } };
    } else if (entry.isDirectory()) {
      yield { name, type: 'directory', mode, bytes: Buffer.alloc(0) };
    } else if (entry.isSymbolicLink()) {
      yield readEntry(name, { link: await readlink(path) });
    }
  }
}

/** Lists everything below a folder. Unlike a recursive `readdir`, it does not follow links. */
async function listEntries(folder: string): Promise<Dirent[]> {
  const entries = await readdir(folder, { withFileTypes: true });
  const subfolders = entries.filter((entry) => entry.isDirectory());
  const nested = await Promise.all(subfolders.map(({ name }) => listEntries(join(folder, name))));
  return [...entries, ...nested.flat()];
}

/** A file in a user's folder, which may be too large to read at once. */
interface StreamedFile {
  readonly path: string;
  readonly header: { readonly name: string; readonly mode: number; readonly size: number };
}

function pack(entries: AsyncIterable<Entry | StreamedFile>): NodeJS.ReadableStream {
  const archive = tar.pack();
  const writeEntries = async (): Promise<void> => {
    for await (const entry of entries) {
      if ('path' in entry) {
        await pipeline(createReadStream(entry.path), archive.entry(entry.header));
        continue;
      }
      const { bytes, ...header } = entry;
      await new Promise<void>((resolve, reject) => {
        archive.entry(header, bytes, (error) => (error ? reject(error) : resolve()));
      });
    }
    archive.finalize();
  };
  writeEntries().catch((thrown: Error) => archive.destroy(thrown));
  // The cast is safe: the archive is a readable stream, but its type comes from a different
  // package.
  return archive as unknown as NodeJS.ReadableStream;
}

interface Entry {
  readonly name: string;
  readonly type: 'file' | 'directory' | 'symlink';
  readonly mode: number;
  readonly linkname?: string;
  readonly bytes: Buffer;
}

/** The number of files to read concurrently. Most files are small, so a batch fits in memory. */
const batchSize = 64;

async function* readEntries(context: BuildContext): AsyncGenerator<Entry> {
  const files = [...context].sort(([a], [b]) => (a < b ? -1 : 1));
  for (let start = 0; start < files.length; start += batchSize) {
    yield* await Promise.all(files.slice(start, start + batchSize).map(([name, file]) => readEntry(name, file)));
  }
}

async function readEntry(name: string, file: ContextFile): Promise<Entry> {
  if ('text' in file) {
    return { name, type: 'file', mode: 0o644, bytes: Buffer.from(file.text) };
  }
  if ('link' in file) {
    return { name, type: 'symlink', mode: 0o777, linkname: file.link, bytes: Buffer.alloc(0) };
  }
  const [{ mode }, bytes] = await Promise.all([stat(file.source), readFile(file.source)]);
  // Keep only the execute bit, because the other permission bits depend on how the file was copied
  // to this machine.
  return { name, type: 'file', mode: (mode & 0o100) === 0 ? 0o644 : 0o755, bytes };
}

/**
 * Lists a single file, or all files and symbolic links in a folder, with their paths in the build
 * context. `contextPath` is the build context path of `source`.
 */
export async function listFiles(source: string, contextPath: string): Promise<readonly [string, ContextFile][]> {
  const stats = await stat(source).catch((cause: unknown) => {
    throw notBuiltError(source, cause);
  });
  if (!stats.isDirectory()) {
    return [[contextPath, { source }]];
  }
  const entries = await listEntries(source);
  const copied = entries.filter((entry) => entry.isFile() || entry.isSymbolicLink());
  return Promise.all(
    copied.map(async (entry): Promise<[string, ContextFile]> => {
      const path = join(entry.parentPath, entry.name);
      const file = entry.isFile() ? { source: path } : { link: await readlink(path) };
      return [`${contextPath}/${posixPath(source, path)}`, file];
    }),
  );
}

/**
 * Returns a file's path relative to a folder. Always uses forward slashes, as build contexts do on
 * every platform.
 */
export function posixPath(folder: string, path: string): string {
  return relative(folder, path).split(sep).join('/');
}

function notBuiltError(path: string, cause?: unknown): ChaosError {
  return new ChaosError('not-built', `${path} is missing, but is required to build the node image`, {
    remedy: 'If it is a compiled program, build it: npm run build.',
    cause,
  });
}
