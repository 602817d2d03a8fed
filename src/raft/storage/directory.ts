import { type Clock, toPromise } from '../../base/ports/clock.ts';
import type { DirectoryLock, Disk, DiskFile } from '../../base/ports/disk.ts';

export type Directory = ReturnType<typeof createDirectoryHandle>;
export type OpenFile = ReturnType<typeof openFile>;

export function isLockName(name: string): boolean {
  return /^lock-[0-9]+(\.[0-9a-f]+)?$/.test(name);
}

/** A promise-based wrapper around a node's directory. Log writes use callbacks instead. */
export function createDirectoryHandle(clock: Clock, disk: Disk, path: string) {
  const pathOf = (name: string): string => `${path}/${name}`;
  const sync = (directory = path) => toPromise<void>(clock, (done) => disk.syncDirectory(directory, done));
  const open = async (name: string, access?: 'read') =>
    openFile(clock, await toPromise<DiskFile>(clock, (done) => disk.open(pathOf(name), done, access)));
  const names = () => toPromise<readonly string[]>(clock, (done) => disk.list(path, done));
  /** Durably renames a file. */
  const rename = async (from: string, to: string): Promise<void> => {
    await toPromise<void>(clock, (done) => disk.rename(pathOf(from), pathOf(to), done));
    await sync();
  };
  /** Durably creates or overwrites a file with these bytes, and leaves it open. */
  const create = async (name: string, bytes: Uint8Array): Promise<OpenFile> => {
    const file = await open(name);
    await file.closeOnError(async () => {
      await file.truncate(0);
      await file.write(0, bytes);
      await file.sync();
    });
    return file;
  };
  return {
    path,
    pathOf,
    sync,
    open,
    names,
    /** Lists the directory's files, excluding lock files. */
    listDataFiles: async () => (await names()).filter((name) => !isLockName(name)),
    read: (name: string) => toPromise<Uint8Array | null>(clock, (done) => disk.readFile(pathOf(name), done)),
    remove: (name: string) => toPromise<void>(clock, (done) => disk.remove(pathOf(name), done)),
    /** Durably creates the directory and its parents. */
    mkdir: async (): Promise<void> => {
      await toPromise<void>(clock, (done) => disk.makeDirectory(path, done));
      const parts = path.split('/').filter((name) => name !== '');
      for (let depth = parts.length - 1; depth >= 0; depth--) {
        await sync(parts.slice(0, depth).join('/') || '.');
      }
    },
    /** Locks the directory. Resolves to a function that unlocks it. */
    lock: async (): Promise<() => Promise<void>> => {
      const lock = await toPromise<DirectoryLock>(clock, (done) => disk.lock(path, done));
      return () => toPromise(clock, (done) => lock.release(done));
    },
    rename,
    /** Atomically and durably replaces a file. A crash leaves either the old or the new version. */
    replace: async (name: string, bytes: Uint8Array): Promise<void> => {
      const tempName = `${name}.new`;
      const file = await create(tempName, bytes);
      await file.close();
      await rename(tempName, name);
    },
    create,
  };
}

/** A promise-based wrapper around an open file. `port` is the underlying callback-based file. */
function openFile(clock: Clock, port: DiskFile) {
  const close = () => toPromise<void>(clock, (done) => port.close(done));
  return {
    port,
    close,
    read: (position: number, length: number) =>
      toPromise<Uint8Array>(clock, (done) => port.read(position, length, done)),
    write: (position: number, bytes: Uint8Array) => toPromise<void>(clock, (done) => port.write(position, bytes, done)),
    writeDurably: (position: number, bytes: Uint8Array) =>
      toPromise<void>(clock, (done) => port.writeDurably(position, bytes, done)),
    truncate: (length: number) => toPromise<void>(clock, (done) => port.truncate(length, done)),
    sync: () => toPromise<void>(clock, (done) => port.fdatasync(done)),
    /**
     * Runs `action` and closes the file if it fails. Otherwise a program that retries would run out
     * of file handles.
     */
    closeOnError: async <T>(action: () => Promise<T>): Promise<T> => {
      try {
        return await action();
      } catch (error) {
        await close().catch(() => undefined);
        throw error;
      }
    },
  };
}
