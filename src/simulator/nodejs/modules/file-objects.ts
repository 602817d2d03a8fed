// The objects that `node:fs` returns. Node's own are tied to its native bindings, so these imitate
// them.

import { EventEmitter } from 'node:events';
import fs from 'node:fs';
import { nextTick } from 'node:process';
import { createInterface } from 'node:readline';
import type { FileStatus } from '../../../base/ports/file-system.ts';
import { NotSimulatedError } from '../not-simulated.ts';

const statsPrototype = Object.getPrototypeOf(fs.statSync('/')) as object;
const bigIntStatsPrototype = Object.getPrototypeOf(fs.statSync('/', { bigint: true })) as object;

/**
 * Converts a file's status to a Node `Stats` object. Methods such as `isFile` work by inspecting
 * the mode.
 */
export function toStats(status: FileStatus, { isBigInt }: { readonly isBigInt: boolean }): unknown {
  const { bytes, mode, userId, groupId, inode } = status;
  const fields: Record<string, unknown> = {
    dev: 1,
    mode: fileTypeBits(status) | mode,
    nlink: 1,
    uid: userId,
    gid: groupId,
    rdev: 0,
    blksize: 4096,
    ino: inode,
    size: bytes,
    blocks: Math.ceil(bytes / 512),
  };

  // Each time appears as `atimeMs`, as a Date `atime`, and with big integers also as `atimeNs`.
  const times = {
    atime: status.atimeMs,
    mtime: status.mtimeMs,
    ctime: status.ctimeMs,
    birthtime: status.birthtimeMs,
  };
  for (const [name, ms] of Object.entries(times)) {
    fields[`${name}Ms`] = ms;
  }
  if (isBigInt) {
    for (const [name, value] of Object.entries(fields)) {
      fields[name] = BigInt(Math.floor(Number(value)));
    }
    for (const [name, ms] of Object.entries(times)) {
      fields[`${name}Ns`] = BigInt(Math.floor(ms * 1e6));
    }
  }
  for (const [name, ms] of Object.entries(times)) {
    fields[name] = new Date(ms);
  }
  return Object.create(isBigInt ? bigIntStatsPrototype : statsPrototype, Object.getOwnPropertyDescriptors(fields));
}

function fileTypeBits({ isDirectory, isSocket }: FileStatus): number {
  if (isDirectory) {
    return fs.constants.S_IFDIR;
  }
  return isSocket ? fs.constants.S_IFSOCK : fs.constants.S_IFREG;
}

/** Creates a directory entry that is an instance of `fs.Dirent`. */
export function toDirent(name: string, parentPath: string, isDirectory: boolean): fs.Dirent {
  const returning = (value: boolean) => ({ value: () => value });
  return Object.create(fs.Dirent.prototype, {
    ...Object.getOwnPropertyDescriptors({ name, parentPath, path: parentPath }),
    isDirectory: returning(isDirectory),
    isFile: returning(!isDirectory),
    isSymbolicLink: returning(false),
    isFIFO: returning(false),
    isSocket: returning(false),
    isBlockDevice: returning(false),
    isCharacterDevice: returning(false),
  }) as fs.Dirent;
}

/** The result of `fs.opendir`. All entries are read when the directory is opened. */
export class SimDir {
  readonly path: string;
  readonly #entries: fs.Dirent[];
  #isClosed = false;

  constructor(path: string, entries: readonly fs.Dirent[]) {
    this.path = path;
    this.#entries = [...entries];
  }

  readSync(): fs.Dirent | null {
    if (this.#isClosed) {
      throw Object.assign(new Error('Directory handle was closed'), { code: 'ERR_DIR_CLOSED' });
    }
    return this.#entries.shift() ?? null;
  }

  closeSync(): void {
    // This throws if the directory is closed already.
    this.readSync();
    this.#isClosed = true;
  }

  read(done?: (error: unknown, entry?: fs.Dirent | null) => void): Promise<fs.Dirent | null> | undefined {
    return promiseOrCallback(async () => this.readSync(), done);
  }

  close(done?: (error: unknown) => void): Promise<void> | undefined {
    return promiseOrCallback(async () => this.closeSync(), done);
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<fs.Dirent> {
    try {
      for (let entry = this.readSync(); entry !== null; entry = this.readSync()) {
        yield entry;
      }
    } finally {
      this.closeSync();
    }
  }
}

function promiseOrCallback<Value>(
  compute: () => Promise<Value>,
  done: ((error: unknown, value?: Value) => void) | undefined,
): Promise<Value> | undefined {
  if (done === undefined) {
    return compute();
  }
  compute().then(
    (value) => nextTick(done, null, value),
    (error: unknown) => nextTick(done, error),
  );
  return undefined;
}

type AsyncMethod = (...args: readonly unknown[]) => Promise<unknown>;

export interface FileHandleDeps {
  /** Runs the named `node:fs` operation, such as `read`. */
  readonly perform: (name: string, ...args: readonly unknown[]) => Promise<unknown>;
  /** Returns the program's version of `node:fs`, which is used to create read and write streams. */
  readonly files: () => Pick<typeof fs, 'createReadStream' | 'createWriteStream'>;
}

/** The result of `fs.promises.open`. */
export class SimFileHandle extends EventEmitter {
  #fd: number;
  readonly #deps: FileHandleDeps;
  readonly appendFile = this.#bindOperation('writeFile');
  readonly chmod = this.#bindOperation('fchmod');
  readonly chown = this.#bindOperation('fchown');
  readonly datasync = this.#bindOperation('fdatasync');
  readonly readFile = this.#bindOperation('readFile');
  readonly stat = this.#bindOperation('fstat');
  readonly sync = this.#bindOperation('fsync');
  readonly truncate = this.#bindOperation('ftruncate');
  readonly utimes = this.#bindOperation('futimes');
  readonly writeFile = this.#bindOperation('writeFile');

  constructor(fd: number, deps: FileHandleDeps) {
    super();
    this.#fd = fd;
    this.#deps = deps;
  }

  get fd(): number {
    return this.#fd;
  }

  #bindOperation(name: string): AsyncMethod {
    return async (...args) => {
      if (this.#fd < 0) {
        throw Object.assign(new Error('file closed'), { code: 'EBADF', syscall: name });
      }
      return this.#deps.perform(name, this.#fd, ...args);
    };
  }

  async read(...args: readonly unknown[]): Promise<unknown> {
    // The first argument to `read` is either a buffer or an options object that may contain one.
    // Both the argument and the buffer are optional.
    const [first] = args;
    if (ArrayBuffer.isView(first)) {
      return { bytesRead: await this.#bindOperation('read')(...args), buffer: first };
    }
    const options = (first ?? {}) as { readonly buffer?: NodeJS.ArrayBufferView };
    const buffer = options.buffer ?? Buffer.alloc(16384);
    return { bytesRead: await this.#bindOperation('read')(buffer, options), buffer };
  }

  async write(buffer: unknown, ...args: readonly unknown[]): Promise<unknown> {
    return { bytesWritten: await this.#bindOperation('write')(buffer, ...args), buffer };
  }

  async readv(buffers: unknown, position?: unknown): Promise<unknown> {
    return { bytesRead: await this.#bindOperation('readv')(buffers, position), buffers };
  }

  async writev(buffers: unknown, position?: unknown): Promise<unknown> {
    return { bytesWritten: await this.#bindOperation('writev')(buffers, position), buffers };
  }

  readLines(options?: object): unknown {
    return createInterface({ input: this.createReadStream(options), crlfDelay: Number.POSITIVE_INFINITY });
  }

  readableWebStream(): never {
    throw new NotSimulatedError('FileHandle.readableWebStream');
  }

  createReadStream(options?: object): fs.ReadStream {
    return this.#deps.files().createReadStream('', { ...options, fd: this as never });
  }

  createWriteStream(options?: object): fs.WriteStream {
    return this.#deps.files().createWriteStream('', { ...options, fd: this as never });
  }

  async close(): Promise<void> {
    if (this.#fd < 0) {
      return;
    }
    const closing = this.#bindOperation('close')();
    this.#fd = -1;
    await closing;
    this.emit('close');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}
