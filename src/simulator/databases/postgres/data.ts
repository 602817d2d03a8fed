import { createHash } from 'node:crypto';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { promisify } from 'node:util';
import { deserialize, serialize } from 'node:v8';
import { brotliCompress, brotliDecompress, constants } from 'node:zlib';
import type { PGlite } from '@electric-sql/pglite';
import { getOrCreate } from '../../../base/multimap.ts';
import type { DiskImage } from '../../../base/ports/file-system.ts';
import { type InitialContent, initialContentTimeUs } from './content.ts';
import { dataPath, type EngineEnvironment, importPglite, PostgresEngine, pgliteVersion } from './engine.ts';
import { guardFunctionsSql, rejectHiddenSessionChanges } from './limits.ts';
import type { MemoryNode, ModuleFiles } from './module.ts';
import { quoteLiteral } from './statements.ts';

/** A server's files, keyed by path relative to the data directory. Each directory precedes its contents. A null value denotes a directory. */
type DataFiles = ReadonlyMap<string, Uint8Array | null>;

/** Drops `template0`, which accounts for a third of all files. Only `create database` with `template template0` needs it. */
const dropTemplateSql = [
  `update pg_database set datistemplate = false where datname = 'template0'`,
  `drop database template0`,
  `checkpoint`,
];

/** The number of bytes to decompress at once. One chunk for all files is three times as fast as Node's default chunks of 16 KiB. */
const chunkBytes = 32 << 20;

const imageCache = new Map<string, Promise<DiskImage>>();

/** The files for a new server with the given contents. They are built once per thread, and are read while the engine loads. */
export function initialDataImage(content: InitialContent, engine: Promise<PostgresEngine>): Promise<DiskImage> {
  return getOrCreate(imageCache, JSON.stringify(content), async () =>
    toDiskImage(populate(await emptyServer(engine), content, await engine)),
  );
}

/** Builds the files for an empty server and caches them in this package. */
export async function cacheEmptyServer(): Promise<void> {
  await emptyServer(Promise.resolve(await PostgresEngine.load()));
}

function populate(
  files: DataFiles,
  { database, user, migrations = [], sql }: InitialContent,
  engine: PostgresEngine,
): DataFiles {
  const scripts = [...migrations.flatMap((migration) => [migration.sql, 'reset all']), sql].filter(
    (script) => script.trim() !== '',
  );
  scripts.forEach(rejectHiddenSessionChanges);
  // Rename the database and the superuser directly in the catalog, because `alter` cannot rename those of its own session. A second database would
  // add hundreds of files, which the server goes through at each start.
  const statements = [
    ...(database === 'postgres'
      ? []
      : [`update pg_database set datname = ${quoteLiteral(database)} where datname = 'postgres'`]),
    ...(user === 'postgres' ? [] : [`update pg_authid set rolname = ${quoteLiteral(user)} where oid = 10`]),
    ...scripts,
  ];
  return statements.length === 0 ? files : applySql(files, statements, engine);
}

/** Starts a server on these files, runs the SQL and returns the resulting files. The given files must not be used afterwards. */
function applySql(files: DataFiles, sql: readonly string[], engine: PostgresEngine): DataFiles {
  const mount = (FS: ModuleFiles) => mountInMemory(FS, files);
  engine.start({ world: deterministicEnvironment(), database: 'postgres', settings: {}, mount });
  for (const statements of sql) {
    engine.prepareFor(statements);
    engine.query(statements);
  }
  return engine.stop((FS) => readFiles(FS, dataPath));
}

/**
 * The environment in which a server's initial files are built. The clock is fixed, and the random numbers are
 * deterministic, so every thread builds identical files.
 */
function deterministicEnvironment(): EngineEnvironment {
  let state = 1;
  return {
    wallUs: () => initialContentTimeUs,
    monotonicNs: () => 0,
    randomByte: () => {
      state = (Math.imul(state, 1_103_515_245) + 12_345) & 0x7fffffff;
      return (state >> 16) & 0xff;
    },
    log: () => undefined,
  };
}

/** The files for an empty server. PGlite takes seconds to build them, so they are cached next to this module and shipped in the published package. */
async function emptyServer(engine: Promise<PostgresEngine>): Promise<DataFiles> {
  const hash = createHash('sha256').update(guardFunctionsSql).digest('hex').slice(0, 8);
  const cachePath = join(import.meta.dirname, `empty-server-${pgliteVersion()}-${hash}.br`);
  const bytes = await readFile(cachePath).catch(() => null);
  if (bytes !== null)
    return deserialize(await promisify(brotliDecompress)(bytes, { chunkSize: chunkBytes })) as DataFiles;
  const loaded = await engine;
  const files = applySql(await runInitdb(), [guardFunctionsSql, ...dropTemplateSql], loaded);
  const params = { [constants.BROTLI_PARAM_QUALITY]: 5, [constants.BROTLI_PARAM_LGWIN]: 24 };
  const compressed = await promisify(brotliCompress)(serialize(files), { params });
  // Write to a temporary file and rename it, because other threads may be writing the same cache file. A failed write is ignored: if this directory
  // is not writable, each process rebuilds the files.
  const tempPath = `${cachePath}.${process.pid}-${performance.now()}`;
  await writeFile(tempPath, compressed).then(
    () => rename(tempPath, cachePath),
    () => undefined,
  );
  return files;
}

async function runInitdb(): Promise<DataFiles> {
  const { PGlite } = await importPglite();
  const server: PGlite = await PGlite.create({ initDbStartParams: ['--wal-segsize=1'] });
  const { FS } = server.Module as unknown as { readonly FS: ModuleFiles };
  await server.close();
  return readFiles(FS, PGlite.paths.PGDATA);
}

/** Mounts an in-memory file system that takes over the files' buffers, and may change them. Returns a function that unmounts it. */
function mountInMemory(FS: ModuleFiles, files: DataFiles): () => void {
  FS.mkdirTree(dataPath);
  FS.mount(FS.lookupPath('/').node.mount.type, {}, dataPath);
  FS.chmod(dataPath, 0o700);
  for (const [path, content] of files) {
    if (content === null) FS.mkdirTree(`${dataPath}/${path}`, 0o700);
    else FS.writeFile(`${dataPath}/${path}`, content, { canOwn: true });
  }
  return () => FS.unmount(dataPath);
}

/** Returns the files below an in-memory directory, without copying their contents. */
function readFiles(FS: ModuleFiles, directory: string): DataFiles {
  const files = new Map<string, Uint8Array | null>();
  const read = ({ contents, usedBytes = 0, mode }: MemoryNode, path: string): void => {
    if (!FS.isDir(mode)) {
      const bytes = (contents as Uint8Array | null) ?? new Uint8Array(0);
      files.set(path, new Uint8Array(bytes.buffer, bytes.byteOffset, usedBytes));
      return;
    }
    if (path !== '') files.set(path, null);
    for (const [name, node] of Object.entries(contents ?? {})) read(node, join(path, name));
  };
  read(FS.lookupPath(directory).node, '');
  return files;
}

/** Converts the files to an image for the simulated disk. */
function toDiskImage(files: DataFiles): DiskImage {
  const entriesByDirectory = new Map<string, [string, DiskImage][]>([['.', []]]);
  for (const [path, content] of files) {
    const entries: [string, DiskImage][] = [];
    const image: DiskImage =
      content === null
        ? { kind: 'directory', list: () => entries }
        : { kind: 'file', size: () => content.length, read: () => content };
    if (content === null) entriesByDirectory.set(path, entries);
    entriesByDirectory.get(dirname(path))?.push([path.slice(path.lastIndexOf('/') + 1), image]);
  }
  return { kind: 'directory', list: () => entriesByDirectory.get('.') ?? [] };
}
