// Runs the user's schema migration command, such as `prisma migrate deploy`, against a temporary
// PostgreSQL server, and dumps the resulting database as SQL.
//
// Migration tools start native programs and take many seconds, so they are not simulated. A tool
// runs once for real, and the dump is cached. All processes share that cache, so a run starts from
// the same rows when it is later shrunk or replayed.

/**
 * Migration tools start native engines and take many seconds, so they are not simulated. A tool
 * runs once for real, and a dump of its result is cached. All processes share that cache, so a
 * swarm, its shrinker and a later replay start from the same rows.
 */
import { spawn } from 'node:child_process';
import { createHash, type Hash } from 'node:crypto';
import { once } from 'node:events';
import {
  accessSync,
  constants,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
} from 'node:fs';
import { type AddressInfo, connect, createServer, type NetConnectOpts, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, delimiter, join, relative, resolve } from 'node:path';
import { pipeline } from 'node:stream';
import { setTimeout as sleep } from 'node:timers/promises';
import { stripVTControlCharacters } from 'node:util';
import type { Outcome } from '../../../base/errors.ts';
import type { DirectoryLock } from '../../../base/ports/disk.ts';
import { codeCacheFolder } from '../../../base/real/code-cache-folder.ts';
import { lockDirectory } from '../../../base/real/directory-lock.ts';
import { replaceFile } from '../../../base/real/folder-files.ts';
import { withoutWatchdog } from '../../../base/subprocess/watchdog.ts';
import type { PrepareRequest } from '../../../system/definition.ts';
import { ancestorFolders } from '../../../system/program.ts';
import { type InitialContent, type Migration, type MigrationCommand, migrationError } from './content.ts';
import { PostgresInstance } from './installed/instance.ts';
import { hasPrivateNetworks, inPrivateNetwork } from './private-network.ts';

/** A migration command, and the database that it runs against. */
interface Job extends Required<Omit<MigrationCommand, 'allowHostNetwork'>> {
  /** The name of the database dependency, which programs use as its host name. */
  readonly host: string;
  readonly content: InitialContent;
}

/** The lines of a dump that only psql or a newer server understands. */
const unportableLine = /^(?:\\(?:un)?restrict \w+|SET \w+_timeout = 0;)$/gm;
const maxOutputChars = 2000;
const timeoutMs = 600_000;

/**
 * Resolves to the SQL that recreates the result of a command. `image` is the Docker image of the
 * temporary server, or null to use the PostgreSQL installed on this machine. Rejects with a
 * UsageError if the command fails.
 */
export async function dumpMigrated(
  { command, cwd = '.', environment, allowHostNetwork = false }: MigrationCommand,
  request: PrepareRequest,
  content: InitialContent,
  image: string | null,
): Promise<Migration> {
  const job: Job = {
    command,
    cwd: resolve(request.folder, cwd),
    environment: { ...request.environment, ...environment },
    host: request.name,
    content,
  };
  if (!existsSync(job.cwd)) {
    throw migrationError(command, `there is no folder ${job.cwd}`, 'Fix `cwd`.');
  }

  const cache = codeCacheFolder();
  if (cache === null) {
    throw migrationError(command, 'there is no private folder for its result', 'Set TMPDIR to one.');
  }
  const jobHash = createHash('sha256')
    .update(JSON.stringify([job, image]))
    .digest('hex');
  const folder = join(cache, `migrations-${jobHash.slice(0, 16)}`);
  mkdirSync(folder, { recursive: true });
  // Hashing a large project blocks the thread, which the watchdog must not mistake for a hang.
  const dumpFile = (): string => join(folder, `${withoutWatchdog(() => hashProject(job.cwd))}.sql`);

  const lock = await awaitLock(folder);
  try {
    const cached = dumpFile();
    if (existsSync(cached)) {
      return toMigration(cached, readFileSync(cached, 'utf8'));
    }

    if (!allowHostNetwork && !hasPrivateNetworks()) {
      throw migrationError(
        command,
        'it could reach a real database, because this machine cannot give it a network of its own',
        'Allow Linux namespaces, with `unshare` and `ip`, or name a folder of SQL files. If the command connects only to `DATABASE_URL` or `PGHOST`, set `allowHostNetwork: true` beside it.',
      );
    }
    const dump = await PostgresInstance.dump(content, image, (address) => runCommand(job, address));
    // The project is hashed again, because the command may have written files into it, such as
    // build output. The next lookup will hash those files too.
    const migration = toMigration(dumpFile(), dump.replace(unportableLine, ''));
    replaceFile(migration.source, [migration.sql]);
    return migration;
  } finally {
    await new Promise((released) => lock.release(released));
  }
}

/** `source` is the path of the dump's file, whose name is the hash of the project's files. */
function toMigration(source: string, sql: string): Migration {
  const data = createHash('sha256').update(sql).digest('hex');
  return { source, sql, digests: { project: basename(source, '.sql'), data } };
}

async function awaitLock(folder: string): Promise<DirectoryLock> {
  for (;;) {
    const outcome = await new Promise<Outcome<DirectoryLock>>((done) => lockDirectory(folder, done));
    if (outcome.ok) {
      return outcome.value;
    }
    if (outcome.error.code !== 'directory-in-use') {
      throw outcome.error;
    }
    await sleep(100);
  }
}

const lockFiles = ['package-lock.json', 'pnpm-lock.yaml', 'yarn.lock', 'bun.lock', 'node_modules/.package-lock.json'];
/**
 * The names that the project's hash leaves out: packages, logs, documents, and hidden files, except
 * for configuration such as `.env` and `.sequelizerc`.
 */
const ignoredName = /^(?:node_modules|\.(?!env|.*rc\b).*|.*\.(?:log|out|txt|md))$/;
/** The folder of a run is named after the time of its start. */
const runFolderName = /^\d{8}T\d{6}\.\d{3}Z/;
/** For a larger file, the time of its last change is hashed instead of its content. */
const maxHashedBytes = 10e6;

/**
 * Hashes the files that a migration command may read: everything in the nearest folder that has a
 * lock file. Installed packages are skipped, because the lock file identifies them.
 */
function hashProject(cwd: string): string {
  const hasLockFile = (folder: string): boolean => lockFiles.some((name) => existsSync(join(folder, name)));
  const root = ancestorFolders(cwd).find(hasLockFile) ?? cwd;
  return hashFolder(root, root, createHash('sha256')).digest('hex');
}

/**
 * Adds a folder's files to the hash, following symbolic links. `visited` has the real paths of the
 * folders seen so far, because links may form a cycle.
 */
function hashFolder(root: string, folder: string, hash: Hash, visited = new Set<string>()): Hash {
  const realPath = realpathSync(folder);
  if (visited.has(realPath)) {
    return hash.update(relative(root, realPath));
  }
  visited.add(realPath);

  const names = readdirSync(folder).filter((name) => !ignoredName.test(name));
  // Skip `runs`, where the harness stores its results, unless the folder contains source files.
  if (basename(folder) === 'runs' && !names.some((name) => /\.([cm]?[jt]s|sql|prisma)$/.test(name))) {
    return hash;
  }

  for (const name of names) {
    const path = join(folder, name);
    if (!isReadable(path)) {
      continue;
    }
    const stats = statSync(path);
    // Skip the folders of stored runs. Testing the real path also catches the symlink `latest`.
    if (stats.isDirectory() && !runFolderName.test(basename(realpathSync(path)))) {
      hashFolder(root, path, hash, visited);
    }
    if (!stats.isFile()) {
      continue;
    }
    const { size, mtimeMs } = stats;
    hash.update(`${relative(root, path)} ${size}`).update(size > maxHashedBytes ? String(mtimeMs) : readFileSync(path));
  }
  return hash;
}

/**
 * Whether this user may read the file. A project may contain files of other users, such as the
 * volume of a database in docker-compose.
 */
function isReadable(path: string): boolean {
  try {
    accessSync(path, constants.R_OK);
    return true;
  } catch {
    return false;
  }
}

/**
 * Runs the command, which reaches the server through a loopback port. If possible, the command gets
 * its own network namespace, from which that port is forwarded to `unixProxy`. Otherwise it runs on
 * the machine's network, and connects to `proxy`.
 */
async function runCommand(job: Job, server: NetConnectOpts): Promise<void> {
  let isConnected = false;
  const forward = (socket: Socket): void => {
    isConnected = true;
    pipeline(socket, connect(server), socket, () => undefined);
  };
  const socketFolder = mkdtempSync(join(tmpdir(), 'raft-chaos-'));
  const socketPath = join(socketFolder, 'db');
  const unixProxy = createServer(forward).listen(socketPath);
  const proxy = createServer({ noDelay: true }, forward).listen(0, '127.0.0.1');
  await Promise.all([once(unixProxy, 'listening'), once(proxy, 'listening')]);
  const { port } = proxy.address() as AddressInfo;

  const env = commandEnvironment(job, port);
  // The standard input closes when the command or this process ends. The script's first line then
  // kills whatever the command has left running.
  const script = `exec 3<&0 </dev/null 2>&1; (read _ <&3; kill -KILL 0) >/dev/null 2>&1 &\n${job.command}`;
  const [program, args] = inPrivateNetwork(script, socketPath, port);
  const child = spawn(program, args, { cwd: job.cwd, env, detached: true, timeout: timeoutMs });
  let output = '';
  child.stdout.on('data', (text: Buffer) => {
    output = (output + text).slice(-maxOutputChars);
  });
  const [status] = await once(child, 'close').finally(() => {
    proxy.close();
    unixProxy.close();
    rmSync(socketFolder, { recursive: true });
  });
  if (status === 0 && isConnected) {
    return;
  }

  const ending = child.killed ? `it did not end within ${timeoutMs / 1000} s` : `it exited with status ${status}`;
  const connection = isConnected ? '' : `, without connecting to ${job.host}`;
  const plainOutput = stripVTControlCharacters(output).trim() || 'none';
  const remedy =
    `It runs in ${job.cwd} with the system's environment, and reaches only ${job.host}, so it cannot download. ` +
    'Adjust `command`, `cwd` or `environment` in `migrations`.';
  throw migrationError(job.command, `${ending}${connection}. Output: ${plainOutput}`, remedy);
}

/**
 * A PostgreSQL URL up to its host and port. The group `start` is all that comes before the host.
 */
const urlStart = /^(?<start>postgres(?:ql)?:\/\/(?:[^/]*@)?)[^/?]*/;

/**
 * Points every PostgreSQL URL that the command may find at the temporary server, so that it does
 * not migrate the user's real database.
 */
function commandEnvironment({ cwd, host, environment, content }: Job, port: number): NodeJS.ProcessEnv {
  const { user, database } = content;
  const url = `postgres://${encodeURIComponent(user)}@127.0.0.1:${port}/${encodeURIComponent(database)}`;
  const urlNames = Object.keys(process.env).filter((name) => urlStart.test(process.env[name] ?? ''));
  const env: NodeJS.ProcessEnv = { ...process.env, PGUSER: user, PGDATABASE: database };
  for (const name of ['DATABASE_URL', ...urlNames, ...urlNamesInEnvFiles(cwd)]) {
    env[name] = url;
  }
  for (const [name, value] of Object.entries(environment)) {
    env[name] = value.replace(urlStart, `$<start>127.0.0.1:${port}`);
  }

  const binFolders = ancestorFolders(cwd).map((folder) => join(folder, 'node_modules', '.bin'));
  const preload = `data:text/javascript;base64,${btoa(redirectModule(host, port))}`;

  return {
    ...env,
    // Unset these two variables, because libpq prefers them to PGHOST.
    PGHOSTADDR: undefined,
    PGSERVICE: undefined,
    PGHOST: '127.0.0.1',
    PGPORT: String(port),
    PATH: [...binFolders, env['PATH']].join(delimiter),
    NODE_OPTIONS: `--import=${preload} ${env['NODE_OPTIONS'] ?? ''}`,
  };
}

/**
 * The source of a module that redirects a Node.js program's PostgreSQL connections to `port`.
 *
 * Rewriting URLs is not enough, because drivers may take the host and port from separate
 * variables, or from a configuration file. So connections to `host`, to port 5432 or to a
 * PostgreSQL socket are redirected. Any other TCP address may be a real database, queue or payment
 * service from `.env`, so it is refused. Other Unix sockets are allowed, because tools such as tsx
 * use them internally.
 */
function redirectModule(host: string, port: number): string {
  return `import { Socket } from 'node:net';
    const { connect } = Socket.prototype;
    Socket.prototype.connect = function (...args) {
      const [first, second] = args.flat();
      const { host = 'localhost', port, path } = typeof first === 'object' ? first
        : isNaN(first) ? { path: first } : { port: first, host: typeof second === 'string' ? second : undefined };
      if (path && !path.includes('.s.PGSQL.')) return connect.apply(this, args);
      if (!path && host !== ${JSON.stringify(host)} && ![5432, ${port}].includes(Number(port))) {
        const error = new Error('raft-chaos keeps migrations from connecting to ' + host + ':' + port);
        return connect.call(this, { host: 'refused', port, lookup: (_, __, done) => setImmediate(done, error) });
      }
      // Stack traces would otherwise print this whole module as its URL.
      //# sourceURL=raft-chaos-redirect
      return connect.call(this, ${port}, '127.0.0.1', args.flat().find((arg) => typeof arg === 'function'));
    };`;
}

const envFileNames = ['.env', '.env.local', '.env.development', '.env.test', '.env.production'];
/** Matches the name in `DB_URL="postgres://..."`. */
const urlVariableName = /\w+(?=\s*=\s*["']?postgres(?:ql)?:\/\/)/g;

function urlNamesInEnvFiles(cwd: string): readonly string[] {
  return [join(cwd, 'prisma'), ...ancestorFolders(cwd)]
    .flatMap((folder) => envFileNames.map((name) => join(folder, name)))
    .filter((file) => existsSync(file) && statSync(file).isFile())
    .flatMap((file) => readFileSync(file, 'utf8').match(urlVariableName) ?? []);
}
