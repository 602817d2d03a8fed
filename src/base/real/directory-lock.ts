import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import * as fs from 'node:fs';
import { connect, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve as resolvePath } from 'node:path';
import { asChaosError, type Callback, errorCode, failure, success } from '../errors.ts';
import { type DirectoryLock, directoryInUse } from '../ports/disk.ts';

/**
 * Locks a directory by listening on a Unix socket inside it. The kernel closes the socket when the
 * holder dies, so a new process can tell immediately whether the holder is alive, even from another
 * container. Processes on other machines that share the file system are not detected.
 *
 * Only one process may take over from a dead holder, so a socket's name is never reused. Instead,
 * sockets are numbered by generation (`lock-1`, `lock-2`, ...), and the highest generation holds
 * the lock. To acquire it, a process:
 *
 * 1. Finds the highest generation N and checks that nobody is listening on it.
 * 2. Creates `lock-<N+1>` with `link`, which succeeds for only one process.
 * 3. Lists the directory again, and starts over if a higher generation exists. This catches a slow
 *    process that has recreated an old, deleted generation.
 * 4. Deletes the older files. Only the holder may do this.
 *
 * The highest file is kept after release. Otherwise the numbering would restart: a new process
 * could take `lock-1` while a slow one, which saw `lock-5` in step 1, goes on to take `lock-6`.
 * `release` does replace the socket with an empty file, because many backup tools cannot copy
 * sockets. A holder that is killed leaves its socket behind.
 */
export function lockDirectory(directory: string, done: Callback<DirectoryLock>): void {
  acquire(directory).then(
    (lock) => done(success({ release: (released) => void releaseLock(lock).then(() => released(success(undefined))) })),
    (error: unknown) => done(failure(asChaosError(error, `lock ${directory}`))),
  );
}

const lockName = /^lock-([1-9][0-9]*)$/;

interface HeldLock {
  readonly server: Server;
  /** The path of the socket that holds the lock. */
  readonly file: string;
  /** The socket's inode, used to detect whether another file has replaced it. */
  readonly inode: number;
}

async function acquire(directory: string): Promise<HeldLock> {
  for (;;) {
    const highest = Math.max(0, ...(await listGenerations(directory)));
    if (highest > 0 && (await isAlive(directory, `lock-${highest}`))) {
      throw directoryInUse(directory);
    }

    const file = join(directory, `lock-${highest + 1}`);
    const server = await claim(directory, highest + 1);
    if (server === null) {
      continue;
    }

    try {
      if (await isHolder(directory, highest + 1)) {
        return { server, file, inode: await inodeOf(file) };
      }
    } catch (error) {
      await closeServer(server);
      throw error;
    }
    await closeServer(server);
  }
}

/**
 * Checks whether the caller, which has just created the lock file numbered `generation`, holds the
 * lock. It does if no higher-numbered file exists, in which case all older lock files are removed.
 */
async function isHolder(directory: string, generation: number): Promise<boolean> {
  const name = `lock-${generation}`;
  if (Math.max(...(await listGenerations(directory))) > generation) {
    // A higher-numbered lock file exists. This process was slow and has merely recreated an old
    // file that a later holder had deleted, so it does not hold the lock.
    await removeFile(join(directory, name));
    return false;
  }

  const names = await fs.promises.readdir(directory);
  for (const other of names) {
    if (other.startsWith('lock-') && other !== name) {
      await removeFile(join(directory, other));
    }
  }
  return true;
}

/**
 * Returns the number N of each `lock-N` file in a directory. A small directory is read in a single
 * system call, so the result is a consistent snapshot.
 */
async function listGenerations(directory: string): Promise<number[]> {
  const names = await fs.promises.readdir(directory);
  return names.flatMap((name) => lockName.exec(name)?.slice(1).map(Number) ?? []);
}

/**
 * Creates the socket `lock-<generation>`, or returns null if another process won the race. The
 * socket starts listening under a temporary name and is then hard-linked to its final name, so
 * other processes never mistake it for a dead holder's socket.
 */
async function claim(directory: string, generation: number): Promise<Server | null> {
  const name = `lock-${generation}.${randomBytes(8).toString('hex')}`;
  const server = await listen(directory, name);
  try {
    await fs.promises.link(join(directory, name), join(directory, `lock-${generation}`));
    await removeFile(join(directory, name));
    return server;
  } catch (error) {
    await closeServer(server);
    await removeFile(join(directory, name));
    // Both codes mean that the race is lost. EEXIST: another process created this lock file first.
    // ENOENT: another process acquired the lock and deleted our temporary socket while cleaning up.
    if (errorCode(error) === 'EEXIST' || errorCode(error) === 'ENOENT') {
      return null;
    }
    throw error;
  }
}

async function removeFile(file: string): Promise<void> {
  await fs.promises.rm(file, { force: true });
}

function listen(directory: string, name: string): Promise<Server> {
  return withSocketPath(directory, name, async (path) => {
    const server = createServer((socket) => socket.destroy());
    // A lock must not keep the process alive, as an open server normally would.
    server.unref();
    await once(server.listen({ path }), 'listening');
    // Ignore errors from here on: they only mean that `accept` failed. The lock still works,
    // because the kernel completes another process's `connect` without it, and that is all a
    // liveness check needs.
    return server.on('error', () => {});
  });
}

/**
 * Whether a process is listening on this socket, even if the process is paused. A paused process's
 * queue of unaccepted connections may fill up. Linux then reports EAGAIN, but other systems refuse
 * the connection, so the process wrongly appears dead there.
 */
function isAlive(directory: string, name: string): Promise<boolean> {
  return withSocketPath(directory, name, async (path) => {
    const socket = connect({ path });
    try {
      await once(socket, 'connect');
      socket.destroy();
      return true;
    } catch (error) {
      const code = errorCode(error);
      // For the empty file of a released lock, Linux reports ECONNREFUSED, and macOS ENOTSOCK.
      if (code === 'ECONNREFUSED' || code === 'ENOTSOCK' || code === 'ENOENT') {
        return false;
      }
      if (code === 'EAGAIN' || code === 'ECONNRESET') {
        return true;
      }
      throw error;
    }
  });
}

/** The maximum length of a Unix socket address in bytes, on the most restrictive platform. */
const maxSocketPathBytes = 103;

const fitsSocketAddress = (path: string): boolean => Buffer.byteLength(path) <= maxSocketPathBytes;

/**
 * Calls `use` with the socket's path, or with a shorter path to the same file if that is too long
 * for a socket address. The shorter path goes through `/proc/self/fd` if possible. A temporary
 * symlink is only the fallback, because a container may have no writable `/tmp`.
 */
async function withSocketPath<T>(directory: string, name: string, use: (path: string) => Promise<T>): Promise<T> {
  const path = join(directory, name);
  if (fitsSocketAddress(path)) {
    return use(path);
  }
  if (!fs.existsSync('/proc/self/fd')) {
    return withSymlinkedPath(directory, name, use);
  }
  const handle = await fs.promises.open(directory, fs.constants.O_RDONLY | fs.constants.O_DIRECTORY);
  try {
    return await use(`/proc/self/fd/${handle.fd}/${name}`);
  } finally {
    await handle.close();
  }
}

/** Reaches the socket through a symlink in a temporary folder that only this user can change. */
async function withSymlinkedPath<T>(directory: string, name: string, use: (path: string) => Promise<T>): Promise<T> {
  const parent = fitsSocketAddress(join(tmpdir(), 'raft-XXXXXX/d', name)) ? tmpdir() : '/tmp';
  const folder = await fs.promises.mkdtemp(join(parent, 'raft-'));
  const link = join(folder, 'd');
  try {
    await fs.promises.symlink(resolvePath(directory), link);
    return await use(join(link, name));
  } finally {
    // `unlink` rejects if someone has removed the link. That is intended: without the link, `use`
    // may have mistaken a live holder for a dead one.
    await fs.promises.unlink(link);
    await fs.promises.rmdir(folder);
  }
}

async function releaseLock({ server, file, inode }: HeldLock): Promise<void> {
  const empty = `${file}.${randomBytes(8).toString('hex')}`;
  try {
    await fs.promises.writeFile(empty, '', { mode: 0o600 });
    // Replace the file only if it is still this lock's socket. The directory may have been deleted
    // and recreated, and the file may now be another node's lock.
    if ((await inodeOf(file)) === inode) {
      await fs.promises.rename(empty, file);
    } else {
      await removeFile(empty);
    }
  } catch {
    // If the socket cannot be replaced (the directory was removed or the disk is full), leave it.
    // That is harmless: the next process treats it like the socket of a killed holder.
    await removeFile(empty).catch(() => {});
  }
  await closeServer(server);
}

async function inodeOf(file: string): Promise<number> {
  return (await fs.promises.lstat(file)).ino;
}

function closeServer(server: Server): Promise<void> {
  return new Promise((resolve) => void server.close(() => resolve()));
}
