import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import { nextTick } from 'node:process';
import { createInterface } from 'node:readline';
import type { FileStatus } from '../../../base/ports/file-system.ts';
import { NotSimulated } from '../not-simulated.ts';

const plainStats = Object.getPrototypeOf(fs.statSync('/')) as object;
const bigStats = Object.getPrototypeOf(fs.statSync('/', { bigint: true })) as object;

/** Converts a file's status to a Node `Stats` object. Methods such as `isFile` work by inspecting the mode. */
export function statsOf(status: FileStatus, isBig: boolean): unknown {
  const { isDirectory, isSocket, bytes, mode, userId, groupId, inode } = status;
  const { S_IFDIR, S_IFSOCK, S_IFREG } = fs.constants;
  const type = isDirectory ? S_IFDIR : isSocket ? S_IFSOCK : S_IFREG;
  const numbers = {
    ...{ dev: 1, mode: type | mode, nlink: 1, uid: userId, gid: groupId, rdev: 0, blksize: 4096 },
    ...{ ino: inode, size: bytes, blocks: Math.ceil(bytes / 512) },
  };
  const times = {
    atime: status.readMs,
    mtime: status.writtenMs,
    ctime: status.changedMs,
    birthtime: status.createdMs,
  };
  const fields: Record<string, unknown> = { ...numbers };
  for (const [name, ms] of Object.entries(times)) fields[`${name}Ms`] = ms;
  if (isBig) {
    for (const [name, value] of Object.entries(fields)) fields[name] = BigInt(Math.floor(value as number));
    for (const [name, ms] of Object.entries(times)) fields[`${name}Ns`] = BigInt(Math.floor(ms * 1e6));
  }
  for (const [name, ms] of Object.entries(times)) fields[name] = new Date(ms);
  return Object.create(isBig ? bigStats : plainStats, Object.getOwnPropertyDescriptors(fields));
}

/** Creates a directory entry that is an instance of `fs.Dirent`. */
export function direntOf(name: string, parentPath: string, isDirectory: boolean): fs.Dirent {
  const is = (value: boolean) => ({ value: () => value });
  return Object.create(fs.Dirent.prototype, {
    ...Object.getOwnPropertyDescriptors({ name, parentPath, path: parentPath }),
    ...{ isDirectory: is(isDirectory), isFile: is(!isDirectory), isSymbolicLink: is(false), isFIFO: is(false) },
    ...{ isSocket: is(false), isBlockDevice: is(false), isCharacterDevice: is(false) },
  }) as fs.Dirent;
}

/** The result of `fs.opendir`. All entries are read when the directory is opened. */
export class OpenDirectory {
  readonly path: string;
  readonly #entries: fs.Dirent[];
  #isClosed = false;

  constructor(path: string, entries: readonly fs.Dirent[]) {
    this.path = path;
    this.#entries = [...entries];
  }

  readSync(): fs.Dirent | null {
    if (this.#isClosed) throw Object.assign(new Error('Directory handle was closed'), { code: 'ERR_DIR_CLOSED' });
    return this.#entries.shift() ?? null;
  }

  closeSync(): void {
    this.readSync();
    this.#isClosed = true;
  }

  read(done?: (error: unknown, entry?: fs.Dirent | null) => void): Promise<fs.Dirent | null> | undefined {
    return answered(async () => this.readSync(), done);
  }

  close(done?: (error: unknown) => void): Promise<void> | undefined {
    return answered(async () => this.closeSync(), done);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<fs.Dirent> {
    try {
      for (let entry = this.readSync(); entry !== null; entry = this.readSync()) yield entry;
    } finally {
      this.closeSync();
    }
  }
}

function answered<Value>(
  compute: () => Promise<Value>,
  done: ((error: unknown, value?: Value) => void) | undefined,
): Promise<Value> | undefined {
  if (done === undefined) return compute();
  compute().then(
    (value) => nextTick(done, null, value),
    (error: unknown) => nextTick(done, error),
  );
  return undefined;
}

type Call = (...given: readonly unknown[]) => Promise<unknown>;

export interface FileHandleParts {
  /** Runs the named `node:fs` operation, such as `read`. */
  readonly perform: (name: string, ...given: readonly unknown[]) => Promise<unknown>;
  /** Returns the program's version of `node:fs`, which is used to create read and write streams. */
  readonly files: () => Pick<typeof fs, 'createReadStream' | 'createWriteStream'>;
}

/** The result of `fs.promises.open`. */
export class OpenFileHandle extends EventEmitter {
  #fd: number;
  readonly #parts: FileHandleParts;
  readonly appendFile = this.#call('writeFile');
  readonly chmod = this.#call('fchmod');
  readonly chown = this.#call('fchown');
  readonly datasync = this.#call('fdatasync');
  readonly readFile = this.#call('readFile');
  readonly stat = this.#call('fstat');
  readonly sync = this.#call('fsync');
  readonly truncate = this.#call('ftruncate');
  readonly utimes = this.#call('futimes');
  readonly writeFile = this.#call('writeFile');

  constructor(fd: number, parts: FileHandleParts) {
    super();
    this.#fd = fd;
    this.#parts = parts;
  }

  get fd(): number {
    return this.#fd;
  }

  #call(name: string): Call {
    return async (...given) => {
      if (this.#fd < 0) throw Object.assign(new Error('file closed'), { code: 'EBADF', syscall: name });
      return this.#parts.perform(name, this.#fd, ...given);
    };
  }

  async read(...given: readonly unknown[]): Promise<unknown> {
    // The first argument to `read` is either a buffer or an options object that may contain one. Both the argument and the buffer are optional.
    const [first] = given;
    const options = ArrayBuffer.isView(first) ? null : ((first ?? {}) as { readonly buffer?: NodeJS.ArrayBufferView });
    const buffer = options === null ? first : (options.buffer ?? Buffer.alloc(16384));
    const bytesRead = await this.#call('read')(buffer, ...(options === null ? given.slice(1) : [options]));
    return { bytesRead, buffer };
  }

  async write(buffer: unknown, ...given: readonly unknown[]): Promise<unknown> {
    return { bytesWritten: await this.#call('write')(buffer, ...given), buffer };
  }

  async readv(buffers: unknown, position?: unknown): Promise<unknown> {
    return { bytesRead: await this.#call('readv')(buffers, position), buffers };
  }

  async writev(buffers: unknown, position?: unknown): Promise<unknown> {
    return { bytesWritten: await this.#call('writev')(buffers, position), buffers };
  }

  readLines(options?: object): unknown {
    return createInterface({ input: this.createReadStream(options), crlfDelay: Number.POSITIVE_INFINITY });
  }

  readableWebStream(): never {
    throw new NotSimulated('FileHandle.readableWebStream');
  }

  createReadStream(options?: object): fs.ReadStream {
    return this.#parts.files().createReadStream('', { ...options, fd: this as never });
  }

  createWriteStream(options?: object): fs.WriteStream {
    return this.#parts.files().createWriteStream('', { ...options, fd: this as never });
  }

  async close(): Promise<void> {
    if (this.#fd < 0) return;
    const closing = this.#call('close')();
    this.#fd = -1;
    await closing;
    this.emit('close');
  }

  async [(Symbol.asyncDispose ?? Symbol.for('nodejs.asyncDispose')) as typeof Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
