import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { type DirectoryLock, directoryInUse } from '../disk.ts';
import { asChaosError, type Callback, failure, success } from '../errors.ts';

/**
 * Locks a directory by listening on a Unix socket inside it, named `lock-<generation>`. The kernel closes the socket when the holder dies, so a new
 * process can tell immediately whether the holder is alive, even from another container. Processes on other machines that share the file system are
 * not detected.
 *
 * Only one process may take over from a dead holder, so a socket is never renamed or reused. Instead, a process creates the next generation's name
 * with `link`, which can succeed for only one process. The highest generation holds the lock. Its file is kept after release, because a process with
 * a stale directory listing could otherwise acquire an older generation. Only the holder deletes older files. A slow process may recreate an old
 * generation, but detects this when it lists the directory again.
 *
 * Many programs cannot copy sockets, so `release` replaces the socket with an empty file. A holder that is killed leaves its socket behind.
 */
export function lockDirectory(directory: string, done: Callback<DirectoryLock>): void {
  acquire(directory).then(
    (held) => done(success({ release: (released) => release(held, released) })),
    (error: unknown) => done(failure(asChaosError(error, `lock ${directory}`))),
  );
}

const lockName = /^lock-([1-9][0-9]*)$/;

interface Held {
  readonly server: Server;
  /** The path of the socket that holds the lock. */
  readonly file: string;
  /** The socket's inode, used to detect whether another file has replaced it. */
  readonly inode: number;
}

async function acquire(directory: string): Promise<Held> {
  for (;;) {
    const highest = Math.max(0, ...(await generations(directory)));
    if (highest > 0 && (await isAlive(directory, `lock-${highest}`))) throw directoryInUse(directory);
    const file = join(directory, `lock-${highest + 1}`);
    const server = await claim(directory, highest + 1);
    if (server === null) continue;
    try {
      if (await isHolder(directory, highest + 1)) return { server, file, inode: await inodeOf(file) };
    } catch (error) {
      await closed(server);
      throw error;
    }
    await closed(server);
  }
}

/** Checks whether the process that created this generation holds the lock. If it does, removes the files of all older generations. */
async function isHolder(directory: string, generation: number): Promise<boolean> {
  const name = `lock-${generation}`;
  if (Math.max(...(await generations(directory))) > generation) {
    // A higher generation exists, so this one was already used and removed, and other processes have held the lock since.
    await removed(join(directory, name));
    return false;
  }
  const names = await fs.promises.readdir(directory);
  for (const other of names) if (other.startsWith('lock-') && other !== name) await removed(join(directory, other));
  return true;
}

/** Lists the generations of all locks in a directory. A small directory is read in a single system call, so the list is consistent. */
async function generations(directory: string): Promise<number[]> {
  const names = await fs.promises.readdir(directory);
  return names.flatMap((name) => lockName.exec(name)?.slice(1).map(Number) ?? []);
}

/**
 * Creates the socket for a generation, or returns null if another process won the race. The socket starts listening before it is linked to its final
 * name.
 */
async function claim(directory: string, generation: number): Promise<Server | null> {
  const name = `lock-${generation}.${randomBytes(8).toString('hex')}`;
  const server = await listening(directory, name);
  try {
    await fs.promises.link(join(directory, name), join(directory, `lock-${generation}`));
    await removed(join(directory, name));
    return server;
  } catch (error) {
    await closed(server);
    await removed(join(directory, name));
    // EEXIST: another process won the race. ENOENT: a holder removed the temporary file.
    if (codeOf(error) === 'EEXIST' || codeOf(error) === 'ENOENT') return null;
    throw error;
  }
}

async function removed(file: string): Promise<void> {
  await fs.promises.rm(file, { force: true });
}

function listening(directory: string, name: string): Promise<Server> {
  return atAddress(directory, name, (path) => {
    const server = createServer((socket) => socket.destroy());
    // A lock must not keep the process alive, as an open server normally would.
    server.unref();
    return new Promise((resolve, reject) => {
      server.once('error', reject);
      server.listen({ path }, () => {
        server.off('error', reject);
        // Any later server error is just a failure to accept a connection. Processes probing the lock still connect successfully.
        server.on('error', () => {});
        resolve(server);
      });
    });
  });
}

/** Whether a process is listening on this socket, even if it is paused or its backlog is full. */
function isAlive(directory: string, name: string): Promise<boolean> {
  return atAddress(directory, name, (path) => {
    return new Promise((resolve, reject) => {
      const socket = connect({ path });
      socket.once('connect', () => {
        socket.destroy();
        resolve(true);
      });
      socket.once('error', (error) => {
        const code = codeOf(error);
        if (code === 'ECONNREFUSED' || code === 'ENOENT') resolve(false);
        else if (code === 'EAGAIN' || code === 'ECONNRESET') resolve(true);
        else reject(error);
      });
    });
  });
}

/** The maximum length of a Unix socket address in bytes, on the most restrictive platform. */
const longestAddressBytes = 103;

/** Calls `use` with the socket's path. If the path is too long for a socket address, passes a shorter equivalent under `/proc` (Linux only). */
async function atAddress<T>(directory: string, name: string, use: (path: string) => Promise<T>): Promise<T> {
  const path = join(directory, name);
  if (Buffer.byteLength(path) <= longestAddressBytes) return use(path);
  const opened = await fs.promises.open(directory, fs.constants.O_RDONLY | fs.constants.O_DIRECTORY);
  try {
    return await use(`/proc/self/fd/${opened.fd}/${name}`);
  } finally {
    await opened.close();
  }
}

function release(held: Held, done: Callback<void>): void {
  void free(held).then(() => done(success(undefined)));
}

async function free({ server, file, inode }: Held): Promise<void> {
  const empty = `${file}.${randomBytes(8).toString('hex')}`;
  try {
    await fs.promises.writeFile(empty, '', { mode: 0o600 });
    // Replace the file only if it is still this lock's socket. Another node may be using a new directory at the same path.
    if ((await inodeOf(file)) === inode) await fs.promises.rename(empty, file);
    else await removed(empty);
  } catch {
    // If the directory was removed or the disk is full, leave the socket as it is. It will look as if the holder was killed.
    await removed(empty).catch(() => {});
  }
  await closed(server);
}

async function inodeOf(file: string): Promise<number> {
  return (await fs.promises.lstat(file)).ino;
}

function closed(server: Server): Promise<void> {
  return new Promise((resolve) => void server.close(() => resolve()));
}

function codeOf(error: unknown): unknown {
  return (error as { code?: unknown } | null)?.code;
}
