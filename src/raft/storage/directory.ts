import { type Clock, toPromise } from '../../base/ports/clock.ts';
import type { DirectoryLock, Disk, DiskFile } from '../../base/ports/disk.ts';

export function isLockName(name: string): boolean {
  return /^lock-[0-9]+(\.[0-9a-f]+)?$/.test(name);
}

/** Wraps the callback-based disk port in promises, for the files in a node's data directory. */
export class Directory {
  readonly path: string;
  readonly #clock: Clock;
  readonly #disk: Disk;

  constructor(clock: Clock, disk: Disk, path: string) {
    this.#clock = clock;
    this.#disk = disk;
    this.path = path;
  }

  pathOf(name: string): string {
    return `${this.path}/${name}`;
  }

  /** Makes the creation, renaming and removal of files durable. */
  sync(path = this.path): Promise<void> {
    return toPromise(this.#clock, (done) => this.#disk.syncDirectory(path, done));
  }

  async open(name: string, access?: 'read'): Promise<OpenFile> {
    const port = await toPromise<DiskFile>(this.#clock, (done) => this.#disk.open(this.pathOf(name), done, access));
    return new OpenFile(this.#clock, port);
  }

  names(): Promise<readonly string[]> {
    return toPromise(this.#clock, (done) => this.#disk.list(this.path, done));
  }

  /** Lists the directory's files, excluding lock files. */
  async listDataFiles(): Promise<string[]> {
    const names = await this.names();
    return names.filter((name) => !isLockName(name));
  }

  /** Reads a whole file. Resolves to null if it does not exist. */
  read(name: string): Promise<Uint8Array | null> {
    return toPromise(this.#clock, (done) => this.#disk.readFile(this.pathOf(name), done));
  }

  remove(name: string): Promise<void> {
    return toPromise(this.#clock, (done) => this.#disk.remove(this.pathOf(name), done));
  }

  /** Durably creates the directory and its parents. */
  async mkdir(): Promise<void> {
    await toPromise<void>(this.#clock, (done) => this.#disk.makeDirectory(this.path, done));

    // A new directory is durable only once its parent is synced, and any ancestor may be new.
    const parts = this.path.split('/').filter((name) => name !== '');
    for (let depth = parts.length - 1; depth >= 0; depth--) {
      await this.sync(parts.slice(0, depth).join('/') || '.');
    }
  }

  /** Locks the directory. Resolves to a function that unlocks it. */
  async lock(): Promise<() => Promise<void>> {
    const lock = await toPromise<DirectoryLock>(this.#clock, (done) => this.#disk.lock(this.path, done));
    return () => toPromise(this.#clock, (done) => lock.release(done));
  }

  /** Durably renames a file. */
  async rename(from: string, to: string): Promise<void> {
    await toPromise<void>(this.#clock, (done) => this.#disk.rename(this.pathOf(from), this.pathOf(to), done));
    await this.sync();
  }

  /** Creates or overwrites a file with these bytes, syncs it, and leaves it open. */
  async create(name: string, bytes: Uint8Array): Promise<OpenFile> {
    const file = await this.open(name);
    await file.closeOnError(async () => {
      await file.truncate(0);
      await file.write(0, bytes);
      await file.sync();
    });
    return file;
  }

  /** Atomically and durably replaces a file. A crash leaves either the old or the new version. */
  async replace(name: string, bytes: Uint8Array): Promise<void> {
    const tempName = `${name}.new`;
    const file = await this.create(tempName, bytes);
    await file.close();
    await this.rename(tempName, name);
  }
}

/** A promise-based wrapper around an open file. */
export class OpenFile {
  /** The underlying callback-based file. */
  readonly port: DiskFile;
  readonly #clock: Clock;

  constructor(clock: Clock, port: DiskFile) {
    this.#clock = clock;
    this.port = port;
  }

  read(position: number, length: number): Promise<Uint8Array> {
    return toPromise(this.#clock, (done) => this.port.read(position, length, done));
  }

  write(position: number, bytes: Uint8Array): Promise<void> {
    return toPromise(this.#clock, (done) => this.port.write(position, bytes, done));
  }

  writeDurably(position: number, bytes: Uint8Array): Promise<void> {
    return toPromise(this.#clock, (done) => this.port.writeDurably(position, bytes, done));
  }

  truncate(length: number): Promise<void> {
    return toPromise(this.#clock, (done) => this.port.truncate(length, done));
  }

  sync(): Promise<void> {
    return toPromise(this.#clock, (done) => this.port.fdatasync(done));
  }

  close(): Promise<void> {
    return toPromise(this.#clock, (done) => this.port.close(done));
  }

  /**
   * Runs `action` and closes the file if it fails. Otherwise a program that retries would run out
   * of file handles.
   */
  async closeOnError<T>(action: () => Promise<T>): Promise<T> {
    try {
      return await action();
    } catch (error) {
      await this.close().catch(() => undefined);
      throw error;
    }
  }
}
